#include "server/node/failovers.h"

#include "server/node/node_state.h"

#include <string.h>

const char *failover_step_name(enum failover_step_kind kind) {
    static const char *const names[] = {
        [FAILOVER_CONTACT] = "last_contact", [FAILOVER_LED] = "led",         [FAILOVER_ASKS] = "asks_for_votes",
        [FAILOVER_VOTES] = "votes",          [FAILOVER_LEADS] = "leads",     [FAILOVER_FOLLOWS] = "follows",
        [FAILOVER_COMMITS] = "commits",      [FAILOVER_ANSWERS] = "answers",
    };
    return names[kind];
}

/* Appends a step. Drops one from the middle if the list is full, which repeated failed elections can cause. */
static void append_step(struct failover *failover, struct failover_step step) {
    if (failover->count == FAILOVER_STEPS_MAX) {
        const size_t half = FAILOVER_STEPS_MAX / 2;
        failover->count--;
        memmove(failover->steps + half, failover->steps + half + 1, (failover->count - half) * sizeof step);
    }
    failover->steps[failover->count++] = step;
}

static void record_step(struct node *node, struct failover *failover, enum failover_step_kind kind, raft_term term,
                        raft_node_id other) {
    append_step(failover, (struct failover_step){.at_ms = node->now_ms, .kind = kind, .term = term, .node = other});
}

void failovers_contact(struct node *node, raft_node_id leader) {
    struct failovers *failovers = node->failovers;
    if (leader == failovers->next.before) {
        failovers->contact_ms = node->now_ms;
    }
}

/* Records the loss of the previous leader as the first step, unless the failover has steps already. */
static void begin_failover(struct node *node) {
    struct failovers *failovers = node->failovers;
    struct failover *next = &failovers->next;
    if (next->count > 0 || next->before == 0) {
        return;
    }
    if (next->before == node->options.id) {
        record_step(node, next, FAILOVER_LED, next->term, 0);
    } else {
        append_step(
            next, (struct failover_step){
                      .at_ms = failovers->contact_ms, .kind = FAILOVER_CONTACT, .term = next->term, .node = next->before});
    }
}

void failovers_hard_state(struct node *node, const struct raft_hard_state *state) {
    if (state->voted_for != 0) {
        begin_failover(node);
        record_step(node, &node->failovers->next, FAILOVER_VOTES, state->term, state->voted_for);
    }
}

static void check_first_commit(struct node *node) {
    struct failovers *failovers = node->failovers;
    if (failovers->awaits_commit && raft_term_at(node->core, raft_commit_index(node->core)) == failovers->last.term) {
        failovers->awaits_commit = false;
        record_step(node, &failovers->last, FAILOVER_COMMITS, failovers->last.term, 0);
    }
}

void failovers_responded(struct node *node) {
    struct failovers *failovers = node->failovers;
    check_first_commit(node);
    if (failovers->awaits_response && !failovers->awaits_commit) {
        failovers->awaits_response = false;
        record_step(node, &failovers->last, FAILOVER_ANSWERS, failovers->last.term, 0);
    }
}

/* Returns true if this campaign is already recorded. Repeated vote requests are one step, and a node's vote for itself
 * implies the request. */
static bool is_campaign_recorded(const struct node *node, raft_term term) {
    const struct failover *next = &node->failovers->next;
    const struct failover_step *newest = next->count > 0 ? &next->steps[next->count - 1] : NULL;
    return newest != NULL && newest->term == term &&
           (newest->kind == FAILOVER_ASKS || (newest->kind == FAILOVER_VOTES && newest->node == node->options.id));
}

/* Ends the pending failover because a leader is known. Keeps it only if the leader changed without a leadership
 * transfer. */
static void end_failover(struct node *node, raft_node_id leader, raft_term term, bool requested) {
    struct failovers *failovers = node->failovers;
    struct failover *next = &failovers->next;
    bool own = leader == node->options.id;
    if (next->before != 0 && next->before != leader && !requested) {
        begin_failover(node);
        record_step(node, next, own ? FAILOVER_LEADS : FAILOVER_FOLLOWS, term, own ? 0 : leader);
        next->term = term;
        next->leader = leader;
        failovers->last = *next;
        failovers->awaits_commit = failovers->awaits_response = own;
    } else if (term != failovers->last.term) {
        failovers->awaits_commit = failovers->awaits_response = false;
    }
    *next = (struct failover){.term = term, .before = leader};
    failovers->contact_ms = node->now_ms;
}

void failovers_turn(struct node *node, enum raft_role role, raft_node_id leader, raft_term term, bool requested) {
    struct failovers *failovers = node->failovers;
    struct failover *next = &failovers->next;
    if (leader != 0 && (leader != next->before || next->count > 0 || term != next->term)) {
        end_failover(node, leader, term, requested);
    } else if (leader == 0) {
        begin_failover(node);
        if ((role == RAFT_CANDIDATE || role == RAFT_PRE_CANDIDATE) && !is_campaign_recorded(node, term)) {
            record_step(node, next, FAILOVER_ASKS, term, 0);
        }
    }
    check_first_commit(node);
}
