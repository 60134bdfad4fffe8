/* POST /v1/propose with a single command. propose_lines.c handles batches. */
#include "api/routes/propose.h"

#include "api/http/answer.h"
#include "api/http/parameters.h"
#include "api/permission/ownership.h"
#include "api/permission/permission.h"
#include "api/permission/write_audit.h"
#include "api/routes/propose_lines.h"
#include "api/routes/redirect.h"
#include "server/base/memory.h"
#include "server/machine/registry.h"
#include "server/node/retries.h"

#include <assert.h>
#include <stdlib.h>

/* The state of a request with an idempotency key or a session, which may be a retry. Other requests have no state. */
struct attempt {
    struct buffer *body; /* One reference. Holds the command and the origin's key. */
    struct json_span command;
    struct origin origin;
    struct problem rejection; /* The response if the command turns out to be new. */
    size_t offset;            /* The offset of bad JSON, or PROPOSE_NO_OFFSET. */
};

static void count_outcome(struct request *request, enum http_metrics_outcome outcome) {
    request->api->http_metrics.commands[outcome]++;
}

static void destroy_attempt(struct attempt *attempt) {
    if (attempt != NULL) {
        buffer_release(attempt->body);
        free(attempt);
    }
}

static void on_cancel(struct request *request) {
    count_outcome(request, HTTP_METRICS_GONE);
    node_cancel(request->api->node, request->ticket);
    destroy_attempt(request->state);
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

static void respond_rejected(struct request *request, const struct problem *problem, size_t offset) {
    if (problem->code == PROBLEM_TOO_LARGE) {
        api_record_limit(request->api, LIMIT_COMMAND_BYTES);
    }
    count_outcome(request, http_metrics_outcome(problem, false));
    if (offset != PROPOSE_NO_OFFSET) {
        answer_problem_with(request, problem, "offset", offset);
    } else {
        redirect_or_problem(request, problem);
    }
}

static void respond_applied(struct request *request, const struct message_outcome *outcome) {
    count_outcome(request, http_metrics_outcome(&outcome->problem, outcome->duplicate));
    uint64_t latency_us = propose_latency_now_us() - request->begun_us;
    propose_latency_add(&request->api->propose_latency, request->api->now_ms, latency_us);
    http_metrics_count_write(&request->api->http_metrics, latency_us);
    api_record_limit_of_result(request->api, outcome);
    const struct propose_format *format = request->format;
    format->respond(request, outcome);
}

/* -- Retries. Limits, options and versions differ between nodes and over time, so a check may reject a command that was
 * applied before. Such a command stays out of the log, and gets its first result from the table of sessions. -- */

static bool may_be_retry(const struct request *request) {
    return request->parameters.session != 0 || request->head.idempotency_key.count > 0;
}

/* The caller keeps its reference to `body`. */
static struct attempt *create_attempt(const struct request *request, struct buffer *body, struct json_span command) {
    struct attempt *attempt = memory_alloc(sizeof *attempt);
    attempt->command = command;
    attempt->body = ownership_build_origin(request, body, &attempt->command, &attempt->origin);
    return attempt;
}

static void on_table_current(void *context, const struct node_query_answer *response) {
    struct request *request = context;
    struct attempt *attempt = request->state;
    struct message_outcome first;
    if (response->problem.code != PROBLEM_NONE) {
        respond_rejected(request, &response->problem, PROPOSE_NO_OFFSET);
    } else if (node_find_first_outcome(request->api->node, &attempt->origin, attempt->command, &first)) {
        respond_applied(request, &first);
    } else {
        respond_rejected(request, &attempt->rejection, attempt->offset);
    }
    destroy_attempt(attempt);
}

/* Waits until this node's table has every applied command. Takes ownership of `attempt`. */
static void reject_unless_applied(struct request *request, struct attempt *attempt, const struct problem *problem,
                                  size_t offset) {
    attempt->rejection = *problem;
    attempt->offset = offset;
    const struct node_query read = {.wait = request->parameters.wait};
    request_wait(request, on_cancel, attempt);
    request->ticket = node_query(request->api->node, &read, on_table_current, request);
}

/* Returns false if the body is too large. api/http/request.c lets such a body pass only if it may be a retry. */
static bool check_size(const struct request *request, struct problem *out_problem) {
    size_t limit = request->api->options.limits.command_bytes_max;
    if (request->body.drop || request->body.size <= limit) {
        return true;
    }
    problem_set(out_problem, PROBLEM_TOO_LARGE, false, "the body has %zu bytes, but at most %zu are allowed here%s",
                request->body.size, limit, request->route->body == ROUTE_COMMAND ? ANSWER_BATCH_HINT : "");
    return false;
}

void propose_reject(struct request *request, const struct problem *problem, size_t offset,
                    const struct propose_format *format) {
    struct problem too_large;
    if (!check_size(request, &too_large)) {
        problem = &too_large;
        offset = PROPOSE_NO_OFFSET;
    }
    request->format = format;
    if (request->parameters.session != 0) {
        reject_unless_applied(request, create_attempt(request, NULL, (struct json_span){"", 0}), problem, offset);
    } else {
        respond_rejected(request, problem, offset);
    }
}

/* -- Commands -- */

static void on_proposed(void *context, const struct message_outcome *outcomes, size_t outcome_count) {
    struct request *request = context;
    struct attempt *attempt = request->state;
    assert(outcome_count == 1);
    const struct problem *problem = &outcomes[0].problem;
    if (attempt != NULL && (problem->code == PROBLEM_STORAGE_FULL || problem->code == PROBLEM_LEVEL_TOO_LOW) &&
        !problem->outcome_unknown) {
        reject_unless_applied(request, attempt, problem, PROPOSE_NO_OFFSET);
        return;
    }
    destroy_attempt(attempt);
    if (problem->code != PROBLEM_NONE) {
        respond_rejected(request, problem, PROPOSE_NO_OFFSET);
    } else {
        respond_applied(request, &outcomes[0]);
    }
}

static void start_proposal(struct request *request, struct buffer *body, struct json_span command) {
    struct attempt *attempt = may_be_retry(request) ? create_attempt(request, body, command) : NULL;
    struct node_proposal proposal = {.body = body, .commands = &command, .count = 1};
    if (attempt != NULL) {
        proposal = (struct node_proposal){
            .body = attempt->body, .commands = &attempt->command, .count = 1, .origins = &attempt->origin};
    }
    request_wait(request, on_cancel, attempt);
    request->ticket = write_audit_propose(request->api, write_source_of(request), &proposal, request->parameters.wait,
                                          on_proposed, request);
    if (request->parameters.trace) {
        node_trace(request->api->node, request->ticket);
    }
}

void propose_command(struct request *request, struct buffer *body, struct json_span command,
                     const struct propose_format *format) {
    struct problem problem;
    struct problem denial;
    bool is_valid = check_size(request, &problem) && node_check(request->api->node, command, &problem);
    /* An idempotency key outlives a token's prefixes, so its result needs the permission for the command. */
    struct buffer *admitted = buffer_retain(body);
    bool is_allowed = (is_valid || request->head.idempotency_key.count > 0) &&
                      permission_admit(request->api, &request->who, &admitted, &command, false, &denial);
    request->format = format;
    if (is_valid && is_allowed) {
        start_proposal(request, admitted, command);
    } else if (is_valid) {
        answer_problem(request, &denial);
    } else if (is_allowed) {
        reject_unless_applied(request, create_attempt(request, admitted, command), &problem, PROPOSE_NO_OFFSET);
    } else {
        propose_reject(request, &problem, PROPOSE_NO_OFFSET, format);
    }
    buffer_release(admitted);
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
    static const struct propose_format format = {.respond = respond_with_result};
    struct buffer *body = request_take_body(request);
    struct json_span command;
    size_t offset;
    if (json_scan(body->data, body->size, &command, &offset)) {
        machine_list_ignored(request->api->options.machine, command, &request->ignored);
        propose_command(request, body, command, &format);
    } else {
        answer_describe_bad_json(body->data, body->size, offset, &problem);
        propose_reject(request, &problem, offset, &format);
    }
    buffer_release(body);
}
