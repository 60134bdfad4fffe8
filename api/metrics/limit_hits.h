/* Describes the limits (docs/limits.md), and records each time that one turns a client away. The hits appear in the log, in
 * /metrics and in /v1/status, from which the doctor reads them. The node that responds to the client records the hit, even
 * if the leader or the state machine has enforced the limit. */
#ifndef RAFTD_API_LIMIT_HITS_H
#define RAFTD_API_LIMIT_HITS_H

#include "api/metrics/exposition.h"
#include "server/base/cause.h"
#include "server/common/diagnostics.h"
#include "server/json/json.h"

enum limit_kind {
    LIMIT_OF_CLIENT, /* One client can cause a hit, so the node may be healthy. */
    LIMIT_OF_NODE,   /* The node is at its capacity, and turns away clients that did nothing wrong. */
    LIMIT_OF_SPACE   /* The doctor measures the space itself, and has a finding of its own for it. */
};

struct limit_row {
    const char *name;   /* Stable, for programs. */
    const char *option; /* The options that change the limit; empty if it is fixed. */
    enum limit_kind kind;
    const char *effect; /* A clause about one hit. */
    const char *advice; /* An imperative, which names the options. */
};

const struct limit_row *limit_row_of(enum limit limit);
/* Returns the limit with this name, or LIMIT_NONE if there is none. */
enum limit limit_find_by_name(const char *name);

enum { LIMIT_HITS_LOG_MS = 60000 /* The shortest time between two log lines about one limit. */ };

/* The hits of one limit since the node started. Zero-initialise before use. */
struct limit_hits {
    uint64_t count;
    uint64_t last_ms;     /* The time of the last hit, on the API's clock. */
    uint64_t next_log_ms; /* The earliest time for the next log line. */
};

/* Records one hit, and logs it unless the limit was logged lately. Does nothing for LIMIT_NONE. */
void limit_hits_add(struct limit_hits all[LIMIT_COUNT], enum limit limit, uint64_t now_ms,
                    const struct diagnostics *diagnostics);

/* Writes the member `limits` of the status, with the limits that have hits. */
void limit_hits_write_status(const struct limit_hits all[LIMIT_COUNT], uint64_t now_ms, struct json_writer *writer);
/* Writes a counter for every limit. */
void limit_hits_write_metrics(const struct limit_hits all[LIMIT_COUNT], struct exposition *text);

#endif
