/* POST /v1/propose with a single command. propose_lines.c handles batches. */
#include "api/routes/propose.h"

#include "api/http/answer.h"
#include "api/http/parameters.h"
#include "api/routes/propose_lines.h"
#include "api/routes/redirect.h"
#include "api/submit/submit.h"
#include "api/submit/waiting_write.h"
#include "server/machine/operation.h"
#include "server/machine/traits.h"

#include <string.h>

static void respond_with_result(struct request *request, const struct message_outcome *applied) {
    struct message_outcome outcome = *applied;
    if (!answer_reserve_space(request, outcome.result.size + API_LINE_BYTES)) {
        outcome.omitted = true;
        outcome.result = (struct json_span){0};
    }
    struct json_writer writer = {0};
    json_writer_reserve(&writer, ANSWER_ENVELOPE_BYTES + outcome.result.size);
    message_outcome_write(&outcome, &writer, false);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON, .index = outcome.id.index},
                   &writer);
}

static void respond_rejected(struct request *request, const struct problem *problem) {
    if (problem->code == PROBLEM_TOO_LARGE) {
        api_record_limit(request->api, LIMIT_COMMAND_BYTES);
    }
    if (problem->code == PROBLEM_BAD_JSON && request->bad_offset != PROPOSE_NO_OFFSET) {
        answer_problem_with(request, problem, "offset", request->bad_offset);
    } else {
        redirect_or_problem(request, problem);
    }
}

static void on_proposed(void *context, const struct message_outcome *outcome, size_t count) {
    struct request *request = context;
    const struct propose_format *format = request->format;
    (void)count;
    if (outcome->problem.is_recorded) {
        answer_refusal(request, outcome);
    } else if (outcome->problem.code != PROBLEM_NONE) {
        respond_rejected(request, &outcome->problem);
    } else {
        api_record_limit_of_result(request->api, outcome);
        format->respond(request, outcome);
    }
}

/* Returns false if the body is too large. api/http/request.c lets such a body pass only if it may be a retry. */
static bool check_size(const struct request *request, struct problem *out_problem) {
    size_t limit = request->api->options.limits.command_bytes_max;
    if (request->body.drop || request->body.size <= limit) {
        return true;
    }
    return problem_reject(out_problem, PROBLEM_TOO_LARGE, "the body has %zu bytes, but --max-command-bytes is %zu%s",
                          request->body.size, limit, request->route->body == ROUTE_COMMAND ? ANSWER_BATCH_HINT : "");
}

static void submit_command(struct request *request, struct api_write write, const struct write_condition *condition,
                           size_t offset, const struct propose_format *format) {
    struct problem too_large;
    struct problem problem;
    write.rejection = check_size(request, &too_large) ? write.rejection : &too_large;
    write.request = request;
    write.source = write_source_of(request);
    write.done = on_proposed;
    write.context = request;
    request->format = format;
    request->bad_offset = offset;
    if (condition != nullptr && write.rejection == nullptr && waiting_write_check(request, &write, condition)) {
        waiting_write_begin(request, write, condition);
    } else if (api_propose(api_prepare_submission(request), write, &problem)) {
        request_wait(request, api_cancel_submission, NULL);
    } else {
        respond_rejected(request, &problem);
    }
}

void propose_reject(struct request *request, const struct problem *problem, size_t offset,
                    const struct propose_format *format) {
    submit_command(request, (struct api_write){.rejection = problem}, nullptr, offset, format);
}

void propose_command(struct request *request, struct buffer *body, struct json_span command,
                     const struct write_condition *condition, const struct propose_format *format) {
    submit_command(request, (struct api_write){.body = body, .commands = &command}, condition, PROPOSE_NO_OFFSET, format);
}

/* -- The parameter wait -- */

static bool has_failed(const struct request *request, struct json_span command, const struct message_outcome *outcome) {
    const struct machine_traits *traits = machine_traits_of(request->api->options.machine);
    return strcmp(traits->read_outcome(command, outcome->result).name, "condition_failed") == 0;
}

/* Returns false with a problem if the command has no condition that it can wait for. */
static bool find_condition(const struct api *api, struct json_span command, struct operation_text *out_key,
                           struct key_condition *out_condition, struct problem *out_problem) {
    const struct machine_traits *traits = machine_traits_of(api->options.machine);
    if (traits->find_condition == nullptr) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                              "a command can wait, as a lock does, only with --machine hashmap%s",
                              api->options.kv_dialect != nullptr ? "; send wait to PUT or DELETE /v1/kv/KEY" : "");
    }
    if (!traits->find_condition(command, out_key, out_condition)) {
        return node_check(api->node, command, out_problem) &&
               problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                              "wait needs a cas, or a set or txn with one condition: absent, equals or one modified; "
                              "it excludes else and unless_ttl");
    }
    return out_condition->value.size <= KEY_CONDITION_VALUE_BYTES_MAX ||
           problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                          "with wait, the value to compare may have at most %zu bytes, but it has %zu",
                          KEY_CONDITION_VALUE_BYTES_MAX, out_condition->value.size);
}

static void propose_waiting(struct request *request, struct buffer *body, struct json_span command,
                            const struct propose_format *format) {
    struct operation_text key;
    struct write_condition condition = {.has_failed = has_failed};
    struct problem problem;
    const bool can_wait = find_condition(request->api, command, &key, &condition.awaited, &problem);
    const struct api_write write = {.body = body, .commands = &command, .rejection = can_wait ? nullptr : &problem};
    submit_command(request, write, &condition, PROPOSE_NO_OFFSET, format);
}

/* -- The route -- */

void propose_handle(struct request *request) {
    struct problem problem;
    if (head_is_ndjson(&request->head)) {
        if (request->parameters.trace || request->parameters.poll_ms > 0) {
            answer_reject(request, PROBLEM_BAD_REQUEST, "%s is for a single command, not for an NDJSON batch",
                          request->parameters.trace ? "trace=true" : "wait");
        } else {
            propose_lines_handle(request);
        }
        return;
    }
    static const struct propose_format format = {.respond = respond_with_result};
    struct buffer *body = request_take_body(request);
    struct json_span command;
    size_t offset;
    if (!json_scan(body->data, body->size, &command, &offset)) {
        answer_describe_bad_json(body->data, body->size, offset, &problem);
        buffer_release(body);
        propose_reject(request, &problem, offset, &format);
    } else if (request->parameters.poll_ms > 0) {
        propose_waiting(request, body, command, &format);
    } else {
        propose_command(request, body, command, nullptr, &format);
    }
}
