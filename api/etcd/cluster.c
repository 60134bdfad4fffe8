/* Who the members are, and what may be changed about it. */
#include "api/etcd/internal.h"

#include "api/routes/cluster/members_status.h"

#include "server/base/memory.h"
#include "server/machine/etcd/service_request.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { CHANGE_TIMEOUT_MS = 60000 };

/* One of them with the texts that its message points to. */
struct listed {
    char name[sizeof "node18446744073709551615"];
    struct json_span peer_url;
    struct json_span client_url;
};

/* Clients go on with these URLs in the place of those they began with. */
static struct etcd_member describe(const struct gateway_call *call, const struct members_member *member, bool self,
                                   struct listed *listed) {
    const struct api *api = call->api;
    const char *known = self ? api->options.client_url : client_urls_find(&api->client_urls, member->id, member->url, 0);
    bool inside = call->request != NULL ? request_is_inside(call->request) : call->rpc->inside;
    snprintf(listed->name, sizeof listed->name, "node%" PRIu64, member->id);
    listed->peer_url = json_span_of(member->url);
    listed->client_url = json_span_of(known != NULL && !inside ? known : member->url);
    return (struct etcd_member){
        .id = member->id,
        .name = json_span_of(listed->name),
        .peer_urls = {.items = &listed->peer_url, .count = 1},
        .client_urls = {.items = &listed->client_url, .count = 1},
        .is_learner = members_is_learner(member),
    };
}

static void answer_members(void *context, const struct ask_nodes *asked) {
    (void)asked; /* They were asked so that their URLs are known. */
    struct gateway_call *call = context;
    struct node_status *status = memory_alloc(sizeof *status);
    node_status(call->api->node, status);
    size_t count = status->members.count;
    struct listed *listed = memory_alloc(count * sizeof *listed);
    struct etcd_member *members = memory_alloc(count * sizeof *members);
    for (size_t i = 0; i < count; i++) {
        const struct members_member *member = &status->members.list[i];
        members[i] = describe(call, member, member->id == status->id, &listed[i]);
    }
    struct etcd_members_response response = {.members = {.items = members, .count = count}};
    gateway_answer(call, 0, &response);
    free(members);
    free(listed);
    free(status);
}

static bool knows_all(const struct api *api) {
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

static void leave(struct gateway_call *call) {
    members_status_leave(call->api, call);
}

void gateway_members(struct gateway_call *call, const void *message) {
    (void)message;
    if (knows_all(call->api)) {
        answer_members(call, NULL);
    } else {
        call->undo = leave;
        members_status_ask(call->api, answer_members, call);
    }
}

/* -- Changes -- */

static void changed(void *context, const struct node_change_answer *answer) {
    struct gateway_call *call = context;
    if (answer->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &answer->problem);
    } else {
        gateway_members(call, NULL);
    }
}

static void change(struct gateway_call *call, uint64_t id, enum change_kind kind) {
    struct change *wanted = memory_zalloc(sizeof *wanted);
    wanted->kind = kind;
    wanted->members.count = 1;
    wanted->members.list[0].id = id;
    call->pending.ticket = node_change(call->api->node, wanted, (struct node_wait){CHANGE_TIMEOUT_MS, true}, changed, call);
    free(wanted);
}

/* False: there is no such member. */
static bool find(const struct api *api, uint64_t id, bool *out_learner) {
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
    if (find(call->api, request->id, &learner)) {
        change(call, request->id, CHANGE_REMOVE);
    } else {
        gateway_fail(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    }
}

void gateway_update_member(struct gateway_call *call, const void *message) {
    const struct etcd_member_request *request = message;
    bool learner;
    if (find(call->api, request->id, &learner)) {
        gateway_refuse(call, message);
    } else {
        gateway_fail(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    }
}

void gateway_promote_member(struct gateway_call *call, const void *message) {
    const struct etcd_member_request *request = message;
    bool learner;
    if (!find(call->api, request->id, &learner)) {
        gateway_fail(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    } else if (!learner) {
        gateway_fail(call, GRPC_FAILED_PRECONDITION, "etcdserver: can only promote a learner member");
    } else {
        change(call, request->id, CHANGE_PROMOTE);
    }
}
