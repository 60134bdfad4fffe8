/* The one record of whether this node can serve its clients.
 *
 * A node that has not been ready (node_ready, /readyz) for NODE_OUTAGE_MS, and for NODE_OUTAGE_ELECTIONS election timeouts,
 * has an outage. Every API then sends its clients to other nodes. A removed node has an outage at once.
 *
 * A node that is up to date has no outage if the whole cluster rejects commands, for example because most disks are full.
 * No other node could do better, and reads continue. */
#ifndef RAFTD_OUTAGE_H
#define RAFTD_OUTAGE_H

#include "server/base/min_max.h"
#include "server/common/problem.h"
#include "server/raft/raft.h"

#include <stdint.h>

struct node;

enum {
    NODE_OUTAGE_MS = 2000, /* Also the lifetime of a stream that begins during an outage. */
    NODE_OUTAGE_ELECTIONS = 2
};

enum node_outage_cause {
    NODE_OUTAGE_NONE,
    NODE_OUTAGE_NO_LEADER,
    NODE_OUTAGE_DISK_LOW,  /* The disk takes no commands. The node still follows the log and serves requests. */
    NODE_OUTAGE_DISK_FULL, /* The disk has no space for committed entries. */
    NODE_OUTAGE_NOT_READY  /* The node was removed, has diverged, is catching up, or cannot call the leader. */
};

struct node_outage {
    enum node_outage_cause cause;
    uint64_t since_ms;      /* Start of the outage, on the clock of node_turn. */
    struct problem problem; /* The error for clients: no_leader or not_ready. */
};

/* Returns how long a node must lack a leader, or be not ready, before that is more than an ordinary election. */
static inline uint64_t node_outage_delay_ms(uint64_t election_timeout_ms) {
    return MAX(NODE_OUTAGE_ELECTIONS * election_timeout_ms, NODE_OUTAGE_MS);
}

/* Returns the outage as of the last turn, or NULL if there is none. It is borrowed until the next turn. */
const struct node_outage *node_outage(const struct node *node);

/* Returns the time at which a stream that began at `begun_ms` must end. A stream that begins during the outage stays open
 * for a while, so that a client without another node does not reconnect in a tight loop. */
static inline uint64_t node_outage_stream_end_ms(const struct node_outage *outage, uint64_t begun_ms) {
    return begun_ms < outage->since_ms ? outage->since_ms : begun_ms + NODE_OUTAGE_MS;
}

/* Lists the members whose disks have no space for commands, and returns their number. A follower knows of the others from
 * the last heartbeat that it received. */
size_t node_full_members(const struct node *node, raft_node_id out_ids[RAFT_MEMBERS_MAX]);

#endif
