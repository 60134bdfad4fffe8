#include "server/peers/peer_traffic.h"

static struct peer_bytes *find_or_add_peer(struct peer_traffic *traffic, raft_node_id id) {
    struct peer_bytes *oldest = &traffic->peers[0];
    for (size_t i = 0; i < traffic->count; i++) {
        struct peer_bytes *peer = &traffic->peers[i];
        if (peer->id == id) {
            return peer;
        }
        oldest = peer->last_message < oldest->last_message ? peer : oldest;
    }
    struct peer_bytes *added = traffic->count < PEER_TRAFFIC_MAX ? &traffic->peers[traffic->count++] : oldest;
    *added = (struct peer_bytes){.id = id};
    return added;
}

void peer_traffic_add(struct peer_traffic *traffic, raft_node_id id, size_t sent, size_t received) {
    if (id != 0) {
        struct peer_bytes *peer = find_or_add_peer(traffic, id);
        peer->sent += sent;
        peer->received += received;
        peer->last_message = ++traffic->messages;
    }
}

struct peer_bytes peer_traffic_find(const struct peer_traffic *traffic, raft_node_id id) {
    for (size_t i = 0; i < traffic->count; i++) {
        if (traffic->peers[i].id == id) {
            return traffic->peers[i];
        }
    }
    return (struct peer_bytes){.id = id};
}
