#include "api/etcd/json_stream.h"

#include "api/http/http.h"
#include "api/routes/event_stream.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct gateway_json_stream {
    struct request *request; /* Borrowed; its `state` points to this stream. */
    struct gateway_json_owner owner;
    struct json_writer out;
    bool begun;           /* The response headers have been sent. */
    bool ended;           /* No message will be added to `out`. */
    size_t sent;          /* Bytes of `out` passed to the HTTP library. */
    size_t unsent;        /* Bytes in the socket's send buffer at the last check. */
    uint64_t progress_ms; /* When the client last made progress, or had nothing to read. */
};

static size_t pending_bytes(const struct gateway_json_stream *stream) {
    return stream->out.size - stream->sent;
}

static void free_stream(struct gateway_json_stream *stream) {
    http_release_stream(stream->request->api->http);
    stream->request->revoke = NULL;
    json_writer_discard(&stream->out);
    free(stream);
}

static void on_disconnect(struct request *request) {
    struct gateway_json_stream *stream = request->state;
    request->state = NULL;
    if (!stream->ended) {
        stream->owner.on_closed(stream->owner.context);
    }
    free_stream(stream);
}

static void on_stall_check(struct request *request) {
    struct gateway_json_stream *stream = request->state;
    uint64_t now_ms = request->api->now_ms;
    size_t unsent = http_unsent(request);
    if (unsent != stream->unsent || (unsent == 0 && pending_bytes(stream) == 0)) {
        stream->unsent = unsent;
        stream->progress_ms = now_ms;
    }
    if (now_ms - stream->progress_ms >= EVENT_STREAM_STALLED_MS) {
        http_cut(request);
        return;
    }
    http_set_due(request, EVENT_STREAM_CHECK_MS);
}

/* Copies the next output into the HTTP library's buffer. Returns the number of bytes (0 if nothing is queued), or
 * HTTP_STREAM_END. */
static ssize_t read_output(struct request *request, char *buffer, size_t capacity) {
    struct gateway_json_stream *stream = request->state;
    size_t size = pending_bytes(stream);
    if (size == 0) {
        return stream->ended ? HTTP_STREAM_END : 0;
    }
    const char *at = stream->out.data + stream->sent;
    const char *end = memchr(at, '\n', size); /* One message is one chunk. */
    assert(end != NULL);
    size = (size_t)(end - at) + 1;
    size = size < capacity ? size : capacity;
    memcpy(buffer, at, size);
    stream->sent += size;
    stream->progress_ms = request->api->now_ms;
    if (pending_bytes(stream) == 0) {
        stream->sent = 0;
        json_writer_discard(&stream->out);
        if (!stream->ended) {
            stream->owner.on_drained(stream->owner.context);
        }
    }
    return (ssize_t)size;
}

static void on_revoked(struct request *request, const struct problem *problem) {
    struct gateway_json_stream *stream = request->state;
    if (!stream->ended) {
        struct gateway_error error = gateway_error_of(problem, &request->who, request->who.token_id != 0);
        stream->owner.on_closed(stream->owner.context);
        gateway_json_stream_end(stream, &error);
    }
}

struct gateway_json_stream *gateway_json_stream_open(struct request *request, const struct gateway_json_owner *owner) {
    if (!http_reserve_stream(request->api->http)) {
        gateway_json_fail(request, &(struct gateway_error){.code = GRPC_UNAVAILABLE,
                                                           .text = "etcdserver: too many watches are open at once"});
        return NULL;
    }
    struct gateway_json_stream *stream = memory_zalloc(sizeof *stream);
    stream->request = request;
    stream->owner = *owner;
    request_wait(request, on_disconnect, stream);
    request->revoke = on_revoked;
    return stream;
}

static void begin_message(struct gateway_json_stream *stream) {
    struct request *request = stream->request;
    if (!stream->begun) {
        stream->begun = true;
        http_stream(request, read_output);
        answer_send(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON, .fixed_body = ""});
        request_stream(request, on_disconnect, on_stall_check);
        request->state = stream;
        http_set_due(request, EVENT_STREAM_CHECK_MS);
    }
    if (pending_bytes(stream) == 0) {
        stream->progress_ms = request->api->now_ms;
    }
}

static void end_message(struct gateway_json_stream *stream) {
    json_write_bytes(&stream->out, "\n", 1);
    stream->out.need_comma = false;
    http_resume(stream->request);
}

void gateway_json_stream_send(struct gateway_json_stream *stream, const struct etcd_message *schema, const void *message) {
    begin_message(stream);
    json_write_object_begin(&stream->out);
    json_write_name(&stream->out, "result");
    etcd_message_write(schema, message, &stream->out);
    json_write_object_end(&stream->out);
    end_message(stream);
}

bool gateway_json_stream_has_space(const struct gateway_json_stream *stream) {
    return pending_bytes(stream) < EVENT_STREAM_PENDING_MAX;
}

void gateway_json_stream_end(struct gateway_json_stream *stream, const struct gateway_error *error) {
    stream->ended = true;
    if (!stream->begun && error != NULL) {
        gateway_json_fail(stream->request, error);
        free_stream(stream);
        return;
    }
    if (error != NULL) {
        begin_message(stream);
        gateway_json_stream_error(error, &stream->out);
        end_message(stream);
    } else {
        http_resume(stream->request);
    }
}
