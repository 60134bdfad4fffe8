#include "api/routes/cluster/trace.h"

#include "api/routes/cluster/gather.h"
#include "api/http/answer.h"

#include "server/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Writes times relative to the first step, because this node's clock means nothing to other nodes. */
static void write_steps(const struct trace *trace, struct json_writer *writer) {
    json_write_member_uint64(writer, "term", trace->id.term);
    json_write_name(writer, "steps");
    json_write_array_begin(writer);
    for (size_t i = 0; i < trace->count; i++) {
        const struct trace_step *step = &trace->steps[i];
        json_write_object_begin(writer);
        json_write_member_text(writer, "step", trace_step_name(step->kind));
        if (step->node != 0) {
            json_write_member_uint64(writer, "node", step->node);
        }
        json_write_member_uint64(writer, "at_us", step->at_us - trace->steps[0].at_us);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

static void write_own_record(const struct request *request, struct json_writer *writer) {
    struct node_brief brief;
    struct trace *trace = memory_zalloc(sizeof *trace);
    bool traced = node_trace_read(request->api->node, request->path_id, trace);
    node_brief(request->api->node, &brief);
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", brief.id);
    json_write_member_text(writer, "cluster_id", brief.cluster_id);
    json_write_member_text(writer, "state", traced ? "traced" : "untraced");
    write_steps(trace, writer);
    json_write_object_end(writer);
    free(trace);
}

void trace_handle_own(struct request *request) {
    struct json_writer writer = {0};
    write_own_record(request, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static void respond_with_trace(struct request *request, const struct gather_node *nodes, size_t count) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "index", request->path_id);
    json_write_name(&writer, "nodes");
    json_write_array_begin(&writer);
    for (size_t i = 0; i < count; i++) {
        gather_write_node(&nodes[i], &writer);
    }
    json_write_array_end(&writer);
    json_write_object_end(&writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

void trace_handle(struct request *request) {
    char path[48];
    snprintf(path, sizeof path, "/raft/v1/trace/%" PRIu64, request->path_id);
    gather_begin(request, &(struct gather){.path = path, .write_own = write_own_record, .respond = respond_with_trace});
}
