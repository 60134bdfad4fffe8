#include "api/grpc/internal.h"

#include "api/grpc/outcome.h"

#include "server/base/memory.h"
#include "server/base/now.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
    SWEEP_MS = 50, /* Minimum interval between sweeps. */
    EVENTS_AT_ONCE = 64,
    TURNS_US = 5000,                    /* Time limit for the turns of one run: peers are waiting for responses. */
    POLL_US = 1000,                     /* Time limit for polling again in one run, while polls find events. */
    ACKS_MAX = 2 * GRPC_INPUT_BYTES / 9 /* Most acknowledgements that a client can cause before the next write. */
};

struct grpc *grpc_create(struct api *api, grpc_find_method find) {
    struct grpc *grpc = memory_zalloc(sizeof *grpc);
    grpc->api = api;
    grpc->find = find;
    grpc->anonymous_bytes.max = GRPC_ANONYMOUS_BYTES_MAX;
    grpc->next_sweep_ms = UINT64_MAX;
    grpc->events = epoll_create1(EPOLL_CLOEXEC);
    grpc->callbacks = grpc_session_callbacks();
    if (grpc->events < 0 || grpc->callbacks == NULL || nghttp2_option_new(&grpc->options) != 0 ||
        ((api->options.tls != NULL || api->options.peer_tls != NULL) && !grpc_identity_open(&grpc->identity))) {
        grpc_destroy(grpc);
        return NULL;
    }
    /* nghttp2's HTTP validation rejects an :authority with a scheme, which clients send. */
    nghttp2_option_set_no_http_messaging(grpc->options, 1);
    nghttp2_option_set_no_auto_window_update(grpc->options, 1);
    nghttp2_option_set_no_closed_streams(grpc->options, 1);
    nghttp2_option_set_max_outbound_ack(grpc->options, ACKS_MAX);
    return grpc;
}

void grpc_destroy(struct grpc *grpc) {
    if (grpc == NULL) {
        return;
    }
    while (grpc->connections != NULL) {
        grpc_connection_destroy(grpc->connections);
    }
    grpc_identity_close(&grpc->identity);
    nghttp2_option_del(grpc->options);
    nghttp2_session_callbacks_del(grpc->callbacks);
    if (grpc->events >= 0) {
        close(grpc->events);
    }
    grpc_counters_clear(&grpc->counters);
    free(grpc);
}

/* Returns the longest silent connection that has no calls except anonymous ones, or NULL. Considers only connections whose
 * `established` equals the argument. */
static struct grpc_connection *find_longest_idle(const struct grpc *grpc, bool established) {
    struct grpc_connection *found = NULL;
    for (struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (at->established == established && at->stream_count == at->anonymous.streams &&
            (found == NULL || at->received_ms < found->received_ms)) {
            found = at;
        }
    }
    return found;
}

/* Closes an idle connection if the limit is reached. Returns false if the limit is reached and none is idle. */
static bool make_space(struct grpc *grpc) {
    const struct api *api = grpc->api;
    if (api->grpc_connections < api->options.limits.connections_max + api->grpc_extra_connections &&
        api_admits_lasting_connection(api)) {
        return true;
    }
    struct grpc_connection *victim = find_longest_idle(grpc, false);
    victim = victim != NULL ? victim : find_longest_idle(grpc, true);
    api_record_limit(grpc->api, victim != NULL ? LIMIT_IDLE_CONNECTIONS : LIMIT_CONNECTIONS);
    if (victim != NULL) {
        grpc_connection_evict(victim);
    }
    return victim != NULL;
}

void grpc_add_connection(struct grpc *grpc, const struct accepted_connection *accepted, bool secured) {
    if (!make_space(grpc)) {
        close(accepted->descriptor);
        return;
    }
    struct grpc_connection *connection =
        grpc_connection_create(grpc, accepted->descriptor, grpc->api->listeners[accepted->listener].kind, secured);
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = connection};
    if (epoll_ctl(grpc->events, EPOLL_CTL_ADD, accepted->descriptor, &event) != 0) {
        grpc_connection_destroy(connection);
        return;
    }
    grpc_schedule_sweep(grpc, connection->begun_ms + GRPC_HANDSHAKE_MS);
    grpc_connection_wake(connection);
}

struct grpc_counters *grpc_counters(struct grpc *grpc) {
    return &grpc->counters;
}

int grpc_descriptor(const struct grpc *grpc) {
    return grpc->events;
}

uint64_t grpc_timeout_ms(const struct grpc *grpc, uint64_t now_ms) {
    if (grpc->busy != NULL) {
        return 0;
    }
    if (grpc->next_sweep_ms == UINT64_MAX) {
        return UINT64_MAX;
    }
    return grpc->next_sweep_ms > now_ms ? grpc->next_sweep_ms - now_ms : 0;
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
        uint64_t due = grpc_connection_sweep(connection, now_ms);
        next = due < next ? due : next;
    }
    grpc_schedule_sweep(grpc, next);
    if (grpc->next_sweep_ms < now_ms + SWEEP_MS) {
        grpc->next_sweep_ms = now_ms + SWEEP_MS;
    }
}

/* Gives one turn to each connection that is in the run queue now, until `end_us`. A connection with more work joins the end
 * of the queue again. */
static void run_busy_connections(const struct grpc *grpc, uint64_t end_us) {
    const struct grpc_connection *last = grpc->last_busy;
    bool more = grpc->busy != NULL;
    while (more) {
        struct grpc_connection *connection = grpc->busy;
        more = connection != last && now_us(CLOCK_BOOTTIME) < end_us;
        grpc_connection_unschedule(connection);
        grpc_connection_turn(connection);
    }
}

static void enforce_anonymous_budget(const struct grpc *grpc) {
    struct grpc_connection *connection;
    while ((connection = grpc_anonymous_excess_connection(grpc)) != NULL) {
        api_record_limit(grpc->api, LIMIT_ANONYMOUS_CALLS);
        grpc_connection_destroy(connection);
    }
    struct grpc_stream *stream;
    while ((stream = grpc_anonymous_excess_call(grpc)) != NULL) {
        api_record_limit(grpc->api, LIMIT_ANONYMOUS_CALLS);
        grpc_stream_fail(stream, GRPC_UNAVAILABLE, GRPC_TOO_MANY_ANONYMOUS);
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
        run_busy_connections(grpc, begin_us + TURNS_US);
    } while (now_us(CLOCK_BOOTTIME) < begin_us + POLL_US && poll_events(grpc));
    enforce_anonymous_budget(grpc);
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
            grpc_connection_destroy(connection);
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
