/* A call as it comes in: who may, which method, its messages, its deadlines. */
#include "api/grpc/internal.h"

#include "api/grpc/outcome.h"
#include "api/http/access.h"

#include "api/http/connections.h"

#include "server/base/list.h"
#include "server/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT_SIZE = 256 };

struct grpc_stream *grpc_stream_create(struct grpc_connection *connection, int32_t id) {
    struct grpc_stream *stream = memory_alloc(sizeof *stream);
    *stream = (struct grpc_stream){
        .call = {.api = connection->grpc->api},
        .connection = connection,
        .id = id,
        .message_ms = UINT64_MAX,
        .deadline_ms = UINT64_MAX,
    };
    LIST_PUSH(connection->streams, stream);
    connection->stream_count++;
    connection->grpc->stream_count++;
    grpc_anonymous_add(stream);
    return stream;
}

/* The method has undone all it began when this returns. */
static void take_back(struct grpc_stream *stream) {
    if (stream->open) {
        stream->open = false;
        grpc_anonymous_close(stream);
        if (stream->call.method->cancel != NULL) {
            stream->call.method->cancel(&stream->call);
        }
    }
}

static void leave_drained(struct grpc_stream *stream) {
    struct grpc_stream **at = &stream->connection->drained;
    while (*at != stream) {
        at = &(*at)->next_drained;
    }
    *at = stream->next_drained;
}

void grpc_stream_destroy(struct grpc_stream *stream) {
    struct grpc_connection *connection = stream->connection;
    if (stream->open) {
        grpc_stream_note_gone(stream);
    }
    take_back(stream);
    if (stream->drained) {
        leave_drained(stream);
    }
    grpc_stream_drop(stream);
    grpc_incoming_clear(&stream->incoming, grpc_stream_budget(stream, &connection->grpc->api->bodies));
    grpc_anonymous_remove(stream);
    LIST_UNLINK(connection->streams, stream);
    connection->stream_count--;
    connection->grpc->stream_count--;
    free(stream->text);
    free(stream);
}

static void end(struct grpc_stream *stream, enum grpc_code code, const char *text) {
    if (stream->overflowed) {
        bool changes = stream->call.method->class == ROUTE_CLASS_PROPOSE;
        code = changes ? GRPC_UNKNOWN : GRPC_UNAVAILABLE;
        text = changes ? GRPC_RESPONSE_DROPPED : "etcdserver: too many large responses wait to be read";
    }
    if (stream->call.may_take_effect) {
        struct grpc_status status = grpc_leave_outcome_open((struct grpc_status){code, text});
        code = status.code;
        text = status.text;
    }
    grpc_stream_note(stream, code, stream->call.problem);
    stream->open = false;
    grpc_anonymous_close(stream);
    stream->ended = true;
    stream->code = code;
    stream->text = text != NULL ? memory_text(text, strlen(text)) : NULL;
    stream->deadline_ms = stream->call.api->now_ms + connections_time_for(stream->unsent);
    grpc_sweep_by(stream->connection->grpc, stream->deadline_ms);
    grpc_stream_finish(stream);
}

void grpc_stream_fail(struct grpc_stream *stream, enum grpc_code code, const char *text) {
    take_back(stream);
    if (!stream->ended) {
        end(stream, code, text);
    }
}

void grpc_end(struct grpc_call *call, enum grpc_code code, const char *text) {
    end((struct grpc_stream *)(void *)call, code, text);
}

/* -- The header -- */

static void deny_call(struct grpc_stream *stream, const struct problem *problem) {
    char buffer[GRPC_UNAUTHORIZED_TEXT_SIZE];
    const char *text;
    enum grpc_code code = grpc_stream_note_denied(stream, problem, buffer, &text);
    grpc_stream_fail(stream, code, text);
}

void grpc_stream_recheck_access(struct grpc_stream *stream) {
    struct problem problem;
    if (stream->open && !grpc_stream_reauthenticate(stream, &problem)) {
        deny_call(stream, &problem);
    }
}

static void reject_unknown_method(struct grpc_stream *stream) {
    const struct grpc_head *head = &stream->connection->head;
    size_t size = head->path_size < GRPC_PATH_MAX ? head->path_size : GRPC_PATH_MAX;
    char text[TEXT_SIZE];
    snprintf(text, sizeof text, "unknown method %.*s", (int)size, head->path);
    grpc_stream_fail(stream, GRPC_UNIMPLEMENTED, text);
}

/* Returns false if the call has ended: it is unknown, not allowed, or beyond a limit. */
static bool admit_call(struct grpc_stream *stream, bool allowed, const struct problem *problem) {
    if (stream->call.method == NULL) {
        reject_unknown_method(stream);
    } else if (!allowed) {
        deny_call(stream, problem);
    } else if (stream->anonymous && !grpc_anonymous_admit(stream)) {
        grpc_stream_fail(stream, GRPC_RESOURCE_EXHAUSTED, GRPC_TOO_MANY_ANONYMOUS);
    } else {
        return true;
    }
    return false;
}

static bool is_call(struct grpc_stream *stream) {
    const struct grpc_head *head = &stream->connection->head;
    struct grpc *grpc = stream->connection->grpc;
    if (grpc->stopping) {
        grpc_stream_fail(stream, GRPC_UNAVAILABLE, "etcdserver: server stopped");
    } else if (stream->connection->expelled) { /* GOAWAY reports this stream as not processed. */
        grpc_stream_fail(stream, GRPC_UNAVAILABLE, "grpc: the connection is closing");
    } else if (!stream->anonymous && grpc->stream_count - grpc->anonymous.streams > GRPC_STREAMS_MAX) {
        grpc_stream_fail(stream, GRPC_RESOURCE_EXHAUSTED, "etcdserver: too many requests");
    } else if (head->bad_timeout) {
        grpc_stream_fail(stream, GRPC_INTERNAL, "malformed grpc-timeout");
    } else if (head->has_leader && grpc_is_leaderless(grpc)) {
        grpc_stream_fail(stream, GRPC_UNAVAILABLE, GRPC_NO_LEADER);
    } else {
        return true;
    }
    return false;
}

/* A message that has begun has to end: it holds what others need as well. */
static void await_message(struct grpc_stream *stream) {
    if (stream->message_ms == UINT64_MAX) {
        stream->message_ms = stream->call.api->now_ms + GRPC_MESSAGE_MS;
        grpc_sweep_by(stream->connection->grpc, stream->message_ms);
    }
}

void grpc_stream_begin(struct grpc_stream *stream) {
    const struct grpc_head *head = &stream->connection->head;
    struct grpc_call *call = &stream->call;
    if (!head->posts || !head->is_grpc) {
        grpc_stream_refuse(stream);
        return;
    }
    call->begun_us = propose_latency_now_us();
    const struct grpc_method *method =
        head->path_size <= GRPC_PATH_MAX ? stream->connection->grpc->find(head->path, head->path_size) : NULL;
    struct problem problem;
    bool allowed = grpc_stream_authenticate(stream, method, &problem);
    if (!is_call(stream)) {
        return;
    }
    call->method = method;
    if (!admit_call(stream, allowed, &problem)) {
        return;
    }
    call->inside = method->class == ROUTE_CLASS_STATUS && /* Others are told no URL. */
                   guard_host_is_for_members(&call->api->guard, head->authority, head->authority_size);
    call->has_leader = head->has_leader;
    call->timeout_ms = head->timeout_ms;
    if (call->timeout_ms > 0) {
        stream->deadline_ms = call->api->now_ms + call->timeout_ms;
        grpc_sweep_by(stream->connection->grpc, stream->deadline_ms);
    }
    if (!method->streams) {
        await_message(stream);
    }
    stream->open = true;
    if (method->begin != NULL) {
        method->begin(call);
    }
}

/* -- Messages -- */

static size_t message_limit(const struct grpc_stream *stream) {
    return stream->anonymous ? GRPC_ANONYMOUS_MESSAGE_MAX : GRPC_MESSAGE_MAX;
}

static void refuse_message(struct grpc_stream *stream, enum grpc_incoming_found found) {
    char text[TEXT_SIZE];
    switch (found) {
    case GRPC_INCOMING_COMPRESSED:
        grpc_stream_fail(stream, GRPC_UNIMPLEMENTED, "grpc: messages must not be compressed");
        break;
    case GRPC_INCOMING_TOO_LARGE:
        snprintf(text, sizeof text, "grpc: received message larger than max (%zu vs. %zu)",
                 grpc_incoming_length(&stream->incoming), message_limit(stream));
        grpc_stream_fail(stream, GRPC_RESOURCE_EXHAUSTED, text);
        break;
    case GRPC_INCOMING_NO_ROOM:
        grpc_stream_fail(stream, GRPC_RESOURCE_EXHAUSTED, "etcdserver: too many requests");
        break;
    case GRPC_INCOMING_CUT:
    case GRPC_INCOMING_MESSAGE:
        break;
    }
}

void grpc_stream_data(struct grpc_stream *stream, const char *bytes, size_t size) {
    struct allowance *allowance = grpc_stream_budget(stream, &stream->call.api->bodies);
    enum grpc_incoming_found found = GRPC_INCOMING_MESSAGE;
    while (stream->open && found == GRPC_INCOMING_MESSAGE) {
        const char *message;
        size_t length;
        found = grpc_incoming_next(&stream->incoming, allowance, message_limit(stream), &bytes, &size, &message, &length);
        if (found != GRPC_INCOMING_MESSAGE) {
            refuse_message(stream, found);
        } else if (!stream->call.method->streams && stream->heard) {
            grpc_stream_fail(stream, GRPC_INTERNAL, "grpc: this method takes one message");
        } else {
            stream->heard = true;
            stream->message_ms = UINT64_MAX;
            stream->call.method->message(&stream->call, message, length);
        }
    }
    if (stream->open && !grpc_incoming_is_empty(&stream->incoming)) {
        await_message(stream);
    }
}

void grpc_stream_half_close(struct grpc_stream *stream) {
    stream->half_closed = true;
    if (!stream->open) {
        return;
    }
    if (!grpc_incoming_is_empty(&stream->incoming) || (!stream->call.method->streams && !stream->heard)) {
        grpc_stream_fail(stream, GRPC_INTERNAL, "grpc: the request ends before its message does");
    } else if (stream->call.method->half_closed != NULL) {
        stream->call.method->half_closed(&stream->call);
    }
}

/* -- Deadlines -- */

/* Its client does not read, or not in time. */
static void reset(struct grpc_stream *stream) {
    if (stream->open) {
        grpc_stream_note_gone(stream);
    }
    take_back(stream);
    stream->deadline_ms = UINT64_MAX;
    nghttp2_submit_rst_stream(stream->connection->session, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_CANCEL);
    grpc_connection_wake(stream->connection);
}

static uint64_t stalled_ms(const struct grpc_stream *stream) {
    return stream->open && stream->unsent > 0 ? stream->moved_ms + GRPC_STALLED_MS : UINT64_MAX;
}

static void end_if_late(struct grpc_stream *stream, uint64_t now_ms) {
    if (stalled_ms(stream) <= now_ms || (stream->deadline_ms <= now_ms && (!stream->open || stream->unsent > 0))) {
        reset(stream);
    } else if (!stream->open) {
        return;
    } else if (stream->overflowed) {
        grpc_stream_fail(stream, GRPC_UNAVAILABLE, NULL);
    } else if (stream->deadline_ms <= now_ms) {
        grpc_stream_fail(stream, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
    } else if (stream->message_ms <= now_ms) {
        grpc_stream_fail(stream, GRPC_DEADLINE_EXCEEDED, "grpc: the message did not arrive in time");
    }
}

static uint64_t least(uint64_t left, uint64_t right) {
    return left < right ? left : right;
}

uint64_t grpc_stream_sweep(struct grpc_stream *stream, uint64_t now_ms) {
    end_if_late(stream, now_ms);
    uint64_t next = least(stream->deadline_ms, stalled_ms(stream));
    return stream->open ? least(next, stream->message_ms) : next;
}
