#include "api/routes/cluster/members_status.h"

#include "api/http/http.h"

#include "server/base/memory.h"

#include <stdlib.h>

/* A client request, or another caller, that waits for a round. */
struct waiter {
    uint64_t ticket; /* The request's ticket. It matches no request once the client has disconnected. */
    members_status_done done;
    members_status_callback callback; /* NULL for a request, and after members_status_cancel. */
    void *context;
    bool checks_ports;
};

struct members_status {
    struct api *api;
    struct members_status **slot; /* The round's slot in api->statuses; NULL until the round starts. */
    struct waiter *waiters;       /* Owned. */
    size_t waiter_count;
    size_t waiter_capacity;
    bool checks_ports;
    struct node_requests *requests; /* Owned; NULL until the round starts. */
};

static void destroy_round(struct members_status *round) {
    if (round != NULL) {
        node_requests_destroy(round->requests);
        free(round->waiters);
        free(round);
    }
}

static void start_next_round(struct api *api);

static void on_round_done(void *context) {
    struct members_status *round = context;
    struct api *api = round->api;
    for (size_t i = 0; i < round->waiter_count; i++) {
        const struct waiter *waiter = &round->waiters[i];
        struct request *request = waiter->done != NULL ? http_find(api->http, waiter->ticket) : NULL;
        if (request != NULL) {
            waiter->done(request, round->requests);
        } else if (waiter->callback != NULL) {
            waiter->callback(waiter->context, round->requests);
        }
    }
    *round->slot = NULL;
    destroy_round(round);
    start_next_round(api);
}

static void start_next_round(struct api *api) {
    struct members_status *round = api->next_status;
    for (size_t i = 0; round != NULL && i < API_STATUS_ROUNDS_MAX; i++) {
        if (api->statuses[i] == NULL) {
            api->next_status = NULL;
            api->statuses[i] = round;
            round->slot = &api->statuses[i];
            round->requests = node_requests_create(api, NODE_REQUESTS_ALL, on_round_done, round);
            node_requests_add_all(round->requests, "/raft/v1/status");
            if (round->checks_ports) {
                node_requests_check_ports(round->requests, "/raft/v1/status");
            }
            if (round->requests->pending == 0) {
                on_round_done(round);
            }
            return;
        }
    }
}

/* The round continues, because other callers may wait for it. */
static void on_cancel(struct request *request) {
    request->ticket = 0;
}

static void add_waiter(struct api *api, struct waiter waiter) {
    if (api->next_status == NULL) {
        api->next_status = memory_zalloc(sizeof *api->next_status);
        api->next_status->api = api;
    }
    struct members_status *round = api->next_status;
    round->waiters = memory_grow(round->waiters, &round->waiter_capacity, round->waiter_count + 1, sizeof *round->waiters);
    round->waiters[round->waiter_count++] = waiter;
    round->checks_ports |= waiter.checks_ports;
    start_next_round(api);
}

void members_status_wait(struct request *request, bool checks_ports, members_status_done done) {
    request_wait(request, on_cancel, NULL);
    add_waiter(request->api, (struct waiter){.ticket = http_ticket(request), .done = done, .checks_ports = checks_ports});
}

void members_status_fetch(struct api *api, members_status_callback callback, void *context) {
    add_waiter(api, (struct waiter){.callback = callback, .context = context});
}

static void cancel_waiter(struct members_status *round, const void *context) {
    for (size_t i = 0; round != NULL && i < round->waiter_count; i++) {
        if (round->waiters[i].context == context) {
            round->waiters[i].callback = NULL;
        }
    }
}

void members_status_cancel(struct api *api, const void *context) {
    for (size_t i = 0; i < API_STATUS_ROUNDS_MAX; i++) {
        cancel_waiter(api->statuses[i], context);
    }
    cancel_waiter(api->next_status, context);
}

void members_status_end_all(struct api *api) {
    for (size_t i = 0; i < API_STATUS_ROUNDS_MAX; i++) {
        destroy_round(api->statuses[i]);
    }
    destroy_round(api->next_status);
}
