/* Messages in protobuf's encoding, by the tables of message.h.
 *
 * Reading: fields that a message does not have are skipped, a scalar that comes twice counts the last time, and so
 * does the last member of a oneof. Packed lists are taken as well as others. Bytes are borrowed from the text. Writing:
 * fields in the order of the table, and what is zero, false or empty is left out, but for messages that are there. */
#ifndef RAFTD_MACHINE_ETCD_PROTOBUF_H
#define RAFTD_MACHINE_ETCD_PROTOBUF_H

#include "server/machine/etcd/codec/message.h"

enum { PROTOBUF_DEPTH_MAX = 300 /* Messages within messages: the log takes JSON of 512 levels. */ };

/* Reads a message into `out`, a struct of that table. False: it is none, `out_why` says why. */
bool protobuf_read(const struct etcd_message *message, struct json_span bytes, void *out, struct etcd_arena *arena,
                   struct etcd_why *out_why);

/* Bytes that are written from the end to the beginning, since a message stands behind its size. Zero-initialise to begin.
 */
struct protobuf_writer {
    char *data; /* Owned; what is written are the last `size` bytes of `capacity`. */
    size_t size;
    size_t capacity;
    bool counts; /* It keeps nothing, and tells by `size` how many bytes there would be. */
};

/* Puts a message before what was written. */
void protobuf_write(const struct etcd_message *message, const void *from, struct protobuf_writer *writer);
/* Hands the bytes over; the caller frees them. The writer is empty again. */
char *protobuf_take(struct protobuf_writer *writer, size_t *out_size);

#endif
