#include "server/node/clients/late_attempts.h"

#include "server/base/min_max.h"
#include "server/node/links/lag.h"
#include "server/node/node_state.h"

static bool has_key(const struct origin *origin) {
    return origin->type == RAFT_COMMAND && origin->session == 0 && origin->key.size > 0;
}

/* Returns the index of the applied command with the origin's key, or 0 if the table has none. */
static raft_index find_key_index(const struct node *node, const struct origin *origin) {
    struct origin_key key;
    const struct sessions_origin decoded = origin_decode(origin, node->applier.applied.index, &key);
    return sessions_find_key_index(node->applier.sessions, &decoded);
}

/* Returns the lower one of two indexes, of which 0 means none. */
static raft_index choose_lower(raft_index left, raft_index right) {
    return left != 0 && right != 0 ? MIN(left, right) : MAX(left, right);
}

/* Sets `keys_from` unless it is set. An attempt that has not taken effect yet can do so from `first_index` on. */
static void record_keys_from(const struct node *node, struct proposal *proposal, raft_index first_index) {
    if (proposal->keys_from != 0 || proposal->origins == NULL) {
        return;
    }
    for (size_t line = 0; line < proposal->count; line++) {
        if (has_key(&proposal->origins[line])) {
            const raft_index own = choose_lower(find_key_index(node, &proposal->origins[line]), first_index);
            proposal->keys_from = choose_lower(proposal->keys_from, own);
        }
    }
}

void late_attempts_on_arrival(const struct node *node, struct proposal *proposal) {
    if (proposal->origins != NULL && node->ready_known) {
        record_keys_from(node, proposal, lag_get_known_commit(node) + 1);
    }
}

raft_index late_attempts_on_forward(const struct node *node, const struct proposal_list *proposals,
                                    raft_index first_index) {
    raft_index keys_from = 0;
    for (struct proposal *proposal = proposals->head; proposal != NULL; proposal = proposal->next) {
        record_keys_from(node, proposal, first_index);
        keys_from = choose_lower(keys_from, proposal->keys_from);
    }
    return keys_from;
}

size_t late_attempts_count_timely(const struct node *node, const struct proposal *proposal, size_t line, size_t count) {
    if (proposal->keys_from == 0 || proposal->origins == NULL ||
        !sessions_has_lost_keys(node->applier.sessions, proposal->keys_from)) {
        return count;
    }
    for (size_t i = 0; i < count; i++) {
        const struct origin *origin = &proposal->origins[line + i];
        if (has_key(origin) && find_key_index(node, origin) == 0) {
            return i;
        }
    }
    return count;
}

void late_attempts_set_problem(struct problem *out_problem) {
    problem_set(out_problem, PROBLEM_TIMEOUT, true,
                "idempotency keys have expired while the command was on its way to the log, so the leader cannot determine "
                "whether another attempt has taken effect");
}
