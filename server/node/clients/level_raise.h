/* Raises the cluster's feature level (cluster_level.h).
 *
 * A log entry raises the level, so that all nodes switch at the same index. The leader appends it once every member,
 * including learners, has reported that it supports the level. A member that does not respond counts as too old. Levels
 * up to `options.founding_level` need no reports, because no older version has that state machine.
 *
 * A raise is triggered by a client (node_upgrade) or by the first command that needs the level. Such a command is held
 * outside the log until this node has applied the level entry, or is rejected with the IDs of the blocking members. The
 * lowest needed level is handled first: no command raises the level further than it needs, and none is rejected because
 * another command needs a higher level.
 *
 * A follower requests the raise with a proposal of its own, and forwards the held commands only after it has applied the
 * level. A leader of an older version would misinterpret them.
 *
 * From MACHINE_LEVEL_LEASES on, the leader also appends the secret for lease IDs (server/machine/traits.h), ahead of
 * the first command that needs it.
 *
 * A new cluster is not founded with a level (server/node/membership/formation.c) if it was restored from a backup or a
 * founding member runs an older version. The restored node, and each founding member that runs this version, then probes
 * all members until each has reported its level, and requests the newest common one from the leader. An unreachable member
 * or a leader failure only delays this. A restored node resumes after a restart. */
#ifndef RAFTD_LEVEL_RAISE_H
#define RAFTD_LEVEL_RAISE_H

#include "server/node/node.h"

struct first_level {
    uint64_t since;  /* Only probes with a higher number count (peer_table.h); 0 if none are in progress. */
    uint64_t ticket; /* The ticket of the pending proposal to the leader; 0 if there is none. */
    uint64_t next_ms;
};

struct level_raise {
    uint64_t ticket;          /* The ticket of this follower's pending proposal to the leader; 0 if there is none. */
    uint32_t requested_level; /* The level that this follower last requested. */
    uint64_t retry_ms;        /* The earliest time for this follower's next request. */

    uint32_t probed_level; /* The level for which the leader probes the members; 0 if it does not probe. */
    uint64_t since;        /* Only probes with a higher number count (peer_table.h). */
    raft_term term;
    raft_index members_index;
    uint64_t give_up_ms;

    raft_term secret_term; /* The term in which this node last appended a secret. */
    struct first_level first;
};

/* Processes the proposals that are held for a level (struct proposals). Call it before proposals_turn, and queue no
 * proposal in between. */
void level_raise_turn(struct node *node);

#endif
