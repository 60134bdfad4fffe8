#include "api/etcd/election.h"
#include "api/etcd/methods.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdlib.h>

static void *create(struct api *api) {
    struct gateway *gateway = memory_zalloc(sizeof *gateway);
    gateway->api = api;
    return gateway;
}

static void destroy(void *state) {
    struct gateway *gateway = state;
    assert(gateway->streams == NULL);
    free(state);
}

/* What streams and all who wait are told when their node cannot know of what is new. */
static bool is_over(const struct gateway *gateway, bool removed, struct gateway_error *out_error) {
    const struct api *api = gateway->api;
    bool lost = gateway->leaderless_ms != 0 && api->now_ms - gateway->leaderless_ms >= GATEWAY_LEADERLESS_MS;
    *out_error = (struct gateway_error){.code = GRPC_UNAVAILABLE,
                                        .text = api->stopping ? "etcdserver: server stopped" : "etcdserver: no leader"};
    return api->stopping || removed || lost;
}

static void turn(void *state) {
    struct gateway *gateway = state;
    struct node_brief brief;
    node_brief(gateway->api->node, &brief);
    if (brief.leader != 0) {
        gateway->leaderless_ms = 0;
    } else if (gateway->leaderless_ms == 0) {
        gateway->leaderless_ms = gateway->api->now_ms;
    }
    struct gateway_error error;
    bool ends = is_over(gateway, brief.removed, &error);
    gateway_watches_turn(gateway, ends ? &error : NULL);
    gateway_elections_turn(gateway, ends ? &error : NULL);
}

const struct other_api gateway_api = {
    .owns = gateway_owns,
    .find = gateway_find_route,
    .find_method = gateway_find_method,
    .answer_problem = gateway_json_problem,
    .create = create,
    .destroy = destroy,
    .turn = turn,
};
