#include "api/etcd/internal.h"

#include "api/etcd/password_queue.h"
#include "server/base/memory.h"

#include <assert.h>
#include <stdlib.h>

static void *create_gateway(struct api *api) {
    struct gateway *gateway = memory_zalloc(sizeof *gateway);
    gateway->api = api;
    gateway->passwords = password_queue_create();
    return gateway;
}

static void destroy_gateway(void *state) {
    struct gateway *gateway = state;
    assert(gateway->streams == NULL);
    while (!gateway_watches_collect(gateway)) {
    }
    password_queue_destroy(gateway->passwords);
    cow_tree_clear(&gateway->digests);
    free(state);
}

/* Returns true if watches and waiting calls must end, because this node stops or has an outage. */
static bool find_ending(const struct api *api, struct gateway_ending *out_ending) {
    const struct node_outage *outage = api->stopping ? NULL : node_outage(api->node);
    const char *text = outage == NULL                           ? GRPC_SERVER_STOPPED
                       : outage->cause == NODE_OUTAGE_NO_LEADER ? GRPC_NO_LEADER
                                                                : GRPC_CANNOT_SERVE;
    *out_ending =
        (struct gateway_ending){.outage = outage, .error = {.code = GRPC_UNAVAILABLE, .text = text}, .slice = work_done};
    return api->stopping || outage != NULL;
}

static void run_turn(void *state) {
    struct gateway *gateway = state;
    struct gateway_ending ending;
    bool ends = find_ending(gateway->api, &ending);
    gateway_watches_turn(gateway, ends ? &ending : NULL);
    gateway_elections_turn(gateway, ends ? &ending : NULL);
    password_queue_turn(gateway->passwords);
    gateway->api->has_work |= ends && work_slice_is_over(ending.slice);
}

static void recheck_access(void *state) {
    gateway_watches_recheck(state);
    gateway_elections_recheck(state);
}

const struct extension_api gateway_api = {
    .owns = gateway_owns,
    .find = gateway_find_route,
    .find_method = gateway_find_method,
    .respond_problem = gateway_json_problem,
    .create = create_gateway,
    .destroy = destroy_gateway,
    .turn = run_turn,
    .recheck_access = recheck_access,
    .write_metrics = gateway_write_metrics,
};
