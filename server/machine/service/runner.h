/* Runs a service's handlers in its program, by the messages of docs/service-protocol.md.
 *
 * The program has no state, so a failure only ends its process. The cause may be any request of the exchange, or a signal
 * from outside. So those requests run again, one at a time, and the next failure is the outcome of its request. A single
 * request that the program has read gets that outcome at its first timeout.
 *
 * No handler is charged with a time in which the node stood still. If its library has ended it for that time, it runs
 * again. */
#ifndef RAFTD_MACHINE_RUNNER_H
#define RAFTD_MACHINE_RUNNER_H

#include "server/machine/service/draft.h"
#include "server/machine/service/driver.h"
#include "server/machine/service/quarantine.h"
#include "server/machine/service/suspects.h"

enum {
    RUNNER_HANDLER_MS = 3000, /* The time after which a library ends a handler. */
    RUNNER_DEADLINE_MS = 3500 /* The time after which the node ends the program. */
};

/* Set the first three members, and zero the others. */
struct runner {
    const struct service_driver *driver;
    uint64_t (*read_clock_ms)(void *context);
    void *clock_context;

    void *process;     /* Owned; NULL if none is ready. */
    void *starting;    /* Owned; a process that is not ready yet, or NULL. */
    uint64_t begun_ms; /* The time at which the last start began. */
    uint64_t start_ms; /* The duration of the last successful start. */
    uint64_t failures;
    struct program_message failure; /* The last one. */
    struct suspects suspects;
    struct quarantine quarantine;

    struct json_writer request;
    bool has_command_cache;     /* The program's cache for commands agrees with the draft, except for `expired`. */
    struct json_writer expired; /* Keys as JSON strings, separated by commas. */
    bool has_query_cache;       /* Its cache for queries is that of the state at `query_index`. */
    uint64_t query_index;
};

/* The keys that handlers read, and the receiver of their outcomes. The outcome is valid, and borrowed for the call. */
struct runner_client {
    const struct draft *draft;
    void (*on_outcome)(void *context, struct effects *outcome);
    void *context;
};

void runner_clear(struct runner *runner);
/* Begins or continues the start of a process, without waiting. Returns true if one is ready. */
bool runner_start(struct runner *runner);
/* Ends an idle process that has failed. */
void runner_poll(struct runner *runner);

/* Runs some of the commands, in order, for the entries from `index` on. A process must run. The client adds each outcome to
 * its draft. There is at least one outcome, unless the process fails or the node has stood still. */
void runner_prepare(struct runner *runner, const struct json_span *commands, size_t count, uint64_t index,
                    const struct runner_client *client);
/* Runs a query. A process must run. Returns false, without an outcome, if the query must run again. */
bool runner_query(struct runner *runner, struct json_span query, const struct runner_client *client);

/* Records that the keys in this array were deleted from the draft. */
void runner_record_expired(struct runner *runner, struct json_span keys);
/* Records that the draft or the state was replaced. */
void runner_invalidate_caches(struct runner *runner);

#endif
