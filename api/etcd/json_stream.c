/* A streaming JSON response in the format of etcd's gateway: each message is {"result":...} and a newline.
 *
 * A message and its newline are sent as one HTTP chunk (up to the chunk size of about 47 KiB), because some clients parse
 * each chunk as a separate document. A client that reads nothing for EVENT_STREAM_STALLED_MS is disconnected. */
#include "api/etcd/internal.h"

#include "api/http/http.h"
#include "api/routes/event_stream.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/work.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct gateway_json_stream {
    struct request *request;   /* Borrowed; its `state` points to this stream. */
    struct gateway_call *call; /* Valid until `ended` is set. */
    struct json_writer out;
    struct gateway_json_source source; /* The rest of the last message in `out`; `write` is NULL if there is none. */
    struct json_writer later;          /* The messages that follow the source. */
    bool begun;                        /* The response headers have been sent. */
    bool ended;                        /* No message will be added to `out`. */
    size_t sent;                       /* Bytes of `out` passed to the HTTP library. */
    size_t unsent;                     /* Bytes in the socket's send buffer at the last check. */
    uint64_t progress_ms;              /* When the client last made progress, or had nothing to read. */
};

static size_t pending_bytes(const struct gateway_json_stream *stream) {
    return stream->out.size - stream->sent;
}

static void charge_buffers(const struct gateway_json_stream *stream) {
    charge_set(&stream->request->response_charge, stream->out.size + stream->later.size);
}

static void free_stream(struct gateway_json_stream *stream) {
    http_release_stream(stream->request->api->http);
    stream->request->revoke = NULL;
    if (stream->source.write != NULL) {
        stream->source.close(stream->source.context);
    }
    json_writer_discard(&stream->out);
    json_writer_discard(&stream->later);
    free(stream);
}

static void on_disconnect(struct request *request) {
    struct gateway_json_stream *stream = request->state;
    request->state = NULL;
    if (!stream->ended) {
        gateway_call_cancel(stream->call);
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

/* Appends the next part of the source to `out`. At its end, the later messages follow. */
static void read_source(struct gateway_json_stream *stream) {
    enum { PART_BYTES = 128 * 1024 };
    bool more;
    do {
        more = stream->source.write(stream->source.context, &stream->out);
    } while (more && pending_bytes(stream) < PART_BYTES);
    if (!more) {
        stream->source.close(stream->source.context);
        stream->source = (struct gateway_json_source){0};
        json_write_bytes(&stream->out, "\n", 1);
        if (stream->later.size > 0) {
            json_write_bytes(&stream->out, stream->later.data, stream->later.size);
        }
        json_writer_discard(&stream->later);
        stream->out.need_comma = false;
    }
    charge_buffers(stream);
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
    size = MIN(size, capacity);
    const char *end = memchr(at, '\n', size); /* One message is one chunk. */
    size = end != NULL ? (size_t)(end - at) + 1 : size;
    memcpy(buffer, at, size);
    stream->sent += size;
    stream->progress_ms = request->api->now_ms;
    if (pending_bytes(stream) == 0) {
        stream->sent = 0;
        json_writer_discard(&stream->out);
        charge_buffers(stream);
        if (stream->source.write != NULL) {
            read_source(stream);
        } else if (!stream->ended) {
            stream->call->on_drained(stream->call);
        }
    }
    return (ssize_t)size;
}

/* Returns the writer for the message. */
static struct json_writer *begin_message(struct gateway_json_stream *stream) {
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
        work_count(EVENT_STREAM_WAKE_WORK, 0);
    }
    return stream->source.write != NULL ? &stream->later : &stream->out;
}

static void end_message(struct gateway_json_stream *stream, struct json_writer *writer) {
    json_write_bytes(writer, "\n", 1);
    writer->need_comma = false;
    charge_buffers(stream);
    http_resume(stream->request);
}

static void send_message(struct gateway_call *call, const struct etcd_message *schema, const void *message) {
    struct gateway_json_stream *stream = call->json_stream;
    struct json_writer *writer = begin_message(stream);
    size_t begin = writer->size;
    json_write_object_begin(writer);
    json_write_name(writer, "result");
    etcd_message_write(schema, message, writer);
    json_write_object_end(writer);
    /* The account cannot reject these bytes. They weigh more, so that a slice of work overdraws it by little. */
    work_count(0, 4 * (uint64_t)(writer->size - begin));
    end_message(stream, writer);
}

void gateway_json_stream_send_source(struct gateway_call *call, const struct gateway_json_source *source) {
    struct gateway_json_stream *stream = call->json_stream;
    assert(stream->source.write == NULL);
    (void)begin_message(stream);
    stream->source = *source;
    read_source(stream);
    http_resume(stream->request);
}

static bool has_space(struct gateway_call *call) {
    return call->json_stream->source.write == NULL && pending_bytes(call->json_stream) < EVENT_STREAM_PENDING_MAX;
}

/* Ends the response after the queued messages and `error`, which may be NULL. */
static void finish_stream(struct gateway_json_stream *stream, const struct gateway_error *error) {
    stream->ended = true;
    if (!stream->begun && error != NULL) {
        gateway_json_fail(stream->request, error);
        free_stream(stream);
        return;
    }
    if (error != NULL) {
        struct json_writer *writer = begin_message(stream);
        gateway_json_stream_error(error, writer);
        end_message(stream, writer);
    } else {
        http_resume(stream->request);
    }
}

static void fail_stream(struct gateway_call *call, const struct gateway_error *error) {
    finish_stream(call->json_stream, error);
    call->code = error != NULL ? error->code : GRPC_OK;
    gateway_call_end(call);
}

static void end_stream(struct gateway_call *call) {
    fail_stream(call, NULL);
}

static void on_revoked(struct request *request, const struct problem *problem) {
    struct gateway_json_stream *stream = request->state;
    if (!stream->ended) {
        struct gateway_error error = gateway_error_of(problem, &request->who);
        gateway_call_cancel(stream->call);
        finish_stream(stream, &error);
    }
}

bool gateway_json_stream_open(struct gateway_call *call) {
    static const struct gateway_transport transport = {.no_leader_text = GRPC_NO_LEADER,
                                                       .fail = fail_stream,
                                                       .send = send_message,
                                                       .has_space = has_space,
                                                       .end = end_stream};
    if (!http_reserve_stream(call->request)) {
        call->transport->fail(call, &gateway_no_watch_memory);
        return false;
    }
    call->transport = &transport;
    call->json_stream = memory_zalloc(sizeof *call->json_stream);
    call->json_stream->request = call->request;
    call->json_stream->call = call;
    request_wait(call->request, on_disconnect, call->json_stream);
    call->request->revoke = on_revoked;
    return true;
}
