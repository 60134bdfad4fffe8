#include "server/node/turn/readiness.h"

#include "server/node/disk_space.h"
#include "server/node/node_state.h"
#include "server/node/state_differs.h"

#include <inttypes.h>

/* Classifies a node that is not ready. Returns NODE_OUTAGE_NONE if no other node would serve its clients better. */
static enum node_outage_cause find_cause(const struct node *node) {
    if (own_membership_is_removed(node) || state_differs_differs(node)) {
        return NODE_OUTAGE_NOT_READY;
    }
    if (node_leader(node) == 0) {
        return NODE_OUTAGE_NO_LEADER;
    }
    if (disk_space_lacks(node)) {
        return NODE_OUTAGE_DISK_FULL;
    }
    if (node_is_leader(node)) { /* Every other node depends on this one. */
        return NODE_OUTAGE_NONE;
    }
    if (node_is_new(node) || !node->ready_known || node->applier.applied.index < node->ready_index) {
        return NODE_OUTAGE_NOT_READY;
    }
    return disk_space_is_full(node) && !disk_space_majority_is_full(node) ? NODE_OUTAGE_DISK_LOW : NODE_OUTAGE_NONE;
}

static uint64_t outage_delay_ms(const struct node *node) {
    uint64_t elections_ms = NODE_OUTAGE_ELECTIONS * (uint64_t)node->options.election_timeout_ms;
    if (own_membership_is_removed(node)) {
        return 0;
    }
    return elections_ms > NODE_OUTAGE_MS ? elections_ms : NODE_OUTAGE_MS;
}

static void end_outage(struct node *node) {
    if (node->outage.cause != NODE_OUTAGE_NONE) {
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "clients", "this node serves its clients again");
    }
    node->outage.cause = NODE_OUTAGE_NONE;
    node->unready = false;
}

static void update_outage(struct node *node, enum node_outage_cause cause, const char *why) {
    struct node_outage *outage = &node->outage;
    if (outage->cause == NODE_OUTAGE_NONE) {
        outage->since_ms = node->now_ms;
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "clients", "are sent to other nodes: %s", why);
    }
    outage->cause = cause;
    if (cause == NODE_OUTAGE_NO_LEADER) {
        own_membership_no_leader_problem(node, &outage->problem);
    } else {
        problem_set(&outage->problem, PROBLEM_NOT_READY, false, "node %" PRIu64 " is not ready: %s", node->options.id, why);
    }
}

void readiness_turn(struct node *node) {
    if (node->shutting_down) { /* The shutdown ends streams and connections by itself. */
        return;
    }
    char why[PROBLEM_DETAIL_SIZE];
    enum node_outage_cause cause = node_ready(node, why, sizeof why) ? NODE_OUTAGE_NONE : find_cause(node);
    if (cause == NODE_OUTAGE_NONE) {
        end_outage(node);
        return;
    }
    if (!node->unready) {
        node->unready = true;
        node->unready_since_ms = node->now_ms;
    }
    if (node->outage.cause != NODE_OUTAGE_NONE || node_is_due(node, node->unready_since_ms + outage_delay_ms(node))) {
        update_outage(node, cause, why);
    }
}
