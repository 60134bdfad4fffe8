/* Transfers leadership together with the state, while versions of the state machine are mixed (versions/lineage.h).
 *
 * Clients have seen the leader's results, and a follower with another version may have computed others. So the leader stops
 * appending commands, and seals its state. A follower that cannot prove that it has the same state suspends itself, and
 * receives a snapshot. Only then does the leader transfer leadership. If it stops before that, the suspended followers
 * wait for its return.
 *
 * They also wait for a leader that has crashed, unless one of them has its version. So a leader hands over as soon as a
 * majority of the voters run one other version, and appends no command until it has succeeded. */
#ifndef RAFTD_HANDOVER_H
#define RAFTD_HANDOVER_H

#include "server/node/node_state.h"

enum {
    HANDOVER_TIMEOUT_MS = 30000,
    HANDOVER_STOP_TIMEOUT_MS = 10000 /* Leaves time for a checkpoint before a service manager's SIGKILL. */
};

struct handover {
    bool is_needed; /* This node leads, and a follower runs another version or is suspended. */
    bool is_active;
    raft_term term;
    raft_node_id to; /* The successor; 0: the first voter that has the state. */
    uint64_t deadline_ms;
    uint64_t retry_ms;                   /* The earliest time for another transfer. */
    raft_index sealed;                   /* The applied index when the followers were last notified. */
    void (*on_begin)(struct node *node); /* Lets the leader append its last entries, in handover_begin. */
};

/* Like raft_transfer, but first hands the state over if a voter needs it. */
bool handover_begin(struct node *node, raft_node_id to);
/* Call it after state_repair_turn. */
void handover_turn(struct node *node);

/* Returns true during a handover, and during the transfer that follows it. */
static inline bool handover_is_pending(const struct node *node) {
    return node->handover->is_active || raft_transferring(node->core) != 0;
}

#endif
