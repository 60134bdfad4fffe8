/* Calls that do not need the state machine: version and status. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"

#include <stdlib.h>

void gateway_version(struct request *request) {
    static const char text[] = "{\"etcdserver\":\"" GATEWAY_VERSION "\",\"etcdcluster\":\"" GATEWAY_CLUSTER_VERSION "\"}";
    answer_send(request,
                &(struct answer){.status = 200, .content_type = ANSWER_JSON, .fixed_body = text, .size = sizeof text - 1});
}

void gateway_reject(struct gateway_call *call, const void *message) {
    (void)message;
    call->transport->fail(call, &call->method->rejection);
}

/* -- Status -- */

static void send_status(struct gateway_call *call) {
    const struct api *api = call->api;
    struct node_status *status = memory_alloc(sizeof *status);
    node_status(api->node, status);
    int64_t bytes = (int64_t)api->host.storage_bytes(api->host.context);
    struct json_span error = json_span_of("etcdserver: no leader");
    const struct members_member *self = members_find(&status->members, status->id);
    struct etcd_status_response response = {
        .version = json_span_of(GATEWAY_VERSION),
        .db_size = bytes,
        .leader = status->raft.leader,
        .raft_index = status->raft.commit_index,
        .raft_term = status->raft.hard_state.term,
        .raft_applied_index = status->applied_index,
        .errors = {.items = &error, .count = status->raft.leader == 0 ? 1 : 0},
        .db_size_in_use = bytes,
        .is_learner = self != NULL && members_is_learner(self),
    };
    free(status);
    gateway_respond(call, gateway_revision(api), &response);
}

/* Responds even if the wait failed: operators need the status of a node that is cut off. */
static void on_caught_up(void *context, const struct node_query_answer *result) {
    (void)result;
    send_status(context);
}

void gateway_status(struct gateway_call *call, const void *message) {
    (void)message;
    if (node_is_behind(call->api->node)) {
        const struct node_query query = {.consistency = NODE_STALE, .wait = call->pending.wait};
        call->pending.ticket = node_query(call->api->node, &query, on_caught_up, call);
    } else {
        send_status(call);
    }
}
