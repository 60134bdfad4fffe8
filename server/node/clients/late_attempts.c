#include "server/node/clients/late_attempts.h"

#include "server/base/min_max.h"
#include "server/node/links/lag.h"
#include "server/node/node_state.h"

static bool has_key(const struct origin *origin) {
    return origin->type == RAFT_COMMAND && origin->session == 0 && origin->key.size > 0;
}

/* Returns the lower one of two indexes, of which 0 means none. */
static raft_index choose_lower(raft_index left, raft_index right) {
    return left != 0 && right != 0 ? MIN(left, right) : MAX(left, right);
}

static raft_index find_keys_from(const struct node *node, const struct origin *origin) {
    const raft_index applied = node->applier.applied.index;
    struct origin_key key;
    const struct sessions_origin decoded = origin_decode(origin, applied, &key);
    return choose_lower(sessions_find_key_index(node->applier.sessions, &decoded), applied + 1);
}

/* Returns the index after the last committed one. A node that has just started knows only its log. */
static raft_index find_first_index(const struct node *node) {
    if (node->core == NULL) {
        return node->applier.applied.index + 1;
    }
    return MAX(lag_get_known_commit(node), node->ready_known ? 0 : raft_last_index(node->core)) + 1;
}

void late_attempts_on_arrival(const struct node *node, struct proposal *proposal) {
    struct message_attempt *attempt = &proposal->attempt;
    if (proposal->origins == NULL || attempt->keys_from != 0) {
        return;
    }
    for (size_t line = 0; line < proposal->count; line++) {
        if (has_key(&proposal->origins[line])) {
            attempt->keys_from = choose_lower(attempt->keys_from, find_keys_from(node, &proposal->origins[line]));
        }
    }
    attempt->first_index = attempt->keys_from != 0 ? find_first_index(node) : 0;
}

struct message_attempt late_attempts_find_lowest(const struct proposal_list *proposals) {
    struct message_attempt lowest = {0};
    for (const struct proposal *proposal = proposals->head; proposal != NULL; proposal = proposal->next) {
        lowest.keys_from = choose_lower(lowest.keys_from, proposal->attempt.keys_from);
        lowest.first_index = choose_lower(lowest.first_index, proposal->attempt.first_index);
    }
    return lowest;
}

void late_attempts_turn(struct node *node) {
    struct proposals *proposals = node->proposals;
    const raft_index lost_index = sessions_get_lost_index(node->applier.sessions);
    if (lost_index != proposals->lost_key_index) {
        proposals->lost_key_index = lost_index;
        proposals->key_loss_index = node->applier.applied.index;
    }
}

static bool may_have_lost_key(const struct node *node, const struct origin *origin, raft_index keys_from) {
    const struct sessions *sessions = node->applier.sessions;
    struct origin_key key;
    const struct sessions_origin decoded = origin_decode(origin, node->applier.applied.index, &key);
    return !sessions_is_key_unused(sessions, &decoded, keys_from) && sessions_would_apply(sessions, &decoded);
}

size_t late_attempts_count_timely(const struct node *node, const struct proposal *proposal, size_t line, size_t count) {
    const struct message_attempt *attempt = &proposal->attempt;
    if (proposal->origins == NULL || attempt->first_index == 0 || node->proposals->key_loss_index < attempt->first_index) {
        return count;
    }
    for (size_t i = 0; i < count; i++) {
        const struct origin *origin = &proposal->origins[line + i];
        if (has_key(origin) && may_have_lost_key(node, origin, attempt->keys_from)) {
            return i;
        }
    }
    return count;
}

void late_attempts_set_problem(struct problem *out_problem) {
    problem_set(out_problem, PROBLEM_TIMEOUT, true,
                "the idempotency key may have expired while the command was on its way to the log, so the leader cannot "
                "determine whether another attempt has taken effect");
}
