#include "api/routes/cluster/gather.h"

#include "api/http/answer.h"
#include "api/routes/node_requests.h"

#include "server/base/memory.h"

#include <stdlib.h>

/* One who wants to see it. */
struct visit {
    struct request *request;
    struct gather gather;
    struct ask_nodes *ask; /* Owned. */
};

static void finish(struct visit *visit) {
    visit->request->api->traces--;
    ask_nodes_destroy(visit->ask);
    free(visit);
}

static struct gather_node read_node(const struct ask_nodes_one *one) {
    struct json_span steps;
    struct gather_node node = {.id = one->id, .recorded = one->object};
    if (one->object.size == 0 || !json_member(one->object, "steps", &steps)) {
        node.state = one->status == 0 ? "silent" : one->status == 404 ? "unsupported" : "refused";
    }
    return node;
}

static void tell(void *context) {
    struct visit *visit = context;
    const struct ask_nodes *ask = visit->ask;
    struct gather_node nodes[ASK_NODES_ALL];
    struct json_writer own = {0};
    visit->gather.write_own(visit->request, &own);
    for (size_t i = 0; i < ask->count; i++) {
        nodes[i] = read_node(&ask->list[i]);
        if (ask->list[i].path[0] == '\0') {
            nodes[i] = (struct gather_node){.id = ask->list[i].id, .recorded = {own.data, own.size}};
        }
    }
    visit->gather.tell(visit->request, nodes, ask->count);
    json_writer_discard(&own);
    finish(visit);
}

static void undo(struct request *request) {
    finish(request->state);
}

void gather_begin(struct request *request, const struct gather *gather) {
    struct api *api = request->api;
    if (api->traces == API_TRACES_MAX) {
        struct problem problem;
        problem_set(&problem, PROBLEM_OVERLOADED, false,
                    "%d other clients are already requesting a trace or a failover report from this node; try again soon",
                    API_TRACES_MAX);
        answer_problem(request, &problem);
        return;
    }
    api->traces++;
    struct visit *visit = memory_zalloc(sizeof *visit);
    visit->request = request;
    visit->gather = *gather;
    visit->ask = ask_nodes_create(api, ASK_NODES_ALL, tell, visit);
    ask_nodes_all(visit->ask, gather->path);
    visit->gather.path = NULL;
    if (visit->ask->open > 0) {
        request_wait(request, undo, visit);
    } else {
        tell(visit);
    }
}

void gather_write_node(const struct gather_node *node, struct json_writer *writer) {
    if (node->state == NULL) {
        json_write_value(writer, node->recorded);
        return;
    }
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", node->id);
    json_write_member_text(writer, "state", node->state);
    json_write_object_end(writer);
}
