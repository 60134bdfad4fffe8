#include "server/node/retries.h"

#include "server/machine/registry.h"
#include "server/node/node_state.h"

/* The result borrows the decoded idempotency key from `out_key`. */
static struct sessions_origin decode_origin(const struct node *node, const struct origin *origin,
                                            struct origin_key *out_key) {
    out_key->size = 0;
    if (origin->key.size > 0 && origin->session == 0) {
        *out_key = origin_read_key(origin->key);
    }
    return (struct sessions_origin){.session = origin_session_id(origin, node->applier.applied.index),
                                    .sequence = origin->sequence,
                                    .key = out_key->size == 0 ? NULL : out_key->bytes,
                                    .key_size = out_key->size};
}

bool node_is_known_retry(const struct node *node, const struct origin *origin) {
    struct origin_key key;
    const struct sessions_origin decoded = decode_origin(node, origin, &key);
    return !sessions_would_apply(node->applier.sessions, &decoded);
}

bool node_find_first_outcome(const struct node *node, const struct origin *origin, struct json_span command,
                             struct message_outcome *out_outcome) {
    struct origin_key key;
    const struct sessions_origin decoded = decode_origin(node, origin, &key);
    if (key.size > 0 && node->applier.level >= MACHINE_LEVEL_EVENTS) {
        command = machine_skip_scope(node->options.machine, command);
    }
    struct sessions_answer first;
    if (!sessions_find_first(node->applier.sessions, &decoded, command, &first)) {
        return false;
    }
    *out_outcome =
        (struct message_outcome){.id = first.id, .result = first.result, .duplicate = true, .omitted = first.omitted};
    return true;
}
