/* Gathers the records that all members have of one trace, of a failover, or of tracebacks. */
#include "api/routes/cluster/gather.h"

#include "api/routes/cluster/cluster.h"
#include "api/http/answer.h"
#include "api/routes/node_requests.h"
#include "api/routes/operations.h"
#include "api/routes/relay.h"
#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/utc_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void destroy_gathering(struct gathering *gathering) {
    gathering->request->api->traces--;
    node_requests_destroy(gathering->requests);
    free(gathering);
}

static struct gather_node read_node(const struct node_request *response, const char *member) {
    struct json_span value;
    struct gather_node node = {.id = response->id, .recorded = response->object};
    if (response->object.size == 0 || !json_member(response->object, member, &value)) {
        node.state = response->status == 0 ? "silent" : "refused";
    }
    return node;
}

static void on_gathered(void *context) {
    struct gathering *gathering = context;
    const struct node_requests *requests = gathering->requests;
    struct gather_node nodes[NODE_REQUESTS_ALL];
    struct json_writer own = {0};
    gathering->write_own(gathering->request, &own);
    for (size_t i = 0; i < requests->count; i++) {
        nodes[i] = read_node(&requests->list[i], gathering->member);
        if (requests->list[i].path[0] == '\0') {
            nodes[i] = (struct gather_node){.id = requests->list[i].id, .recorded = {own.data, own.size}};
        }
    }
    gathering->respond(gathering->request, nodes, requests->count);
    json_writer_discard(&own);
    destroy_gathering(gathering);
}

static void on_cancel(struct request *request) {
    destroy_gathering(request->state);
}

void gather_begin(struct request *request, const char *path, struct gathering callbacks) {
    struct api *api = request->api;
    if (api->traces == API_TRACES_MAX) {
        api_record_limit(api, LIMIT_REPORTS);
        answer_reject(
            request, PROBLEM_OVERLOADED,
            "%d other clients are already requesting a trace, tracebacks, a failover report or the tokens from this node; try again soon",
            API_TRACES_MAX);
        return;
    }
    api->traces++;
    struct gathering *gathering = memory_copy(&callbacks, sizeof callbacks);
    gathering->request = request;
    gathering->requests = node_requests_create(api, NODE_REQUESTS_ALL, on_gathered, gathering);
    node_requests_add_all(gathering->requests, path);
    if (gathering->requests->pending > 0) {
        request_wait(request, on_cancel, gathering);
    } else {
        on_gathered(gathering);
    }
}

/* Writes the node's record as it was received, or only its id and state if there is no record. */
static void gather_write_node(const struct gather_node *node, struct json_writer *writer) {
    if (node->state == NULL) {
        json_write_value(writer, node->recorded);
        return;
    }
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", node->id);
    json_write_member_text(writer, "state", node->state);
    json_write_object_end(writer);
}

/* Writes the member "nodes", closes the object, and responds with it. */
static void respond_with_nodes(struct request *request, const struct gather_node *nodes, size_t count,
                               struct json_writer *writer) {
    json_write_member_array_begin(writer, "nodes");
    for (size_t i = 0; i < count; i++) {
        gather_write_node(&nodes[i], writer);
    }
    json_write_array_end(writer);
    json_write_object_end(writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, writer);
}

void gather_begin_own_record(const struct request *request, const char *state, struct json_writer *writer) {
    struct node_brief brief;
    node_brief(request->api->node, &brief);
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", brief.id);
    json_write_member_text(writer, "cluster_id", brief.cluster_id);
    json_write_member_text(writer, "state", state);
}

/* -- Traces -- */

/* Writes times relative to the first step, because this node's clock means nothing to other nodes. */
static void write_trace_steps(const struct trace *trace, struct json_writer *writer) {
    json_write_member_uint64(writer, "term", trace->id.term);
    json_write_member_array_begin(writer, "steps");
    for (size_t i = 0; i < trace->count; i++) {
        const struct trace_step *step = &trace->steps[i];
        json_write_object_begin(writer);
        json_write_member_text(writer, "step", trace_step_name(step->kind));
        json_write_optional_uint64(writer, "node", step->node);
        json_write_member_uint64(writer, "at_us", step->at_us - trace->steps[0].at_us);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

static void write_own_trace(const struct request *request, struct json_writer *writer) {
    struct trace *trace = memory_zalloc(sizeof *trace);
    bool traced = node_trace_read(request->api->node, request->path_id, trace);
    gather_begin_own_record(request, traced ? "traced" : "untraced", writer);
    write_trace_steps(trace, writer);
    json_write_object_end(writer);
    free(trace);
}

void trace_handle_own(struct request *request) {
    struct json_writer writer = {0};
    write_own_trace(request, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static void respond_with_trace(struct request *request, const struct gather_node *nodes, size_t count) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "index", request->path_id);
    respond_with_nodes(request, nodes, count, &writer);
}

void trace_handle(struct request *request) {
    char path[48];
    snprintf(path, sizeof path, "/raft/v1/trace/%" PRIu64, request->path_id);
    gather_begin(request, path,
                 (struct gathering){.member = "steps", .write_own = write_own_trace, .respond = respond_with_trace});
}

/* -- Failovers -- */

/* Writes each step with its age, because the clocks of different nodes cannot be compared. */
static void write_failover_steps(const struct failover *failover, uint64_t now_ms, struct json_writer *writer) {
    json_write_member_array_begin(writer, "steps");
    for (size_t i = 0; i < failover->count; i++) {
        const struct failover_step *step = &failover->steps[i];
        json_write_object_begin(writer);
        json_write_member_text(writer, "step", failover_step_name(step->kind));
        json_write_member_uint64(writer, "term", step->term);
        json_write_optional_uint64(writer, "node", step->node);
        json_write_member_uint64(writer, "ago_ms", now_ms - step->at_ms);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

static void write_own_failover(const struct request *request, struct json_writer *writer) {
    struct failover *failover = memory_alloc(sizeof *failover);
    uint64_t now_ms;
    bool recorded = node_failover(request->api->node, failover, &now_ms);
    gather_begin_own_record(request, recorded ? "recorded" : "unrecorded", writer);
    json_write_member_uint64(writer, "term", failover->term);
    json_write_member_uint64(writer, "before", failover->before);
    json_write_member_uint64(writer, "leader", failover->leader);
    write_failover_steps(failover, now_ms, writer);
    json_write_object_end(writer);
    free(failover);
}

void failover_handle_own(struct request *request) {
    struct json_writer writer = {0};
    write_own_failover(request, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static uint64_t get_number(struct json_span object, const char *name) {
    uint64_t number = 0;
    return json_member_uint64(object, name, RAFT_NUMBER_MAX, &number) ? number : 0;
}

/* Returns the age of the last step of that kind, or UINT64_MAX if there is none. */
static uint64_t find_step_age_ms(struct json_span recorded, enum failover_step_kind kind) {
    struct json_span steps, step;
    uint64_t found = UINT64_MAX;
    json_member(recorded, "steps", &steps);
    for (struct json_cursor cursor = json_open(steps); json_next_element(&cursor, &step);) {
        struct json_span name;
        if (json_member(step, "step", &name) && json_string_is(name, failover_step_name(kind))) {
            found = get_number(step, "ago_ms");
        }
    }
    return found;
}

/* Returns the record with the highest term, preferably the new leader's. Returns NULL if no node has a record. */
static const struct gather_node *find_best_record(const struct gather_node *nodes, size_t count) {
    const struct gather_node *best = NULL;
    uint64_t best_term = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t term = nodes[i].state == NULL ? get_number(nodes[i].recorded, "term") : 0;
        bool own = term > 0 && get_number(nodes[i].recorded, "leader") == nodes[i].id;
        if (term > best_term || (term == best_term && own)) {
            best = &nodes[i];
            best_term = term;
        }
    }
    return best;
}

/* Writes when the leader was lost and how long the cluster had none, by the clock of the node `best`. */
static void write_summary(const struct gather_node *best, struct json_writer *writer) {
    uint64_t lost_ms = find_step_age_ms(best->recorded, FAILOVER_CONTACT);
    uint64_t led_ms = find_step_age_ms(best->recorded, FAILOVER_LEADS);
    led_ms = led_ms == UINT64_MAX ? find_step_age_ms(best->recorded, FAILOVER_FOLLOWS) : led_ms;
    json_write_member_uint64(writer, "term", get_number(best->recorded, "term"));
    json_write_member_uint64(writer, "before", get_number(best->recorded, "before"));
    json_write_member_uint64(writer, "leader", get_number(best->recorded, "leader"));
    if (lost_ms != UINT64_MAX && led_ms <= lost_ms) {
        char time[UTC_TEXT_SIZE];
        utc_text(now_us(CLOCK_REALTIME) / 1000 - lost_ms, time);
        json_write_member_text(writer, "time", time);
        json_write_member_uint64(writer, "without_leader_ms", lost_ms - led_ms);
    }
}

static void respond_with_failover(struct request *request, const struct gather_node *nodes, size_t count) {
    const struct gather_node *best = find_best_record(nodes, count);
    if (best == NULL) {
        answer_reject(request, PROBLEM_NOT_FOUND, "no leader has failed since the nodes started");
        return;
    }
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    write_summary(best, &writer);
    members_write_names(node_members(request->api->node), &writer);
    json_write_member_array_begin(&writer, "nodes");
    for (size_t i = 0; i < count; i++) {
        struct gather_node node = nodes[i];
        /* A node that missed this failover reports an earlier one. */
        if (node.state == NULL && get_number(node.recorded, "term") != get_number(best->recorded, "term")) {
            node.state = "unrecorded";
        }
        gather_write_node(&node, &writer);
    }
    json_write_array_end(&writer);
    json_write_object_end(&writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

void failover_handle(struct request *request) {
    gather_begin(request, "/raft/v1/failover",
                 (struct gathering){.member = "steps", .write_own = write_own_failover, .respond = respond_with_failover});
}

/* -- Tracebacks -- */

static void write_own_tracebacks(const struct request *request, struct json_writer *writer) {
    gather_begin_own_record(request, "recorded", writer);
    operations_write_tracebacks(request->api, writer);
    json_write_object_end(writer);
}

void tracebacks_handle_own(struct request *request) {
    if (!relay_check(request)) {
        return;
    }
    struct json_writer writer = {0};
    write_own_tracebacks(request, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static void respond_with_tracebacks(struct request *request, const struct gather_node *nodes, size_t count) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    respond_with_nodes(request, nodes, count, &writer);
}

void tracebacks_handle(struct request *request) {
    gather_begin(
        request, "/raft/v1/tracebacks",
        (struct gathering){.member = "tracebacks", .write_own = write_own_tracebacks, .respond = respond_with_tracebacks});
}
