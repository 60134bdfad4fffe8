/* Counts the bytes of the messages that this node exchanges with each other node: the bodies of requests and responses. */
#ifndef RAFTD_PEER_TRAFFIC_H
#define RAFTD_PEER_TRAFFIC_H

#include "server/raft/raft.h"

enum { PEER_TRAFFIC_MAX = 2 * RAFT_MEMBERS_MAX }; /* Beyond it, a new node replaces the one that was silent longest. */

struct peer_bytes {
    raft_node_id id;
    uint64_t sent;
    uint64_t received;
    uint64_t last_message; /* The value of `messages` after this node's latest message. */
};

/* Must be zero-initialized. */
struct peer_traffic {
    struct peer_bytes peers[PEER_TRAFFIC_MAX];
    size_t count;
    uint64_t messages;
};

/* Adds a message to or from the node `id`. Does nothing if `id` is 0. */
void peer_traffic_add(struct peer_traffic *traffic, raft_node_id id, size_t sent, size_t received);
/* Returns the counts of a node. They are 0 if it has had no message. */
struct peer_bytes peer_traffic_find(const struct peer_traffic *traffic, raft_node_id id);

#endif
