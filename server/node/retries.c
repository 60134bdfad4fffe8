#include "server/node/retries.h"

#include "server/machine/registry.h"
#include "server/node/node_state.h"
#include "server/node/outcomes.h"

bool node_is_known_retry(const struct node *node, const struct origin *origin) {
    struct origin_key key;
    const struct sessions_origin decoded = origin_decode(origin, node->applier.applied.index, &key);
    return !sessions_would_apply(node->applier.sessions, &decoded);
}

/* The results of unconfirmed commands may still be replaced, also while no leader is known (versions/lineage.h). */
static bool is_table_reliable(const struct node *node) {
    return !node_is_busy(node) && fitness_is_usable(&node->fitness) && !fitness_forwards_queries(&node->fitness) &&
           !fitness_is_unconfirmed(&node->fitness.version, node->applier.applied.index);
}

/* Returns true if the table has a record of the command that its client may see. */
static bool find_record(const struct node *node, const struct sessions_origin *origin, struct json_span command,
                        struct sessions_answer *out_record) {
    const bool skips_scope = origin->key_size > 0 && node->applier.level >= MACHINE_LEVEL_EVENTS;
    const struct json_span compared = skips_scope ? machine_skip_scope(node->options.machine, command) : command;
    return sessions_find_first(node->applier.sessions, origin, compared, out_record) &&
           (command.size == 0 || !applier_denies(node, command));
}

/* The caller's read has shown that the state is usable. The request has no effect, so later commands do not matter. */
static enum retry_verdict judge_rejected(const struct node *node, const struct retry *retry,
                                         const struct sessions_origin *origin, struct sessions_answer *out_record) {
    if (!find_record(node, origin, retry->command, out_record)) {
        return RETRY_ABSENT;
    }
    return fitness_is_unconfirmed(&node->fitness.version, out_record->id.index) ? RETRY_UNKNOWN : RETRY_FOUND;
}

/* Returns true if this node has applied whatever the request can cause. Until a new leader has applied an entry of its
 * term, its table may have keys that the log has dropped. */
static bool has_ended(const struct node *node, const struct retry *retry) {
    const raft_term applied_term = node->applier.applied.term;
    return applied_term > retry->term || (retry->is_settled && applied_term == retry->term);
}

static enum retry_verdict judge_forwarded(const struct node *node, const struct retry *retry,
                                          const struct sessions_origin *origin, struct sessions_answer *out_record) {
    if (!is_table_reliable(node)) {
        return RETRY_UNKNOWN;
    }
    const bool has_index = retry->first_index != 0;
    const bool is_unused = has_index && sessions_is_key_unused(node->applier.sessions, origin, retry->first_index);
    if (has_ended(node, retry)) {
        if (find_record(node, origin, retry->command, out_record)) {
            return RETRY_FOUND;
        }
        return is_unused ? RETRY_ABSENT : RETRY_UNKNOWN;
    }
    /* A record that is newer than the request counts as its effect. The index alone does not show that, because
     * `first_index` can be far too low after a restart or a join. */
    const bool has_caught_up = node->applier.applied.index >= node->leader_commit;
    const bool has_taken_effect = has_index && !is_unused && has_caught_up &&
                                  find_record(node, origin, retry->command, out_record) &&
                                  out_record->id.term >= retry->term;
    return has_taken_effect ? RETRY_FOUND : RETRY_UNKNOWN;
}

enum retry_verdict retries_find_outcome(const struct node *node, const struct retry *retry,
                                        struct message_outcome *out_outcome) {
    struct origin_key key;
    const struct sessions_origin origin = origin_decode(retry->origin, node->applier.applied.index, &key);
    struct sessions_answer record;
    const enum retry_verdict verdict =
        retry->is_rejected ? judge_rejected(node, retry, &origin, &record) : judge_forwarded(node, retry, &origin, &record);
    if (verdict == RETRY_FOUND) {
        *out_outcome = outcomes_of_duplicate(&record);
    }
    return verdict;
}

bool retries_is_final(const struct node *node, raft_term term) {
    if (is_table_reliable(node)) {
        return node->applier.applied.term > term;
    }
    /* A later leader takes no repeated request, so a node that cannot use its own table has nothing to wait for. */
    return !node_is_busy(node) && raft_term_at(node->core, raft_commit_index(node->core)) > term;
}
