/* The JSON text of a request that is being sent. Large commands are not copied into it: they stay in the buffers of their
 * entries, and the socket gathers the parts.
 *
 * Only the reactor's thread may use it. */
#ifndef RAFTD_MESSAGE_BODY_H
#define RAFTD_MESSAGE_BODY_H

#include "server/peers/message.h"

#include <sys/uio.h>

enum {
    MESSAGE_BODY_COPIED_MAX = 2048
}; /* Bytes of the largest command that is copied, which is cheaper up to this size. */

struct message_insert;

/* Zero-initialise before use. Assignment moves the ownership. */
struct message_body {
    struct json_writer frame;       /* The text without the large commands. */
    struct message_insert *inserts; /* The large commands, in order. Owned. */
    size_t insert_count;
    size_t insert_capacity;
    size_t inserted_bytes;
};

/* Writes the request as one JSON object; not an INSTALL_SNAPSHOT. For APPEND_ENTRIES, raft.append_entries.entries must be
 * filled in. The body retains the buffers that it needs. */
void message_request_write_body(const struct message_request *request, struct message_body *out_body);

/* Returns true if the entry has a command that is worth sending from its own buffer. */
bool message_body_shares(const struct raft_entry *entry);
/* Appends such a command as the next JSON value, and retains its buffer. */
void message_body_insert_command(struct message_body *body, const struct raft_entry *entry);

size_t message_body_size(const struct message_body *body);

/* Fills up to `capacity` parts with the text that follows the first `offset` bytes. Returns the number of parts. */
size_t message_body_list_parts(const struct message_body *body, size_t offset, struct iovec *out_parts, size_t capacity);

/* Returns the whole text in one buffer, and clears the body. The caller owns the reference. */
struct buffer *message_body_join(struct message_body *body);

void message_body_clear(struct message_body *body);

#endif
