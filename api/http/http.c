#include "api/http/http.h"

#include "api/http/connections.h"
#include "api/http/daemon.h"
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
    HELD_WAIT_MS = 1,        /* Longest time between two runs of the library while a request is held. */
    VAIN_ROUNDS_MAX = 4,     /* So often the library runs at once again although it calls nobody, */
    VAIN_WAIT_MS = 50,       /* and then not for so long, unless there is news; */
    WRITING_ROUNDS_MAX = 32, /* these two while it may be writing answers. */
    WRITING_WAIT_MS = 1,
    DESTROY_ROUNDS_MAX = 100,
    READY_HANG_UPS = 1 << 1 /* The second descriptor. */
};

struct http {
    struct api *api;
    struct MHD_Daemon *daemons[DAEMON_KINDS]; /* NULL: there are no such connections. */
    int descriptor;                           /* The library's epoll descriptor, */
    int both;                                 /* or one of ours for two of them; -1: there is one. */
    unsigned limit;                           /* The library's own. */
    uint64_t ran_ms;                          /* When the library ran last. */
    struct connections connections;
};

/* -- Life -- */

/* At the library's own limit new connections stay with the system, peers' too: so it is what descriptors allow. */
static unsigned connection_limit(void) {
    uint64_t most = (UINT64_C(1) << CONNECTIONS_SLOT_BITS) / 2;
    uint64_t usable = lingering_descriptors() - lingering_most();
    return (unsigned)(usable < most ? usable : most);
}

static int descriptor_of(struct MHD_Daemon *daemon) {
    return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

/* False: there is no descriptor to be had. */
static bool join_descriptors(struct http *http) {
    struct epoll_event event = {.events = EPOLLIN};
    http->both = epoll_create1(EPOLL_CLOEXEC);
    http->descriptor = http->both;
    return http->both >= 0 &&
           epoll_ctl(http->both, EPOLL_CTL_ADD, descriptor_of(http->daemons[DAEMON_PLAIN]), &event) == 0 &&
           epoll_ctl(http->both, EPOLL_CTL_ADD, descriptor_of(http->daemons[DAEMON_SECURED]), &event) == 0;
}

static void stop(struct http *http) {
    for (size_t i = 0; i < DAEMON_KINDS; i++) {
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
    /* Room is made at this, and at twice as many at any cost: with few descriptors before the library takes no more. */
    http->limit = connection_limit();
    unsigned most = (http->limit - 1) / 2;
    if (api->options.limits.connections_max > most) {
        unsigned excess = (unsigned)api->options.limits.connections_max - most;
        api->grpc_extra_connections = excess < most / 2 ? excess : most / 2;
        api->options.limits.connections_max = most;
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
    http->daemons[DAEMON_PLAIN] = plain ? daemon_start(&http->connections, DAEMON_PLAIN, http->limit) : NULL;
    http->daemons[DAEMON_SECURED] = secured ? daemon_start(&http->connections, DAEMON_SECURED, http->limit) : NULL;
    if ((plain && http->daemons[DAEMON_PLAIN] == NULL) || (secured && http->daemons[DAEMON_SECURED] == NULL) ||
        (plain && secured && !join_descriptors(http))) {
        stop(http);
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
    (void)MHD_add_connection(http->daemons[secured ? DAEMON_SECURED : DAEMON_PLAIN], guest->descriptor,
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
    if (http->api->http_streams >= http->api->options.limits.connections_max || !api_admits_lasting_connection(http->api)) {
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
