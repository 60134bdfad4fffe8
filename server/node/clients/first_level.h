/* Raises the feature level of a new cluster that was not founded with one (server/node/membership/founding_log.h), because
 * it was restored from a backup or a founding member runs an older version.
 *
 * The restored node, and each founding member that runs this version, probes all members until each has reported its level.
 * It then requests the newest common level from the leader. An unreachable member or a leader failure only delays this. A
 * restored node resumes after a restart. */
#ifndef RAFTD_FIRST_LEVEL_H
#define RAFTD_FIRST_LEVEL_H

#include "server/node/node.h"

enum { FIRST_LEVEL_RETRY_MS = 1000 /* Delay after the request to the leader failed. */ };

struct first_level {
    uint64_t since;  /* Only probes with a higher number count (peer_table.h); 0 if none are in progress. */
    uint64_t ticket; /* The ticket of the pending proposal to the leader; 0 if there is none. */
    uint64_t next_ms;
};

void first_level_turn(struct node *node);

#endif
