/* Paces the nodes whose own requests to join keep failing.
 *
 * A join blocks all other membership changes until the leader aborts it, and the node then retries by itself. Without a
 * pause, it could keep a lost voter from being replaced. So each failure pauses all nodes that have failed before. The node
 * that has just failed again pauses twice as long, so that the others go first. A node's first failure does not pause that
 * node, because a retry often succeeds (§4.2.1). */
#ifndef RAFTD_FAILED_JOINS_H
#define RAFTD_FAILED_JOINS_H

#include "server/members/change.h"

enum { FAILED_JOINS_PAUSE_MS = 5000 /* Exceeds JOINING_PAUSE_MAX_MS, the interval at which other nodes retry. */ };

struct failed_join {
    char url[MEMBERS_URL_SIZE]; /* Identifies the node, so that a corrected URL ends its pause. */
    struct problem problem;
    uint64_t retry_ms; /* The end of the node's pause. */
};

/* Is empty when zeroed. Once it is full, a new node replaces the oldest. */
struct failed_joins {
    struct failed_join list[RAFT_MEMBERS_MAX];
    size_t next; /* The place for the next new node. */
};

/* Records that the leader has aborted `change`. Ignores a change that is not a node's own join. */
void failed_joins_record(struct failed_joins *joins, const struct change *change, const struct problem *problem,
                         uint64_t now_ms);
/* Forgets the failures of a node whose own join has succeeded. Ignores other changes. */
void failed_joins_forget(struct failed_joins *joins, const struct change *change);
/* Returns false with the last failure if `change` is the join of a node that must pause. */
bool failed_joins_check(const struct failed_joins *joins, const struct change *change, uint64_t now_ms,
                        struct problem *out_problem);

#endif
