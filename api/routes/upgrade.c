#include "api/routes/handlers.h"

#include "api/http/answer.h"

static void on_level_reached(void *context, const struct problem *problem, uint32_t level) {
    struct request *request = context;
    if (problem->code != PROBLEM_NONE) {
        answer_problem(request, problem);
        return;
    }
    struct json_writer writer = {};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "level", level);
    json_write_member_text(&writer, "note", "no node of this cluster can go back to a raftd that does not know this level");
    json_write_object_end(&writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

void upgrade_handle(struct request *request) {
    request_wait_node(request);
    request->ticket = node_await_level(request->api->node, request->parameters.wait.timeout_ms, on_level_reached, request);
}
