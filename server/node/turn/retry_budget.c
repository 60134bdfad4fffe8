#include "server/node/turn/retry_budget.h"

#include "server/node/clients/cluster_time.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshots.h"

#include <string.h>

/* A table with more than STEP_KEYS keys shrinks by STEP_BYTES for each entry, so that no entry stalls the nodes. */
enum { STEP_KEYS = 50000, STEP_BYTES = 16 << 20 };

void retry_budget_record(struct node *node, raft_node_id id, uint64_t bytes) {
    struct retry_budget *budget = node->retry_budget;
    const struct members *members = &members_history_current(&node->members_history)->members;
    raft_index members_index = members_history_current(&node->members_history)->index;
    if (budget->term != raft_current_term(node->core) || budget->members_index != members_index) {
        budget->term = raft_current_term(node->core);
        budget->members_index = members_index;
        budget->proposed = raft_last_index(node->core); /* An earlier leader may have appended one. */
        memset(budget->reported, 0, sizeof budget->reported);
    }
    const struct members_member *member = members_find(members, id);
    if (member != NULL) {
        budget->reported[member - members->list] = bytes != 0 ? bytes : SESSIONS_BUDGET_MAX;
    }
}

static uint64_t choose_budget(const struct node *node, uint64_t current) {
    const struct members *members = &members_history_current(&node->members_history)->members;
    uint64_t lowest = SESSIONS_BUDGET_MAX;
    for (size_t i = 0; i < members->count; i++) {
        uint64_t bytes = node->retry_budget->reported[i] != 0 ? node->retry_budget->reported[i] : current;
        lowest = bytes < lowest && !members->list[i].unstarted ? bytes : lowest;
    }
    bool is_steep = current > lowest + STEP_BYTES && sessions_key_count(node->applier.sessions) > STEP_KEYS;
    return is_steep ? current - STEP_BYTES : lowest;
}

static void propose_if_due(struct node *node, uint64_t current) {
    retry_budget_record(node, node->options.id, node->options.limits.retry_bytes);
    uint64_t bytes = choose_budget(node, current);
    if (bytes != current && node->applier.applied.index >= node->retry_budget->proposed && !node->cluster_time->paused &&
        raft_accepts(node->core)) {
        char text[CLUSTER_ENTRY_BUDGET_SIZE];
        node->retry_budget->proposed =
            cluster_time_propose(node, RAFT_SESSION, cluster_entry_format_budget(bytes, text)).index;
    }
}

void retry_budget_turn(struct node *node) {
    struct retry_budget *budget = node->retry_budget;
    uint64_t current = sessions_budget(node->applier.sessions);
    if (current < budget->table_bytes && snapshots_current(node)->length > 0) {
        snapshots_request(node, SNAPSHOT_FOR_SMALL_MEMBER, node->applier.applied.index);
    }
    budget->table_bytes = current;
    if (budget->table_ms != sessions_time_ms(node->applier.sessions)) {
        budget->table_ms = sessions_time_ms(node->applier.sessions);
        budget->advanced_ms = node->now_ms;
    }
    if (current != 0 && node_is_leader(node)) {
        propose_if_due(node, current);
    }
}

uint64_t retry_budget_retention_ms(const struct node *node) {
    const struct retry_budget *budget = node->retry_budget;
    bool is_idle = budget->table_ms == sessions_time_ms(node->applier.sessions);
    return sessions_retention_ms(node->applier.sessions, is_idle ? node->now_ms - budget->advanced_ms : 0);
}
