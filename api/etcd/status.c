/* Calls that do not need the state machine: version and status. */
#include "api/etcd/internal.h"

#include <inttypes.h>
#include <stdio.h>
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

enum { EMPTY_DATABASE_BYTES = 4096, NEW_MEMBER_WAIT_MS = 1000 };

struct status_errors {
    struct json_span list[1 + RAFT_MEMBERS_MAX];
    size_t count;
    char texts[RAFT_MEMBERS_MAX][sizeof "memberID:18446744073709551615 alarm:NOSPACE "];
};

/* Lists why this node is out of date, and the cluster's alarms. The texts are etcd's where it has one. */
static void list_errors(const struct api *api, bool has_leader, struct status_errors *out_errors) {
    struct etcd_alarm alarms[RAFT_MEMBERS_MAX];
    size_t count = gateway_list_alarms(api, alarms);
    out_errors->count = 0;
    if (!has_leader) {
        out_errors->list[out_errors->count++] = json_span_of(GRPC_NO_LEADER);
    } else if (node_is_new(api->node)) {
        out_errors->list[out_errors->count++] = json_span_of("etcdserver: this new member is catching up");
    }
    for (size_t i = 0; i < count; i++) {
        snprintf(out_errors->texts[i], sizeof out_errors->texts[i], "memberID:%" PRIu64 " alarm:NOSPACE ",
                 alarms[i].member_id);
        out_errors->list[out_errors->count++] = json_span_of(out_errors->texts[i]);
    }
}

static void send_status(struct gateway_call *call) {
    const struct api *api = call->api;
    struct node_status *status = api_read_status(api);
    /* Tools compare the size with the quota, so it is what the quota counts. They also divide by it. */
    int64_t bytes = status->quota.bytes > EMPTY_DATABASE_BYTES ? (int64_t)status->quota.bytes : EMPTY_DATABASE_BYTES;
    struct status_errors errors;
    list_errors(api, status->raft.leader != 0, &errors);
    const struct members_member *self = members_find(&status->members, status->id);
    struct etcd_status_response response = {
        .version = json_span_of(GATEWAY_VERSION),
        .db_size = bytes,
        .leader = status->raft.leader,
        .raft_index = status->raft.commit_index,
        .raft_term = status->raft.hard_state.term,
        .raft_applied_index = status->applied_index,
        .errors = {.items = errors.list, .count = errors.count},
        .db_size_in_use = bytes,
        .is_learner = self != NULL ? gateway_is_learner(self) : status->role == NODE_LEARNER,
        .storage_version = json_span_of(GATEWAY_CLUSTER_VERSION),
        .db_size_quota = (int64_t)status->quota.max_bytes,
        .downgrade_info = &(struct etcd_downgrade_info){.enabled = false},
    };
    free(status);
    gateway_respond(call, gateway_revision(api), &response);
}

void gateway_status(struct gateway_call *call, const void *message) {
    (void)message;
    struct node_brief brief;
    node_brief(call->api->node, &brief);
    if (node_is_behind(call->api->node) || (node_is_new(call->api->node) && brief.leader != 0)) {
        gateway_await_state(call, NEW_MEMBER_WAIT_MS, send_status);
    } else {
        gateway_await_revision(call, send_status);
    }
}
