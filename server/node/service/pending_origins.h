/* The idempotency keys and sessions of the entries that a service's leader has prepared, but not applied. The table of
 * sessions cannot recognize their retries yet, so further commands with these origins wait. */
#ifndef RAFTD_PENDING_ORIGINS_H
#define RAFTD_PENDING_ORIGINS_H

#include "server/sessions/origin.h"

struct pending_origin;

/* Zero-initialise before use. */
struct pending_origins {
    void *table;                  /* server/base/table.h */
    struct pending_origin *first; /* A list in the order of the log. */
    struct pending_origin *last;
};

/* Records the origin of the entry at `index`, which follows all recorded ones. Returns false if it is already pending. */
bool pending_origins_add(struct pending_origins *pending, const struct origin *origin, raft_index index);
/* Removes the origins of the entries up to `applied`, and of those after `last`. */
void pending_origins_trim(struct pending_origins *pending, raft_index applied, raft_index last);
/* Returns the index of the newest origin, or 0 if there is none. */
raft_index pending_origins_get_last_index(const struct pending_origins *pending);

#endif
