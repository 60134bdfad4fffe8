/* Messages put together from what comes in on a stream: a byte that says whether it is compressed, four for its length, and
 * the message. Frames end anywhere. One that lies whole in a frame is not copied; of the others only what has come takes
 * memory, and all of that together is bounded. */
#ifndef RAFTD_API_GRPC_INCOMING_H
#define RAFTD_API_GRPC_INCOMING_H

#include "api/http/allowance.h"

#include <stdint.h>

enum { GRPC_MESSAGE_MAX = 2 * 1024 * 1024 };

/* Zero-initialise to begin. */
struct grpc_incoming {
    unsigned char prefix[5];
    size_t prefix_size; /* So much of it has come. */
    char *bytes;        /* Owned; of a message that is not whole. */
    size_t size;
    size_t capacity;
    size_t held; /* Of the allowance. */
};

enum grpc_incoming_found {
    GRPC_INCOMING_CUT, /* More has to come. */
    GRPC_INCOMING_MESSAGE,
    GRPC_INCOMING_COMPRESSED,
    GRPC_INCOMING_TOO_LARGE,
    GRPC_INCOMING_NO_ROOM
};

/* The next message in `*inout_bytes`, which moves behind what was read. The message is borrowed until the next call. */
enum grpc_incoming_found grpc_incoming_next(struct grpc_incoming *incoming, struct allowance *allowance, size_t limit,
                                            const char **inout_bytes, size_t *inout_size, const char **out_message,
                                            size_t *out_size);
/* The message that is coming is longer than any may be: so long. */
size_t grpc_incoming_length(const struct grpc_incoming *incoming);
/* True: the last message was whole. */
bool grpc_incoming_is_empty(const struct grpc_incoming *incoming);
void grpc_incoming_clear(struct grpc_incoming *incoming, struct allowance *allowance);

#endif
