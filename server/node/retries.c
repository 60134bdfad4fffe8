#include "server/node/retries.h"

#include "server/machine/registry.h"
#include "server/node/node_state.h"
#include "server/node/outcomes.h"

bool node_is_known_retry(const struct node *node, const struct origin *origin) {
    struct origin_key key;
    const struct sessions_origin decoded = origin_decode(origin, node->applier.applied.index, &key);
    return !sessions_would_apply(node->applier.sessions, &decoded);
}

bool node_find_first_outcome(const struct node *node, const struct origin *origin, struct json_span command,
                             struct message_outcome *out_outcome) {
    struct origin_key key;
    const struct sessions_origin decoded = origin_decode(origin, node->applier.applied.index, &key);
    if (key.size > 0 && node->applier.level >= MACHINE_LEVEL_EVENTS) {
        command = machine_skip_scope(node->options.machine, command);
    }
    struct sessions_answer first;
    if (!sessions_find_first(node->applier.sessions, &decoded, command, &first)) {
        return false;
    }
    *out_outcome = outcomes_of_duplicate(&first);
    return true;
}

bool node_is_key_unused(const struct node *node, const struct origin *origin, raft_index first) {
    struct origin_key key;
    const struct sessions_origin decoded = origin_decode(origin, node->applier.applied.index, &key);
    return sessions_is_key_unused(node->applier.sessions, &decoded, first);
}
