#include "api/etcd/election.h"
#include "api/etcd/methods.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdlib.h>

static void *create_gateway(struct api *api) {
    struct gateway *gateway = memory_zalloc(sizeof *gateway);
    gateway->api = api;
    return gateway;
}

static void destroy_gateway(void *state) {
    struct gateway *gateway = state;
    assert(gateway->streams == NULL);
    free(state);
}

/* Returns true if watches and waiting calls must end, because this node can no longer learn of changes. `out_error`
 * receives the error to send them. */
static bool must_end_streams(const struct gateway *gateway, bool removed, struct gateway_error *out_error) {
    const struct api *api = gateway->api;
    bool leaderless =
        gateway->leaderless_since_ms != 0 && api->now_ms - gateway->leaderless_since_ms >= GATEWAY_LEADERLESS_MS;
    *out_error = (struct gateway_error){.code = GRPC_UNAVAILABLE,
                                        .text = api->stopping ? "etcdserver: server stopped" : "etcdserver: no leader"};
    return api->stopping || removed || leaderless;
}

static void run_turn(void *state) {
    struct gateway *gateway = state;
    struct node_brief brief;
    node_brief(gateway->api->node, &brief);
    if (brief.leader != 0) {
        gateway->leaderless_since_ms = 0;
    } else if (gateway->leaderless_since_ms == 0) {
        gateway->leaderless_since_ms = gateway->api->now_ms;
    }
    struct gateway_error error;
    bool ends = must_end_streams(gateway, brief.removed, &error);
    gateway_watches_turn(gateway, ends ? &error : NULL);
    gateway_elections_turn(gateway, ends ? &error : NULL);
}

const struct extension_api gateway_api = {
    .owns = gateway_owns,
    .find = gateway_find_route,
    .find_method = gateway_find_method,
    .respond_problem = gateway_json_problem,
    .create = create_gateway,
    .destroy = destroy_gateway,
    .turn = run_turn,
};
