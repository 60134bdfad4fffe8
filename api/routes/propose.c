/* POST /v1/propose with a single command. propose_lines.c handles batches. */
#include "api/routes/propose.h"

#include "api/http/answer.h"
#include "api/http/parameters.h"
#include "api/permission/ownership.h"
#include "api/permission/permission.h"
#include "api/permission/write_audit.h"
#include "api/routes/propose_lines.h"
#include "api/routes/redirect.h"

#include <assert.h>

static void count_outcome(struct request *request, enum http_metrics_outcome outcome) {
    request->api->http_metrics.commands[outcome]++;
}

static void on_cancel(struct request *request) {
    count_outcome(request, HTTP_METRICS_GONE);
    node_cancel(request->api->node, request->ticket);
}

static void respond_with_result(struct request *request, const struct message_outcome *applied) {
    struct message_outcome outcome = *applied;
    if (!answer_has_room(request, outcome.result.size + API_LINE_BYTES)) {
        outcome.omitted = true;
        outcome.result = (struct json_span){0};
    }
    struct json_writer writer = {0};
    message_outcome_write(&outcome, &writer, false);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON, .index = outcome.id.index},
                   &writer);
}

static void on_proposed(void *context, const struct message_outcome *outcomes, size_t outcome_count) {
    struct request *request = context;
    assert(outcome_count == 1);
    const struct problem *problem = &outcomes[0].problem;
    count_outcome(request, http_metrics_outcome(problem, outcomes[0].duplicate));
    if (problem->code != PROBLEM_NONE) {
        redirect_or_problem(request, problem);
        return;
    }
    uint64_t latency_us = propose_latency_now_us() - request->begun_us;
    propose_latency_add(&request->api->propose_latency, request->api->now_ms, latency_us);
    http_metrics_count_write(&request->api->http_metrics, latency_us);
    api_record_limit_of_result(request->api, &outcomes[0]);
    const struct propose_format *format = request->format;
    format->respond(request, &outcomes[0]);
}

void propose_command(struct request *request, struct buffer *body, struct json_span command,
                     const struct propose_format *format) {
    struct node *node = request->api->node;
    struct problem problem;
    if (!node_check(node, command, &problem)) {
        count_outcome(request, HTTP_METRICS_INVALID);
        answer_problem(request, &problem);
        return;
    }
    struct buffer *admitted = buffer_retain(body);
    if (!permission_admit(request->api, &request->who, &admitted, &command, false, &problem)) {
        buffer_release(admitted);
        answer_problem(request, &problem);
        return;
    }
    request->format = format;
    struct origin origin;
    struct buffer *kept = ownership_build_origin(request, admitted, &command, &origin);
    buffer_release(admitted);
    const struct node_proposal proposal = {
        .body = kept, .commands = &command, .count = 1, .origins = origin_is_plain(&origin) ? NULL : &origin};
    request_wait(request, on_cancel, NULL);
    request->ticket = write_audit_propose(request->api, write_source_of(request), &proposal, request->parameters.wait,
                                          on_proposed, request);
    buffer_release(kept);
    if (request->parameters.trace) {
        node_trace(node, request->ticket);
    }
}

void propose_handle(struct request *request) {
    struct problem problem;
    if (head_is_ndjson(&request->head)) {
        if (request->parameters.trace) {
            problem_set(&problem, PROBLEM_BAD_REQUEST, false,
                        "trace=true is for a single command, not for an NDJSON batch");
            answer_problem(request, &problem);
        } else {
            propose_lines_handle(request);
        }
        return;
    }
    struct buffer *body = request_take_body(request);
    struct json_span command;
    size_t offset;
    if (!json_scan(body->data, body->size, &command, &offset)) {
        count_outcome(request, HTTP_METRICS_INVALID);
        answer_bad_json(request, body->data, body->size, offset);
    } else {
        static const struct propose_format format = {.respond = respond_with_result};
        propose_command(request, body, command, &format);
    }
    buffer_release(body);
}
