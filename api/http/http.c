#include "api/http/http.h"

#include "api/http/connections.h"
#include "api/http/revocation.h"

#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/base/now.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    ROUNDS_MAX = 4,          /* Of the library in one run: what it put off until its next run is done in this one, */
    ROUNDS_US = 5000,        /* unless they take long: other nodes wait for their answers. */
    HELD_ASKS_MAX = 32,      /* A request that waits is held for so many runs of the library, */
    HELD_WAIT_MS = 1,        /* which are no further apart than this, and then suspended. */
    VAIN_ROUNDS_MAX = 4,     /* So often the library runs at once again although it calls nobody, */
    VAIN_WAIT_MS = 50,       /* and then not for so long, unless there is news; */
    WRITING_ROUNDS_MAX = 32, /* these two while it may be writing answers. */
    WRITING_WAIT_MS = 1,
    DESTROY_ROUNDS_MAX = 100,
    READY_HANG_UPS = 1 << 1 /* The second descriptor. */
};

/* The library speaks TLS on all connections of a daemon, or on none. */
enum { PLAIN, SECURED, DAEMONS };

struct http {
    struct api *api;
    struct MHD_Daemon *daemons[DAEMONS]; /* NULL: there are no such connections. */
    int descriptor;                      /* The library's epoll descriptor, */
    int both;                            /* or one of ours for two of them; -1: there is one. */
    unsigned limit;                      /* The library's own. */
    bool ending;                         /* Requests are not taken any more, not even those that have arrived. */
    uint64_t ran_ms;                     /* When the library ran last. */
    struct connections connections;
};

/* The library calls: what it was ready for goes on. */
static void on_call(struct http *http) {
    http->connections.vain = 0;
}

static struct connection *connection_of(struct MHD_Connection *mhd) {
    return MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void let_go(struct connection *connection) {
    if (connection->asked > 0) {
        connection->asked = 0;
        connection->all->held--;
    }
}

/* The request is over, whatever became of it. */
static void complete(struct connection *connection) {
    /* Without a whole head it is the library that has refused it. */
    connection->unread = connection->request.unread || connection->request.stage == REQUEST_TARGET;
    if (connection->suspended) { /* libmicrohttpd has found an error in the chunks that it had already read. */
        http_resume(&connection->request);
    }
    request_end(&connection->request);
    connection->stream = NULL;
    let_go(connection);
    if (connection->response != NULL) {
        response_cache_release(&connection->kept_answer, connection->response);
        connection->response = NULL;
    }
    if (connection->busy) {
        connection->busy = false;
        connection->all->busy--;
    }
    connection->quiet_since_ms = connection->all->api->now_ms;
    uint64_t idle_ms = connection->all->api->options.idle_timeout_ms;
    connections_await(connection,
                      connection->peer && idle_ms < CONNECTIONS_PEER_IDLE_MS ? CONNECTIONS_PEER_IDLE_MS : idle_ms);
}

/* -- What the library calls -- */

static void on_connection(void *context, struct MHD_Connection *mhd, void **socket_context,
                          enum MHD_ConnectionNotificationCode code) {
    struct http *http = context;
    on_call(http);
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        int descriptor = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        *socket_context = connections_add(&http->connections, mhd, descriptor);
    } else {
        struct connection *connection = *socket_context;
        if (connection->busy) { /* Version 1.0 ends some requests without a word of it. */
            complete(connection);
        }
        uint64_t peer_id = connection->kept && !connection->closing ? connection->peer_id : 0;
        request_clear(&connection->request);
        connections_remove(connection);
        if (peer_id != 0 && !http->ending && !connections_keeps(&http->connections, peer_id)) {
            node_peer_gone(http->api->node, peer_id);
        }
    }
}

static void *on_target(void *context, const char *raw, struct MHD_Connection *mhd) {
    on_call(context);
    struct connection *connection = connection_of(mhd);
    request_target(&connection->request, raw != NULL ? raw : "");
    connections_begin(connection);
    connections_await(connection, CONNECTIONS_HEAD_MS);
    /* The library would now store every parameter of the query in the connection's memory and answer 414 by itself when
     * there are many. We have our copy: an empty query is left for it. The text is its own buffer, const only in this
     * signature. */
    char *query = raw != NULL ? (char *)(uintptr_t)strchr(raw, '?') : NULL;
    if (query != NULL) {
        query[1] = '\0';
    }
    return connection;
}

/* The library decodes paths for a handler that does not look at them. */
static size_t leave_encoded(void *context, struct MHD_Connection *mhd, char *text) {
    (void)context;
    (void)mhd;
    return strlen(text);
}

/* Most answers come within a few runs of the library. Suspending a connection and resuming it costs three system calls,
 * more than the library's asking for the answer again in each of these runs. */
static void hold(struct connection *connection) {
    if (connection->asked++ == 0) {
        connection->all->held++;
    }
}

/* The library asks for the answer of one that is held. */
static enum MHD_Result on_ask(struct connection *connection) {
    struct MHD_Response *response = connection->response;
    if (response != NULL) {
        let_go(connection);
        connection->response = NULL;
        connection->all->woken = true; /* The library writes it in its next run. */
        enum MHD_Result result = MHD_queue_response(connection->mhd, connection->status, response);
        response_cache_release(&connection->kept_answer, response);
        return result;
    }
    if (connection->request.stage != REQUEST_WAITING || connection->request.gone) {
        return MHD_NO;
    }
    hold(connection);
    if (connection->asked > HELD_ASKS_MAX) {
        let_go(connection);
        connections_suspend(connection);
    }
    return MHD_YES;
}

static enum MHD_Result on_end_of_body(struct connection *connection) {
    struct request *request = &connection->request;
    connections_set_no_deadline(connection); /* Whoever waits has a deadline where it waits; an answer sets its own. */
    request_handle(request);
    if (request->stage == REQUEST_WAITING) {
        hold(connection);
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
        /* How much time it has is not known before how much there is. */
        connections_add_time(connection, before, request->body.size);
    }
    if (request->throttled.state == THROTTLE_WAITING) {
        connections_suspend(connection);
    }
    return MHD_YES;
}

static enum MHD_Result on_request(void *context, struct MHD_Connection *mhd, const char *url, const char *method,
                                  const char *version, const char *data, size_t *size, void **request_context) {
    (void)url;
    struct http *http = context;
    on_call(http);
    if (http->ending) {
        return MHD_NO;
    }
    struct connection *connection = *request_context;
    struct request *request = &connection->request;
    switch (request->stage) {
    case REQUEST_TARGET:
        head_read(mhd, method, &request->head);
        /* One byte behind the target the version begins, unless a NUL has cut the target for the library. */
        request_check_head(request, method, version == request->target_end + 1, strcmp(version, "HTTP/1.0") != 0);
        if (request->route != NULL && request->route->changing && request->route->class != ROUTE_CLASS_PEER) {
            connection->write_ms = http->api->now_ms;
        }
        if (request->stage == REQUEST_BODY) {
            connections_await(connection, connections_time_for(request->head.body_bytes));
        }
        return request->gone ? MHD_NO : MHD_YES;
    case REQUEST_BODY:
        if (*size == 0) {
            return on_end_of_body(connection);
        }
        return on_data(connection, data, size);
    case REQUEST_WAITING:
    case REQUEST_ANSWERED:
    case REQUEST_STREAMING:
        return on_ask(connection);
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
    complete(connection_of(mhd));
}

/* -- Life -- */

/* At the library's own limit new connections stay with the system, peers' too: so it is what descriptors allow. */
static unsigned connection_limit(void) {
    uint64_t most = (UINT64_C(1) << CONNECTIONS_SLOT_BITS) / 2;
    uint64_t usable = lingering_descriptors() - lingering_most();
    return (unsigned)(usable < most ? usable : most);
}

/* The library rejects a header that exceeds its buffer by itself, and reports that only in its log. */
static void on_library_log(void *context, const char *format, va_list arguments) {
    static const char rejection[] = "Error processing request (HTTP response code is %u";
    unsigned status = strncmp(format, rejection, sizeof rejection - 1) == 0 ? va_arg(arguments, unsigned) : 0;
    if (status == 413 || status == 414 || status == 431) {
        api_record_limit(context, LIMIT_HEADER_BYTES);
    }
}

static struct MHD_Daemon *start(struct http *http, bool secured) {
    const struct MHD_OptionItem more[] = {
        /* What is wrong with a head (spaces in the target, no Host) requests refuse themselves, with a problem. Version 1.0
         * of the library leaves that to them only when it is as lenient as it can be. */
        {MHD_OPTION_STRICT_FOR_CLIENT, head_has_spaces() ? -1 : 0, NULL},
        {secured ? MHD_OPTION_HTTPS_CERT_CALLBACK2 : MHD_OPTION_END, 0, (void *)(uintptr_t)tls_retrieve},
        {MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)(uintptr_t)TLS_PRIORITIES},
        {MHD_OPTION_END, 0, NULL},
    };
    return MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ERROR_LOG |
                                (secured ? MHD_USE_TLS : 0),
                            0, NULL, NULL, on_request, http, MHD_OPTION_EXTERNAL_LOGGER, on_library_log, http->api,
                            MHD_OPTION_NOTIFY_CONNECTION, on_connection, http, MHD_OPTION_NOTIFY_COMPLETED, on_completed,
                            http, MHD_OPTION_URI_LOG_CALLBACK, on_target, http, MHD_OPTION_UNESCAPE_CALLBACK, leave_encoded,
                            http, MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_POOL_BYTES, MHD_OPTION_CONNECTION_LIMIT,
                            http->limit, MHD_OPTION_CONNECTION_TIMEOUT, 0U, MHD_OPTION_ARRAY, more, MHD_OPTION_END);
}

static int descriptor_of(struct MHD_Daemon *daemon) {
    return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

/* False: there is no descriptor to be had. */
static bool join_descriptors(struct http *http) {
    struct epoll_event event = {.events = EPOLLIN};
    http->both = epoll_create1(EPOLL_CLOEXEC);
    http->descriptor = http->both;
    return http->both >= 0 && epoll_ctl(http->both, EPOLL_CTL_ADD, descriptor_of(http->daemons[PLAIN]), &event) == 0 &&
           epoll_ctl(http->both, EPOLL_CTL_ADD, descriptor_of(http->daemons[SECURED]), &event) == 0;
}

static void stop(struct http *http) {
    for (size_t i = 0; i < DAEMONS; i++) {
        if (http->daemons[i] != NULL) {
            MHD_stop_daemon(http->daemons[i]);
        }
    }
    if (http->both >= 0) {
        close(http->both);
    }
    connections_close(&http->connections);
    free(http);
}

static void run_library(const struct http *http) {
    for (size_t i = 0; i < DAEMONS; i++) {
        if (http->daemons[i] != NULL) {
            MHD_run(http->daemons[i]);
        }
    }
}

struct http *http_create(struct api *api) {
    struct http *http = memory_zalloc(sizeof *http);
    http->api = api;
    /* Room is made at this, and at twice as many at any cost: with few descriptors before the library takes no more. */
    http->limit = connection_limit();
    unsigned most = (http->limit - 1) / 2;
    if (api->options.connections_max > most) {
        unsigned excess = api->options.connections_max - most;
        api->grpc_extra_connections = excess < most / 2 ? excess : most / 2;
        api->options.connections_max = most;
    }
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
    http->daemons[PLAIN] = plain ? start(http, false) : NULL;
    http->daemons[SECURED] = secured ? start(http, true) : NULL;
    if ((plain && http->daemons[PLAIN] == NULL) || (secured && http->daemons[SECURED] == NULL) ||
        (plain && secured && !join_descriptors(http))) {
        stop(http);
        return NULL;
    }
    if (http->both < 0) {
        http->descriptor = descriptor_of(http->daemons[secured ? SECURED : PLAIN]);
    }
    return http;
}

void http_destroy(struct http *http) {
    if (http == NULL) {
        return;
    }
    http->ending = true;
    struct connections *connections = &http->connections;
    for (size_t i = 0; i < connections->slot_count; i++) {
        if (connections->slots[i] != NULL) {
            request_hung_up(&connections->slots[i]->request);
        }
    }
    /* The library aborts when it is stopped while a connection is suspended; resuming takes effect in its next run, and
     * what has arrived meanwhile would begin to wait there. */
    for (int i = 0; i < DESTROY_ROUNDS_MAX && connections->open > 0; i++) {
        run_library(http);
        if (connections->suspended == 0) {
            break;
        }
    }
    stop(http);
}

unsigned http_descriptors(const struct http *http, int *out_descriptors, unsigned capacity) {
    assert(capacity >= 2);
    out_descriptors[0] = http->descriptor;
    out_descriptors[1] = http->connections.hang_ups; /* READY_HANG_UPS */
    return 2;
}

static uint64_t library_timeout_ms(struct http *http) {
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < DAEMONS; i++) {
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
 * while somebody is held, or is stuck (connections_end_stuck). */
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
    uint64_t left = sweep > now_ms ? sweep - now_ms : 0;
    return left < library ? left : library;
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
    if (http->connections.vain >= VAIN_ROUNDS_MAX) {
        connections_end_stuck(&http->connections);
    }
}

void http_take(struct http *http, const struct accepted_connection *guest, bool secured) {
    http->connections.woken = true;
    connections_expect(&http->connections, guest->descriptor, http->api->listeners[guest->listener].kind);
    /* It closes what it does not take. */
    (void)MHD_add_connection(http->daemons[secured ? SECURED : PLAIN], guest->descriptor,
                             (const struct sockaddr *)&guest->address, guest->address_size);
}

size_t http_connections_most(const struct http *http) {
    return http->limit;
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
        if (connection != NULL && !connection->closing) {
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

bool http_reserve_stream(struct http *http) {
    if (http->api->http_streams >= http->api->options.connections_max || !api_admits_lasting_connection(http->api)) {
        api_record_limit(http->api, LIMIT_WATCHES);
        return false;
    }
    http->api->http_streams++;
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
