#include "api/routes/query.h"

#include "api/http/answer.h"
#include "api/http/http.h"
#include "api/http/revocation.h"
#include "api/permission/permission.h"
#include "api/routes/redirect.h"
#include "api/submit/submit.h"

#include "server/base/memory.h"
#include "server/machine/operation.h"
#include "server/machine/registry.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* -- The response: 200 with the result and its ETag, or 304 -- */

const char *query_consistency_name(enum node_consistency consistency) {
    static const char *const names[] = {
        [NODE_LINEARIZABLE] = "linearizable", [NODE_LEASE] = "lease", [NODE_STALE] = "stale"};
    assert(consistency < sizeof names / sizeof names[0]);
    return names[consistency];
}

/* The ETag is weak, because the index and term in the body may change while the result stays the same. */
static void write_etag(struct sessions_hash hash, char out_etag[QUERY_ETAG_SIZE]) {
    char *digits = stpcpy(out_etag, "W/\"");
    for (int i = 15; i >= 0; i--, hash.high >>= 4, hash.low >>= 4) {
        digits[i] = "0123456789abcdef"[hash.high & 15];
        digits[16 + i] = "0123456789abcdef"[hash.low & 15];
    }
    strcpy(digits + 32, "\"");
}

void query_write_etag(struct json_span bytes, char out_etag[QUERY_ETAG_SIZE]) {
    write_etag(sessions_hash_of_result(bytes), out_etag);
}

/* Returns true if If-None-Match lists this version. */
static bool client_has_version(const struct request *request, const struct query_version *version) {
    return head_has_etag(&request->head, strchr(version->etag, '"'));
}

void query_write_result(struct json_writer *writer, const struct node_query_result *result, bool one_line) {
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "index", result->index);
    json_write_member_uint64(writer, "term", result->term);
    json_write_name(writer, "result");
    (one_line ? json_write_value_one_line : json_write_value)(writer, result->result);
    json_write_object_end(writer);
}

static void respond_not_modified(struct request *request, const struct query_version *version, raft_index index) {
    answer_send(request, &(struct answer){.status = MHD_HTTP_NOT_MODIFIED,
                                          .index = index,
                                          .consistency = query_consistency_name(request->parameters.consistency),
                                          .etag = version->etag});
}

static struct query_version describe_result(const struct request *request, const struct node_query_result *result) {
    (void)request;
    struct query_version version = {0};
    write_etag(result->hash, version.etag);
    return version;
}

/* Responds with 200 and the result. */
static void respond_with_result(struct request *request, const struct node_query_result *result) {
    char etag[QUERY_ETAG_SIZE];
    struct json_writer writer = {0};
    write_etag(result->hash, etag);
    json_writer_reserve(&writer, ANSWER_ENVELOPE_BYTES + result->result.size);
    query_write_result(&writer, result, false);
    answer_written(request,
                   &(struct answer){.status = MHD_HTTP_OK,
                                    .content_type = ANSWER_JSON,
                                    .index = result->index,
                                    .consistency = query_consistency_name(request->parameters.consistency),
                                    .etag = etag},
                   &writer);
}

static const struct query_format result_format = {
    .describe = describe_result, .respond = respond_with_result, .uses_hash = true};

/* -- A single query -- */

static void on_query_done(void *context, const struct node_query_response *response) {
    struct request *request = context;
    if (response->problem.is_deliberate) {
        answer_refusal(request, &(struct message_outcome){.problem = response->problem, .result = response->result});
        return;
    }
    if (response->problem.code != PROBLEM_NONE) {
        redirect_or_problem(request, &response->problem);
        return;
    }
    const struct query_format *format = request->format;
    const struct node_query_result result = {response->index, response->term, response->result,
                                             format->uses_hash ? sessions_hash_of_result(response->result)
                                                               : (struct sessions_hash){0}};
    if (request->route->body == ROUTE_NO_BODY && request->head.if_none_match.count > 0) {
        const struct query_version version = format->describe(request, &result);
        if (!version.missing && client_has_version(request, &version)) {
            respond_not_modified(request, &version, result.index);
            return;
        }
    }
    format->respond(request, &result);
}

static void on_node_idle(void *context, const struct node_query_response *response) {
    struct request *request = context;
    request->revoke = NULL;
    if (!node_is_busy(request->api->node)) { /* Also after a problem: the leader may still run the query. */
        request->route->handle(request);
    } else {
        request->api->http_metrics.queries[http_metrics_outcome(&response->problem, false)]++;
        answer_problem(request, &response->problem);
    }
}

bool query_defer(struct request *request) {
    if (!permission_awaits_machine(request->api, &request->who)) {
        return false;
    }
    request->ticket = node_notify_when_idle(request->api->node, request->parameters.wait, on_node_idle, request);
    request_wait_node(request);
    request->revoke = revocation_abort; /* A watch must not begin with the permissions of an older token file. */
    return true;
}

static bool check_members(const struct request *request, struct json_span query, struct problem *out_problem) {
    struct json_writer why = {0};
    struct operation_reply reply = {.writer = &why};
    if (machine_check_members(request->api->options.machine, query, true, operation_output(&reply)) == MACHINE_DONE) {
        return true;
    }
    problem_set_invalid(out_problem, reply.cause, why.data, why.size);
    json_writer_discard(&why);
    return false;
}

/* Parses `body`. If it is invalid, releases the caller's reference, responds with an error and returns false. */
static bool parse_query(struct request *request, struct buffer *body, const char *source_name,
                        struct json_span *out_query) {
    size_t offset;
    struct problem problem;
    const bool is_json = json_scan(body->data, body->size, out_query, &offset);
    if (is_json && check_members(request, *out_query, &problem)) {
        return true;
    }
    request->api->http_metrics.queries[HTTP_METRICS_INVALID]++;
    if (is_json) {
        buffer_release(body);
        answer_problem(request, &problem);
        return false;
    }
    bool is_batch = request->route->body == ROUTE_QUERY && json_has_second_value(body->data, body->size, offset);
    answer_explain_bad_json(source_name, (struct json_span){body->data, body->size}, offset,
                            is_batch ? ANSWER_BATCH_HINT : "", &problem);
    buffer_release(body);
    answer_problem_with(request, &problem, "offset", offset);
    return false;
}

static struct node_query make_query(const struct request *request, struct buffer *body, struct json_span query) {
    const struct parameters *parameters = &request->parameters;
    return (struct node_query){.body = body,
                               .query = query,
                               .reads_keys = request->route->reads_keys,
                               .consistency = parameters->consistency,
                               .min_index = parameters->min_index};
}

/* Passes the query to the node, and releases the caller's reference to `body`. */
static void start_query(struct request *request, struct buffer *body, struct json_span query) {
    struct problem problem;
    const struct query_format *format = request->format;
    const struct machine_keys key = {
        .extent = format->is_prefix ? MACHINE_PREFIX : MACHINE_KEY, .key = query.data, .key_size = query.size};
    const struct api_read read = {.query = make_query(request, body, format->reads_state ? (struct json_span){0} : query),
                                  .keys = format->reads_state ? &key : NULL,
                                  .metrics = request_is_probe(request) ? SUBMISSION_PROBE : SUBMISSION_COUNTED,
                                  .done = on_query_done,
                                  .context = request};
    if (api_read(api_prepare_submission(request), read, &problem)) {
        request_wait(request, api_cancel_submission, NULL);
        /* With min_index, a client that has lost its role could otherwise read later values. */
        request->revoke = request->route->reads_keys ? revocation_abort : NULL;
    } else {
        answer_problem(request, &problem);
    }
}

void query_handle_post(struct request *request) {
    struct json_span query;
    if (query_defer(request)) {
        return;
    }
    struct buffer *body = request_take_body(request);
    if (parse_query(request, body, "the body", &query)) {
        request->format = &result_format;
        start_query(request, body, query);
    }
}

bool query_read(struct request *request, struct buffer **out_body, struct json_span *out_query) {
    const struct parameters *parameters = &request->parameters;
    if (!parameters->has_query) {
        answer_reject(request, PROBLEM_BAD_REQUEST, "the parameter q must be the query, URL-encoded JSON");
        return false;
    }
    char *text = memory_alloc(parameters->query_size);
    size_t size = target_decode(parameters->query, parameters->query_size, text);
    if (size > request->api->options.limits.query_bytes_max) {
        free(text);
        api_record_limit(request->api, LIMIT_QUERY_BYTES);
        answer_reject(request, PROBLEM_TOO_LARGE, "q has %zu bytes, but at most %zu are allowed here", size,
                      (size_t)request->api->options.limits.query_bytes_max);
        return false;
    }
    *out_body = buffer_take(text, size);
    return parse_query(request, *out_body, "q", out_query);
}

/* -- Long polling: GET with wait= and If-None-Match. Responds when the result differs from the client's, or with 304 when
 * the wait expires. -- */

enum { WAIT_BYTES = 512 /* The memory of a wait and of its watch in the node, without the query. */ };

struct query_wait {
    struct request *request;      /* Borrowed. Its state is this struct. */
    bool known;                   /* A result was read, and the client already has it. */
    struct query_version version; /* The version of the last result. Valid if `known` is set. */
    raft_index index;             /* The index up to which that result is the newest. */
    bool expired;                 /* The wait has expired; the next result ends the request. */
    struct charge charge;
};

/* Frees the wait and its stream slot. A wait needs a slot because it can last as long as a watch. */
static void destroy_wait(struct query_wait *wait) {
    http_release_stream(wait->request->api->http);
    wait->request->state = NULL;
    wait->request->revoke = NULL;
    charge_close(&wait->charge);
    free(wait);
}

static void on_wait_cancel(struct request *request) {
    api_cancel_submission(request);
    destroy_wait(request->state);
}

/* Ends the wait. Resets the request's start time, so that waiting does not count as latency. */
static void end_waiting(struct query_wait *wait) {
    struct request *request = wait->request;
    request->api->http_metrics.queries[HTTP_METRICS_DONE]++;
    request->begun_us = propose_latency_now_us();
    node_cancel(request->api->node, request->submission.ticket);
    destroy_wait(wait);
}

static void end_unchanged(struct query_wait *wait) {
    struct request *request = wait->request;
    const struct query_format *format = request->format;
    const struct query_wait last = *wait;
    end_waiting(wait);
    if (last.version.missing) {
        format->respond(request, &(struct node_query_result){.index = last.index});
    } else {
        respond_not_modified(request, &last.version, last.index);
    }
}

/* Returns true if the client has this result. `If-None-Match: *` matches the first result that is read. */
static bool is_known(const struct query_wait *wait, const struct query_version *version) {
    const struct head_value *listed = &wait->request->head.if_none_match;
    if (listed->size == 1 && listed->text[0] == '*') {
        return !wait->known || strcmp(version->etag, wait->version.etag) == 0;
    }
    return client_has_version(wait->request, version);
}

static bool on_result(void *context, const struct node_query_result *result) {
    struct query_wait *wait = context;
    struct request *request = wait->request;
    const struct query_format *format = request->format;
    const struct query_version version = format->describe(request, result);
    if (!is_known(wait, &version)) {
        end_waiting(wait);
        format->respond(request, result);
        return false;
    }
    wait->known = true;
    wait->version = version;
    wait->index = result->index;
    if (wait->expired) {
        end_unchanged(wait);
        return false;
    }
    return true;
}

static void on_watch_ended(void *context, const struct problem *problem) {
    struct query_wait *wait = context;
    struct request *request = wait->request;
    request->api->http_metrics.queries[http_metrics_outcome(problem, false)]++;
    destroy_wait(wait);
    redirect_or_problem(request, problem);
}

static void on_watch_refused(void *context, const struct message_outcome *refusal) {
    struct query_wait *wait = context;
    struct request *request = wait->request;
    end_waiting(wait);
    answer_refusal(request, refusal);
}

/* Responds with 304 if the last result is still the newest. Otherwise leaves the response to on_result. */
static void on_wait_expired(struct request *request) {
    struct query_wait *wait = request->state;
    raft_index index = node_watch_query_index(request->api->node, request->submission.ticket);
    http_set_no_due(request);
    if (index != 0) {
        wait->index = index;
        end_unchanged(wait);
    } else {
        /* The first read, which has its own timeout, or the repair of a diverged state is in progress. */
        wait->expired = true;
    }
}

static void begin_wait(struct request *request, struct buffer *body, struct json_span query) {
    struct problem problem;
    if (!permission_hold_query(request, query, &problem)) {
        buffer_release(body);
        request_deny(request, &problem);
        return;
    }
    if (!http_reserve_stream(request)) {
        buffer_release(body);
        answer_reject(request, PROBLEM_OVERLOADED, "too many watches are open at once");
        return;
    }
    struct query_wait *wait = memory_zalloc(sizeof *wait);
    wait->request = request;
    wait->charge = charge_open(request->client, CHARGE_WATCH);
    charge_set(&wait->charge, WAIT_BYTES + body->size);
    request_wait(request, on_wait_cancel, wait);
    request_wait_due(request, on_wait_expired);
    request->revoke = revocation_abort;
    http_set_due(request, request->parameters.poll_ms);
    const struct node_query_watcher watcher = {.context = wait,
                                               .client = request->client,
                                               .result = on_result,
                                               .ended = on_watch_ended,
                                               .refused = on_watch_refused};
    const struct api_read read = {.query = make_query(request, body, query),
                                  .metrics = request_is_probe(request) ? SUBMISSION_PROBE : SUBMISSION_COUNTED,
                                  .watcher = &watcher};
    if (!api_read(api_prepare_submission(request), read, &problem)) {
        on_watch_ended(wait, &problem);
    }
}

bool query_waits(const struct request *request) {
    return request->parameters.poll_ms > 0 && request->head.if_none_match.count > 0;
}

void query_run(struct request *request, struct buffer *body, struct json_span query, const struct query_format *format) {
    request->format = format;
    if (query_waits(request)) {
        begin_wait(request, body, query);
    } else {
        start_query(request, body, query);
    }
}

void query_handle_get(struct request *request) {
    struct buffer *body;
    struct json_span query;
    if (!query_defer(request) && query_read(request, &body, &query)) {
        query_run(request, body, query, &result_format);
    }
}
