/* Runs the gRPC server and its connections: admits them, gives them turns to read and write, and closes them on a timeout,
 * for their memory, or at shutdown. */
#include "api/grpc/internal.h"

#include "api/grpc/outcome.h"
#include "api/http/connections.h"
#include "api/http/http.h"

#include "server/base/fatal_message.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/now.h"
#include "server/base/work.h"

#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
    WRITES_AT_ONCE = 8, /* Limits one turn, because other connections wait for theirs. */
    SWEEP_MS = 50,      /* Minimum interval between sweeps. */
    EVENTS_AT_ONCE = 64,
    CANCEL_WORK = 128,            /* Units of work to cancel a call. */
    CONNECTION_BYTES = 16 * 1024, /* Memory of an idle connection, here and in nghttp2. */
    QUEUED_FRAME_BYTES = 256,     /* Memory of a frame that waits in nghttp2. */
    TURNS_US = 5000,              /* Time limit for the turns of one run: peers are waiting for responses. */
    POLL_US = 1000                /* Time limit for polling again in one run, while polls find events. */
};

/* -- The run queue and the next sweep -- */

void grpc_connection_wake(struct grpc_connection *connection) {
    if (connection->queue == NULL) {
        struct grpc_run_queue *queue =
            connection->channel.handshaking ? &connection->grpc->handshakes : &connection->grpc->busy;
        connection->queue = queue;
        connection->previous_busy = queue->last;
        connection->next_busy = NULL;
        *(queue->last != NULL ? &queue->last->next_busy : &queue->first) = connection;
        queue->last = connection;
    }
}

/* Removes the connection from the run queue, if it is there. */
static void unschedule_connection(struct grpc_connection *connection) {
    if (connection->queue == NULL) {
        return;
    }
    struct grpc_connection *previous = connection->previous_busy;
    struct grpc_connection *next = connection->next_busy;
    *(previous != NULL ? &previous->next_busy : &connection->queue->first) = next;
    *(next != NULL ? &next->previous_busy : &connection->queue->last) = previous;
    connection->queue = NULL;
}

/* Polls the sockets, and wakes the connections that have events. Returns false if there were none. */
static bool poll_events(const struct grpc *grpc) {
    struct epoll_event events[EVENTS_AT_ONCE];
    int count;
    bool any = false;
    do {
        count = epoll_wait(grpc->events, events, EVENTS_AT_ONCE, 0);
        for (int i = 0; i < count; i++) {
            struct grpc_connection *connection = events[i].data.ptr;
            uint32_t ends = events[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR);
            struct grpc_channel *channel = &connection->channel;
            channel->hung_up = channel->hung_up || ends != 0;
            channel->readable = channel->readable || ends != 0 || (events[i].events & EPOLLIN) != 0;
            channel->writable = channel->writable || (events[i].events & EPOLLOUT) != 0;
            grpc_connection_wake(connection);
        }
        any = any || count > 0;
    } while (count == EVENTS_AT_ONCE);
    return any;
}

void grpc_schedule_sweep(struct grpc *grpc, uint64_t at_ms) {
    grpc->next_sweep_ms = MIN(at_ms, grpc->next_sweep_ms);
}

static void destroy_connection(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    while (connection->streams != NULL) {
        grpc_stream_destroy(connection->streams);
    }
    unschedule_connection(connection);
    charge_close(&connection->backlog_charge);
    account_remove_client(connection->client);
    account_remove_client(connection->anonymous);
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

/* Cancels calls for one slice of work, and frees the connection after the last one. */
static void abandon_connection(struct grpc_connection *connection) {
    connection->lost = true;
    for (uint64_t slice = work_done; connection->streams != NULL; work_count(CANCEL_WORK, 0)) {
        if (work_slice_is_over(slice)) {
            grpc_connection_wake(connection);
            return;
        }
        grpc_stream_destroy(connection->streams);
    }
    destroy_connection(connection);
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
    if (connection->lost) { /* nghttp2 still points to the calls that are freed. */
        return false;
    }
    if (grpc_connection_submit_goaway(connection)) {
        end_streams(connection);
    }
    grpc_connection_reset_refused(connection);
    if (connection->backlog != NULL && !send_backlog(connection)) {
        return false;
    }
    bool has_more = true;
    for (int i = 0; i < WRITES_AT_ONCE && has_more && wants_write(connection); i++) {
        if (!send_frames(connection)) {
            return false;
        }
        has_more = connection->grpc->output_size >= GRPC_OUTPUT_BYTES || connection->drained != NULL;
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

/* -- Turns and timeouts -- */

/* Returns true if the connection can be closed. The caller has checked that nothing is left to write. */
static bool is_finished(const struct grpc_connection *connection) {
    return connection->too_many_pings || nghttp2_session_want_read(connection->session) == 0;
}

/* A client can cause many frames, such as acknowledgements or errors, and not read them. */
static void charge_backlog(struct grpc_connection *connection) {
    charge_close(&connection->backlog_charge);
    if (connection->backlog != NULL) {
        size_t frames = nghttp2_session_get_outbound_queue_size(connection->session);
        connection->backlog_charge =
            charge_open(connection->authenticated ? connection->client : connection->anonymous, CHARGE_RESPONSE);
        charge_set(&connection->backlog_charge, connection->backlog_size + (frames * QUEUED_FRAME_BYTES));
    }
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
        connection->release_ms = grpc->api->now_ms + MAX(outage_ms, certificate_ms);
    }
    connection->released = grpc->stopping || (!grpc->draining && grpc->api->now_ms >= connection->release_ms);
    if (!connection->released && !grpc->draining) {
        grpc_schedule_sweep(grpc, connection->release_ms);
    }
    return !connection->released;
}

/* Writes and reads a bounded amount. Responses to the input go out in the connection's next turn, together with those that
 * the node has produced by then. May free the connection. */
static void run_turn(struct grpc_connection *connection) {
    struct grpc_channel *channel = &connection->channel;
    bool alive = !channel->handshaking || grpc_channel_handshake(channel);
    if (!alive && connection->listener != LISTENER_ALL) { /* Its policy may have sent an alert. */
        connections_linger(http_connections(connection->grpc->api->http), channel->descriptor);
    }
    if (alive && (channel->handshaking || is_held(connection))) {
        return;
    }
    if (!alive || !write_output(connection) || !read_input(connection)) {
        abandon_connection(connection);
        return;
    }
    charge_backlog(connection);
    bool writes = wants_write(connection) || connection->drain.wanted > connection->drain.sent;
    /* Closes only the sending side. If the client has sent more, close(2) would reset the connection and discard responses
     * that the client has not read. */
    if (!connection->closing && connection->backlog == NULL && !writes && is_finished(connection)) {
        connection->closing = true;
        connection->received_ms = connection->grpc->api->now_ms;
        grpc_schedule_sweep(connection->grpc, connection->received_ms + CONNECTIONS_FAREWELL_MS);
        grpc_channel_shutdown(channel);
    }
    if ((!connection->closing || channel->hung_up) && (writes || channel->readable) && connection->backlog == NULL) {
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

/* Returns the limit that next_deadline_ms stands for, or LIMIT_NONE if the connection is closing anyway. */
static enum limit name_deadline(const struct grpc_connection *connection) {
    return connection->closing                                      ? LIMIT_NONE
           : !connection->established || connection->header_ms != 0 ? LIMIT_HEADER_TIME
           : connection->backlog != NULL                            ? LIMIT_READ_TIME
                                                                    : LIMIT_PING_TIME;
}

/* Handles the expired deadlines of the connection and its calls. Returns the next deadline. May free the connection. */
static uint64_t sweep_connection(struct grpc_connection *connection, uint64_t now_ms) {
    if (!connection->released && connection->release_ms != 0) {
        grpc_connection_wake(connection); /* Its turn releases it, or schedules the next sweep. */
    }
    uint64_t next = grpc_connection_sweep_drain(connection, now_ms);
    for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
        next = MIN(grpc_stream_sweep(stream, now_ms), next);
    }
    if (next_deadline_ms(connection) <= now_ms) {
        bool needs_ping = !connection->closing && connection->established && connection->header_ms == 0 &&
                          connection->backlog == NULL && connection->ping_sent_ms == 0;
        if (!needs_ping) {
            api_record_limit(connection->grpc->api, name_deadline(connection));
            destroy_connection(connection);
            return next;
        }
        connection->ping_sent_ms = now_ms;
        nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, NULL);
        grpc_connection_wake(connection);
    }
    return MIN(next_deadline_ms(connection), next);
}

static void sweep_deadlines(struct grpc *grpc) {
    uint64_t now_ms = grpc->api->now_ms;
    if (now_ms < grpc->next_sweep_ms) {
        return;
    }
    grpc->next_sweep_ms = UINT64_MAX;
    uint64_t next = UINT64_MAX;
    struct grpc_connection *following;
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = following) {
        following = connection->next;
        next = MIN(sweep_connection(connection, now_ms), next);
    }
    grpc->next_sweep_ms = MAX(MIN(next, grpc->next_sweep_ms), now_ms + SWEEP_MS);
}

/* -- New connections -- */

static void on_drop(void *context, enum limit limit) {
    struct grpc_connection *connection = context;
    api_record_limit(connection->grpc->api, limit);
    destroy_connection(connection);
}

static void on_drop_anonymous(void *context, enum limit limit) {
    on_drop(context, limit == LIMIT_REQUEST_MEMORY ? LIMIT_ANONYMOUS_CALLS : LIMIT_ANONYMOUS_BYTES);
}

static struct grpc_connection *create_connection(struct grpc *grpc, int descriptor, enum listener_kind listener,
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
    connection->client = account_add_client(&grpc->api->account, on_drop, connection);
    account_set_end_calls(connection->client, grpc_connection_end_calls);
    account_set_buffers(connection->client, CONNECTION_BYTES + (secured ? API_TLS_BYTES : 0));
    connection->anonymous = account_add_client(&grpc->api->anonymous, on_drop_anonymous, connection);
    connection->listener = listener;
    connection->begun_ms = connection->received_ms = grpc->api->now_ms;
    LIST_PUSH(grpc->connections, connection);
    grpc->api->grpc_connections++;
    return connection;
}

/* Returns true if the connection has no calls except anonymous ones, and no input that its next turn will read. Input does
 * not count if the client has never had a role: it could otherwise keep its place by sending. */
static bool is_idle(const struct grpc_connection *connection) {
    const bool has_input = connection->channel.readable && !connection->channel.hung_up && connection->backlog == NULL;
    return connection->authenticated_streams == 0 && !(connection->authenticated && has_input);
}

/* Returns the idle connection that has been silent longest, preferably one that has sent no frame, or NULL. */
static struct grpc_connection *find_longest_idle(const struct grpc *grpc) {
    (void)poll_events(grpc); /* Updates `readable`. */
    struct grpc_connection *found = NULL;
    for (struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (!is_idle(at)) {
            continue;
        }
        if (found == NULL ||
            (at->established != found->established ? !at->established : at->received_ms < found->received_ms)) {
            found = at;
        }
    }
    return found;
}

/* Closes an idle connection if the limit is reached. Returns false if the limit is reached and none is idle. */
static bool make_space(struct grpc *grpc) {
    const struct connections *connections = http_connections(grpc->api->http);
    if (grpc->api->grpc_connections < connections->capacity.http2 && capacity_admits_lasting(connections)) {
        return true;
    }
    struct grpc_connection *victim = find_longest_idle(grpc);
    api_record_limit(grpc->api, victim != NULL ? LIMIT_IDLE_CONNECTIONS : LIMIT_CONNECTIONS);
    if (victim != NULL) {
        if (!victim->channel.handshaking) {
            grpc_connection_drain(victim, GRPC_DRAIN_FINAL, "grpc: too many connections");
            (void)write_output(victim);
        }
        destroy_connection(victim);
    }
    return victim != NULL;
}

void grpc_add_connection(struct grpc *grpc, const struct accepted_connection *accepted, bool secured) {
    if (!make_space(grpc)) {
        close(accepted->descriptor);
        return;
    }
    struct grpc_connection *connection =
        create_connection(grpc, accepted->descriptor, grpc->api->listeners[accepted->listener].kind, secured);
    struct connections *connections = http_connections(grpc->api->http);
    if (capacity_exceeds_total(connections)) {
        connections_evict_excess(connections, accepted->descriptor);
    }
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = connection};
    if (epoll_ctl(grpc->events, EPOLL_CTL_ADD, accepted->descriptor, &event) != 0) {
        destroy_connection(connection);
        return;
    }
    grpc_schedule_sweep(grpc, connection->begun_ms + GRPC_HANDSHAKE_MS);
    grpc_connection_wake(connection);
}

/* -- One run of the server -- */

/* Gives one turn to each connection that is in the run queue now, until `end_us`. A connection with more work joins the end
 * of the queue again. */
static void run_busy_connections(const struct grpc_run_queue *queue, uint64_t end_us) {
    const struct grpc_connection *last = queue->last;
    bool more = queue->first != NULL;
    while (more) {
        struct grpc_connection *connection = queue->first;
        more = connection != last && now_us(CLOCK_BOOTTIME) < end_us;
        unschedule_connection(connection);
        run_turn(connection);
    }
}

void grpc_run(struct grpc *grpc, bool ready) {
    if (ready) {
        poll_events(grpc);
    }
    sweep_deadlines(grpc);
    grpc_failover_turn(grpc);
    /* The more requests a run accepts, the more of them share one disk write. */
    const uint64_t begin_us = now_us(CLOCK_BOOTTIME);
    do {
        run_busy_connections(&grpc->busy, begin_us + TURNS_US);
    } while (now_us(CLOCK_BOOTTIME) < begin_us + POLL_US && poll_events(grpc));
    if (grpc->handshakes.first != NULL) {
        run_busy_connections(&grpc->handshakes, now_us(CLOCK_BOOTTIME) + TURNS_US);
    }
}

/* -- The server -- */

struct grpc *grpc_create(struct api *api, grpc_find_method find) {
    struct grpc *grpc = memory_zalloc(sizeof *grpc);
    grpc->api = api;
    grpc->find = find;
    grpc->next_sweep_ms = UINT64_MAX;
    grpc->events = epoll_create1(EPOLL_CLOEXEC);
    grpc->callbacks = grpc_session_callbacks();
    grpc->options = grpc_session_options();
    if (grpc->events < 0 || grpc->callbacks == NULL || grpc->options == NULL ||
        ((api->options.tls != NULL || api->options.peer_tls != NULL) && !grpc_identity_open(&grpc->identity))) {
        grpc_destroy(grpc);
        return NULL;
    }
    return grpc;
}

void grpc_destroy(struct grpc *grpc) {
    if (grpc == NULL) {
        return;
    }
    while (grpc->connections != NULL) {
        destroy_connection(grpc->connections);
    }
    grpc_identity_close(&grpc->identity);
    nghttp2_option_del(grpc->options);
    nghttp2_session_callbacks_del(grpc->callbacks);
    if (grpc->events >= 0) {
        close(grpc->events);
    }
    free(grpc->counters.methods);
    free(grpc);
}

struct grpc_counters *grpc_counters(struct grpc *grpc) {
    return &grpc->counters;
}

int grpc_descriptor(const struct grpc *grpc) {
    return grpc->events;
}

uint64_t grpc_timeout_ms(const struct grpc *grpc, uint64_t now_ms) {
    if (grpc->busy.first != NULL || grpc->handshakes.first != NULL) {
        return 0;
    }
    if (grpc->next_sweep_ms == UINT64_MAX) {
        return UINT64_MAX;
    }
    return grpc->next_sweep_ms > now_ms ? grpc->next_sweep_ms - now_ms : 0;
}

void grpc_recheck_access(struct grpc *grpc) {
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = connection->next) {
        for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
            grpc_stream_recheck_access(stream);
        }
        if (grpc->api->now_ms >= connection->certified.expires_ms) { /* It may be idle. */
            (void)grpc_connection_close_if_lapsed(connection);
        }
    }
}

/* -- Shutdown -- */

void grpc_drain(struct grpc *grpc) {
    grpc->draining = true;
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = connection->next) {
        grpc_connection_drain(connection, GRPC_DRAIN_NOTICE, GRPC_SERVER_STOPPED);
    }
}

bool grpc_is_drained(const struct grpc *grpc) {
    for (const struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (at->released && !at->closing && at->drain.sent != GRPC_DRAIN_FINAL) {
            return false;
        }
        for (const struct grpc_stream *stream = at->streams; stream != NULL; stream = stream->next) {
            const struct grpc_call *call = &stream->call;
            if (stream->open && !call->long_lived && (call->needs_cluster || !stream->has_message)) {
                return false;
            }
        }
    }
    return true;
}

bool grpc_has_handshakes(const struct grpc *grpc) {
    for (const struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (at->channel.handshaking) {
            return true;
        }
    }
    return false;
}

void grpc_stop(struct grpc *grpc) {
    grpc->draining = true;
    grpc->stopping = true;
    struct grpc_connection *following;
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = following) {
        following = connection->next;
        if (connection->channel.handshaking) {
            destroy_connection(connection);
        } else {
            grpc_connection_drain(connection, GRPC_DRAIN_FINAL, GRPC_SERVER_STOPPED);
        }
    }
}

bool grpc_is_idle(const struct grpc *grpc) {
    for (const struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (!at->closing) {
            return false;
        }
    }
    return true;
}
