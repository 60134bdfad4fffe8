#include "server/node/membership/leader_shutdown.h"

#include "server/node/membership/member_change_leader.h"
#include "server/node/node_state.h"
#include "server/raft/quorum.h"

/* Returns 0 for this node itself. */
static uint64_t is_heard(const void *node, raft_node_id id) {
    return member_change_leader_progress(node, id).is_responding ? 1 : 0;
}

bool leader_shutdown_is_needed(const struct node *node) {
    return quorum_value(raft_current_configuration(node->core, NULL), is_heard, node) == 0;
}

enum node_departure node_departure(const struct node *node) {
    if (node->core == NULL || !node_is_leader(node)) {
        return NODE_DEPARTURE_FREE;
    }
    struct raft_status status;
    raft_status(node->core, &status);
    if (status.peer_count == 0) {
        return NODE_DEPARTURE_FREE;
    }
    return leader_shutdown_is_needed(node) ? NODE_DEPARTURE_NEEDED : NODE_DEPARTURE_TRANSFER;
}

void leader_shutdown_begin(struct node *node) {
    node->leader_shutdown->needed = leader_shutdown_is_needed(node);
}

/* Another one leads, and it is not known yet what that one has to commit. */
static bool is_watching(const struct node *node) {
    return node->leader_shutdown->needed && node->leader_shutdown->index == 0 && !node_is_leader(node) &&
           node_leader(node) != 0;
}

void leader_shutdown_turn(struct node *node) {
    struct leader_shutdown *leaving = node->leader_shutdown;
    if (!is_watching(node)) {
        return;
    }
    if (leaving->until_ms == 0) {
        leaving->until_ms = node->now_ms + node->options.heartbeat_ms;
    }
    if (node_is_due(node, leaving->until_ms)) {
        leaving->index = raft_last_index(node->core);
    }
}

bool leader_shutdown_is_free(const struct node *node) {
    const struct leader_shutdown *leaving = node->leader_shutdown;
    return !leaving->needed || (leaving->index != 0 && raft_commit_index(node->core) >= leaving->index);
}
