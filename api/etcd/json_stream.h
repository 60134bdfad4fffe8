/* A streaming JSON response in the format of etcd's gateway: each message is {"result":...} and a newline.
 *
 * A message and its newline are sent as one HTTP chunk (up to the chunk size of about 47 KiB), because some clients parse
 * each chunk as a separate document. A client that reads nothing for EVENT_STREAM_STALLED_MS is disconnected. */
#ifndef RAFTD_API_ETCD_JSON_STREAM_H
#define RAFTD_API_ETCD_JSON_STREAM_H

#include "api/etcd/internal.h"

struct gateway_json_stream;

struct gateway_json_owner {
    void *context;
    void (*on_drained)(void *context); /* All output was consumed; the owner may send more. */
    void (*on_closed)(void *context);  /* The client disconnected or lost access; the stream must not be used again. */
};

/* Suspends the request; the response headers are sent with the first message. If too many streams are open, responds with
 * an error and returns NULL. */
struct gateway_json_stream *gateway_json_stream_open(struct request *request, const struct gateway_json_owner *owner);

void gateway_json_stream_send(struct gateway_json_stream *stream, const struct etcd_message *schema, const void *message);

/* The text of a message that is too large to write at once. */
struct gateway_json_source {
    void *context;
    bool (*write)(void *context, struct json_writer *writer); /* Appends some text. Returns false after the last. */
    void (*close)(void *context);
};
/* Sends a message that is written while the client reads it. The stream has no space until then, so only one such message
 * can be in progress. */
void gateway_json_stream_send_source(struct gateway_json_stream *stream, const struct gateway_json_source *source);

bool gateway_json_stream_has_space(const struct gateway_json_stream *stream);

/* Ends the stream after the queued messages and `error`, which may be NULL. The owner receives no further callbacks. */
void gateway_json_stream_end(struct gateway_json_stream *stream, const struct gateway_error *error);

#endif
