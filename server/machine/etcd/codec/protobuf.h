/* Reads and writes messages in the protobuf encoding, using the schemas of message.h.
 *
 * The reader skips unknown fields. If a scalar occurs twice, or a oneof has several members, the last one wins. Lists of
 * enums may be packed or not. Bytes are borrowed from the input.
 *
 * The writer emits fields in schema order. It omits fields that are zero, false or empty, but writes every nested message
 * that is not NULL. */
#ifndef RAFTD_MACHINE_ETCD_PROTOBUF_H
#define RAFTD_MACHINE_ETCD_PROTOBUF_H

#include "server/machine/etcd/codec/message.h"

/* Limit for the nesting of messages. A request enters the log as JSON, which may have at most JSON_DEPTH_MAX levels. */
enum { PROTOBUF_DEPTH_MAX = 300 };

/* Decodes `bytes` into `out`, a struct of the schema `message`. Returns false if the bytes are invalid, with the reason in
 * `out_why`. */
bool protobuf_read(const struct etcd_message *message, struct json_span bytes, void *out, struct etcd_arena *arena,
                   struct etcd_why *out_why);

/* A buffer that is filled back to front, because the size of a message precedes it. Zero-initialise before use. */
struct protobuf_writer {
    char *data; /* Owned. The output is the last `size` of its `capacity` bytes. */
    size_t size;
    size_t capacity;
    bool count_only;     /* Store no bytes, and only add up `size`. */
    bool decodes_base64; /* The messages hold their bytes as base64_write encodes them (`keeps_base64` of the arena). */
    bool failed;         /* Some base64 was malformed, so the output must not be used. */
};

/* Allocates exactly the space for a message. The writer must have no buffer yet. */
void protobuf_reserve(const struct etcd_message *message, const void *from, struct protobuf_writer *writer);
/* Prepends a message to the writer's output. */
void protobuf_write(const struct etcd_message *message, const void *from, struct protobuf_writer *writer);
/* Returns the output, which the caller must free, and resets the writer. */
char *protobuf_take(struct protobuf_writer *writer, size_t *out_size);

#endif
