/* Adopts a state that is new or comes from another cluster; see gateway.h. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/machine/etcd/etcd.h"

#include <assert.h>

static void on_adopted(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_adoption *adoption = context;
    assert(count == 1);
    adoption->done(adoption->context, &outcomes[0].problem, outcomes[0].id.index);
}

static void propose_adoption(struct gateway_adoption *adoption, const char *cluster_id) {
    struct json_writer writer = {0};
    etcd_write_adoption(cluster_id, &writer);
    size_t size;
    char *text = json_writer_take(&writer, &size);
    struct buffer *body = buffer_take(text, size);
    const struct json_span command = {.data = text, .size = size};
    const struct node_proposal proposal = {.body = body, .commands = &command, .count = 1};
    adoption->pending->ticket = node_propose(adoption->api->node, &proposal, adoption->pending->wait, on_adopted, adoption);
    buffer_release(body);
}

static void on_caught_up(void *context, const struct node_query_answer *response) {
    struct gateway_adoption *adoption = context;
    struct node *node = adoption->api->node;
    struct node_brief brief;
    node_brief(node, &brief);
    const void *state = node_machine_state(node);
    if (response->problem.code != PROBLEM_NONE || etcd_is_new(state) || etcd_belongs_to(state, brief.cluster_id)) {
        adoption->done(adoption->context, &response->problem, response->index);
    } else {
        propose_adoption(adoption, brief.cluster_id);
    }
}

/* Checks the state again after a linearizable read, because a node that has just started may lag behind the cluster. */
static void recheck_state(struct gateway_adoption *adoption) {
    static const char text[] = "{\"range\":{\"key\":\"AA==\",\"count_only\":true}}";
    struct buffer *body = buffer_take(memory_text(text, sizeof text - 1), sizeof text - 1);
    const struct node_query query = {.body = body, .query = {body->data, body->size}, .wait = adoption->pending->wait};
    adoption->pending->ticket = node_query(adoption->api->node, &query, on_caught_up, adoption);
    buffer_release(body);
}

/* Returns false while a state may be empty only because the node has not yet applied the log. */
static bool may_serve_new_state(const struct node *node, const struct node_brief *brief) {
    char why[PROBLEM_DETAIL_SIZE];
    return brief->leader == 0 ? brief->applied_index > 0 : node_ready(node, why, sizeof why);
}

void gateway_adopt(struct gateway_adoption *adoption, enum gateway_use use) {
    const void *state = node_machine_state(adoption->api->node);
    struct node_brief brief;
    struct problem problem = {.code = PROBLEM_NONE};
    gateway_brief(adoption->api, &brief);
    if (brief.cluster_id[0] == '\0' || (brief.removed && use != GATEWAY_STALE_READ)) {
        problem_set(&problem, PROBLEM_NOT_READY, false, "this node belongs to no cluster");
        adoption->done(adoption->context, &problem, 0);
    } else if (etcd_belongs_to(state, brief.cluster_id) ||
               (use == GATEWAY_STALE_READ && etcd_is_new(state) && may_serve_new_state(adoption->api->node, &brief))) {
        adoption->done(adoption->context, &problem, 0);
    } else if (use != GATEWAY_WRITE && etcd_is_new(state)) {
        recheck_state(adoption);
    } else {
        propose_adoption(adoption, brief.cluster_id);
    }
}

void gateway_call_adopt(struct gateway_call *call, enum gateway_use use,
                        void (*done)(void *context, const struct problem *problem, raft_index min_index)) {
    call->adoption = (struct gateway_adoption){.api = call->api, .pending = &call->pending, .context = call, .done = done};
    gateway_adopt(&call->adoption, use);
}
