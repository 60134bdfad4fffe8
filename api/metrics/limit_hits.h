/* Records each time that a limit (api/metrics/limit_table.h) turns a client away. The hits appear in the log, in /metrics
 * and in /v1/status, from which the doctor reads them. The node that responds to the client records the hit, even if the
 * leader or the state machine has enforced the limit. */
#ifndef RAFTD_API_LIMIT_HITS_H
#define RAFTD_API_LIMIT_HITS_H

#include "api/metrics/exposition.h"
#include "api/metrics/limit_table.h"
#include "server/node/node.h"

enum { LIMIT_HITS_LOG_MS = 60000 /* The shortest time between two log lines about one limit. */ };

/* The hits of one limit since the node started. Zero-initialise before use. */
struct limit_hits {
    uint64_t count;
    uint64_t last_ms;     /* The time of the last hit, on the API's clock. */
    uint64_t next_log_ms; /* The earliest time for the next log line. */
};

/* Records one hit, and logs it unless the limit was logged lately. Does nothing for LIMIT_COUNT. */
void limit_hits_add(struct limit_hits all[LIMIT_COUNT], enum limit limit, uint64_t now_ms,
                    const struct diagnostics *diagnostics);
/* Returns the limit because of which the result of an applied command was dropped or replaced, or LIMIT_COUNT. */
enum limit limit_hits_find_in_result(const struct message_outcome *outcome);

/* Writes the member `limits` of the status, with the limits that have hits. */
void limit_hits_write_status(const struct limit_hits all[LIMIT_COUNT], uint64_t now_ms, struct json_writer *writer);
/* Writes a counter for every limit. */
void limit_hits_write_metrics(const struct limit_hits all[LIMIT_COUNT], struct exposition *text);

#endif
