#include "api/http/connections.h"

#include "api/http/header_limit.h"
#include "server/access/tls_policy.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/common/heap.h"
#include "server/base/work.h"

#include <assert.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* SWEEP_MS is the shortest time between two sweeps. It is precise enough for deadlines of seconds. */
enum { SWEEP_MS = 100, EVENTS_AT_ONCE = 64 };
/* Most evictions that wait for requests to be read and served. It exceeds what the acceptor adds in one run, and keeps a
 * client that never stops sending from suspending the limit. */
enum { POSTPONED_MAX = 512 };

bool connections_open(struct connections *connections, struct api *api, const struct connections_events *events) {
    *connections = (struct connections){.api = api, .events = events, .next_sweep_ms = UINT64_MAX, .next_ticket = 1};
    connections->hang_ups = epoll_create1(EPOLL_CLOEXEC);
    if (connections->hang_ups < 0) {
        return false;
    }
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = NULL};
    if (!lingering_open(&connections->lingering)) {
        close(connections->hang_ups);
        return false;
    }
    if (epoll_ctl(connections->hang_ups, EPOLL_CTL_ADD, connections->lingering.events, &event) != 0) {
        connections_close(connections);
        return false;
    }
    capacity_init(connections);
    return true;
}

gnutls_session_t connections_session(const struct connection *connection) {
    if (connection->transport != NULL) {
        return connection->transport->session;
    }
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection->mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    return info != NULL ? info->tls_session : NULL;
}

void connections_close(struct connections *connections) {
    free(connections->expected);
    assert(connections->open == 0);
    free(connections->slots);
    lingering_close(&connections->lingering);
    close(connections->hang_ups);
}

static void sweep_by(struct connections *connections, uint64_t deadline_ms) {
    if (deadline_ms < connections->next_sweep_ms) {
        connections->next_sweep_ms = deadline_ms;
    }
}

/* A quarter of the slots stays free, so that the search is short on average. */
static size_t free_slot(struct connections *connections) {
    if (connections->open >= connections->slot_count / 4 * 3) {
        size_t old = connections->slot_count;
        size_t grown = old == 0 ? 64 : old * 2;
        assert(grown <= (size_t)1 << CONNECTIONS_SLOT_BITS);
        connections->slots = memory_realloc(connections->slots, grown * sizeof *connections->slots);
        memset(connections->slots + old, 0, (grown - old) * sizeof *connections->slots);
        connections->slot_count = grown;
    }
    while (connections->slots[connections->next_slot] != NULL) {
        connections->next_slot = (connections->next_slot + 1) % connections->slot_count;
    }
    return connections->next_slot;
}

static void end_draining(struct connection *connection) {
    connection->all->draining -= connection->draining ? 1 : 0;
    connection->draining = false;
}

void connections_begin(struct connection *connection) {
    end_draining(connection);
    connection->used = true;
    connection->unread_bytes = 0;
    if (!connection->busy) {
        connection->busy = true;
        connection->all->busy++;
    }
}

/* Makes the library time the connection out. If it expects no event there, it may never poll the descriptor. */
static void end_by_library(struct connection *connection) {
    MHD_set_connection_option(connection->mhd, MHD_CONNECTION_OPTION_TIMEOUT, 1U);
}

void connections_shut(struct connection *connection) {
    end_draining(connection);
    if (!connection->closing) {
        connection->closing = true;
        connection->all->closing++;
        connection->deadline_ms = UINT64_MAX;
        if (connection->transport != NULL) {
            connection->transport->reset(connection->transport->context);
        } else {
            account_set_buffers(connection->request.client, 0);
            shutdown(connection->descriptor, SHUT_RDWR);
            end_by_library(connection);
        }
    }
}

/* Returns true if the connection should be evicted later than an idle one. That excludes one whose header is incomplete, or
 * whose body will be dropped. Otherwise a client without a token could use such connections to displace all others, above
 * all those in their TLS handshake. */
static bool is_served(const struct connection *connection) {
    const struct request *request = &connection->request;
    bool vain = request->stage == REQUEST_BODY && request->body.drop;
    /* It also excludes a client that needs no token, and is slow to send its body or to read the response. */
    bool anonymous = (request->stage == REQUEST_BODY || request->stage == REQUEST_RESPONDED) &&
                     (request->refused || request->route == NULL || request->route->role == TOKENS_NO_ROLE);
    return connection->busy && request->stage != REQUEST_TARGET && !vain && !anonymous;
}

void connections_suspend(struct connection *connection) {
    connection->suspended = true;
    connection->all->suspended++;
    MHD_suspend_connection(connection->mhd);
}

/* Moves the connection to the end of `queue`, or to none if that is NULL. */
static void move_to_queue(struct connection *connection, struct connection_queue *queue) {
    if (connection->queue != NULL) {
        QUEUE_UNLINK(connection->queue->first, connection->queue->last, connection);
        connection->queue->count--;
    }
    connection->queue = queue;
    if (queue != NULL) {
        QUEUE_APPEND(queue->first, queue->last, connection);
        queue->count++;
    }
}

void connections_mark_quiet(struct connection *connection) {
    connection->quiet_since_ms = connection->all->api->now_ms;
    move_to_queue(connection, &connection->all->idle);
}

void connections_mark_lock(struct connection *connection) {
    move_to_queue(connection, &connection->all->locks);
}

/* Returns the first connection of the queue that may be evicted, or NULL. Those before it leave the queue until their
 * request ends, so no later search passes them again. */
static struct connection *find_quietest(struct connections *connections, struct connection_queue *queue) {
    struct connection *connection;
    while ((connection = queue->first) != NULL) {
        bool is_exempt = connection->closing || connection->peer || connection->request.stage == REQUEST_STREAMING;
        if (!is_exempt && (queue != &connections->idle || !is_served(connection))) {
            break;
        }
        move_to_queue(connection, is_exempt ? NULL : &connections->served);
    }
    return connection;
}

/* Returns true if the connection, or its request, is so young that it may be a probe. */
static bool is_fresh(const struct connection *connection) {
    return (connection->busy || !connection->used) &&
           connection->all->api->now_ms < connection->quiet_since_ms + CONNECTIONS_FRESH_MS;
}

static size_t count_bytes(const struct connection *connection) {
    int count = 0;
    return ioctl(connection->descriptor, FIONREAD, &count) == 0 ? (size_t)count : 0;
}

static bool has_bytes(const struct connection *connection) {
    return count_bytes(connection) > 0;
}

/* Returns true if the connection only seems idle, because the library has not yet read the header that has arrived. */
static bool has_unread_request(const struct connection *connection) {
    const enum request_stage stage = connection->request.stage;
    return (stage == REQUEST_NONE || stage == REQUEST_TARGET) && has_bytes(connection);
}

/* Returns the resident memory of all connections. That of an HTTP/1 connection is first touched by a request, and is freed
 * some time after it has left the account. */
static int64_t count_resident_bytes(const struct connections *connections) {
    const int64_t connection_bytes = (int64_t)header_limit_connection_bytes(connections->api);
    int64_t bytes = (int64_t)connections->api->account.buffers;
    for (size_t i = 0; i < connections->slot_count; i++) {
        const struct connection *connection = connections->slots[i];
        if (connection != NULL && connection->mhd != NULL && connection->closing == connection->used) {
            bytes += connection->closing ? connection_bytes : -connection_bytes;
        }
    }
    return bytes;
}

void connections_update_allowance(struct connections *connections) {
    enum { UPDATE_MS = 100 };
    struct api *api = connections->api;
    struct account *account = &api->account;
    const int64_t least = (int64_t)account->size / 2;
    if (account->size >= API_AMPLE_BYTES || api->now_ms < connections->next_allowance_ms) {
        return;
    }
    connections->next_allowance_ms = api->now_ms + UPDATE_MS;
    int64_t bytes = heap_free_bytes();
    if (bytes == INT64_MAX) {
        bytes = (int64_t)api->options.limits.spare_bytes - (int64_t)api->state_bytes;
    } else {
        bytes += count_resident_bytes(connections) + (int64_t)(account->used - account->excess) - (int64_t)account->size;
    }
    account_set_allowance(account, (size_t)MAX(bytes, least));
}

void connections_free_memory(struct connections *connections) {
    const struct account *account = &connections->api->account;
    struct connection *victim;
    while (account->excess > 0 && account->used - account->responses > account->size / 2 &&
           (capacity_exceeds_reserve(connections) || account->used > account->size) &&
           (victim = find_quietest(connections, &connections->idle)) != NULL && !is_fresh(victim)) {
        api_record_limit(connections->api, LIMIT_IDLE_CONNECTIONS);
        connections_shut(victim);
    }
}

/* Returns true if the connection has arrived with a burst that may still end by itself, and descriptors are free. A TLS
 * handshake begins a burst, because it has no unread bytes between its round trips. `connection` may be NULL. */
static bool is_in_burst(const struct connections *connections, const struct connection *connection) {
    const struct capacity *capacity = &connections->capacity;
    return connection != NULL && is_fresh(connection) &&
           (connections->postponed > 0 || (!connection->used && connections_session(connection) != NULL)) &&
           capacity_used(connections) + (2 * capacity->reserve) < capacity->sockets;
}

/* Returns true if the buffers of all connections fit into their least allowance. The rest of the allowance is free memory,
 * which the writes of a burst need for the state. */
static bool can_afford_waiting(const struct account *account) {
    return account->buffers <= account->size / 2;
}

/* Closes one connection if there are too many. With `may_wait`, returns false instead if it is too early to choose. */
static bool try_to_evict(struct connections *connections, int descriptor, bool may_wait) {
    may_wait = may_wait && can_afford_waiting(&connections->api->account);
    size_t maximum = capacity_limit(connections);
    size_t open = capacity_used(connections);
    if (open <= maximum) {
        return true;
    }
    struct connection *lock = find_quietest(connections, &connections->locks);
    struct connection *victim =
        capacity_has_excess_locks(connections) ? lock : find_quietest(connections, &connections->idle);
    /* One read from an HTTP/2 socket can add thousands of requests before a probe on another socket gets its turn. They
     * exceed the limit for that moment, and the account bounds them. */
    bool sockets_fit = open <= maximum + connections->multiplexed && open < (size_t)1 << (CONNECTIONS_SLOT_BITS - 1);
    if (victim != NULL && is_fresh(victim) && victim->descriptor != descriptor && sockets_fit) {
        return true;
    }
    if (victim != NULL && may_wait && (is_in_burst(connections, victim) || has_unread_request(victim))) {
        return false;
    }
    if (victim == NULL && open > 2 * connections->api->options.limits.connections_max) {
        if (may_wait && is_in_burst(connections, connections->served.last)) {
            return false;
        }
        victim = find_quietest(connections, &connections->served);
    }
    if (victim != NULL) {
        api_record_limit(connections->api, is_served(victim) ? LIMIT_CONNECTIONS : LIMIT_IDLE_CONNECTIONS);
        connections_shut(victim);
    }
    return true;
}

void connections_evict_excess(struct connections *connections, int descriptor) {
    connections->postponed += try_to_evict(connections, descriptor, connections->postponed < POSTPONED_MAX) ? 0 : 1;
}

void connections_evict_postponed(struct connections *connections) {
    /* Without descriptors, no connection arrives that would reach POSTPONED_MAX. */
    while (connections->postponed > 0 &&
           try_to_evict(connections, -1, capacity_used(connections) < connections->capacity.sockets)) {
        connections->postponed--;
    }
}

static struct connection *add_slot(struct connections *connections, int descriptor) {
    struct connection *connection = memory_zalloc(sizeof *connection);
    connection->all = connections;
    connection->descriptor = descriptor;
    connection->slot = free_slot(connections);
    connection->request.response_charge.kind = CHARGE_RESPONSE;
    connection->request.api = connections->api;
    connection->request.connection = connection;
    connections->slots[connection->slot] = connection;
    connections->open++;
    connections_set_deadline(connection, CONNECTIONS_HEAD_MS);
    connections_evict_excess(connections, descriptor);
    connections_mark_quiet(connection);
    return connection;
}

void connections_expect(struct connections *connections, int descriptor, enum listener_kind listener) {
    connections->expected = memory_grow(connections->expected, &connections->expected_capacity, (size_t)descriptor + 1,
                                        sizeof *connections->expected);
    connections->expected[descriptor] = listener;
}

static void begin_draining(struct connection *connection) {
    if (!connection->draining) {
        connection->draining = true;
        connection->all->draining++;
        connections_set_deadline(connection, CONNECTIONS_DRAIN_MS);
    }
}

void connections_set_client(struct connection *connection, struct account_client *client) {
    connection->request.client = client;
    charge_move(&connection->request.body_charge, client);
    charge_move(&connection->request.response_charge, client);
}

static void on_drop(void *context, enum limit limit) {
    struct connection *connection = context;
    api_record_limit(connection->all->api, limit);
    connections_shut(connection);
}

/* libmicrohttpd reports no progress within a response, but the kernel sends data only as the client reads. */
static bool is_reading(const void *context) {
    const struct connection *connection = context;
    struct tcp_info info;
    socklen_t size = sizeof info;
    return connection->request.stage == REQUEST_RESPONDED &&
           getsockopt(connection->descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
           info.tcpi_last_data_sent < ACCOUNT_STALL_MS / 2;
}

struct connection *connections_add(struct connections *connections, struct MHD_Connection *mhd, int descriptor) {
    struct connection *connection = add_slot(connections, descriptor);
    connection->mhd = mhd;
    connections_set_client(connection, account_add_client(&connections->api->account, on_drop, connection));
    account_set_is_reading(connection->request.client, is_reading);
    connection->listener = connections->expected[descriptor];
    if (connections->api->stopping) { /* libmicrohttpd 1.0 adds a connection only in its next run. */
        begin_draining(connection);
    }
    gnutls_session_t session = connections_session(connection);
    account_set_buffers(connection->request.client,
                        header_limit_connection_bytes(connections->api) + (session != NULL ? API_TLS_BYTES : 0));
    connection->may_be_rejected = session != NULL && connection->listener != LISTENER_ALL;
    if (session != NULL &&
        !tls_policy_prepare_session(api_tls(connections->api, connection->listener), session, &connection->handshake)) {
        connections_shut(connection);
    }
    /* Edge-triggered and only for hang-ups, so a busy connection costs this set nothing. If the call fails, a hang-up goes
     * unnoticed until the response is written, which is no reason to reject the connection. */
    struct epoll_event event = {.events = EPOLLRDHUP | EPOLLET, .data.ptr = connection};
    (void)epoll_ctl(connections->hang_ups, EPOLL_CTL_ADD, descriptor, &event);
    return connection;
}

struct connection *connections_add_multiplexed(struct connections *connections,
                                               const struct connection_transport *transport, int descriptor) {
    struct connection *connection = add_slot(connections, descriptor);
    connection->transport = transport;
    connections_set_client(connection, transport->client);
    connection->listener = transport->listener;
    connections->multiplexed++;
    return connection;
}

void connections_linger(struct connections *connections, int descriptor) {
    lingering_add(&connections->lingering, descriptor, connections->api->now_ms);
    sweep_by(connections, connections->api->now_ms + LINGERING_QUIET_MS);
}

void connections_remove(struct connection *connection) {
    struct connections *connections = connection->all;
    if (connection->transport != NULL) {
        connections->multiplexed--;
    } else {
        (void)epoll_ctl(connections->hang_ups, EPOLL_CTL_DEL, connection->descriptor, NULL);
        account_remove_client(connection->request.client);
    }
    if ((connection->unread || (connection->may_be_rejected && !connection->used)) && !connection->closing) {
        connections_linger(connections, connection->descriptor);
    }
    charge_close(&connection->request.body_charge);
    charge_close(&connection->request.response_charge);
    move_to_queue(connection, NULL);
    connections->slots[connection->slot] = NULL;
    connections->open--;
    connections->peers -= connection->peer ? 1 : 0;
    end_draining(connection);
    connections->closing -= connection->closing ? 1 : 0;
    response_cache_clear(&connection->cached_response);
    if (connection->last_response != NULL) {
        MHD_destroy_response(connection->last_response);
    }
    tls_policy_log_failure(&connection->handshake);
    certificate_identity_clear(&connection->certified);
    free(connection);
}

void connections_set_deadline(struct connection *connection, uint64_t milliseconds) {
    if (connection->closing) {
        return;
    }
    connection->deadline_ms = connection->all->api->now_ms + milliseconds;
    sweep_by(connection->all, connection->deadline_ms);
}

uint64_t connections_time_for(uint64_t bytes) {
    return CONNECTIONS_BYTES_MS + bytes / CONNECTIONS_BYTES_PER_S * 1000;
}

void connections_set_deadline_bytes(struct connection *connection, uint64_t bytes) {
    connections_set_deadline(connection, connections_time_for(bytes));
}

void connections_add_time(struct connection *connection, uint64_t bytes, uint64_t more) {
    if (!connection->closing && !connection->hung_up) {
        connection->deadline_ms += (more / CONNECTIONS_BYTES_PER_S - bytes / CONNECTIONS_BYTES_PER_S) * 1000;
    }
}

void connections_set_no_deadline(struct connection *connection) {
    connection->deadline_ms = UINT64_MAX;
}

/* Returns true if the socket has unread bytes, and the library has read none since the last call. */
static bool is_stuck(struct connection *connection) {
    size_t before = connection->unread_bytes;
    connection->unread_bytes = count_bytes(connection);
    return before > 0 && connection->unread_bytes >= before;
}

/* The library assumes that a short read has emptied the socket, and so misses an end of file that arrives with the last
 * bytes. A client that has closed its side sends nothing more, so its deadline is short. */
void connections_await(struct connection *connection, uint64_t milliseconds) {
    connections_set_deadline(connection, connection->hung_up ? MIN(milliseconds, CONNECTIONS_FAREWELL_MS) : milliseconds);
}

static bool is_awaited(const struct connection *connection) {
    enum request_stage stage = connection->request.stage;
    return stage == REQUEST_NONE || stage == REQUEST_TARGET || stage == REQUEST_BODY;
}

/* Returns true if the request should continue after a hang-up. Scripts close their side after a request and keep reading,
 * and most responses are ready within a moment. Peers and the clients of some routes do not do that, and a watch never
 * ends. A write that waits for its condition would take a lock without an owner. */
static bool is_worth_waiting(const struct connection *connection) {
    const struct request *request = &connection->request;
    return request->stage == REQUEST_WAITING && !request->gone && request->route != NULL &&
           !request->route->ends_with_client && request->route->class != ROUTE_CLASS_PEER &&
           request->route->class != ROUTE_CLASS_WATCH && !(request->route->changing && request->parameters.poll_ms > 0);
}

void connections_hang_up(struct connection *connection) {
    connection->hung_up = true;
    if ((is_worth_waiting(connection) || is_awaited(connection)) && !connection->closing) {
        connections_set_deadline(connection, CONNECTIONS_FAREWELL_MS);
    } else {
        connection->all->events->hung_up(&connection->request);
    }
}

/* Returns the limit that the connection's deadline stands for, or LIMIT_NONE if closing it turns no client away. A
 * connection without a request counts as idle: browsers and peers open some in advance. */
static enum limit name_deadline(const struct connection *connection) {
    enum request_stage stage = connection->request.stage;
    if (connection->hung_up || connection->draining || connection->peer) {
        return LIMIT_NONE;
    }
    return stage == REQUEST_TARGET      ? LIMIT_HEADER_TIME
           : stage == REQUEST_BODY      ? LIMIT_BODY_TIME
           : stage == REQUEST_RESPONDED ? LIMIT_READ_TIME
                                        : LIMIT_NONE;
}

static void end_time(struct connection *connection) {
    if (connection->hung_up && is_worth_waiting(connection)) {
        connection->all->events->hung_up(&connection->request);
    } else if (connection->hung_up && is_awaited(connection) && !connection->closing &&
               (connection->suspended || (has_bytes(connection) && !is_stuck(connection)))) {
        connections_set_deadline(connection, CONNECTIONS_FAREWELL_MS); /* The library has not read all of it yet. */
    } else if (!connection->all->events->due(&connection->request)) {
        api_record_limit(connection->all->api, name_deadline(connection));
        connections_shut(connection);
    }
}

void connections_sweep(struct connections *connections) {
    uint64_t now_ms = connections->api->now_ms;
    if (now_ms < connections->next_sweep_ms) {
        return;
    }
    uint64_t next = lingering_sweep(&connections->lingering, now_ms);
    for (size_t i = 0; i < connections->slot_count; i++) {
        struct connection *connection = connections->slots[i];
        if (connection == NULL) {
            continue;
        }
        if (connection->deadline_ms <= now_ms) {
            end_time(connection);
        }
        next = MIN(connection->deadline_ms, next);
    }
    connections->next_sweep_ms = MAX(next, now_ms + SWEEP_MS);
}

/* Returns true during the TLS handshake. The library then polls constantly, because it does not notice that no data has
 * arrived. */
static bool is_shaking_hands(const struct connection *connection) {
    gnutls_session_t session = connection->used ? NULL : connections_session(connection);
    if (session == NULL) {
        return false;
    }
    char *description = gnutls_session_get_desc(session);
    gnutls_free(description);
    return description == NULL; /* A session has a description once its handshake is complete. */
}

void connections_end_stuck(struct connections *connections) {
    uint64_t now_ms = connections->api->now_ms;
    if (now_ms < connections->next_stuck_check_ms) {
        return;
    }
    connections->next_stuck_check_ms = now_ms + SWEEP_MS;
    connections->suspects = connections->answered = 0;
    for (size_t i = 0; i < connections->slot_count; i++) {
        struct connection *connection = connections->slots[i];
        if (connection == NULL || connection->transport != NULL) {
            continue;
        }
        connections->answered += connection->request.stage == REQUEST_RESPONDED ? 1 : 0;
        connections->suspects += is_shaking_hands(connection) ? 1 : 0;
        if (connection->request.stage != REQUEST_BODY || !connection->request.head.chunked || connection->suspended) {
            continue;
        }
        connections->suspects++;
        if (!connection->request.unread && !connection->closing && is_stuck(connection)) {
            connections->events->refuse_framing(&connection->request);
            end_by_library(connection);
        }
    }
}

/* Yields after a slice of work. The descriptor then stays readable. */
void connections_collect_hang_ups(struct connections *connections) {
    enum { CLOSE_WORK = 512 /* Units of work to close a connection. */ };
    const uint64_t slice = work_done;
    struct epoll_event events[EVENTS_AT_ONCE];
    int count;
    do {
        count = epoll_wait(connections->hang_ups, events, EVENTS_AT_ONCE, 0);
        for (int i = 0; i < count; i++) {
            struct connection *connection = events[i].data.ptr;
            if (connection == NULL) {
                lingering_hear(&connections->lingering, connections->api->now_ms);
                continue;
            }
            work_count(CLOSE_WORK, 0);
            connections_hang_up(connection);
        }
    } while (count == EVENTS_AT_ONCE && !work_slice_is_over(slice));
}

bool connections_has_writers(const struct connections *connections, uint64_t now_ms) {
    for (size_t i = 0; i < connections->slot_count; i++) {
        const struct connection *connection = connections->slots[i];
        if (connection == NULL || connection->write_ms == 0 || connection->closing || connection->hung_up) {
            continue;
        }
        if (connection->request.stage == REQUEST_BODY || now_ms < connection->write_ms + CONNECTIONS_WRITER_MS ||
            now_ms < connection->quiet_since_ms + CONNECTIONS_WRITER_MS) {
            return true;
        }
    }
    return false;
}

void connections_close_idle_clients(struct connections *connections) {
    for (size_t i = 0; i < connections->slot_count; i++) {
        struct connection *connection = connections->slots[i];
        if (connection != NULL && connection->transport == NULL && connection->used && !connection->busy &&
            !connection->peer && !has_bytes(connection)) {
            connections_shut(connection);
        }
    }
}

void connections_close_idle(struct connections *connections) {
    for (size_t i = 0; i < connections->slot_count; i++) {
        struct connection *connection = connections->slots[i];
        if (connection == NULL || connection->busy || connection->closing) {
            continue;
        }
        if (connection->used && !has_bytes(connection)) {
            connections_shut(connection);
        } else {
            begin_draining(connection);
        }
    }
}
