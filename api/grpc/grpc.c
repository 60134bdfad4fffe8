#include "api/grpc/internal.h"

#include "server/base/memory.h"
#include "server/base/now.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
    SWEEP_MS = 50, /* Sweeps are no closer together than this. */
    EVENTS_AT_ONCE = 64,
    TURNS_US = 5000,                    /* Other nodes wait for their answers. */
    MORE_US = 1000,                     /* So long who has its answer may ask again in the same run. */
    ACKS_MAX = 2 * GRPC_INPUT_BYTES / 9 /* As many as clients can ask for before we write. */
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
        (api->options.tls != NULL && !grpc_identity_open(&grpc->identity))) {
        grpc_destroy(grpc);
        return NULL;
    }
    /* It refuses an :authority with a scheme, which clients send. */
    nghttp2_option_set_no_http_messaging(grpc->options, 1);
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
    free(grpc);
}

/* Returns the connection that has been silent longest and has only anonymous calls, if any. NULL: there is none. */
static struct grpc_connection *quietest(const struct grpc *grpc, bool greeted) {
    struct grpc_connection *found = NULL;
    for (struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (at->greeted == greeted && at->stream_count == at->anonymous.streams &&
            (found == NULL || at->heard_ms < found->heard_ms)) {
            found = at;
        }
    }
    return found;
}

/* False: all are busy. */
static bool make_room(struct grpc *grpc) {
    if (grpc->api->grpc_connections < grpc->api->options.connections_max) {
        return true;
    }
    struct grpc_connection *victim = quietest(grpc, false);
    victim = victim != NULL ? victim : quietest(grpc, true);
    if (victim != NULL) {
        grpc_connection_end(victim);
    }
    return victim != NULL;
}

void grpc_take(struct grpc *grpc, const struct door_guest *guest, bool secured) {
    if (!make_room(grpc)) {
        close(guest->descriptor);
        return;
    }
    struct grpc_connection *connection = grpc_connection_create(grpc, guest->descriptor, secured);
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = connection};
    if (epoll_ctl(grpc->events, EPOLL_CTL_ADD, guest->descriptor, &event) != 0) {
        grpc_connection_destroy(connection);
        return;
    }
    grpc_sweep_by(grpc, connection->begun_ms + GRPC_HELLO_MS);
    grpc_connection_wake(connection);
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

/* False: there is no news. */
static bool collect(const struct grpc *grpc) {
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

static void end_calls(const struct grpc *grpc, bool (*is_meant)(const struct grpc_call *call), const char *text) {
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = connection->next) {
        for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
            if (stream->open && is_meant(&stream->call)) {
                grpc_stream_fail(stream, GRPC_UNAVAILABLE, text);
            }
        }
    }
}

static bool wants_leader(const struct grpc_call *call) {
    return call->has_leader;
}

static bool is_stream(const struct grpc_call *call) {
    return call->method->streams || call->method->endless;
}

static void sweep(struct grpc *grpc) {
    uint64_t now_ms = grpc->api->now_ms;
    if (now_ms < grpc->next_sweep_ms) {
        return;
    }
    grpc->next_sweep_ms = UINT64_MAX;
    if (grpc_is_leaderless(grpc)) {
        end_calls(grpc, wants_leader, GRPC_NO_LEADER);
    } else if (grpc->leaderless_ms != 0) {
        grpc_sweep_by(grpc, grpc->leaderless_ms + GRPC_LEADERLESS_MS);
    }
    uint64_t next = UINT64_MAX;
    struct grpc_connection *following;
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = following) {
        following = connection->next;
        uint64_t due = grpc_connection_sweep(connection, now_ms);
        next = due < next ? due : next;
    }
    grpc_sweep_by(grpc, next);
    if (grpc->next_sweep_ms < now_ms + SWEEP_MS) {
        grpc->next_sweep_ms = now_ms + SWEEP_MS;
    }
}

static void look_for_leader(struct grpc *grpc) {
    struct node_brief brief;
    node_brief(grpc->api->node, &brief);
    if (brief.leader != 0) {
        grpc->leaderless_ms = 0;
    } else if (grpc->leaderless_ms == 0) {
        grpc->leaderless_ms = grpc->api->now_ms;
        grpc_sweep_by(grpc, grpc->leaderless_ms + GRPC_LEADERLESS_MS);
    }
}

/* Those that are busy now, each once: who has more to do wakes again, behind the others. */
static void turn_busy(const struct grpc *grpc, uint64_t end_us) {
    const struct grpc_connection *last = grpc->last_busy;
    bool more = grpc->busy != NULL;
    while (more) {
        struct grpc_connection *connection = grpc->busy;
        more = connection != last && now_us(CLOCK_BOOTTIME) < end_us;
        grpc_connection_rest(connection);
        grpc_connection_turn(connection);
    }
}

static void enforce_anonymous_budget(const struct grpc *grpc) {
    struct grpc_connection *connection;
    while ((connection = grpc_anonymous_excess_connection(grpc)) != NULL) {
        grpc_connection_destroy(connection);
    }
    struct grpc_stream *stream;
    while ((stream = grpc_anonymous_excess_call(grpc)) != NULL) {
        grpc_stream_fail(stream, GRPC_UNAVAILABLE, GRPC_TOO_MANY_ANONYMOUS);
    }
}

void grpc_run(struct grpc *grpc, bool ready) {
    look_for_leader(grpc);
    if (ready) {
        collect(grpc);
    }
    sweep(grpc);
    /* The more requests a run takes, the more of them one write to the disk holds. */
    const uint64_t begin_us = now_us(CLOCK_BOOTTIME);
    do {
        turn_busy(grpc, begin_us + TURNS_US);
    } while (now_us(CLOCK_BOOTTIME) < begin_us + MORE_US && collect(grpc));
    enforce_anonymous_budget(grpc);
}

void grpc_recheck_access(struct grpc *grpc) {
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = connection->next) {
        for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
            grpc_stream_recheck_access(stream);
        }
    }
}

void grpc_stop(struct grpc *grpc) {
    grpc->stopping = true;
    end_calls(grpc, is_stream, "etcdserver: server stopped");
    struct grpc_connection *following;
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = following) {
        following = connection->next;
        if (connection->channel.shaking) {
            grpc_connection_destroy(connection);
        } else {
            grpc_connection_leave(connection);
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
