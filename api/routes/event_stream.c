#include "api/routes/event_stream.h"

#include "api/http/http.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Buffers above this are not kept while nothing waits to be sent. */
enum { BUFFER_KEPT_MAX = 4096 };
#define UNSENT_UNKNOWN SIZE_MAX

/* -- Writing -- */

static size_t pending(const struct event_stream *stream) {
    return stream->out.size - stream->sent;
}

struct json_writer *event_stream_write(struct event_stream *stream) {
    assert(!stream->ended);
    uint64_t now_ms = stream->request->api->now_ms;
    stream->written_ms = now_ms;
    if (pending(stream) == 0) {
        stream->moved_ms = now_ms;
    }
    if (stream->sent > 0) {
        memmove(stream->out.data, stream->out.data + stream->sent, pending(stream));
        stream->out.size -= stream->sent;
        stream->sent = 0;
    }
    return &stream->out;
}

/* An event ends with an empty line. */
bool event_stream_send(struct event_stream *stream) {
    json_write_bytes(&stream->out, "\n\n", 2);
    http_resume(stream->request);
    stream->paused = pending(stream) >= EVENT_STREAM_PENDING_MAX;
    return !stream->paused;
}

/* A comment begins with a colon and nothing; a line with an id and nothing more is no event either. */
static void write_line(struct event_stream *stream, const char *name, const char *text) {
    struct json_writer *out = event_stream_write(stream);
    json_write_bytes(out, name, strlen(name));
    json_write_bytes(out, text, strlen(text));
    event_stream_send(stream);
}

static void write_end(struct event_stream *stream, const struct problem *problem, const char *member, uint64_t number) {
    static const char head[] = "event: end\ndata: ";
    struct json_writer *out = event_stream_write(stream);
    json_write_bytes(out, head, sizeof head - 1);
    answer_problem_body(stream->request, problem, problem_status(problem->code), member, number, out);
    event_stream_send(stream);
    stream->paused = false;
    stream->ended = true;
    stream->moved_ms = stream->request->api->now_ms; /* The last word has its own time to be heard. */
}

/* -- Reading: what the HTTP library calls -- */

static void empty(struct event_stream *stream) {
    stream->out.size = stream->sent = 0;
    if (stream->out.capacity > BUFFER_KEPT_MAX) {
        json_writer_discard(&stream->out);
    }
    allowance_release(&stream->request->api->answers, &stream->request->answer_held);
}

static ssize_t read_on(struct request *request, char *buffer, size_t capacity) {
    struct event_stream *stream = request->state;
    size_t size = pending(stream) < capacity ? pending(stream) : capacity;
    if (size == 0) {
        return stream->ended ? HTTP_STREAM_END : 0;
    }
    memcpy(buffer, stream->out.data + stream->sent, size);
    stream->sent += size;
    stream->moved_ms = request->api->now_ms;
    stream->unsent = UNSENT_UNKNOWN;
    if (pending(stream) == 0) {
        empty(stream);
    }
    if (stream->paused && pending(stream) < EVENT_STREAM_PENDING_MAX / 2) {
        stream->paused = false;
        stream->resume(request->api->node, request->ticket);
    }
    return (ssize_t)size;
}

/* -- Time -- */

/* The reader, or the system on its behalf, has taken something since this was last asked. */
static bool has_moved(struct event_stream *stream) {
    size_t before = stream->unsent;
    stream->unsent = http_unsent(stream->request);
    return before != UNSENT_UNKNOWN && stream->unsent != before;
}

static void due(struct request *request) {
    struct event_stream *stream = request->state;
    uint64_t now_ms = request->api->now_ms;
    if (pending(stream) == 0 && !stream->ended) {
        if (now_ms - stream->written_ms >= EVENT_STREAM_COMMENT_MS) {
            write_line(stream, ":", "");
        }
        http_set_due(request, stream->written_ms + EVENT_STREAM_COMMENT_MS - now_ms);
        return;
    }
    if (has_moved(stream)) {
        stream->moved_ms = now_ms;
    }
    if (now_ms - stream->moved_ms >= EVENT_STREAM_STALLED_MS) {
        if (stream->ended) {
            http_cut(request);
            return;
        }
        struct problem problem;
        problem_set(&problem, PROBLEM_TIMEOUT, false, "nothing was read from this stream for %d seconds",
                    EVENT_STREAM_STALLED_MS / 1000);
        node_cancel(request->api->node, request->ticket);
        write_end(stream, &problem, NULL, 0);
    }
    http_set_due(request, EVENT_STREAM_CHECK_MS);
}

/* -- Beginning and end -- */

static void forget(struct event_stream *stream) {
    http_release_stream(stream->request->api->http);
    stream->request->state = NULL;
    stream->request->revoke = NULL;
    json_writer_discard(&stream->out);
    free(stream);
}

static void undo(struct request *request) {
    struct event_stream *stream = request->state;
    if (!stream->ended) {
        node_cancel(request->api->node, request->ticket);
    }
    forget(stream);
}

static void on_revoked(struct request *request, const struct problem *problem) {
    struct event_stream *stream = request->state;
    if (!stream->ended) {
        node_cancel(request->api->node, request->ticket);
        event_stream_end(stream, problem, NULL, 0);
    }
}

const char *event_stream_last_id(const struct request *request, size_t *out_size) {
    const char *id = http_field(request, "Last-Event-ID", out_size);
    while (id != NULL && *out_size > 0 && (id[*out_size - 1] == ' ' || id[*out_size - 1] == '\t')) {
        --*out_size; /* White space around a value is no part of it; the library leaves what stands behind. */
    }
    return id;
}

struct event_stream *event_stream_begin(struct request *request, void (*resume)(struct node *node, uint64_t ticket)) {
    if (!http_reserve_stream(request->api->http)) {
        struct problem problem;
        problem_set(&problem, PROBLEM_OVERLOADED, false, "too many watches are open at once");
        answer_problem(request, &problem);
        return NULL;
    }
    struct event_stream *stream = memory_zalloc(sizeof *stream);
    stream->request = request;
    stream->resume = resume;
    stream->unsent = UNSENT_UNKNOWN;
    request_wait(request, undo, stream);
    request->revoke = on_revoked;
    return stream;
}

bool event_stream_is_open(const struct event_stream *stream) {
    return stream->request->stage == REQUEST_STREAMING;
}

bool event_stream_open(struct event_stream *stream, const char *consistency, const char *id, const char *comment) {
    struct request *request = stream->request;
    http_stream(request, read_on);
    answer_send(
        request,
        &(struct answer){.status = 200, .content_type = "text/event-stream", .fixed_body = "", .consistency = consistency});
    if (strcmp(request->method, "HEAD") == 0) {
        node_cancel(request->api->node, request->ticket);
        forget(stream);
        return false;
    }
    request_stream(request, undo, due);
    http_set_due(request, EVENT_STREAM_COMMENT_MS);
    write_line(stream, "id: ", id);
    write_line(stream, ": ", comment);
    return true;
}

void event_stream_end(struct event_stream *stream, const struct problem *problem, const char *member, uint64_t number) {
    struct request *request = stream->request;
    if (event_stream_is_open(stream)) {
        write_end(stream, problem, member, number);
        http_set_due(request, EVENT_STREAM_CHECK_MS);
        return;
    }
    answer_problem_with(request, problem, member, number);
    forget(stream);
}
