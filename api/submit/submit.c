#include "api/submit/submit.h"

#include "api/http/user_access.h"
#include "api/permission/ownership.h"
#include "api/permission/permission.h"
#include "api/permission/secrets.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/registry.h"
#include "server/node/retries.h"
#include "server/sessions/sessions.h"

#include <stdlib.h>
#include <string.h>

/* A write or read that waits for the adoption or a busy node, or a command that may be a retry. Owns the references to the
 * bodies. */
struct deferred {
    struct api_write write;
    struct api_read read;
    struct origin origin;
    struct problem rejection; /* The outcome of a retry if its command turns out to be new. */
    struct json_span commands[];
};

/* Keeps a write or a read. The other one is zero. */
static struct deferred *defer_request(struct submission *submission, struct api_write write, struct api_read read) {
    struct deferred *deferred = memory_alloc(sizeof *deferred + (write.count * sizeof *write.commands));
    deferred->write = write;
    deferred->read = read;
    if (write.count > 0) {
        deferred->write.commands = memcpy(deferred->commands, write.commands, write.count * sizeof *write.commands);
    }
    submission->deferred = deferred;
    return deferred;
}

static void free_deferred(struct deferred *deferred) {
    if (deferred != NULL) {
        buffer_release(deferred->write.body);
        buffer_release(deferred->read.query.body);
        free(deferred);
    }
}

static void end_submission(struct submission *submission) {
    free_deferred(submission->deferred);
    submission->deferred = NULL;
    submission->ticket = 0;
}

/* -- Outcomes -- */

static const struct machine_traits *traits_of(const struct submission *submission) {
    return machine_traits_of(submission->api->options.machine);
}

static bool has_error_result(const struct submission *submission, const struct message_outcome *outcome) {
    const struct machine_traits *traits = traits_of(submission);
    return traits->is_error != NULL && traits->is_error(outcome->result);
}

static void finish_write(struct submission *submission, const struct message_outcome *outcomes, size_t count) {
    struct api *api = submission->api;
    end_submission(submission);
    bool falls_back = submission->has_fallback && outcomes[0].problem.code == PROBLEM_STORAGE_FULL;
    for (size_t i = 0; i < count && !falls_back; i++) {
        const enum http_metrics_outcome outcome = http_metrics_outcome(&outcomes[i].problem, outcomes[i].duplicate);
        api->http_metrics.commands[has_error_result(submission, &outcomes[i]) ? HTTP_METRICS_INVALID : outcome]++;
    }
    uint64_t latency_us = propose_latency_now_us() - submission->begun_us;
    bool has_succeeded = outcomes[0].problem.code == PROBLEM_NONE && !has_error_result(submission, &outcomes[0]);
    if (has_succeeded && submission->metrics == SUBMISSION_BATCH) {
        latency_window_add(&api->http_metrics.recent_writes, latency_us);
    } else if (has_succeeded) {
        propose_latency_add(&api->propose_latency, api->now_ms, latency_us);
        http_metrics_count_write(&api->http_metrics, latency_us);
    }
    submission->on_applied(submission->context, outcomes, count);
}

bool api_postpone_read(struct submission *submission, size_t bytes) {
    submission->ticket =
        bytes > ACCOUNT_TINY_BYTES ? node_postpone_query(submission->api->node, submission->client, bytes) : 0;
    submission->metrics = SUBMISSION_UNCOUNTED; /* It is counted already. */
    return submission->ticket != 0;
}

static void on_read(void *context, const struct node_query_response *response) {
    struct submission *submission = context;
    struct http_metrics *metrics = &submission->api->http_metrics;
    struct node_query_response denial;
    struct problem lapse;
    end_submission(submission);
    if (!access_check_lapse(submission->principal, &lapse)) {
        denial = (struct node_query_response){.problem = lapse};
        response = &denial;
    } else if (submission->has_keys && submission->principal->is_user && response->problem.code == PROBLEM_NONE) {
        denial = *response;
        response = permission_check_keys(submission->api, submission->principal, &submission->keys, &denial.problem)
                       ? response
                       : &denial;
    }
    if (submission->metrics != SUBMISSION_UNCOUNTED) {
        metrics->queries[http_metrics_outcome(&response->problem, false)]++;
    }
    if (submission->metrics == SUBMISSION_COUNTED && response->problem.code == PROBLEM_NONE) {
        http_metrics_count_read(metrics, submission->consistency, propose_latency_now_us() - submission->begun_us);
    }
    if (!api_postpone_read(submission, response->result.size)) {
        submission->on_read(submission->context, response);
    }
}

/* -- Retries. Limits, options and versions differ between nodes and over time, so a check may reject a command that was
 * applied before. Such a command stays out of the log, and gets its first result from the table of sessions. -- */

/* Keeps the command with its origin, and returns it. */
static const struct api_write *keep_attempt(struct submission *submission, const struct api_write *write) {
    struct deferred *attempt = defer_request(submission, *write, (struct api_read){0});
    attempt->write.body = ownership_build_origin(write->request, write->body, attempt->commands, &attempt->origin);
    attempt->write.origin = &attempt->origin;
    if (attempt->origin.age_ms != 0) {
        attempt->origin.age_ms = (uint32_t)MIN(attempt->origin.age_ms + write->waited_ms, SESSIONS_EXPIRY_MS);
    }
    buffer_release(write->body);
    return &attempt->write;
}

static void find_first_outcome(const struct node *node, const struct deferred *attempt,
                               struct message_outcome *out_outcome) {
    const struct retry retry = {.origin = &attempt->origin, .command = attempt->commands[0], .is_rejected = true};
    const enum retry_verdict verdict = retries_find_outcome(node, &retry, out_outcome);
    if (verdict == RETRY_ABSENT) {
        out_outcome->problem = attempt->rejection;
    } else if (verdict == RETRY_UNKNOWN) {
        problem_set(&out_outcome->problem, PROBLEM_NOT_READY, true,
                    "this node cannot confirm the result of the command's first attempt; retry on the leader");
    }
}

static void on_table_current(void *context, const struct node_query_response *response) {
    struct submission *submission = context;
    struct message_outcome outcome = {.problem = response->problem};
    if (response->problem.code == PROBLEM_NONE && access_check_lapse(submission->principal, &outcome.problem) &&
        user_access_check_login(submission->principal, &outcome.problem)) {
        find_first_outcome(submission->api->node, submission->deferred, &outcome);
    }
    finish_write(submission, &outcome, 1);
}

/* Waits until this node's table has every applied command. The read goes through the leader even if the write may not. */
static void reject_unless_applied(struct submission *submission, const struct problem *problem) {
    const struct node_query query = {.wait = {.timeout_ms = submission->wait.timeout_ms, .forward = true}};
    submission->deferred->rejection = *problem;
    submission->ticket = node_query(submission->api->node, &query, on_table_current, submission);
}

static void on_applied(void *context, const struct message_outcome *outcomes, size_t count) {
    struct submission *submission = context;
    const struct problem *problem = &outcomes[0].problem;
    if (submission->deferred != NULL && (problem->code == PROBLEM_STORAGE_FULL || problem->code == PROBLEM_LEVEL_TOO_LOW) &&
        !problem->outcome_unknown) {
        reject_unless_applied(submission, problem);
    } else {
        finish_write(submission, outcomes, count);
    }
}

/* -- The node. These two functions leave the reference to the body with their caller. -- */

static void start_write(struct submission *submission, const struct api_write *write) {
    struct api *api = submission->api;
    struct node_proposal proposal = {
        .body = write->body, .commands = write->commands, .count = write->count, .origins = write->origin};
    proposal.credential = submission->principal != nullptr ? &submission->principal->credential : nullptr;
    if (write->checked == API_INTERNAL) { /* The submission may end before the outcome is known. */
        submission->ticket = node_propose(api->node, &proposal, submission->wait, write->done, write->context);
        return;
    }
    struct author author;
    const bool has_name = submission->principal != nullptr && submission->principal->name[0] != '\0';
    if (has_name && traits_of(submission)->attribute != nullptr) {
        author = author_from_name(submission->principal->name);
        proposal.authors = &author;
    }
    if (api->options.audit != NULL) {
        proposal.observer = write_audit_observe(api, &write->source, &proposal);
    }
    submission->ticket = node_propose(api->node, &proposal, submission->wait, on_applied, submission);
    if (write->request != NULL && write->request->parameters.trace) {
        node_trace(api->node, submission->ticket);
    }
}

static void start_read(struct submission *submission, const struct api_read *read) {
    struct node *node = submission->api->node;
    submission->ticket = read->key_watch != NULL ? node_watch_keys(node, read->key_watch, read->key_watcher)
                         : read->watcher != NULL ? node_watch_query(node, &read->query, read->known, read->watcher)
                                                 : node_query(node, &read->query, on_read, submission);
}

/* -- Adoption of a state that is new, or comes from another cluster -- */

void api_brief(const struct api *api, struct node_brief *out_brief) {
    static _Thread_local char former_cluster_id[STORAGE_CLUSTER_ID_SIZE + 1];
    node_brief(api->node, out_brief);
    if (out_brief->removed) {
        struct node_status *status = memory_alloc(sizeof *status);
        node_status(api->node, status);
        out_brief->cluster_id = memcpy(former_cluster_id, status->cluster_id, sizeof status->cluster_id);
        free(status);
    }
}

/* Starts the deferred request, or fails it. A write follows the adoption in the log, and a read waits for `index`. */
static void end_adoption(struct submission *submission, const struct problem *problem, raft_index index) {
    struct deferred *deferred = submission->deferred;
    submission->deferred = NULL;
    submission->ticket = 0;
    deferred->read.query.min_index = index;
    if (problem->code != PROBLEM_NONE && submission->count > 0) {
        submission->on_applied(submission->context, &(struct message_outcome){.problem = *problem}, 1);
    } else if (problem->code != PROBLEM_NONE) {
        submission->on_read(submission->context, &(struct node_query_response){.problem = *problem});
    } else if (submission->count > 0) {
        start_write(submission, &deferred->write);
    } else {
        start_read(submission, &deferred->read);
    }
    free_deferred(deferred);
}

static void on_adopted(void *context, const struct message_outcome *outcomes, size_t count) {
    (void)count;
    end_adoption(context, &outcomes[0].problem, outcomes[0].id.index);
}

static void propose_adoption(struct submission *submission, const char *cluster_id) {
    struct json_writer writer = {0};
    traits_of(submission)->write_adoption(node_machine_state(submission->api->node), cluster_id, &writer);
    struct buffer *body = api_take_body(&writer);
    const struct node_proposal proposal = {
        .body = body, .commands = &(struct json_span){body->data, body->size}, .count = 1};
    submission->ticket = node_propose(submission->api->node, &proposal, submission->wait, on_adopted, submission);
    buffer_release(body);
}

static void on_caught_up(void *context, const struct node_query_response *response) {
    struct submission *submission = context;
    struct node_brief brief;
    node_brief(submission->api->node, &brief);
    const void *state = node_machine_state(submission->api->node);
    const struct machine_traits *traits = traits_of(submission);
    if (response->problem.code != PROBLEM_NONE || traits->is_new(state) || traits->belongs_to(state, brief.cluster_id)) {
        end_adoption(submission, &response->problem, response->index);
    } else {
        propose_adoption(submission, brief.cluster_id);
    }
}

/* Returns true if a request must wait for the adoption. A stale read of an empty state need not, unless that state may be
 * empty only because the node has not yet applied the log. */
static bool needs_adoption(const struct submission *submission) {
    const struct node *node = submission->api->node;
    const void *state = node_machine_state(node);
    const struct machine_traits *traits = traits_of(submission);
    bool is_stale = submission->consistency == NODE_STALE;
    char why[PROBLEM_DETAIL_SIZE];
    struct node_brief brief;
    node_brief(node, &brief);
    if (brief.cluster_id[0] == '\0') {
        return true;
    }
    return !traits->belongs_to(state, brief.cluster_id) &&
           !(is_stale && traits->is_new(state) &&
             (brief.leader == 0 ? brief.applied_index > 0 : node_ready(node, why, sizeof why)));
}

/* Defers the write or the read until the state is adopted. A read first checks an empty state again after a linearizable
 * read, because a node that has just started may lag behind the cluster. */
static bool adopt_state(struct submission *submission, struct api_write write, struct api_read read,
                        struct problem *out_problem) {
    struct node *node = submission->api->node;
    struct node_brief brief;
    node_brief(node, &brief);
    (void)defer_request(submission, write, read);
    if (brief.cluster_id[0] == '\0') {
        end_submission(submission);
        return problem_reject(out_problem, PROBLEM_NOT_READY, "this node belongs to no cluster");
    }
    if (submission->count == 0 && traits_of(submission)->is_new(node_machine_state(node))) {
        submission->ticket = node_query(node, &(struct node_query){.wait = submission->wait}, on_caught_up, submission);
    } else {
        propose_adoption(submission, brief.cluster_id);
    }
    return true;
}

/* -- Writes -- */

static bool check_permission(const struct submission *submission, struct json_span command, bool is_query,
                             struct problem *out_problem) {
    const struct access_principal *principal = submission->principal;
    return principal->prefixes != NULL && !principal->is_user /* The state machine checks a user. */
               ? permission_check_request(submission->api, principal, command, is_query, out_problem)
               : is_query || access_check_role(submission->api->options.tokens, principal, TOKENS_WRITE, out_problem);
}

static bool validate_command(const struct submission *submission, struct json_span command, struct problem *out_problem) {
    const struct api *api = submission->api;
    /* A service has no check, and such a token must not reach that of another state machine. */
    if (prefixes_are_operations(submission->principal->prefixes)) {
        return true;
    }
    return !api->options.supports_users && secrets_is_auth_command(api, command)
               ? problem_reject(out_problem, PROBLEM_INVALID_COMMAND, "%s", api->options.users->usage)
               : node_check(api->node, command, out_problem);
}

bool api_check_awaits_machine(const struct submission *submission) {
    const struct api *api = submission->api;
    return node_is_busy(api->node) &&
           (api->options.machine->check != NULL || permission_awaits_machine(api, submission->principal));
}

bool api_check_command(const struct submission *submission, struct json_span command, struct problem *out_problem) {
    return validate_command(submission, command, out_problem) && check_permission(submission, command, false, out_problem);
}

/* Checks the client's permission and confines the commands. May replace the body. */
static bool admit_write(const struct submission *submission, struct api_write *write, struct problem *out_problem) {
    struct api *api = submission->api;
    if (!access_check_lapse(submission->principal, out_problem)) {
        return false;
    }
    for (size_t i = 0; write->checked < API_ALLOWED && i < write->count; i++) {
        if (!check_permission(submission, write->commands[i], write->is_query, out_problem)) {
            return false;
        }
    }
    if (!permission_confine(api, submission->principal, &write->body, write->commands, write->count, write->is_query,
                            out_problem)) {
        return false;
    }
    if (write->size_max > 0 && write->body->size > write->size_max) {
        api_record_limit(api, LIMIT_NDJSON_BYTES);
        api->http_metrics.commands[HTTP_METRICS_INVALID]++;
        return problem_reject(out_problem, PROBLEM_INVALID_COMMAND, "etcdserver: request is too large");
    }
    return true;
}

/* Rejects an invalid command, unless it may be a retry. An idempotency key outlives a token's prefixes, so its result needs
 * the permission for the command. A session's result does not depend on the command. */
static bool reject_write(struct submission *submission, struct api_write *write, const struct problem *problem) {
    struct problem denial;
    if (write->request->parameters.session != 0) {
        write->commands[0] = (struct json_span){"", 0};
        buffer_release(write->body);
        write->body = NULL;
    } else if (write->request->head.idempotency_key.count == 0 || write->body == NULL ||
               !admit_write(submission, write, &denial)) {
        submission->api->http_metrics.commands[http_metrics_outcome(problem, false)]++;
        buffer_release(write->body);
        return false;
    }
    (void)keep_attempt(submission, write);
    reject_unless_applied(submission, problem);
    return true;
}

/* Proposes a command that has arrived during a long call of the state machine. */
static void on_node_idle(void *context, const struct node_query_response *response) {
    struct submission *submission = context;
    struct deferred *deferred = submission->deferred;
    struct message_outcome outcome = {.problem = response->problem};
    if (outcome.problem.code != PROBLEM_NONE) {
        finish_write(submission, &outcome, 1);
        return;
    }
    submission->deferred = NULL;
    submission->ticket = 0;
    if (!api_propose(submission, deferred->write, &outcome.problem)) {
        submission->on_applied(submission->context, &outcome, 1);
    }
    free(deferred); /* api_propose has taken the body. */
}

static void defer_until_idle(struct submission *submission, struct api_write write) {
    struct deferred *deferred = defer_request(submission, write, (struct api_read){0});
    if (write.rejection != NULL) {
        deferred->rejection = *write.rejection;
        deferred->write.rejection = &deferred->rejection;
    }
    submission->ticket = node_notify_when_idle(submission->api->node, submission->wait, on_node_idle, submission);
}

bool api_propose(struct submission *submission, struct api_write write, struct problem *out_problem) {
    struct json_span whole =
        write.body != NULL ? (struct json_span){write.body->data, write.body->size} : (struct json_span){0};
    write.commands = write.commands != NULL ? write.commands : &whole;
    write.count = write.commands != &whole && write.count > 0 ? write.count : 1;
    submission->on_applied = write.done;
    submission->context = write.context;
    submission->count = write.count;
    submission->metrics = write.checked == API_INTERNAL ? SUBMISSION_UNCOUNTED
                          : write.is_batch              ? SUBMISSION_BATCH
                                                        : SUBMISSION_COUNTED;
    submission->consistency = NODE_LINEARIZABLE;
    submission->has_fallback = write.is_query;
    if (write.checked == API_UNCHECKED && write.body != NULL && api_check_awaits_machine(submission)) {
        defer_until_idle(submission, write);
        return true;
    }
    if (write.rejection != NULL) {
        *out_problem = *write.rejection;
    }
    bool is_valid = write.rejection == NULL &&
                    (write.checked != API_UNCHECKED || validate_command(submission, write.commands[0], out_problem));
    if (!is_valid) {
        return reject_write(submission, &write, out_problem);
    }
    if (write.checked != API_INTERNAL && !admit_write(submission, &write, out_problem)) {
        buffer_release(write.body);
        return false;
    }
    if (write.adopts && needs_adoption(submission)) {
        return adopt_state(submission, write, (struct api_read){0}, out_problem);
    }
    if (write.request != NULL &&
        (write.request->parameters.session != 0 || write.request->head.idempotency_key.count > 0)) {
        start_write(submission, keep_attempt(submission, &write));
    } else {
        start_write(submission, &write);
        buffer_release(write.body);
    }
    return true;
}

/* -- Reads -- */

/* Checks the client's permission and confines the query. May replace the body. */
static bool admit_read(const struct submission *submission, struct api_read *read, struct problem *out_problem) {
    const struct access_principal *principal = submission->principal;
    struct node_query *query = &read->query;
    if (query->body == NULL) {
        /* on_read checks a user, by the state that is read. */
        return read->keys == NULL || principal->is_user ||
               permission_check_keys(submission->api, principal, read->keys, out_problem);
    }
    if (query->query.size == 0) {
        query->query = (struct json_span){query->body->data, query->body->size};
    }
    return check_permission(submission, query->query, true, out_problem) &&
           permission_confine(submission->api, principal, &query->body, &query->query, 1, true, out_problem);
}

bool api_read(struct submission *submission, struct api_read read, struct problem *out_problem) {
    submission->on_read = read.done;
    submission->context = read.context;
    submission->count = 0;
    submission->metrics = read.metrics;
    submission->consistency = read.query.consistency;
    submission->has_keys = read.keys != NULL;
    if (read.keys != NULL) {
        submission->keys = *read.keys;
    }
    read.query.wait = submission->wait;
    if (!admit_read(submission, &read, out_problem)) {
        buffer_release(read.query.body);
        return false;
    }
    if (read.adopts && needs_adoption(submission)) {
        return adopt_state(submission, (struct api_write){0}, read, out_problem);
    }
    start_read(submission, &read);
    buffer_release(read.query.body);
    return true;
}

/* -- Clients that leave -- */

struct submission *api_prepare_submission(struct request *request) {
    request->submission = (struct submission){.api = request->api,
                                              .principal = &request->who,
                                              .client = request->client,
                                              .wait = request->parameters.wait,
                                              .begun_us = request->begun_us};
    return &request->submission;
}

void api_cancel_submission(struct request *request) {
    struct submission *submission = &request->submission;
    struct http_metrics *metrics = &request->api->http_metrics;
    if (submission->metrics != SUBMISSION_UNCOUNTED) {
        metrics->commands[HTTP_METRICS_GONE] += submission->count;
        metrics->queries[HTTP_METRICS_GONE] += submission->count == 0 ? 1 : 0;
    }
    node_cancel(request->api->node, submission->ticket);
    end_submission(submission);
}

bool api_withdraw(struct submission *submission) {
    bool has_no_effect = submission->ticket == 0 || node_withdraw(submission->api->node, submission->ticket);
    end_submission(submission);
    return has_no_effect;
}
