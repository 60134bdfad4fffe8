/* Remembers the requests that have ended a service's program or used up their time. All other requests wait while such a
 * one runs, so it must not run again and again:
 *
 * - Its "op" is suspect for several times as long as the failure has cost. After each failure, the requests of all suspect
 *   operations wait for a moment, which lets the others pass.
 * - If the same request fails again in that time, it is rejected without running. A single failure may be the host's.
 * - If the operation times out again, it gets a short deadline, so that its quick requests are still served. */
#ifndef RAFTD_MACHINE_QUARANTINE_H
#define RAFTD_MACHINE_QUARANTINE_H

#include "server/json/json.h"

enum { QUARANTINE_REQUESTS = 32, QUARANTINE_ERROR_SIZE = 256 };

enum quarantine_cause {
    QUARANTINE_EXIT,
    QUARANTINE_TIMEOUT,
    QUARANTINE_SHORT_TIMEOUT /* The request has missed the short deadline, which that does not prolong. */
};

struct quarantined {
    uint64_t request_hash;
    uint64_t operation_hash;
    uint64_t until_ms;
    enum quarantine_cause cause;
    bool rejects_request;
    bool shortens_deadline;
    char error[QUARANTINE_ERROR_SIZE];
};

/* Zero-initialise before use. */
struct quarantine {
    struct quarantined requests[QUARANTINE_REQUESTS]; /* A ring. */
    size_t next;
    uint64_t until_ms; /* The latest `until_ms` in the ring. */
    uint64_t delay_until_ms;
};

/* Records a request that has just failed, and has kept the program from other work for `cost_ms`. */
void quarantine_add(struct quarantine *quarantine, struct json_span request, enum quarantine_cause cause, const char *error,
                    uint64_t now_ms, uint64_t cost_ms);
/* Returns the error for a request that must not run, or NULL. */
const char *quarantine_find_error(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms);
/* Returns true if a request with the same "op" is in quarantine. */
bool quarantine_has_operation(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms);
/* Returns true if the request gets the short deadline. */
bool quarantine_shortens_deadline(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms);
/* Returns true if the request must wait until `delay_until_ms`. */
bool quarantine_delays(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms);

#endif
