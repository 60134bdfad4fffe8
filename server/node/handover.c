#include "server/node/handover.h"

#include "server/base/min_max.h"

enum { TIMEOUT_ELECTIONS = 3 /* Several steps wait for a heartbeat, so long intervals extend the timeout. */ };

bool handover_begin(struct node *node, raft_node_id to) {
    struct handover *handover = node->handover;
    if (handover_is_pending(node)) {
        return false;
    }
    handover->on_begin(node);
    if (!handover->is_needed) {
        return raft_transfer(node->core, to);
    }
    handover->is_active = true;
    handover->term = raft_current_term(node->core);
    handover->to = to;
    handover->deadline_ms =
        node->now_ms + MAX(HANDOVER_TIMEOUT_MS, TIMEOUT_ELECTIONS * (uint64_t)node->options.election_timeout_ms);
    handover->sealed = 0;
    node->work = true;
    diagnostics_write(node->io.diagnostics, node_log_level(node, DIAGNOSTICS_INFO, "handover", "begun"), "machine",
                      "versions are mixed: commands wait until the next leader has this node's state");
    return true;
}

bool node_is_handing_over(const struct node *node) {
    return node->handover->is_active;
}
