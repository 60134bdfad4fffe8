#include "server/node/membership/learner_progress.h"

#include "server/node/node_state.h"

struct rules_progress learner_progress_get(const struct node *node, raft_node_id id) {
    struct raft_status status;
    raft_status(node->core, &status);
    for (size_t i = 0; i < status.peer_count; i++) {
        const struct raft_peer_status *peer = &status.peers[i];
        if (peer->id == id) {
            return (struct rules_progress){
                .is_responding = node->now_ms - peer->last_contact_ms < node->options.election_timeout_ms,
                .contact_ms = peer->last_contact_ms,
                .match_index = peer->match_index,
                .members_index = members_history_current(&node->members_history)->index,
            };
        }
    }
    return (struct rules_progress){.is_responding = false};
}
