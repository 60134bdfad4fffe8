/* The JSON text of a request between nodes, in one piece. */
#ifndef RAFTD_TEST_MESSAGE_JSON_H
#define RAFTD_TEST_MESSAGE_JSON_H

#include "server/base/buffer.h"
#include "server/peers/message_body.h"

static inline void message_request_write(const struct message_request *request, struct json_writer *writer) {
    struct message_body body = {0};
    message_request_write_body(request, &body);
    struct buffer *text = message_body_join(&body);
    json_write_value(writer, (struct json_span){text->data, text->size});
    buffer_release(text);
}

#endif
