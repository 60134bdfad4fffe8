/* etcd's Cluster service: lists, removes and promotes members. */
#include "api/etcd/internal.h"

#include "api/routes/cluster/members_status.h"

#include "server/base/memory.h"
#include "server/machine/etcd/service_request.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { CHANGE_TIMEOUT_MS = 60000 };

/* Storage for the strings that a member's message points to. */
struct member_strings {
    char name[sizeof "node18446744073709551615"];
    struct json_span peer_url;
    struct json_span client_url;
};

/* Returns the message for a member. Clients replace their initial endpoints with its client URLs. The peer URL stands in if
 * the client URL is unknown, or if the client is inside the cluster's network (request_is_inside). */
static struct etcd_member describe_member(const struct gateway_call *call, const struct members_member *member, bool self,
                                          struct member_strings *strings) {
    const struct api *api = call->api;
    const char *client_url =
        self ? api->options.client_url : client_urls_find(&api->client_urls, member->id, member->url, 0);
    bool inside = call->request != NULL ? request_is_inside(call->request) : call->rpc->inside;
    snprintf(strings->name, sizeof strings->name, "node%" PRIu64, member->id);
    strings->peer_url = json_span_of(member->url);
    strings->client_url = json_span_of(client_url != NULL && !inside ? client_url : member->url);
    return (struct etcd_member){
        .id = member->id,
        .name = json_span_of(strings->name),
        .peer_urls = {.items = &strings->peer_url, .count = 1},
        .client_urls = {.items = &strings->client_url, .count = 1},
        .is_learner = members_is_learner(member),
    };
}

static void respond_members(void *context, const struct node_requests *responses) {
    (void)responses; /* The members were queried only to learn their client URLs. */
    struct gateway_call *call = context;
    struct node_status *status = memory_alloc(sizeof *status);
    node_status(call->api->node, status);
    size_t count = status->members.count;
    struct member_strings *strings = memory_alloc(count * sizeof *strings);
    struct etcd_member *members = memory_alloc(count * sizeof *members);
    for (size_t i = 0; i < count; i++) {
        const struct members_member *member = &status->members.list[i];
        members[i] = describe_member(call, member, member->id == status->id, &strings[i]);
    }
    struct etcd_members_response response = {.members = {.items = members, .count = count}};
    gateway_respond(call, 0, &response);
    free(members);
    free(strings);
    free(status);
}

static bool knows_all_client_urls(const struct api *api) {
    struct node_status *status = memory_alloc(sizeof *status);
    node_status(api->node, status);
    bool all = true;
    for (size_t i = 0; i < status->members.count && all; i++) {
        const struct members_member *member = &status->members.list[i];
        all = member->id == status->id || client_urls_find(&api->client_urls, member->id, member->url, api->now_ms) != NULL;
    }
    free(status);
    return all;
}

static void cancel_member_list(struct gateway_call *call) {
    members_status_cancel(call->api, call);
}

void gateway_members(struct gateway_call *call, const void *message) {
    (void)message;
    if (knows_all_client_urls(call->api)) {
        respond_members(call, NULL);
    } else {
        call->on_cancel = cancel_member_list;
        members_status_fetch(call->api, respond_members, call);
    }
}

/* -- Membership changes -- */

static void on_changed(void *context, const struct node_change_answer *result) {
    struct gateway_call *call = context;
    if (result->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &result->problem);
    } else {
        gateway_members(call, NULL);
    }
}

static void change_member(struct gateway_call *call, uint64_t id, enum change_kind kind) {
    struct change *requested = memory_zalloc(sizeof *requested);
    requested->kind = kind;
    requested->members.count = 1;
    requested->members.list[0].id = id;
    call->pending.ticket =
        node_change(call->api->node, requested, (struct node_wait){CHANGE_TIMEOUT_MS, true}, on_changed, call);
    free(requested);
}

/* Returns false if there is no such member. */
static bool find_member(const struct api *api, uint64_t id, bool *out_learner) {
    struct node_status *status = memory_alloc(sizeof *status);
    node_status(api->node, status);
    const struct members_member *member = members_find(&status->members, id);
    bool found = member != NULL;
    *out_learner = found && members_is_learner(member);
    free(status);
    return found;
}

void gateway_remove_member(struct gateway_call *call, const void *message) {
    const struct etcd_member_request *request = message;
    bool learner;
    if (find_member(call->api, request->id, &learner)) {
        change_member(call, request->id, CHANGE_REMOVE);
    } else {
        gateway_fail(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    }
}

void gateway_update_member(struct gateway_call *call, const void *message) {
    const struct etcd_member_request *request = message;
    bool learner;
    if (find_member(call->api, request->id, &learner)) {
        gateway_reject(call, message);
    } else {
        gateway_fail(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    }
}

void gateway_promote_member(struct gateway_call *call, const void *message) {
    const struct etcd_member_request *request = message;
    bool learner;
    if (!find_member(call->api, request->id, &learner)) {
        gateway_fail(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    } else if (!learner) {
        gateway_fail(call, GRPC_FAILED_PRECONDITION, "etcdserver: can only promote a learner member");
    } else {
        change_member(call, request->id, CHANGE_PROMOTE);
    }
}
