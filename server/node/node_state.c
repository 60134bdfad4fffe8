/* Basic accessors for all parts of the node: numbers, wake-up times and the leader. Calls no other part. */
#include "server/node/node_state.h"

uint64_t node_new_number(struct node *node) {
    return node->next_number++;
}

bool node_is_due(const struct node *node, uint64_t when_ms) {
    if (node->now_ms >= when_ms) {
        return true;
    }
    node_wake(node, when_ms);
    return false;
}

void node_wake(const struct node *node, uint64_t when_ms) {
    *node->wake_ms = when_ms < *node->wake_ms ? when_ms : *node->wake_ms;
}

bool node_is_leader(const struct node *node) {
    return node->core != NULL && raft_role(node->core) == RAFT_LEADER;
}

raft_node_id node_leader(const struct node *node) {
    return node->core == NULL ? 0 : raft_leader(node->core);
}

const struct node_outage *node_outage(const struct node *node) {
    return node->outage.cause != NODE_OUTAGE_NONE ? &node->outage : NULL;
}

const char *node_member_url(const struct node *node, raft_node_id id) {
    const struct members_member *member = members_history_find(&node->members_history, id);
    if (member == NULL) {
        member = members_find(&node->options.cluster, id);
    }
    return member == NULL ? NULL : member->url;
}
