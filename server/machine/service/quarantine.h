/* Remembers the requests that have ended a service's program or used up their time. All other requests wait while such a
 * one runs, so it must not run again and again:
 *
 * - Its "op" is suspect for several times as long as the failure has cost. After each failure, the requests of all suspect
 *   operations wait for a moment, which lets the others pass.
 * - If the same request fails again in that time, it is rejected without running. A single failure may be the host's. */
#ifndef RAFTD_MACHINE_QUARANTINE_H
#define RAFTD_MACHINE_QUARANTINE_H

#include "server/json/json.h"

enum { QUARANTINE_REQUESTS = 32, QUARANTINE_ERROR_SIZE = 256 };

struct quarantined {
    uint64_t request_hash;
    uint64_t operation_hash;
    uint64_t until_ms;
    bool rejects_request;
    char error[QUARANTINE_ERROR_SIZE];
};

/* Zero-initialise before use. */
struct quarantine {
    struct quarantined requests[QUARANTINE_REQUESTS]; /* A ring. */
    size_t next;
    uint64_t until_ms; /* The latest `until_ms` in the ring. */
    uint64_t delay_until_ms;
};

/* Returns a hash of the request's "op". */
uint64_t quarantine_hash_operation(struct json_span request);
/* Records a request that has just failed, and has kept the program from other work for `cost_ms`. */
void quarantine_add(struct quarantine *quarantine, struct json_span request, const char *error, uint64_t now_ms,
                    uint64_t cost_ms);
/* Like quarantine_add, but records only the "op", so that it leads to no rejection. Returns the record. */
struct quarantined *quarantine_add_operation(struct quarantine *quarantine, struct json_span request, uint64_t now_ms,
                                             uint64_t cost_ms);
/* Returns the error for a request that must not run, or NULL. */
const char *quarantine_find_error(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms);
/* Returns true if a request with the same "op" is in quarantine. */
bool quarantine_has_operation(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms);
/* Returns true if the request must wait until `delay_until_ms`. */
bool quarantine_delays(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms);

#endif
