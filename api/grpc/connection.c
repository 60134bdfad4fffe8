/* The life cycle of a gRPC connection: reading, writing, timeouts and closing. */
#include "api/grpc/internal.h"

#include "api/http/connections.h"
#include "api/http/http.h"

#include "server/base/fatal_message.h"
#include "server/base/list.h"
#include "server/base/memory.h"

#include <stdlib.h>
#include <sys/epoll.h>

enum { WRITES_AT_ONCE = 8 }; /* Limits one turn, because other connections wait for theirs. */

void grpc_connection_destroy(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    while (connection->streams != NULL) {
        grpc_stream_destroy(connection->streams);
    }
    grpc_connection_unschedule(connection);
    nghttp2_session_del(connection->session);
    LIST_UNLINK(grpc->connections, connection);
    grpc->api->grpc_connections--;
    certificate_identity_clear(&connection->certified);
    /* Closing leaves the socket in the epoll set while it has another descriptor: a lingering one, or that of a child. */
    (void)epoll_ctl(grpc->events, EPOLL_CTL_DEL, connection->channel.descriptor, NULL);
    grpc_channel_close(&connection->channel);
    free(connection->fields.text);
    free(connection->backlog);
    free(connection);
}

/* -- Sending -- */

/* Sends as many bytes as the socket accepts. Returns false if the connection is closed. */
static bool send_bytes(struct grpc_connection *connection, const char *bytes, size_t size, size_t *out_sent) {
    bool alive = grpc_channel_send(&connection->channel, bytes, size, out_sent);
    if (*out_sent > 0) {
        connection->sent_ms = connection->grpc->api->now_ms;
    }
    return alive;
}

static bool send_backlog(struct grpc_connection *connection) {
    size_t sent;
    if (!send_bytes(connection, connection->backlog + connection->backlog_sent,
                    connection->backlog_size - connection->backlog_sent, &sent)) {
        return false;
    }
    connection->backlog_sent += sent;
    if (connection->backlog_sent == connection->backlog_size) {
        free(connection->backlog);
        connection->backlog = NULL;
    }
    return true;
}

/* Sends one buffer of nghttp2's frames, and keeps what the socket does not accept. Returns false on an error. */
static bool send_frames(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    grpc->output_size = 0;
    if (nghttp2_session_send(connection->session) != 0) {
        return false;
    }
    size_t sent;
    if (!send_bytes(connection, grpc->output, grpc->output_size, &sent)) {
        return false;
    }
    if (sent < grpc->output_size) {
        connection->backlog_sent = 0;
        grpc_schedule_sweep(grpc, grpc->api->now_ms + GRPC_SILENCE_MS);
        connection->backlog_size = grpc->output_size - sent;
        connection->backlog = memory_copy(grpc->output + sent, connection->backlog_size);
    }
    return true;
}

static void notify_drained(struct grpc_connection *connection) {
    struct grpc_stream *list = connection->drained;
    connection->drained = NULL;
    while (list != NULL) {
        struct grpc_stream *stream = list;
        list = stream->next_drained;
        stream->drained = false;
        if (stream->open && stream->unsent == 0 && stream->call.method->drained != NULL) {
            stream->call.method->drained(&stream->call);
        }
    }
}

/* Returns true if nghttp2 has frames to send, and no earlier output is waiting for the socket. */
static bool wants_write(const struct grpc_connection *connection) {
    return connection->backlog == NULL && nghttp2_session_want_write(connection->session) != 0;
}

/* Ends the calls that would keep a draining connection open forever. */
static void end_streams(const struct grpc_connection *connection) {
    for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
        if (stream->open && grpc_method_is_stream(stream->call.method)) {
            grpc_stream_fail(stream, GRPC_UNAVAILABLE, connection->drain.reason);
        }
    }
}

static bool write_output(struct grpc_connection *connection) {
    if (grpc_connection_submit_goaway(connection)) {
        end_streams(connection);
    }
    grpc_connection_reset_refused(connection);
    if (connection->backlog != NULL && !send_backlog(connection)) {
        return false;
    }
    for (int i = 0; i < WRITES_AT_ONCE && wants_write(connection); i++) {
        if (!send_frames(connection)) {
            return false;
        }
        notify_drained(connection);
    }
    return true;
}

/* -- Receiving -- */

/* Only a TLS client can lack the preface, because other connections come here only if they begin with it. */
static void log_missing_preface(struct grpc *grpc) {
    static const char line[] = "a client negotiated h2 in ALPN, but did not send HTTP/2. HAProxy's health checks do this "
                               "unless the server line has check-alpn";
    if (log_limit_allow(&grpc->api->certificate_log, line, grpc->api->now_ms)) {
        diagnostics_write(grpc->api->options.diagnostics, DIAGNOSTICS_WARNING, "tls", "%s", line);
    }
}

/* Reads once and passes the bytes to nghttp2. Reads nothing while output waits for the socket, which bounds the responses
 * to a client that does not read. Returns false if the connection must be closed. */
static bool read_input(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    if (!connection->channel.readable || connection->backlog != NULL) {
        return true;
    }
    size_t size;
    size_t capacity = sizeof grpc->input / (connection->authenticated ? 1 : 2); /* Each frame may queue a response. */
    if (!grpc_channel_receive(&connection->channel, grpc->input, capacity, &size)) {
        return false;
    }
    if (size == 0 || connection->closing) { /* Input must not keep a closing connection open. */
        return true;
    }
    connection->received_ms = grpc->api->now_ms;
    connection->ping_sent_ms = 0;
    ssize_t result = nghttp2_session_mem_recv(connection->session, (const uint8_t *)grpc->input, size);
    if (result == NGHTTP2_ERR_BAD_CLIENT_MAGIC) {
        log_missing_preface(grpc);
    }
    return result >= 0;
}

/* -- Closing -- */

void grpc_connection_evict(struct grpc_connection *connection) {
    if (!connection->channel.handshaking) {
        grpc_connection_drain(connection, GRPC_DRAIN_FINAL, "grpc: too many connections");
        (void)write_output(connection);
    }
    grpc_connection_destroy(connection);
}

/* -- Turns and timeouts -- */

/* Returns true if the connection can be closed. The caller has checked that nothing is left to write. */
static bool is_finished(const struct grpc_connection *connection) {
    return connection->too_many_pings || nghttp2_session_want_read(connection->session) == 0;
}

/* Returns true, and records the hit, if an anonymous client causes many frames, such as acknowledgements or errors, and
 * does not read them. */
static bool detect_flood(const struct grpc_connection *connection) {
    bool floods = !connection->authenticated && connection->backlog != NULL &&
                  nghttp2_session_get_outbound_queue_size(connection->session) > GRPC_ANONYMOUS_FRAMES_MAX;
    if (floods) {
        api_record_limit(connection->grpc->api, LIMIT_ANONYMOUS_BYTES);
    }
    return floods;
}

/* Returns true while the server holds back its first frame. Clients send no call on the connection until they have it. */
static bool is_held(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    if (connection->released) {
        return false;
    }
    if (connection->release_ms == 0) {
        uint64_t outage_ms = grpc_failover_delay_ms(grpc);
        uint64_t certificate_ms = grpc_connection_check_certificate(connection);
        connection->delayed = outage_ms > 0;
        connection->release_ms = grpc->api->now_ms + (outage_ms > certificate_ms ? outage_ms : certificate_ms);
    }
    connection->released = grpc->stopping || (!grpc->draining && grpc->api->now_ms >= connection->release_ms);
    if (!connection->released && !grpc->draining) {
        grpc_schedule_sweep(grpc, connection->release_ms);
    }
    return !connection->released;
}

void grpc_connection_turn(struct grpc_connection *connection) {
    struct grpc_channel *channel = &connection->channel;
    bool alive = !channel->handshaking || grpc_channel_handshake(channel);
    if (!alive && connection->listener != LISTENER_ALL) { /* Its policy may have sent an alert. */
        connections_linger(http_connections(connection->grpc->api->http), channel->descriptor);
    }
    if (alive && (channel->handshaking || is_held(connection))) {
        return;
    }
    if (!alive || !write_output(connection) || detect_flood(connection) || !read_input(connection)) {
        grpc_connection_destroy(connection);
        return;
    }
    bool writes = wants_write(connection) || connection->drain.wanted > connection->drain.sent;
    /* Closes only the sending side. If the client has sent more, close(2) would reset the connection and discard responses
     * that the client has not read. */
    if (!connection->closing && connection->backlog == NULL && !writes && is_finished(connection)) {
        connection->closing = true;
        connection->received_ms = connection->grpc->api->now_ms;
        grpc_schedule_sweep(connection->grpc, connection->received_ms + CONNECTIONS_FAREWELL_MS);
        grpc_channel_shutdown(channel);
    }
    if (!connection->closing && (writes || channel->readable) && connection->backlog == NULL) {
        grpc_connection_wake(connection);
    }
}

/* Returns when the connection times out, or is due for a PING, if nothing happens before. */
static uint64_t next_deadline_ms(const struct grpc_connection *connection) {
    if (connection->closing) {
        return connection->received_ms + CONNECTIONS_FAREWELL_MS;
    }
    if (!connection->established) {
        return connection->begun_ms + GRPC_HANDSHAKE_MS;
    }
    if (connection->header_ms != 0) {
        return connection->header_ms + GRPC_HANDSHAKE_MS;
    }
    if (connection->backlog != NULL) {
        return connection->sent_ms + GRPC_SILENCE_MS;
    }
    return connection->ping_sent_ms != 0 ? connection->ping_sent_ms + GRPC_PING_TIMEOUT_MS
                                         : connection->received_ms + GRPC_SILENCE_MS;
}

/* Returns the limit that next_deadline_ms stands for, or LIMIT_COUNT if the connection is closing anyway. */
static enum limit name_deadline(const struct grpc_connection *connection) {
    return connection->closing                                      ? LIMIT_COUNT
           : !connection->established || connection->header_ms != 0 ? LIMIT_HEADER_TIME
           : connection->backlog != NULL                            ? LIMIT_READ_TIME
                                                                    : LIMIT_PING_TIME;
}

uint64_t grpc_connection_sweep(struct grpc_connection *connection, uint64_t now_ms) {
    if (!connection->released && connection->release_ms != 0) {
        grpc_connection_wake(connection); /* Its turn releases it, or schedules the next sweep. */
    }
    uint64_t next = grpc_connection_sweep_drain(connection, now_ms);
    for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
        uint64_t due = grpc_stream_sweep(stream, now_ms);
        next = due < next ? due : next;
    }
    if (next_deadline_ms(connection) <= now_ms) {
        bool needs_ping = !connection->closing && connection->established && connection->header_ms == 0 &&
                          connection->backlog == NULL && connection->ping_sent_ms == 0;
        if (!needs_ping) {
            api_record_limit(connection->grpc->api, name_deadline(connection));
            grpc_connection_destroy(connection);
            return next;
        }
        connection->ping_sent_ms = now_ms;
        nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, NULL);
        grpc_connection_wake(connection);
    }
    uint64_t due = next_deadline_ms(connection);
    return due < next ? due : next;
}

struct grpc_connection *grpc_connection_create(struct grpc *grpc, int descriptor, enum listener_kind listener,
                                               bool secured) {
    struct grpc_connection *connection = memory_zalloc(sizeof *connection);
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, GRPC_STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, GRPC_FIRST_WINDOW_BYTES},
    };
    if (nghttp2_session_server_new2(&connection->session, grpc->callbacks, connection, grpc->options) != 0 ||
        nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, settings, 2) != 0 ||
        nghttp2_session_set_local_window_size(connection->session, NGHTTP2_FLAG_NONE, 0, GRPC_WINDOW_BYTES) != 0 ||
        !grpc_channel_open(&connection->channel, descriptor, &grpc->identity,
                           secured ? api_tls(grpc->api, listener) : NULL)) {
        fatal_message_print("raftd: out of memory for a connection\n");
        abort();
    }
    connection->grpc = grpc;
    connection->listener = listener;
    connection->begun_ms = connection->received_ms = grpc->api->now_ms;
    LIST_PUSH(grpc->connections, connection);
    grpc->api->grpc_connections++;
    return connection;
}
