/* An answer of JSON that never ends, or late: messages of a stream as etcd's gateway writes them, {"result":...} and a
 * newline each.
 *
 * A message goes out in one chunk with its newline (up to what one holds, some 47 KiB): some clients take each chunk for a
 * document of its own. A reader that takes nothing for EVENT_STREAM_STALLED_MS is cut off. */
#ifndef RAFTD_API_GATEWAY_JSON_STREAM_H
#define RAFTD_API_GATEWAY_JSON_STREAM_H

#include "api/etcd/internal.h"

struct gateway_json_stream;

struct gateway_json_owner {
    void *context;
    void (*go_on)(void *context); /* All was read: there is room for more. */
    void (*gone)(void *context);  /* The client is, or it has read the end: so is the stream. */
};

/* The request waits from now on; its head is sent with the first message. NULL: too many are open, and it is answered. */
struct gateway_json_stream *gateway_json_stream_open(struct request *request, const struct gateway_json_owner *owner);

void gateway_json_stream_send(struct gateway_json_stream *stream, const struct etcd_message *shape, const void *message);
bool gateway_json_stream_has_room(const struct gateway_json_stream *stream);

/* Nothing follows on what was sent, but for an error (NULL: none). The owner hears no more of it. */
void gateway_json_stream_end(struct gateway_json_stream *stream, const struct gateway_error *error);

#endif
