#include "api/routes/cluster/gather.h"

#include "api/http/answer.h"
#include "api/routes/node_requests.h"

#include "server/base/memory.h"

#include <stdlib.h>

/* The state of one client request. */
struct gathering {
    struct request *request;
    struct gather gather;
    struct node_requests *requests; /* Owned. */
};

static void destroy_gathering(struct gathering *gathering) {
    gathering->request->api->traces--;
    node_requests_destroy(gathering->requests);
    free(gathering);
}

static struct gather_node read_node(const struct node_request *response) {
    struct json_span steps;
    struct gather_node node = {.id = response->id, .recorded = response->object};
    if (response->object.size == 0 || !json_member(response->object, "steps", &steps)) {
        node.state = response->status == 0 ? "silent" : response->status == 404 ? "unsupported" : "refused";
    }
    return node;
}

static void on_gathered(void *context) {
    struct gathering *gathering = context;
    const struct node_requests *requests = gathering->requests;
    struct gather_node nodes[NODE_REQUESTS_ALL];
    struct json_writer own = {0};
    gathering->gather.write_own(gathering->request, &own);
    for (size_t i = 0; i < requests->count; i++) {
        nodes[i] = read_node(&requests->list[i]);
        if (requests->list[i].path[0] == '\0') {
            nodes[i] = (struct gather_node){.id = requests->list[i].id, .recorded = {own.data, own.size}};
        }
    }
    gathering->gather.respond(gathering->request, nodes, requests->count);
    json_writer_discard(&own);
    destroy_gathering(gathering);
}

static void on_cancel(struct request *request) {
    destroy_gathering(request->state);
}

void gather_begin(struct request *request, const struct gather *gather) {
    struct api *api = request->api;
    if (api->traces == API_TRACES_MAX) {
        struct problem problem;
        api_record_limit(api, LIMIT_REPORTS);
        problem_set(&problem, PROBLEM_OVERLOADED, false,
                    "%d other clients are already requesting a trace or a failover report from this node; try again soon",
                    API_TRACES_MAX);
        answer_problem(request, &problem);
        return;
    }
    api->traces++;
    struct gathering *gathering = memory_zalloc(sizeof *gathering);
    gathering->request = request;
    gathering->gather = *gather;
    gathering->requests = node_requests_create(api, NODE_REQUESTS_ALL, on_gathered, gathering);
    node_requests_add_all(gathering->requests, gather->path);
    gathering->gather.path = NULL;
    if (gathering->requests->pending > 0) {
        request_wait(request, on_cancel, gathering);
    } else {
        on_gathered(gathering);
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
