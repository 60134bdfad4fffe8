/* The input is the Last-Event-ID of a stream of keys. If it is longer than a scope, it gets the right one. An id that is
 * accepted must survive a round trip. */
#include "api/kv/stream_id.h"
#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_equal(const struct key_position *left, const struct key_position *right) {
    return left->copy == right->copy && left->since == right->since && left->seen == right->seen &&
           (left->copy != KEY_COPY_PARTIAL ||
            (left->last_key.size == right->last_key.size &&
             memcmp(left->last_key.data, right->last_key.data, left->last_key.size) == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct kv_stream_scope scope = kv_stream_scope_of("cluster", json_span_of("a/"), true);
    char keys[2][PAIR_KEY_SIZE_MAX];
    struct key_position positions[2];
    char *id = memory_copy(data, size);
    (void)kv_stream_id_parse((struct json_span){id, size}, &scope, &positions[0], keys[0]);
    if (size > KV_STREAM_SCOPE_DIGITS) {
        memcpy(id, scope.hash, KV_STREAM_SCOPE_DIGITS);
    }
    if (kv_stream_id_parse((struct json_span){id, size}, &scope, &positions[0], keys[0])) {
        struct json_writer writer = {0};
        kv_stream_id_write(&writer, &scope, &positions[0]);
        if (positions[0].since > positions[0].seen ||
            !kv_stream_id_parse((struct json_span){writer.data, writer.size}, &scope, &positions[1], keys[1]) ||
            !is_equal(&positions[0], &positions[1])) {
            abort();
        }
        json_writer_discard(&writer);
    }
    free(id);
    return 0;
}
