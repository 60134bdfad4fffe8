/* Counts the calls of a service's operations on this node, since its start.
 *
 * Only an operation that the program has declared has a row, so no client can grow the table. The table has its own lock,
 * because the standby thread reads it, and counts queries, while the main thread runs commands. */
#ifndef RAFTD_MACHINE_OPERATION_STATS_H
#define RAFTD_MACHINE_OPERATION_STATS_H

#include "server/machine/service/effects.h"

#include <pthread.h>

enum {
    OPERATION_ROWS_MAX = 256,
    OPERATION_NAME_SIZE = 128,
    OPERATION_MESSAGE_SIZE = 256,
    OPERATION_TRACEBACK_SIZE = 4096,
    OPERATION_FAILURE_MS = 5 * 60 * 1000, /* For this long, a wrong argument does not displace a handler's failure. */
    OPERATION_SLOW_MS = 250               /* An operation that keeps its process for this long is slow. */
};

enum operation_kind {
    OPERATION_COMMAND,
    OPERATION_PRIVATE, /* A command that only a timer can run. */
    OPERATION_QUERY
};

enum operation_incident_kind {
    OPERATION_ERRORS,
    OPERATION_DELAYS,
    OPERATION_TIMER_REFUSALS, /* No client receives these. */
    OPERATION_WATCH_DELAYS,
    OPERATION_INCIDENT_KINDS
};

struct operation_incidents {
    uint64_t count;
    uint64_t last_ms;                     /* The node's time at the last incident. */
    char message[OPERATION_MESSAGE_SIZE]; /* The last incident, as one line. It may quote users' data. */
    bool is_invalid;                      /* The last incident is a client's wrong argument, which ran no handler. */
};

/* An operation's runs for watches, in one lap through all watched queries, since its last incident. */
struct operation_lap {
    uint64_t number;
    uint64_t runs;
    uint64_t time_ms;
};

struct operation_row {
    enum operation_kind kind;
    char name[OPERATION_NAME_SIZE];
    uint64_t calls; /* The number of outcomes, which includes refusals and errors. */
    uint64_t refusals;
    uint64_t time_us; /* The sum of the times that the program has reported. */
    struct operation_incidents incidents[OPERATION_INCIDENT_KINDS];
    struct operation_lap lap;
    char *traceback;       /* Owned; the last one, or NULL. */
    uint64_t traceback_ms; /* The node's time at which it arrived. */
};

struct operation_stats {
    pthread_mutex_t lock;
    struct operation_row *rows; /* Owned; sorted by name and kind. */
    size_t count;
};

/* A request whose handler has run. */
struct operation_call {
    struct json_span request;
    enum operation_kind kind; /* OPERATION_PRIVATE for a timer, which may also run a public command. */
    uint64_t now_ms;
};

void operation_stats_init(struct operation_stats *stats);
void operation_stats_clear(struct operation_stats *stats);

/* Replaces the rows with the operations in a response to hello. A row that stays keeps its counts. */
void operation_stats_declare(struct operation_stats *stats, struct json_span hello);
void operation_stats_count(struct operation_stats *stats, const struct operation_call *call, const struct effects *outcome);
/* Adds the time of a call that the program cannot report, because it was ended. */
void operation_stats_add_time(struct operation_stats *stats, const struct operation_call *call, uint64_t time_us);
/* Adds a run of a watched query after a change. Runs that are quick, but take long together in one lap, are an incident. */
void operation_stats_add_watched_run(struct operation_stats *stats, const struct operation_call *call, uint64_t time_ms,
                                     uint64_t lap);
/* Adds the member "report" of a response (docs/service-protocol.md). Ignores its invalid parts, and all times unless
 * `trusts_times`. */
void operation_stats_add_report(struct operation_stats *stats, struct json_span report, bool trusts_times, uint64_t now_ms);

/* Calls `on_row` for each row, in order. The row is borrowed for the call, which must not use the table. */
void operation_stats_visit(struct operation_stats *stats, void (*on_row)(void *context, const struct operation_row *row),
                           void *context);

/* These return the names in the API. */
const char *operation_kind_name(enum operation_kind kind);
const char *operation_incident_name(enum operation_incident_kind kind);

#endif
