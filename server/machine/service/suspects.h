/* The requests that were unfinished when a service's program failed, and have not run again since. A request is known by
 * its text, so that the suspicion of one whose client has given up passes to no other. */
#ifndef RAFTD_MACHINE_SUSPECTS_H
#define RAFTD_MACHINE_SUSPECTS_H

#include "server/json/json.h"

enum {
    SUSPECTS_MAX = 1024,
    SUSPECTS_DURATION_MS = 120000 /* Longer than the slowest start of a program. */
};

/* Zero-initialise before use. */
struct suspects {
    uint64_t hashes[SUSPECTS_MAX];
    size_t count;
    uint64_t until_ms; /* The time at which all are dropped. */
};

/* Adds the first SUSPECTS_MAX of the requests. Drops the earlier suspects if there is no space for both. */
void suspects_add(struct suspects *suspects, const struct json_span *requests, size_t count, uint64_t now_ms);
static inline bool suspects_exist(const struct suspects *suspects, uint64_t now_ms) {
    return suspects->count > 0 && now_ms < suspects->until_ms;
}
bool suspects_contain(const struct suspects *suspects, struct json_span request, uint64_t now_ms);
/* Removes the request. Returns true if it was a suspect. */
bool suspects_take(struct suspects *suspects, struct json_span request, uint64_t now_ms);

#endif
