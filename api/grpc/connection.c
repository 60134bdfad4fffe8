/* One connection: its socket, and when it is over. */
#include "api/grpc/internal.h"

#include "api/http/connections.h"

#include "server/base/fatal_message.h"
#include "server/base/list.h"
#include "server/base/memory.h"

#include <stdlib.h>

enum { WRITES_AT_ONCE = 8 }; /* Others wait meanwhile. */

void grpc_connection_destroy(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    while (connection->streams != NULL) {
        grpc_stream_destroy(connection->streams);
    }
    grpc_connection_rest(connection);
    nghttp2_session_del(connection->session);
    LIST_UNLINK(grpc->connections, connection);
    grpc->api->grpc_connections--;
    certificate_identity_clear(&connection->certified);
    grpc_channel_close(&connection->channel);
    free(connection->rest);
    free(connection);
}

/* -- Out -- */

/* What the system takes. False: it is gone. */
static bool push(struct grpc_connection *connection, const char *bytes, size_t size, size_t *out_sent) {
    bool there = grpc_channel_send(&connection->channel, bytes, size, out_sent);
    if (*out_sent > 0) {
        connection->taken_ms = connection->grpc->api->now_ms;
    }
    return there;
}

static bool push_rest(struct grpc_connection *connection) {
    size_t sent;
    if (!push(connection, connection->rest + connection->rest_sent, connection->rest_size - connection->rest_sent, &sent)) {
        return false;
    }
    connection->rest_sent += sent;
    if (connection->rest_sent == connection->rest_size) {
        free(connection->rest);
        connection->rest = NULL;
    }
    return true;
}

/* One piece of what the library has to say. */
static bool push_piece(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    grpc->output_size = 0;
    if (nghttp2_session_send(connection->session) != 0) {
        return false;
    }
    size_t sent;
    if (!push(connection, grpc->output, grpc->output_size, &sent)) {
        return false;
    }
    if (sent < grpc->output_size) {
        connection->rest_sent = 0;
        grpc_sweep_by(grpc, grpc->api->now_ms + GRPC_SILENCE_MS);
        connection->rest_size = grpc->output_size - sent;
        connection->rest = memory_copy(grpc->output + sent, connection->rest_size);
    }
    return true;
}

static void tell_drained(struct grpc_connection *connection) {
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

/* There is something to say, and the system takes it. */
static bool wants_write(const struct grpc_connection *connection) {
    return connection->rest == NULL && nghttp2_session_want_write(connection->session) != 0;
}

static bool write_out(struct grpc_connection *connection) {
    if (connection->rest != NULL && !push_rest(connection)) {
        return false;
    }
    for (int i = 0; i < WRITES_AT_ONCE && wants_write(connection); i++) {
        if (!push_piece(connection)) {
            return false;
        }
        tell_drained(connection);
    }
    return true;
}

/* -- In -- */

/* Whoever does not read its answers is not read from either: so what waits for it stays bounded. */
static bool read_in(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    if (!connection->channel.readable || connection->rest != NULL) {
        return true;
    }
    size_t size;
    if (!grpc_channel_receive(&connection->channel, grpc->input, sizeof grpc->input, &size)) {
        return false;
    }
    if (size == 0) {
        return true;
    }
    connection->heard_ms = grpc->api->now_ms;
    connection->asked_ms = 0;
    return connection->closing || nghttp2_session_mem_recv(connection->session, (const uint8_t *)grpc->input, size) >= 0;
}

/* -- Its end -- */

void grpc_connection_leave(struct grpc_connection *connection) {
    nghttp2_submit_goaway(connection->session, NGHTTP2_FLAG_NONE,
                          nghttp2_session_get_last_proc_stream_id(connection->session), NGHTTP2_NO_ERROR, NULL, 0);
    grpc_connection_wake(connection);
}

void grpc_connection_end(struct grpc_connection *connection) {
    if (!connection->channel.shaking) {
        grpc_connection_leave(connection);
        (void)write_out(connection);
    }
    grpc_connection_destroy(connection);
}

/* -- Its turn -- */

/* Asked when nothing is left to write. */
static bool is_over(const struct grpc_connection *connection) {
    return connection->expelled || nghttp2_session_want_read(connection->session) == 0;
}

/* Returns true if an anonymous client causes many frames, such as acknowledgements or errors, and does not read them. */
static bool is_flooding(const struct grpc_connection *connection) {
    return !connection->authenticated && connection->rest != NULL &&
           nghttp2_session_get_outbound_queue_size(connection->session) > GRPC_ANONYMOUS_FRAMES_MAX;
}

void grpc_connection_turn(struct grpc_connection *connection) {
    struct grpc_channel *channel = &connection->channel;
    bool there = !channel->shaking || grpc_channel_shake(channel);
    if (there && channel->shaking) {
        return;
    }
    if (!there || !write_out(connection) || is_flooding(connection) || !read_in(connection)) {
        grpc_connection_destroy(connection);
        return;
    }
    bool writes = wants_write(connection);
    /* Closing at once would take back what the client has not read, if it has sent more. */
    if (!connection->closing && connection->rest == NULL && !writes && is_over(connection)) {
        connection->closing = true;
        connection->heard_ms = connection->grpc->api->now_ms;
        grpc_sweep_by(connection->grpc, connection->heard_ms + CONNECTIONS_FAREWELL_MS);
        grpc_channel_finish(channel);
    }
    if (!connection->closing && (writes || (channel->readable && connection->rest == NULL))) {
        grpc_connection_wake(connection);
    }
}

/* When it is given up if nothing happens, or is asked whether it is there. */
static uint64_t due_ms(const struct grpc_connection *connection) {
    if (connection->closing) {
        return connection->heard_ms + CONNECTIONS_FAREWELL_MS;
    }
    if (!connection->greeted) {
        return connection->begun_ms + GRPC_HELLO_MS;
    }
    if (connection->header_ms != 0) {
        return connection->header_ms + GRPC_HELLO_MS;
    }
    if (connection->rest != NULL) {
        return connection->taken_ms + GRPC_SILENCE_MS;
    }
    return connection->asked_ms != 0 ? connection->asked_ms + GRPC_ANSWER_MS : connection->heard_ms + GRPC_SILENCE_MS;
}

uint64_t grpc_connection_sweep(struct grpc_connection *connection, uint64_t now_ms) {
    uint64_t next = UINT64_MAX;
    for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
        uint64_t due = grpc_stream_sweep(stream, now_ms);
        next = due < next ? due : next;
    }
    if (due_ms(connection) <= now_ms) {
        bool asks = !connection->closing && connection->greeted && connection->header_ms == 0 && connection->rest == NULL &&
                    connection->asked_ms == 0;
        if (!asks) {
            grpc_connection_destroy(connection);
            return next;
        }
        connection->asked_ms = now_ms;
        nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, NULL);
        grpc_connection_wake(connection);
    }
    uint64_t due = due_ms(connection);
    return due < next ? due : next;
}

struct grpc_connection *grpc_connection_create(struct grpc *grpc, int descriptor, bool secured) {
    struct grpc_connection *connection = memory_zalloc(sizeof *connection);
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, GRPC_STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, GRPC_WINDOW_BYTES},
    };
    if (nghttp2_session_server_new2(&connection->session, grpc->callbacks, connection, grpc->options) != 0 ||
        nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, settings, 2) != 0 ||
        nghttp2_session_set_local_window_size(connection->session, NGHTTP2_FLAG_NONE, 0, GRPC_WINDOW_BYTES) != 0 ||
        !grpc_channel_open(&connection->channel, descriptor, secured ? &grpc->identity : NULL)) {
        fatal_message_print("raftd: out of memory for a connection\n");
        abort();
    }
    connection->grpc = grpc;
    connection->begun_ms = connection->heard_ms = grpc->api->now_ms;
    LIST_PUSH(grpc->connections, connection);
    grpc->api->grpc_connections++;
    return connection;
}
