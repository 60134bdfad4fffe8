#include "server/node/served.h"

#include "server/node/disk_space.h"
#include "server/node/node_state.h"

constexpr uint64_t STORE_AFTER_ELECTION_TIMEOUTS = 5;

void served_record(struct served *served, const struct message_outcome *outcomes, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (message_outcome_is_recorded(&outcomes[i]) && outcomes[i].id.index > served->index) {
            served->index = outcomes[i].id.index;
        }
    }
}

void served_record_committed(struct served *served, const struct message_answer *response) {
    for (size_t i = 0; i < response->propose.count; i++) {
        const struct message_outcome *outcome = &response->propose.outcomes[i];
        if (message_outcome_is_recorded(outcome) && outcome->id.term == response->term &&
            outcome->id.index > served->committed.index) {
            served->committed = outcome->id;
        }
    }
}

bool node_is_behind(const struct node *node) {
    return node->applier.applied.index < node->served.index;
}

void node_store_commit_index(struct node *node) {
    if (node->served.commit_index > node->served.stored_commit_index) {
        node_write(node, &(struct storage_write){.commit_index = node->served.commit_index});
        node->core_write_offset++; /* The write is not the core's. */
    }
}

void served_turn(struct node *node) {
    struct served *served = &node->served;
    if (served->timed_commit_index != served->commit_index) {
        served->timed_commit_index = served->commit_index;
        served->store_ms = node->now_ms + STORE_AFTER_ELECTION_TIMEOUTS * node->options.election_timeout_ms;
    }
    if (served->commit_index > served->stored_commit_index && !disk_space_is_unwritable(node) &&
        node_is_due(node, served->store_ms)) {
        node_store_commit_index(node);
    }
}
