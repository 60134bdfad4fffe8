/* The options of libnghttp2, and the callbacks that it invokes while it reads and writes frames. None of them may free the
 * connection. README.md lists the frames that the library sends by itself. */
#include "api/grpc/internal.h"

#include "server/base/min_max.h"

#include <string.h>

static struct grpc_stream *find_stream(nghttp2_session *session, int32_t id) {
    return nghttp2_session_get_stream_user_data(session, id);
}

/* -- Receiving -- */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    struct grpc_connection *connection = context;
    connection->header_ms = connection->grpc->api->now_ms;
    connection->header_stream_id = frame->hd.stream_id;
    grpc_schedule_sweep(connection->grpc, connection->header_ms + GRPC_HANDSHAKE_MS);
    memset(&connection->headers, 0, offsetof(struct grpc_headers, path));
    header_list_reset(&connection->fields);
    /* nghttp2 delivers new streams until the final GOAWAY has left its queue, but that frame already leaves them out. */
    if (frame->headers.cat == NGHTTP2_HCAT_REQUEST && connection->drain.sent != GRPC_DRAIN_FINAL) {
        nghttp2_session_set_stream_user_data(session, frame->hd.stream_id,
                                             grpc_stream_create(connection, frame->hd.stream_id));
    }
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_size,
                     const uint8_t *value, size_t value_size, uint8_t flags, void *context) {
    (void)session;
    (void)frame;
    (void)flags;
    struct grpc_connection *connection = context;
    if (!grpc_headers_add(&connection->headers, (const char *)name, name_size, (const char *)value, value_size)) {
        api_record_limit(connection->grpc->api, LIMIT_HEADER_BYTES);
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* The stream is reset. */
    }
    header_list_add(&connection->fields, (const char *)name, name_size, (const char *)value, value_size);
    return 0;
}

static bool is_headers_or_data(const nghttp2_frame *frame) {
    return frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
}

/* Sends GOAWAY after too many PINGs. The limit is high, because clients send one with nearly every message to measure the
 * link, and one every few seconds as a keepalive. */
static void count_ping(struct grpc_connection *connection) {
    static const char reason[] = "too_many_pings"; /* This text makes clients send PINGs less often. */
    uint64_t now_ms = connection->grpc->api->now_ms;
    if (now_ms - connection->pings_ms >= GRPC_SILENCE_MS) {
        connection->pings_ms = now_ms;
        connection->pings = 0;
    }
    if (++connection->pings > GRPC_PINGS_MAX && !connection->too_many_pings) {
        api_record_limit(connection->grpc->api, LIMIT_PINGS);
        connection->too_many_pings = true;
        grpc_connection_drain(connection, GRPC_DRAIN_FINAL, reason);
        (void)grpc_connection_submit_goaway(connection); /* The connection closes without waiting for calls. */
    }
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    struct grpc_connection *connection = context;
    connection->established = true;
    bool headers = frame->hd.type == NGHTTP2_HEADERS;
    if (is_headers_or_data(frame)) {
        connection->pings = 0;
    } else if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) {
        count_ping(connection);
    } else if (frame->hd.type == NGHTTP2_PING) {
        grpc_connection_on_ping_ack(connection, frame->ping.opaque_data);
    }
    if (headers) {
        connection->header_ms = 0;
    }
    struct grpc_stream *stream = is_headers_or_data(frame) ? find_stream(session, frame->hd.stream_id) : NULL;
    if (stream == NULL) {
        return 0;
    }
    if (headers && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        grpc_stream_begin(stream, (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0);
    } else if (headers && stream->http != NULL) {
        grpc_http_stream_receive_trailer(stream);
    }
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        grpc_stream_half_close(stream);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes, size_t size, void *context) {
    (void)flags;
    (void)context;
    nghttp2_session_consume_connection(session, size); /* Only the windows of streams hold a client back. */
    struct grpc_stream *stream = find_stream(session, id);
    if (stream != NULL) {
        grpc_stream_receive(stream, (const char *)bytes, size);
    }
    return 0;
}

/* Drains a connection whose client keeps starting calls and resetting them, which evades the limit on open streams. */
static void count_closed_stream(const struct grpc_stream *stream) {
    struct grpc_connection *connection = stream->connection;
    if (stream->responded) {
        connection->cancelled -= connection->cancelled > 0 ? 1 : 0;
    } else if (connection->drain.wanted == GRPC_DRAIN_NONE && ++connection->cancelled > GRPC_CANCELLED_MAX) {
        api_record_limit(connection->grpc->api, LIMIT_CANCELLED_CALLS);
        grpc_connection_drain(connection, GRPC_DRAIN_NOTICE, "grpc: too many cancelled calls");
    }
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t code, void *context) {
    (void)code;
    struct grpc_connection *connection = context;
    struct grpc_stream *stream = find_stream(session, id);
    if (id == connection->header_stream_id) {
        connection->header_ms = 0; /* A stream that was reset for its headers never completes them. */
    }
    if (stream != NULL) {
        count_closed_stream(stream);
        grpc_stream_destroy(stream);
    }
    return 0;
}

/* -- Sending -- */

static bool has_output_space(const struct grpc *grpc) {
    return grpc->output_size < GRPC_OUTPUT_BYTES;
}

/* Closes the connection instead of sending a frame that would make the client repeat a call that may take effect. The
 * outcome of the open calls is then unknown to the client. */
static int on_before_send(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    (void)session;
    static const char line[] =
        "closed an HTTP/2 connection, because libnghttp2 was about to report a call as not processed "
        "that this node has taken";
    const struct grpc_connection *connection = context;
    if (!grpc_connection_disowns_call(connection, frame)) {
        return 0;
    }
    struct api *api = connection->grpc->api;
    if (log_limit_allow(&api->certificate_log, line, api->now_ms)) {
        diagnostics_write(api->options.diagnostics, DIAGNOSTICS_WARNING, "raftd", "%s", line);
    }
    return NGHTTP2_ERR_CALLBACK_FAILURE;
}

static ssize_t on_send(nghttp2_session *session, const uint8_t *bytes, size_t size, int flags, void *context) {
    (void)session;
    (void)flags;
    struct grpc *grpc = ((struct grpc_connection *)context)->grpc;
    if (!has_output_space(grpc)) {
        return NGHTTP2_ERR_WOULDBLOCK;
    }
    size_t taken = MIN(size, sizeof grpc->output - grpc->output_size);
    memcpy(grpc->output + grpc->output_size, bytes, taken);
    grpc->output_size += taken;
    return (ssize_t)taken;
}

/* Writes a DATA frame directly into the output buffer, which saves a copy. */
static int on_send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *header, size_t size,
                        nghttp2_data_source *source, void *context) {
    (void)source;
    struct grpc_stream *stream = find_stream(session, frame->hd.stream_id);
    if (stream == NULL) { /* It was ended for its memory. */
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    enum { FRAME_HEADER_BYTES = 9 };
    struct grpc *grpc = ((struct grpc_connection *)context)->grpc;
    if (!has_output_space(grpc)) {
        return NGHTTP2_ERR_WOULDBLOCK;
    }
    char *at = grpc->output + grpc->output_size;
    memcpy(at, header, FRAME_HEADER_BYTES);
    grpc_stream_write(stream, at + FRAME_HEADER_BYTES, size);
    grpc->output_size += FRAME_HEADER_BYTES + size;
    return 0;
}

/* Resets a stream whose response is complete if its client has not half-closed: the client could send forever. */
static int on_sent(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    struct grpc_connection *connection = context;
    if (!is_headers_or_data(frame)) {
        return 0;
    }
    connection->pings = 0;
    struct grpc_stream *stream = find_stream(session, frame->hd.stream_id);
    if (stream == NULL) {
        return 0;
    }
    stream->responded = true;
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 && !stream->half_closed) {
        nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

/* -- Setup -- */

nghttp2_session_callbacks *grpc_session_callbacks(void) {
    nghttp2_session_callbacks *callbacks;
    if (nghttp2_session_callbacks_new(&callbacks) != 0) {
        return NULL;
    }
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_callbacks_set_before_frame_send_callback(callbacks, on_before_send);
    nghttp2_session_callbacks_set_send_callback(callbacks, on_send);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, on_send_data);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_sent);
    return callbacks;
}

nghttp2_option *grpc_session_options(void) {
    enum { ACKS_MAX = 2 * GRPC_INPUT_BYTES / 9 /* Most acknowledgements that a client can cause before the next write. */ };
    nghttp2_option *options;
    if (nghttp2_option_new(&options) != 0) {
        return NULL;
    }
    /* nghttp2's HTTP validation rejects an :authority with a scheme, which clients send. */
    nghttp2_option_set_no_http_messaging(options, 1);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    nghttp2_option_set_max_outbound_ack(options, ACKS_MAX);
    /* Real clients exceed these rates, at which nghttp2 would end the connection. GRPC_CANCELLED_MAX stops a flood. */
    nghttp2_option_set_stream_reset_rate_limit(options, UINT64_MAX, UINT64_MAX);
#if NGHTTP2_VERSION_NUM >= 0x014300 /* 1.67 */
    nghttp2_option_set_glitch_rate_limit(options, UINT64_MAX, UINT64_MAX);
#endif
    return options;
}
