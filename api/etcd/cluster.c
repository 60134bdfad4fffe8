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

/* The state of a call of this service. */
struct member_call {
    uint64_t id;            /* The member that the request names. */
    bool confirmed;         /* A linearizable read has shown that this node's configuration is current. */
    struct members members; /* The configuration to respond with. */
};

static struct member_call *create_member_call(struct gateway_call *call, uint64_t id) {
    struct member_call *state = memory_zalloc(sizeof *state);
    state->id = id;
    call->state = state;
    call->release = free;
    return state;
}

static void read_own_configuration(struct gateway_call *call) {
    struct member_call *state = call->state;
    struct node_status *status = memory_alloc(sizeof *status);
    node_status(call->api->node, status);
    state->members = status->members;
    free(status);
}

/* -- The list -- */

static void on_client_urls_known(void *context, const struct node_requests *responses) {
    (void)responses; /* The members were queried only to learn their client URLs. */
    struct gateway_call *call = context;
    const struct members *list = &((const struct member_call *)call->state)->members;
    struct node_brief brief;
    node_brief(call->api->node, &brief);
    struct member_strings *strings = memory_alloc(list->count * sizeof *strings);
    struct etcd_member *members = memory_alloc(list->count * sizeof *members);
    for (size_t i = 0; i < list->count; i++) {
        members[i] = describe_member(call, &list->list[i], list->list[i].id == brief.id, &strings[i]);
    }
    struct etcd_members_response response = {.members = {.items = members, .count = list->count}};
    gateway_respond(call, 0, &response);
    free(members);
    free(strings);
}

static bool knows_all_client_urls(const struct api *api, const struct members *members) {
    struct node_brief brief;
    node_brief(api->node, &brief);
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        if (member->id != brief.id && client_urls_find(&api->client_urls, member->id, member->url, api->now_ms) == NULL) {
            return false;
        }
    }
    return true;
}

static void cancel_member_list(struct gateway_call *call) {
    members_status_cancel(call->api, call);
}

static void respond_members(struct gateway_call *call) {
    const struct member_call *state = call->state;
    if (knows_all_client_urls(call->api, &state->members)) {
        on_client_urls_known(call, NULL);
    } else {
        call->on_cancel = cancel_member_list;
        members_status_fetch(call->api, on_client_urls_known, call);
    }
}

static void on_list_readable(void *context, const struct node_query_answer *result) {
    struct gateway_call *call = context;
    if (result->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &result->problem);
    } else {
        read_own_configuration(call);
        respond_members(call);
    }
}

/* Calls `done` when this node has every change that was complete before. */
static void confirm_configuration(struct gateway_call *call, node_query_done done) {
    const struct node_query query = {.consistency = NODE_LINEARIZABLE, .wait = call->pending.wait};
    call->pending.ticket = node_query(call->api->node, &query, done, call);
}

void gateway_members(struct gateway_call *call, const void *message) {
    const struct etcd_member_list_request *request = message;
    (void)create_member_call(call, 0);
    if (request->linearizable) {
        confirm_configuration(call, on_list_readable);
    } else {
        read_own_configuration(call);
        respond_members(call);
    }
}

/* -- Membership changes -- */

static const struct gateway_error not_found = {.code = GRPC_NOT_FOUND, .text = "etcdserver: member not found"};
static const struct gateway_error not_learner = {.code = GRPC_FAILED_PRECONDITION,
                                                 .text = "etcdserver: can only promote a learner member"};
static const struct gateway_error learner_behind = {
    .code = GRPC_FAILED_PRECONDITION, .text = "etcdserver: can only promote a learner member which is in sync with leader"};
static const struct gateway_error last_voter = {
    .code = GRPC_UNKNOWN, .text = "etcdserver: re-configuration failed due to not enough started members"};
static const struct gateway_error unhealthy = {.code = GRPC_UNAVAILABLE, .text = "etcdserver: unhealthy cluster"};

static size_t count_voters(const struct members *members) {
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += members->list[i].voter ? 1 : 0;
    }
    return count;
}

/* Returns etcd's error for a change that the leader has rejected, or NULL if the problem is not specific to changes. */
static const struct gateway_error *find_change_error(const struct gateway_call *call, const struct problem *problem) {
    const struct member_call *state = call->state;
    bool promotes = call->method->handle == gateway_promote_member;
    switch (problem->outcome_unknown ? PROBLEM_NONE : problem->code) {
    case PROBLEM_NOT_FOUND:
        return &not_found;
    case PROBLEM_CATCH_UP_FAILED:
        return &learner_behind;
    case PROBLEM_CHANGE_IN_PROGRESS:
        return &unhealthy;
    case PROBLEM_CONFLICT:
        return promotes ? &learner_behind : count_voters(&state->members) == 1 ? &last_voter : &unhealthy;
    default:
        return NULL;
    }
}

static void on_changed(void *context, const struct node_change_answer *result) {
    struct gateway_call *call = context;
    struct member_call *state = call->state;
    const struct gateway_error *error = find_change_error(call, &result->problem);
    if (error != NULL) {
        api_record_limit_of_problem(call->api, &result->problem);
        gateway_fail_error(call, &(struct gateway_error){error->code, error->text, problem_name(result->problem.code)});
    } else if (result->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &result->problem);
    } else if (result->unchanged) { /* Another request was first. */
        gateway_fail_error(call, call->method->handle == gateway_promote_member ? &not_learner : &not_found);
    } else {
        state->members = result->members; /* This node may not have received the new configuration yet. */
        respond_members(call);
    }
}

static void request_change(struct gateway_call *call, uint64_t id, enum change_kind kind) {
    struct change *requested = memory_zalloc(sizeof *requested);
    requested->kind = kind;
    requested->members.count = 1;
    requested->members.list[0].id = id;
    call->pending.ticket =
        node_change(call->api->node, requested, (struct node_wait){CHANGE_TIMEOUT_MS, true}, on_changed, call);
    free(requested);
}

static void change_member(struct gateway_call *call);

static void on_confirmed(void *context, const struct node_query_answer *result) {
    struct gateway_call *call = context;
    struct member_call *state = call->state;
    if (result->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &result->problem);
    } else {
        state->confirmed = true;
        change_member(call);
    }
}

/* This node's configuration may be stale, so it is confirmed before it causes an error. */
static void change_member(struct gateway_call *call) {
    const struct member_call *state = call->state;
    read_own_configuration(call);
    const struct members_member *member = members_find(&state->members, state->id);
    bool promotes = call->method->handle == gateway_promote_member;
    const struct gateway_error *error = member == NULL                            ? &not_found
                                        : promotes && !members_is_learner(member) ? &not_learner
                                                                                  : NULL;
    if (error != NULL && !state->confirmed) {
        confirm_configuration(call, on_confirmed);
    } else if (error != NULL) {
        gateway_fail_error(call, error);
    } else if (call->method->handle == gateway_update_member) {
        gateway_reject(call, NULL);
    } else {
        request_change(call, state->id, promotes ? CHANGE_PROMOTE : CHANGE_REMOVE);
    }
}

static void begin_change(struct gateway_call *call, const struct etcd_member_request *request) {
    (void)create_member_call(call, request->id);
    change_member(call);
}

void gateway_remove_member(struct gateway_call *call, const void *message) {
    begin_change(call, message);
}

void gateway_update_member(struct gateway_call *call, const void *message) {
    begin_change(call, message);
}

void gateway_promote_member(struct gateway_call *call, const void *message) {
    begin_change(call, message);
}
