/* Reassembles the request messages of a stream. Each has a prefix: one byte for the compression flag and four for the
 * length. A frame may end anywhere. A message that lies within one frame is not copied. For the others, memory grows with
 * the bytes received, and counts in a shared budget. */
#ifndef RAFTD_API_GRPC_INCOMING_H
#define RAFTD_API_GRPC_INCOMING_H

#include "api/limits/allowance.h"

#include <stdint.h>

/* etcd's default limits. --max-command-bytes replaces the second, and raises the first with it. */
enum { GRPC_MESSAGE_MAX = 2 * 1024 * 1024, GRPC_WRITE_DEFAULT = 1536 * 1024 };

/* Must be zero-initialized. */
struct grpc_incoming {
    unsigned char prefix[5];
    size_t prefix_size; /* Bytes of `prefix` received so far. */
    char *bytes;        /* Owned; buffer for a message that spans frames. */
    size_t size;
    size_t capacity;
    size_t held; /* Bytes reserved in the budget. */
    bool paused; /* The message waits, so its buffer must not grow ahead of its bytes. */
};

enum grpc_incoming_result {
    GRPC_INCOMING_PARTIAL, /* More bytes are needed. */
    GRPC_INCOMING_MESSAGE,
    GRPC_INCOMING_COMPRESSED,
    GRPC_INCOMING_TOO_LARGE,
    GRPC_INCOMING_NO_SPACE
};

/* Reads the next message from `*inout_bytes`, and advances the input past the consumed bytes. With GRPC_INCOMING_MESSAGE,
 * `*out_message` is valid until the next call. */
enum grpc_incoming_result grpc_incoming_next(struct grpc_incoming *incoming, struct allowance *allowance, size_t limit,
                                             const char **inout_bytes, size_t *inout_size, const char **out_message,
                                             size_t *out_size);
/* Keeps the message that grpc_incoming_next has just returned in `bytes`. It must not be empty. Returns false if the budget
 * is used up. */
bool grpc_incoming_keep(struct grpc_incoming *incoming, struct allowance *allowance, const char *message);
/* Returns the length that the current message's prefix declares, as needed after GRPC_INCOMING_TOO_LARGE. */
size_t grpc_incoming_length(const struct grpc_incoming *incoming);
/* Returns true if no message is partly received. */
bool grpc_incoming_is_empty(const struct grpc_incoming *incoming);
void grpc_incoming_clear(struct grpc_incoming *incoming, struct allowance *allowance);

#endif
