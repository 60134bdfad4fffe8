#include "api/grpc/incoming.h"

#include "api/limits/throttle.h"
#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

size_t grpc_incoming_length(const struct grpc_incoming *incoming) {
    const unsigned char *at = incoming->prefix;
    return (size_t)at[1] << 24 | (size_t)at[2] << 16 | (size_t)at[3] << 8 | at[4];
}

void grpc_incoming_clear(struct grpc_incoming *incoming, struct allowance *allowance) {
    free(incoming->bytes);
    allowance_release(allowance, &incoming->held);
    *incoming = (struct grpc_incoming){0};
}

bool grpc_incoming_is_empty(const struct grpc_incoming *incoming) {
    return incoming->prefix_size == 0 || (incoming->prefix_size == sizeof incoming->prefix && incoming->bytes != NULL &&
                                          incoming->size == grpc_incoming_length(incoming));
}

static bool read_prefix(struct grpc_incoming *incoming, const char **inout_bytes, size_t *inout_size) {
    size_t missing = sizeof incoming->prefix - incoming->prefix_size;
    size_t taken = *inout_size < missing ? *inout_size : missing;
    memcpy(incoming->prefix + incoming->prefix_size, *inout_bytes, taken);
    incoming->prefix_size += taken;
    *inout_bytes += taken;
    *inout_size -= taken;
    return taken == missing;
}

/* Makes space for `needed` bytes of a message of that `length`. Returns false if the budget is used up. */
static bool grow_buffer(struct grpc_incoming *incoming, struct allowance *allowance, size_t needed, size_t length) {
    if (needed <= incoming->capacity) {
        return true;
    }
    size_t capacity = throttle_buffer_size(incoming->paused, needed, length);
    if (!allowance_grow(allowance, &incoming->held, capacity)) {
        return false;
    }
    incoming->bytes = memory_realloc(incoming->bytes, capacity);
    incoming->capacity = capacity;
    return true;
}

enum grpc_incoming_result grpc_incoming_next(struct grpc_incoming *incoming, struct allowance *allowance, size_t limit,
                                             const char **inout_bytes, size_t *inout_size, const char **out_message,
                                             size_t *out_size) {
    if (incoming->bytes != NULL && grpc_incoming_is_empty(incoming)) {
        grpc_incoming_clear(incoming, allowance); /* The caller has borrowed the previous message until now. */
    }
    if (!read_prefix(incoming, inout_bytes, inout_size)) {
        return GRPC_INCOMING_PARTIAL;
    }
    size_t length = grpc_incoming_length(incoming);
    if (incoming->prefix[0] != 0) {
        return GRPC_INCOMING_COMPRESSED;
    }
    if (length > limit) {
        return GRPC_INCOMING_TOO_LARGE;
    }
    size_t missing = length - incoming->size;
    size_t taken = *inout_size < missing ? *inout_size : missing;
    const char *bytes = *inout_bytes;
    *inout_bytes += taken;
    *inout_size -= taken;
    *out_size = length;
    if (incoming->size == 0 && taken == length) {
        incoming->prefix_size = 0;
        *out_message = bytes;
        return GRPC_INCOMING_MESSAGE;
    }
    if (taken > 0) {
        if (!grow_buffer(incoming, allowance, incoming->size + taken, length)) {
            return GRPC_INCOMING_NO_SPACE;
        }
        memcpy(incoming->bytes + incoming->size, bytes, taken);
        incoming->size += taken;
    }
    *out_message = incoming->bytes;
    return incoming->size == length ? GRPC_INCOMING_MESSAGE : GRPC_INCOMING_PARTIAL;
}

bool grpc_incoming_keep(struct grpc_incoming *incoming, struct allowance *allowance, const char *message) {
    size_t length = grpc_incoming_length(incoming);
    if (message == incoming->bytes) {
        return true;
    }
    if (!grow_buffer(incoming, allowance, length, length)) {
        return false;
    }
    memcpy(incoming->bytes, message, length);
    incoming->size = length;
    incoming->prefix_size = sizeof incoming->prefix;
    return true;
}
