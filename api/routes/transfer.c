#include "api/routes/handlers.h"

#include "api/http/answer.h"
#include "api/routes/redirect.h"

static void done(void *context, const struct node_transfer_answer *ended) {
    struct request *request = context;
    if (ended->problem.code != PROBLEM_NONE) {
        redirect_or_problem(request, &ended->problem);
        return;
    }
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "leader", ended->leader);
    json_write_member_uint64(&writer, "term", ended->term);
    members_write_names(node_members(request->api->node), &writer);
    json_write_object_end(&writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static bool refuse(struct problem *out_problem) {
    return problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                          "the body must be empty, {}, {\"to\":ID} or {\"to\":\"NAME\"}; GET /v1/members lists the voters");
}

/* Returns the ID that `value` is or names, or 0. */
static raft_node_id read_member(const struct members *members, struct json_span value) {
    raft_node_id id = 0;
    if (json_type(value) == JSON_STRING) {
        return members_resolve_name(members, value.data + 1, value.size - 2); /* A label needs no escapes. */
    }
    return json_number_uint64(value, RAFT_NUMBER_MAX, &id) ? id : 0;
}

/* `out_to` is 0 when nobody is named. A member that nobody knows is refused: whoever sent it wants something that would not
 * be done. */
static bool read_wish(const struct members *members, struct json_span wish, raft_node_id *out_to,
                      struct problem *out_problem) {
    if (json_type(wish) != JSON_OBJECT) {
        return refuse(out_problem);
    }
    raft_node_id to = 0;
    struct json_cursor cursor = json_open(wish);
    struct json_span name;
    struct json_span value;
    while (json_next_member(&cursor, &name, &value)) {
        to = read_member(members, value);
        if (!json_string_is(name, "to") || to == 0) {
            return refuse(out_problem);
        }
    }
    *out_to = to;
    return true;
}

static void hand_over(struct request *request, raft_node_id to) {
    request_wait_node(request);
    request->ticket = node_transfer(request->api->node, to, request->parameters.wait, done, request);
}

void transfer_handle(struct request *request) {
    struct buffer *body = request_take_body(request);
    struct json_span wish;
    struct problem problem;
    size_t offset;
    raft_node_id to = 0;
    if (body->size == 0) {
        hand_over(request, 0);
    } else if (!json_scan(body->data, body->size, &wish, &offset)) {
        answer_bad_json(request, body->data, body->size, offset);
    } else if (!read_wish(node_members(request->api->node), wish, &to, &problem)) {
        answer_problem(request, &problem);
    } else {
        hand_over(request, to);
    }
    buffer_release(body);
}
