/* The HTTP/1 server: runs libmicrohttpd, and passes its connections and requests on. */
#include "api/http/http.h"

#include "api/http/header_limit.h"
#include "api/http/library.h"
#include "api/http/revocation.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/now.h"
#include "storage/file.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>

enum {
    ROUNDS_MAX = 4,          /* Runs of libmicrohttpd in one http_run, so that the work that it defers is done at once. */
    ROUNDS_US = 5000,        /* Time limit for these runs: peers are waiting for responses. */
    HELD_RUNS_MAX = 32,      /* A waiting request is held for this many runs, and then suspended. */
    HELD_WAIT_MS = 1,        /* Longest time between two runs while a request is held. */
    VAIN_ROUNDS_MAX = 4,     /* Runs without a callback after which libmicrohttpd pauses. */
    VAIN_WAIT_MS = 50,       /* Length of that pause, unless a socket has an event. */
    WRITING_ROUNDS_MAX = 32, /* Replaces VAIN_ROUNDS_MAX while responses may be being written. */
    WRITING_WAIT_MS = 1,     /* Replaces VAIN_WAIT_MS while responses may be being written. */
    DESTROY_ROUNDS_MAX = 100,
    READY_HANG_UPS = 1 << 1 /* The second descriptor. */
};

/* Either all connections of a daemon have TLS, or none. */
enum daemon_kind { DAEMON_PLAIN, DAEMON_SECURED, DAEMON_KINDS };

struct http {
    struct api *api;
    struct MHD_Daemon *daemons[DAEMON_KINDS]; /* NULL: there are no such connections. */
    int descriptor;                           /* The epoll descriptor of the only daemon, or `both`. */
    int both;                                 /* An epoll descriptor for two daemons; -1: there is one daemon. */
    uint64_t ran_ms;                          /* When libmicrohttpd ran last. */
    struct connections connections;
};

/* -- Requests -- */

/* Records that libmicrohttpd has made progress in this run. */
static void on_call(struct connections *connections) {
    connections->vain = 0;
}

static struct connection *connection_of(struct MHD_Connection *mhd) {
    return MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void release_hold(struct connection *connection) {
    if (connection->asked > 0) {
        connection->asked = 0;
        connection->all->held--;
    }
}

/* Ends the connection's request, whatever its outcome. */
static void complete_request(struct connection *connection) {
    /* A request without a complete header was rejected by libmicrohttpd. */
    connection->unread = connection->request.unread || connection->request.stage == REQUEST_TARGET;
    if (connection->suspended) { /* libmicrohttpd has found an error in the chunks that it had already read. */
        http_resume(&connection->request);
    }
    request_end(&connection->request);
    connection->stream = NULL;
    release_hold(connection);
    if (connection->response != NULL) {
        connections_release_response(connection, connection->response);
        connection->response = NULL;
    }
    if (connection->busy) {
        connection->busy = false;
        connection->all->busy--;
    }
    connections_mark_quiet(connection);
    uint64_t idle_ms = connection->all->api->options.limits.idle_timeout_ms;
    connections_await(connection, connection->peer ? MAX(idle_ms, CONNECTIONS_PEER_IDLE_MS) : idle_ms);
}

/* -- Callbacks -- */

static void on_connection(void *context, struct MHD_Connection *mhd, void **socket_context,
                          enum MHD_ConnectionNotificationCode code) {
    struct connections *connections = context;
    on_call(connections);
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        int descriptor = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        *socket_context = connections_add(connections, mhd, descriptor);
    } else {
        struct connection *connection = *socket_context;
        if (connection->busy) { /* Version 1.0 ends some requests without calling on_completed. */
            complete_request(connection);
        }
        uint64_t peer_id = connection->kept && !connection->closing ? connection->peer_id : 0;
        request_clear(&connection->request);
        connections_remove(connection);
        if (peer_id != 0 && !connections->ending) {
            node_peer_disconnected(connections->api->node, peer_id);
        }
    }
}

static void *on_target(void *context, const char *raw, struct MHD_Connection *mhd) {
    on_call(context);
    struct connection *connection = connection_of(mhd);
    request_target(&connection->request, raw != NULL ? raw : "");
    connections_begin(connection);
    connections_await(connection, CONNECTIONS_HEAD_MS);
    library_drop_query(raw); /* The request has a copy. */
    return connection;
}

/* Saves libmicrohttpd from decoding paths, which on_request does not use. */
static size_t leave_encoded(void *context, struct MHD_Connection *mhd, char *text) {
    (void)context;
    (void)mhd;
    return strlen(text);
}

/* Keeps a waiting request active. Most responses come within a few runs, and polling for them costs less than the three
 * system calls that suspend and resume a connection. */
static void hold_request(struct connection *connection) {
    if (connection->asked++ == 0) {
        connection->all->held++;
    }
}

/* Passes the response of a held request to libmicrohttpd, if it is ready. */
static enum MHD_Result on_poll(struct connection *connection) {
    struct MHD_Response *response = connection->response;
    if (response != NULL) {
        release_hold(connection);
        connection->response = NULL;
        connection->all->woken = true; /* The library writes it in its next run. */
        enum MHD_Result result = MHD_queue_response(connection->mhd, connection->status, response);
        connections_release_response(connection, response);
        return result;
    }
    if (connection->request.stage != REQUEST_WAITING || connection->request.gone) {
        return MHD_NO;
    }
    hold_request(connection);
    if (connection->asked > HELD_RUNS_MAX) {
        release_hold(connection);
        connections_suspend(connection);
    }
    return MHD_YES;
}

static enum MHD_Result on_end_of_body(struct connection *connection) {
    struct request *request = &connection->request;
    connections_set_no_deadline(connection); /* The node limits the wait; a response sets its own deadline. */
    request_handle(request);
    if (request->stage == REQUEST_WAITING) {
        hold_request(connection);
    }
    if (request->stage == REQUEST_WAITING && connection->hung_up) {
        connections_hang_up(connection);
    }
    return request->gone ? MHD_NO : MHD_YES;
}

static enum MHD_Result on_data(struct connection *connection, const char *data, size_t *size) {
    struct request *request = &connection->request;
    size_t before = request->body.size;
    if (connection->suspended) { /* libmicrohttpd goes on to the next chunk in its buffer. It offers it again later. */
        return MHD_YES;
    }
    if (!request_data(request, data, *size)) {
        return MHD_NO;
    }
    *size = 0;
    connection->unread_bytes = 0;
    connection->all->woken = true; /* There may be more. */
    if (request->head.chunked) {
        /* The deadline depends on the size, which was not declared. */
        connections_add_time(connection, before, request->body.size);
    }
    if (request->throttled.state == THROTTLE_WAITING) {
        connections_suspend(connection);
    }
    return MHD_YES;
}

static enum MHD_Result on_request(void *context, struct MHD_Connection *mhd, const char *url, const char *method,
                                  const char *version, const char *data, size_t *size, void **request_context) {
    (void)mhd;
    (void)url;
    struct connections *connections = context;
    on_call(connections);
    if (connections->ending) {
        return MHD_NO;
    }
    struct connection *connection = *request_context;
    struct request *request = &connection->request;
    switch (request->stage) {
    case REQUEST_TARGET:
        request_check_head(request, method, library_read_head(request, method, version), strcmp(version, "HTTP/1.0") != 0);
        if (request->route != NULL && request->route->changing && request->route->class != ROUTE_CLASS_PEER) {
            connection->write_ms = connections->api->now_ms;
        }
        if (request->stage == REQUEST_BODY) {
            connections_await(connection, connections_time_for(request->head.body_bytes));
        } else if (request->stage == REQUEST_WAITING) { /* Otherwise the library would go on to read the body. */
            connections_set_no_deadline(connection);
            connections_suspend(connection);
        }
        return request->gone ? MHD_NO : MHD_YES;
    case REQUEST_BODY:
        if (*size == 0) {
            return on_end_of_body(connection);
        }
        return on_data(connection, data, size);
    case REQUEST_WAITING:
    case REQUEST_RESPONDED:
    case REQUEST_STREAMING:
        return on_poll(connection);
    case REQUEST_NONE:
    case REQUEST_HEAD:
    case REQUEST_WORKING:
        break;
    }
    return MHD_NO;
}

static void on_completed(void *context, struct MHD_Connection *mhd, void **request_context,
                         enum MHD_RequestTerminationCode code) {
    on_call(context);
    (void)request_context;
    (void)code;
    complete_request(connection_of(mhd));
}

/* -- The daemon -- */

/* Returns NULL on an error. */
static struct MHD_Daemon *start_daemon(struct connections *connections, enum daemon_kind kind) {
    const unsigned limit = (unsigned)connections->capacity.sockets; /* Beyond it, the library rejects even peers. */
    bool secured = kind == DAEMON_SECURED;
    const struct MHD_OptionItem more[] = {
        /* request.c rejects a malformed header (spaces in the target, no Host) with a problem. libmicrohttpd 1.0 lets such
         * a header through only in its most lenient mode. */
        {MHD_OPTION_STRICT_FOR_CLIENT, library_is_version_1() ? -1 : 0, NULL},
        {secured ? MHD_OPTION_HTTPS_CERT_CALLBACK2 : MHD_OPTION_END, 0, (void *)(uintptr_t)tls_retrieve},
        {MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)(uintptr_t)TLS_PRIORITIES},
        {MHD_OPTION_END, 0, NULL},
    };
    return MHD_start_daemon(
        MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ERROR_LOG |
            (secured ? MHD_USE_TLS : 0),
        0, NULL, NULL, on_request, connections, MHD_OPTION_EXTERNAL_LOGGER, library_on_log, connections->api,
        MHD_OPTION_NOTIFY_CONNECTION, on_connection, connections, MHD_OPTION_NOTIFY_COMPLETED, on_completed, connections,
        MHD_OPTION_URI_LOG_CALLBACK, on_target, connections, MHD_OPTION_UNESCAPE_CALLBACK, leave_encoded, connections,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, header_limit_pool_bytes(connections->api), MHD_OPTION_CONNECTION_LIMIT, limit,
        MHD_OPTION_CONNECTION_TIMEOUT, 0U, MHD_OPTION_ARRAY, more, MHD_OPTION_END);
}

/* -- The server -- */

static int descriptor_of(struct MHD_Daemon *daemon) {
    return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

/* Returns false if no descriptor is available. */
static bool join_descriptors(struct http *http) {
    struct epoll_event event = {.events = EPOLLIN};
    http->both = epoll_create1(EPOLL_CLOEXEC);
    http->descriptor = http->both;
    return http->both >= 0 &&
           epoll_ctl(http->both, EPOLL_CTL_ADD, descriptor_of(http->daemons[DAEMON_PLAIN]), &event) == 0 &&
           epoll_ctl(http->both, EPOLL_CTL_ADD, descriptor_of(http->daemons[DAEMON_SECURED]), &event) == 0;
}

static void free_server(struct http *http) {
    for (size_t i = 0; i < DAEMON_KINDS; i++) {
        if (http->daemons[i] != NULL) {
            MHD_stop_daemon(http->daemons[i]);
        }
    }
    file_close(http->both);
    connections_close(&http->connections);
    free(http);
}

static void run_library(struct http *http) {
    for (size_t i = 0; i < DAEMON_KINDS; i++) {
        if (http->daemons[i] != NULL) {
            MHD_run(http->daemons[i]);
        }
    }
}

struct http *http_create(struct api *api) {
    struct http *http = memory_zalloc(sizeof *http);
    http->api = api;
    library_check_version(api->options.diagnostics);
    static const struct connections_events events = {request_hung_up, request_due, request_refuse_framing};
    if (!connections_open(&http->connections, api, &events)) {
        free(http);
        return NULL;
    }
    http->both = -1;
    bool secured = false;
    bool plain = tls_is_optional(api->options.tls);
    for (size_t i = 0; i < api->listener_count; i++) {
        secured = secured || api->listeners[i].tls;
        plain = plain || !api->listeners[i].tls;
    }
    plain = plain || !secured;
    http->daemons[DAEMON_PLAIN] = plain ? start_daemon(&http->connections, DAEMON_PLAIN) : NULL;
    http->daemons[DAEMON_SECURED] = secured ? start_daemon(&http->connections, DAEMON_SECURED) : NULL;
    if ((plain && http->daemons[DAEMON_PLAIN] == NULL) || (secured && http->daemons[DAEMON_SECURED] == NULL) ||
        (plain && secured && !join_descriptors(http))) {
        free_server(http);
        return NULL;
    }
    if (http->both < 0) {
        http->descriptor = descriptor_of(http->daemons[secured ? DAEMON_SECURED : DAEMON_PLAIN]);
    }
    return http;
}

void http_destroy(struct http *http) {
    if (http == NULL) {
        return;
    }
    http->connections.ending = true;
    struct connections *connections = &http->connections;
    for (size_t i = 0; i < connections->slot_count; i++) {
        if (connections->slots[i] != NULL) {
            request_hung_up(&connections->slots[i]->request);
        }
    }
    /* The library aborts if it is stopped while a connection is suspended. Resuming takes effect only in its next run, in
     * which newly arrived requests could begin to wait. */
    for (int i = 0; i < DESTROY_ROUNDS_MAX && connections->open > 0; i++) {
        run_library(http);
        if (connections->suspended == 0) {
            break;
        }
    }
    free_server(http);
}

unsigned http_descriptors(const struct http *http, int *out_descriptors, unsigned capacity) {
    assert(capacity >= 2);
    out_descriptors[0] = http->descriptor;
    out_descriptors[1] = http->connections.hang_ups; /* READY_HANG_UPS */
    return 2;
}

static uint64_t library_timeout_ms(struct http *http) {
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < DAEMON_KINDS; i++) {
        MHD_UNSIGNED_LONG_LONG timeout;
        if (http->daemons[i] != NULL && MHD_get_timeout(http->daemons[i], &timeout) == MHD_YES && timeout < least) {
            least = timeout;
        }
    }
    return least;
}

static uint64_t wait_ms(const struct http *http, uint64_t pause_ms, uint64_t now_ms) {
    return http->ran_ms + pause_ms > now_ms ? http->ran_ms + pause_ms - now_ms : 0;
}

/* The library neither wakes its descriptor nor counts a resumed connection as ready; and it would always run again at once
 * while a request is held, or is stuck (connections_end_stuck). */
static uint64_t run_again_ms(struct http *http, uint64_t now_ms) {
    const struct connections *connections = &http->connections;
    if (connections->woken) {
        return 0;
    }
    if (connections->held > 0) {
        return wait_ms(http, HELD_WAIT_MS, now_ms);
    }
    uint64_t library = library_timeout_ms(http);
    bool writing = connections->answered > 0;
    if (library > 0 || connections->suspects == 0 ||
        http->connections.vain < (writing ? WRITING_ROUNDS_MAX : VAIN_ROUNDS_MAX)) {
        return library;
    }
    return wait_ms(http, writing ? WRITING_WAIT_MS : VAIN_WAIT_MS, now_ms);
}

uint64_t http_timeout_ms(struct http *http, uint64_t now_ms) {
    uint64_t library = run_again_ms(http, now_ms);
    uint64_t sweep = http->connections.next_sweep_ms;
    if (sweep == UINT64_MAX) {
        return library;
    }
    return MIN(sweep > now_ms ? sweep - now_ms : 0, library);
}

void http_run(struct http *http, unsigned ready) {
    connections_sweep(&http->connections);
    if ((ready & READY_HANG_UPS) != 0) {
        connections_collect_hang_ups(&http->connections);
    }
    http->ran_ms = http->api->now_ms;
    const uint64_t end_us = now_us(CLOCK_BOOTTIME) + ROUNDS_US;
    int rounds = 0;
    do {
        http->connections.woken = false;
        http->connections.vain++;
        run_library(http);
    } while (++rounds < ROUNDS_MAX && run_again_ms(http, http->ran_ms) == 0 && now_us(CLOCK_BOOTTIME) < end_us);
    connections_evict_postponed(&http->connections);
    if (http->connections.vain >= VAIN_ROUNDS_MAX) {
        connections_end_stuck(&http->connections);
    }
}

void http_take(struct http *http, const struct accepted_connection *accepted, bool secured) {
    http->connections.woken = true;
    connections_expect(&http->connections, accepted->descriptor, http->api->listeners[accepted->listener].kind);
    /* libmicrohttpd closes a connection that it rejects. */
    (void)MHD_add_connection(http->daemons[secured ? DAEMON_SECURED : DAEMON_PLAIN], accepted->descriptor,
                             (const struct sockaddr *)&accepted->address, accepted->address_size);
}

size_t http_connections_most(const struct http *http) {
    return http->connections.capacity.sockets;
}

void http_close_idle(struct http *http) {
    connections_close_idle(&http->connections);
}

bool http_is_idle(const struct http *http) {
    return http->connections.busy == 0 && http->connections.draining == 0 && !http->connections.woken;
}

void http_recheck_access(struct http *http) {
    for (size_t i = 0; i < http->connections.slot_count; i++) {
        struct connection *connection = http->connections.slots[i];
        if (connection != NULL) {
            revocation_check(&connection->request);
        }
    }
}

size_t http_connection_count(const struct http *http) {
    return http->connections.open - http->connections.multiplexed;
}

struct connections *http_connections(struct http *http) {
    return &http->connections;
}

/* -- For requests -- */

static bool admit_to_transport(const struct request *request) {
    const struct connection_transport *transport = request->connection->transport;
    return transport == NULL || transport->admit_lasting(transport->context);
}

bool http_reserve_stream(struct request *request) {
    struct api *api = request->api;
    if (!admit_to_transport(request) || api->http_streams >= api->options.limits.connections_max ||
        !capacity_admits_lasting(request->connection->all)) {
        api_record_limit(api, LIMIT_WATCHES);
        return false;
    }
    api->http_streams++;
    return true;
}

bool http_admit_lock(struct request *request) {
    if (!admit_to_transport(request)) {
        return false;
    }
    connections_mark_lock(request->connection);
    return true;
}

void http_release_stream(struct http *http) {
    assert(http->api->http_streams > 0);
    http->api->http_streams--;
}

struct request *http_find(struct http *http, uint64_t ticket) {
    size_t slot = ticket & (((uint64_t)1 << CONNECTIONS_SLOT_BITS) - 1);
    struct connection *connection = slot < http->connections.slot_count ? http->connections.slots[slot] : NULL;
    if (connection == NULL || connection->request.ticket != ticket || connection->request.stage != REQUEST_WAITING ||
        connection->request.gone) {
        return NULL;
    }
    return &connection->request;
}
