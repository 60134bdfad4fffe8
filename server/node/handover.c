#include "server/node/handover.h"

bool handover_begin(struct node *node, raft_node_id to) {
    struct handover *handover = node->handover;
    if (handover_is_pending(node)) {
        return false;
    }
    if (!handover->is_needed) {
        return raft_transfer(node->core, to);
    }
    handover->is_active = true;
    handover->term = raft_current_term(node->core);
    handover->to = to;
    handover->deadline_ms = node->now_ms + HANDOVER_TIMEOUT_MS;
    handover->sealed = 0;
    node->work = true;
    diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "machine",
                      "versions are mixed: commands wait until the next leader has this node's state");
    return true;
}

bool node_is_handing_over(const struct node *node) {
    return node->handover->is_active;
}
