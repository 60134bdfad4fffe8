/* Sends the response of a call: its messages, from a buffer or a grpc_source, and then its status. */
#include "api/grpc/internal.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"

#include <assert.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

enum { PREFIX_BYTES = 5, MALLOC_OVERHEAD = 16 };

static size_t framed_size(const struct grpc_outgoing *message) {
    return PREFIX_BYTES + message->size;
}

static struct grpc_stream *stream_of(const struct grpc_call *call) {
    return (struct grpc_stream *)(uintptr_t)call;
}

#define FIELD(name, value, size)                                                                                           \
    { (uint8_t *)(uintptr_t)(name), (uint8_t *)(uintptr_t)(value), sizeof(name) - 1, size, NGHTTP2_NV_FLAG_NO_COPY_NAME }

static const nghttp2_nv response_headers[] = {FIELD(":status", "200", 3), FIELD("content-type", "application/grpc", 16)};

enum { RESPONSE_HEADER_COUNT = sizeof response_headers / sizeof response_headers[0] };

size_t grpc_status_text_encode(const char *text, char out[GRPC_STATUS_TEXT_SIZE]) {
    static const char digits[] = "0123456789ABCDEF";
    size_t size = 0;
    for (; *text != '\0' && size + 3 <= GRPC_STATUS_TEXT_SIZE; text++) {
        unsigned char byte = (unsigned char)*text;
        if (byte >= ' ' && byte <= '~' && byte != '%') {
            out[size++] = *text;
        } else {
            out[size++] = '%';
            out[size++] = digits[byte >> 4];
            out[size++] = digits[byte & 15];
        }
    }
    return size;
}

static void submit_trailers(struct grpc_stream *stream) {
    const char code[] = {(char)('0' + stream->code / 10), (char)('0' + stream->code % 10)};
    size_t code_at = stream->code < 10 ? 1 : 0;
    char text[GRPC_STATUS_TEXT_SIZE];
    size_t text_size = grpc_status_text_encode(stream->text != NULL ? stream->text : "", text);
    const nghttp2_nv fields[RESPONSE_HEADER_COUNT + 2] = {response_headers[0], response_headers[1],
                                                          FIELD("grpc-status", code + code_at, sizeof code - code_at),
                                                          FIELD("grpc-message", text, text_size)};
    size_t count = RESPONSE_HEADER_COUNT + (text_size > 0 ? 2 : 1);
    if (stream->headers_sent) {
        nghttp2_submit_trailer(stream->connection->session, stream->id, fields + RESPONSE_HEADER_COUNT,
                               count - RESPONSE_HEADER_COUNT);
    } else {
        stream->headers_sent = true;
        nghttp2_submit_response(stream->connection->session, stream->id, fields, count, NULL);
    }
}

/* Returns the size of the next DATA frame to nghttp2. on_send_data in session.c writes the bytes. */
static ssize_t on_read_data(nghttp2_session *session, int32_t id, uint8_t *buffer, size_t capacity, uint32_t *out_flags,
                            nghttp2_data_source *source, void *context) {
    (void)source;
    (void)buffer;
    (void)context;
    struct grpc_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream == NULL) { /* It was ended for its memory. */
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    if (stream->unsent == 0 && !stream->ended) {
        stream->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    *out_flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (stream->unsent <= capacity && stream->ended) {
        *out_flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        submit_trailers(stream);
    }
    return (ssize_t)MIN(stream->unsent, capacity);
}

/* Starts or resumes the response in nghttp2, and wakes the connection. */
static void resume_response(struct grpc_stream *stream) {
    nghttp2_session *session = stream->connection->session;
    if (!stream->headers_sent) {
        stream->headers_sent = true;
        const nghttp2_data_provider provider = {.read_callback = on_read_data};
        nghttp2_submit_response(session, stream->id, response_headers, RESPONSE_HEADER_COUNT, &provider);
    } else if (stream->deferred) {
        stream->deferred = false;
        nghttp2_session_resume_data(session, stream->id);
    }
    grpc_connection_wake(stream->connection);
}

void grpc_stream_finish(struct grpc_stream *stream) {
    if (stream->headers_sent) {
        resume_response(stream);
    } else {
        submit_trailers(stream);
        grpc_connection_wake(stream->connection);
    }
}

/* -- Messages -- */

/* Returns the memory that a queued message takes. For a small message, that is many times its size. */
static size_t message_footprint(char *bytes) {
    return sizeof(struct grpc_outgoing) + 2 * MALLOC_OVERHEAD + malloc_usable_size(bytes);
}

/* Charges `size` more queued bytes. Returns false and marks the call as overflowed if the account rejects them. Every later
 * message of that call is dropped, too. */
static bool reserve_space(struct grpc_stream *stream, size_t size) {
    struct charge *charge = &stream->outgoing_charge;
    if (!stream->overflowed && (charge->bytes + size <= API_SMALL_RESPONSE || account_admits(charge->client, size))) {
        charge_set(charge, charge->bytes + size);
        return true;
    }
    if (!stream->overflowed) {
        api_record_limit(stream->call.api, stream->anonymous ? LIMIT_ANONYMOUS_BYTES : LIMIT_RESPONSE_MEMORY);
    }
    stream->overflowed = true;
    grpc_schedule_sweep(stream->connection->grpc, stream->call.api->now_ms);
    return false;
}

static void enqueue_message(struct grpc_stream *stream, const struct grpc_outgoing *given) {
    assert(stream->open && given->size <= UINT32_MAX);
    struct grpc_outgoing *message = stream->first == NULL ? &stream->inline_message : memory_alloc(sizeof *message);
    *message = *given;
    if (stream->unsent == 0) {
        stream->progress_ms = stream->call.api->now_ms;
        grpc_schedule_sweep(stream->connection->grpc, stream->progress_ms + GRPC_STALLED_MS);
    }
    grpc_stream_record(stream, GRPC_OK, NULL);
    stream->connection->grpc->counters.sent_bytes += message->size;
    for (size_t i = 0; i < 4; i++) {
        message->prefix[1 + i] = (unsigned char)(message->size >> (8 * (3 - i)));
    }
    *(stream->last != NULL ? &stream->last->next : &stream->first) = message;
    stream->last = message;
    stream->unsent += framed_size(message);
    resume_response(stream);
}

void grpc_send(struct grpc_call *call, char *bytes, size_t size) {
    if (!reserve_space(stream_of(call), message_footprint(bytes))) {
        free(bytes);
        return;
    }
    enqueue_message(stream_of(call), &(struct grpc_outgoing){.bytes = bytes, .size = size});
}

void grpc_send_source(struct grpc_call *call, size_t size, const struct grpc_source *source) {
    if (!reserve_space(stream_of(call), message_footprint(NULL))) {
        if (source->close != NULL) {
            source->close(source->context);
        }
        return;
    }
    enqueue_message(stream_of(call), &(struct grpc_outgoing){.source = *source, .size = size});
}

size_t grpc_unsent(const struct grpc_call *call) {
    return stream_of(call)->unsent;
}

static void drop_first(struct grpc_stream *stream) {
    struct grpc_outgoing *message = stream->first;
    stream->unsent -= framed_size(message) - message->sent;
    charge_set(&stream->outgoing_charge, stream->outgoing_charge.bytes - message_footprint(message->bytes));
    stream->first = message->next;
    if (stream->first == NULL) {
        stream->last = NULL;
    }
    if (message->source.close != NULL) {
        message->source.close(message->source.context);
    }
    free(message->bytes);
    if (message != &stream->inline_message) {
        free(message);
    }
}

void grpc_stream_drop_output(struct grpc_stream *stream) {
    while (stream->first != NULL) {
        drop_first(stream);
    }
}

/* Writes the next bytes of a message, at least one. Returns their number. */
static size_t write_some(struct grpc_outgoing *message, char *bytes, size_t capacity) {
    if (message->sent < PREFIX_BYTES) {
        size_t size = MIN(PREFIX_BYTES - message->sent, capacity);
        memcpy(bytes, message->prefix + message->sent, size);
        return size;
    }
    size_t left = framed_size(message) - message->sent;
    size_t size = MIN(left, capacity);
    if (message->source.read != NULL) {
        size = message->source.read(message->source.context, bytes, size);
        assert(size > 0 && size <= left);
        return size;
    }
    memcpy(bytes, message->bytes + (message->sent - PREFIX_BYTES), size);
    return size;
}

void grpc_stream_write(struct grpc_stream *stream, char *bytes, size_t size) {
    assert(size <= stream->unsent);
    stream->progress_ms = stream->call.api->now_ms;
    while (size > 0) {
        struct grpc_outgoing *message = stream->first;
        size_t written = write_some(message, bytes, size);
        message->sent += written;
        stream->unsent -= written;
        bytes += written;
        size -= written;
        if (message->sent == framed_size(message)) {
            drop_first(stream);
        }
    }
    if (stream->unsent == 0 && stream->open && !stream->drained) {
        stream->drained = true;
        stream->next_drained = stream->connection->drained;
        stream->connection->drained = stream;
    }
}

/* -- Requests to a method that are not gRPC -- */

static const char non_grpc_text[] = "This path is a gRPC method. It needs POST, and the Content-Type application/grpc.\n";

static ssize_t on_read_non_grpc_text(nghttp2_session *session, int32_t id, uint8_t *buffer, size_t capacity,
                                     uint32_t *out_flags, nghttp2_data_source *source, void *context) {
    (void)session;
    (void)id;
    (void)source;
    (void)context;
    size_t size = MIN(sizeof non_grpc_text - 1, capacity);
    memcpy(buffer, non_grpc_text, size);
    *out_flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)size;
}

void grpc_stream_reject_non_grpc(struct grpc_stream *stream) {
    static const nghttp2_nv fields[] = {FIELD(":status", "415", 3), FIELD("content-type", "text/plain", 10)};
    const nghttp2_data_provider provider = {.read_callback = on_read_non_grpc_text};
    stream->ended = true;
    stream->headers_sent = true;
    stream->deadline_ms = stream->call.api->now_ms + GRPC_STALLED_MS;
    grpc_schedule_sweep(stream->connection->grpc, stream->deadline_ms);
    grpc_stream_record(stream, GRPC_INVALID_ARGUMENT, NULL);
    nghttp2_submit_response(stream->connection->session, stream->id, fields, 2, &provider);
    grpc_connection_wake(stream->connection);
}
