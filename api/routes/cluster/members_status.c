#include "api/routes/cluster/members_status.h"

#include "api/http/http.h"

#include "server/base/memory.h"

#include <stdlib.h>

/* A request, or somebody else. */
struct guest {
    uint64_t ticket; /* Of the request; it finds none when the client has hung up. */
    members_status_done done;
    members_status_told told; /* NULL: it is a request, or has left. */
    void *context;
};

struct members_status {
    struct api *api;
    struct members_status **place; /* In the api; NULL: it has not begun. */
    struct guest *guests;          /* Owned. */
    size_t guest_count;
    size_t guest_capacity;
    struct ask_nodes *ask; /* Owned; NULL: it has not begun. */
};

static void destroy(struct members_status *asked) {
    ask_nodes_destroy(asked->ask);
    free(asked->guests);
    free(asked);
}

static void begin_next(struct api *api);

static void end(void *context) {
    struct members_status *asked = context;
    struct api *api = asked->api;
    for (size_t i = 0; i < asked->guest_count; i++) {
        const struct guest *guest = &asked->guests[i];
        struct request *request = guest->done != NULL ? http_find(api->http, guest->ticket) : NULL;
        if (request != NULL) {
            guest->done(request, asked->ask);
        } else if (guest->told != NULL) {
            guest->told(guest->context, asked->ask);
        }
    }
    *asked->place = NULL;
    destroy(asked);
    begin_next(api);
}

static void begin_next(struct api *api) {
    struct members_status *asked = api->next_status;
    for (size_t i = 0; asked != NULL && i < API_STATUS_ROUNDS_MAX; i++) {
        if (api->statuses[i] == NULL) {
            api->next_status = NULL;
            api->statuses[i] = asked;
            asked->place = &api->statuses[i];
            asked->ask = ask_nodes_create(api, ASK_NODES_ALL, end, asked);
            ask_nodes_all(asked->ask, "/raft/v1/status");
            if (asked->ask->open == 0) {
                end(asked);
            }
            return;
        }
    }
}

/* The others may wait for the same round: it goes on. */
static void undo(struct request *request) {
    request->ticket = 0;
}

static void join(struct api *api, struct guest guest) {
    if (api->next_status == NULL) {
        api->next_status = memory_zalloc(sizeof *api->next_status);
        api->next_status->api = api;
    }
    struct members_status *asked = api->next_status;
    asked->guests = memory_grow(asked->guests, &asked->guest_capacity, asked->guest_count + 1, sizeof *asked->guests);
    asked->guests[asked->guest_count++] = guest;
    begin_next(api);
}

void members_status_wait(struct request *request, members_status_done done) {
    request_wait(request, undo, NULL);
    join(request->api, (struct guest){.ticket = http_ticket(request), .done = done});
}

void members_status_ask(struct api *api, members_status_told told, void *context) {
    join(api, (struct guest){.told = told, .context = context});
}

static void leave(struct members_status *asked, const void *context) {
    for (size_t i = 0; asked != NULL && i < asked->guest_count; i++) {
        if (asked->guests[i].context == context) {
            asked->guests[i].told = NULL;
        }
    }
}

void members_status_leave(struct api *api, const void *context) {
    for (size_t i = 0; i < API_STATUS_ROUNDS_MAX; i++) {
        leave(api->statuses[i], context);
    }
    leave(api->next_status, context);
}

void members_status_end_all(struct api *api) {
    for (size_t i = 0; i < API_STATUS_ROUNDS_MAX; i++) {
        if (api->statuses[i] != NULL) {
            destroy(api->statuses[i]);
        }
    }
    if (api->next_status != NULL) {
        destroy(api->next_status);
    }
}
