/* Receives the request messages of a call, and passes them to its method. A large write first waits for the throttle: its
 * stream's window stays closed while it waits, so the other streams of the connection continue. */
#include "api/grpc/internal.h"

#include <stdio.h>

enum { TEXT_SIZE = 256 };

size_t grpc_write_limit(const struct api *api) {
    return api->options.limits.rpc_write_bytes_max > 0 ? api->options.limits.rpc_write_bytes_max : GRPC_WRITE_DEFAULT;
}

/* As in etcd, a message may be somewhat larger than a write, so that a write just beyond its limit gets the better error.
 */
static size_t message_limit(const struct grpc_stream *stream) {
    size_t limit = grpc_write_limit(stream->call.api);
    limit = limit > GRPC_WRITE_DEFAULT ? limit + (GRPC_MESSAGE_MAX - GRPC_WRITE_DEFAULT) : GRPC_MESSAGE_MAX;
    return stream->anonymous ? GRPC_ANONYMOUS_MESSAGE_MAX : limit;
}

static void reject_message(struct grpc_stream *stream, enum grpc_incoming_result result) {
    char text[TEXT_SIZE];
    switch (result) {
    case GRPC_INCOMING_COMPRESSED:
        grpc_stream_fail(stream, GRPC_UNIMPLEMENTED, "grpc: messages must not be compressed");
        break;
    case GRPC_INCOMING_TOO_LARGE:
        api_record_limit(stream->call.api, stream->anonymous ? LIMIT_ANONYMOUS_BYTES : LIMIT_COMMAND_BYTES);
        snprintf(text, sizeof text, "grpc: received message larger than max (%zu vs. %zu)",
                 grpc_incoming_length(&stream->incoming), message_limit(stream));
        grpc_stream_fail(stream, GRPC_RESOURCE_EXHAUSTED, text);
        break;
    case GRPC_INCOMING_NO_SPACE:
        api_record_limit(stream->call.api, stream->anonymous ? LIMIT_ANONYMOUS_BYTES : LIMIT_REQUEST_MEMORY);
        grpc_stream_fail(stream, grpc_code_for_retry(stream->call.method, GRPC_RESOURCE_EXHAUSTED), GRPC_TOO_MANY_REQUESTS);
        break;
    case GRPC_INCOMING_PARTIAL:
    case GRPC_INCOMING_MESSAGE:
        break;
    }
}

static struct allowance *budget_of(const struct grpc_stream *stream) {
    return grpc_stream_budget(stream, &stream->call.api->bodies);
}

static void deliver_message(struct grpc_stream *stream, const char *message, size_t length) {
    stream->call.method->message(&stream->call, message, length);
    if (stream->call.long_lived) { /* A lock or a campaign may wait for hours. */
        throttle_leave(&stream->call.api->throttle, &stream->throttled);
    }
}

static void notify_half_closed(struct grpc_stream *stream) {
    if (stream->open && stream->call.method->half_closed != NULL) {
        stream->call.method->half_closed(&stream->call);
    }
}

/* -- The throttle -- */

static bool is_throttled(const struct grpc_stream *stream) {
    return stream->call.method->class == ROUTE_CLASS_PROPOSE && !stream->call.method->streams && !stream->has_message;
}

static void reject_overloaded(struct grpc_stream *stream) {
    api_record_limit(stream->call.api, LIMIT_QUEUE);
    stream->call.api->http_metrics.commands[HTTP_METRICS_REJECTED]++;
    grpc_stream_fail(stream, GRPC_RESOURCE_EXHAUSTED, GRPC_TOO_MANY_REQUESTS);
}

static void on_decided(struct throttle_entry *entry) {
    struct grpc_stream *stream = entry->context;
    if (entry->state == THROTTLE_ARRIVING) {
        stream->incoming.paused = false;
        grpc_stream_open_window(stream, true);
        return;
    }
    if (entry->state == THROTTLE_REJECTED) {
        reject_overloaded(stream);
    } else {
        deliver_message(stream, stream->incoming.bytes, stream->incoming.size);
    }
    grpc_incoming_clear(&stream->incoming, budget_of(stream));
    if (stream->half_closed) {
        notify_half_closed(stream);
    }
}

static struct throttle_entry *entry_of(struct grpc_stream *stream) {
    stream->throttled.on_decided = on_decided;
    stream->throttled.context = stream;
    return &stream->throttled;
}

/* -- Receiving -- */

static void receive_message(struct grpc_stream *stream, const char *message, size_t length) {
    struct api *api = stream->call.api;
    enum throttle_state state =
        is_throttled(stream) ? throttle_complete(&api->throttle, entry_of(stream), length, api->now_ms) : THROTTLE_NONE;
    if (!stream->has_message) {
        grpc_stream_check_repetition(stream, message, length);
    }
    stream->connection->grpc->counters.received_bytes += length;
    stream->has_message = true;
    stream->message_due_ms = UINT64_MAX;
    if (state == THROTTLE_REJECTED) {
        reject_overloaded(stream);
    } else if (state != THROTTLE_WAITING) {
        deliver_message(stream, message, length);
    } else if (grpc_incoming_keep(&stream->incoming, budget_of(stream), message)) {
        stream->call.needs_cluster = true;
    } else {
        reject_message(stream, GRPC_INCOMING_NO_SPACE);
    }
}

/* Handles a message that has arrived in part. */
static void await_rest(struct grpc_stream *stream) {
    struct api *api = stream->call.api;
    struct grpc_incoming *incoming = &stream->incoming;
    grpc_stream_await_message(stream);
    if (!is_throttled(stream)) {
        return;
    }
    enum throttle_state state =
        throttle_receive(&api->throttle, entry_of(stream), incoming->size, grpc_incoming_length(incoming), api->now_ms);
    incoming->paused = state == THROTTLE_WAITING;
    if (state == THROTTLE_REJECTED) {
        reject_overloaded(stream);
    }
}

void grpc_stream_receive(struct grpc_stream *stream, const char *bytes, size_t size) {
    if (stream->http != NULL) {
        grpc_http_stream_receive(stream, bytes, size);
        return;
    }
    while (stream->open && size > 0) {
        if (!stream->call.method->streams && stream->has_message) {
            api_record_limit(stream->call.api, stream->anonymous ? LIMIT_ANONYMOUS_BYTES : LIMIT_COUNT);
            grpc_stream_fail(stream, GRPC_INTERNAL, "grpc: this method takes one message");
            break;
        }
        const char *message;
        size_t length;
        enum grpc_incoming_result result = grpc_incoming_next(&stream->incoming, budget_of(stream), message_limit(stream),
                                                              &bytes, &size, &message, &length);
        if (result != GRPC_INCOMING_MESSAGE) {
            reject_message(stream, result);
            continue;
        }
        receive_message(stream, message, length);
        if (stream->throttled.state != THROTTLE_WAITING) {
            grpc_incoming_clear(&stream->incoming, budget_of(stream));
        }
    }
    if (stream->open && !grpc_incoming_is_empty(&stream->incoming)) {
        await_rest(stream);
    }
    if (!stream->open) {
        grpc_incoming_clear(&stream->incoming, budget_of(stream));
    } else if (stream->throttled.state != THROTTLE_WAITING && (stream->call.method->streams || !stream->has_message)) {
        grpc_stream_open_window(stream, stream->throttled.state == THROTTLE_ARRIVING);
    }
}

void grpc_stream_half_close(struct grpc_stream *stream) {
    stream->half_closed = true;
    if (stream->http != NULL) {
        grpc_http_stream_half_close(stream);
    }
    if (!stream->open) {
        return;
    }
    if (!grpc_incoming_is_empty(&stream->incoming) || (!stream->call.method->streams && !stream->has_message)) {
        grpc_stream_fail(stream, GRPC_INTERNAL, "grpc: the request ends before its message does");
    } else if (stream->throttled.state != THROTTLE_WAITING) {
        notify_half_closed(stream);
    }
}
