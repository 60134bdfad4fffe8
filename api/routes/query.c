#include "api/routes/query.h"

#include "api/http/answer.h"
#include "api/http/http.h"
#include "api/http/revocation.h"
#include "api/routes/redirect.h"

#include "server/base/memory.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* -- The answer: 200 with the result and its ETag, or 304. -- */

/* Weak, since index and term beside the result may have changed. */
enum { ETAG_SIZE = sizeof "W/\"0123456789abcdef0123456789abcdef\"" };

const char *query_consistency_name(enum node_consistency consistency) {
    switch (consistency) {
    case NODE_LINEARIZABLE:
        return "linearizable";
    case NODE_LEASE:
        return "lease";
    case NODE_STALE:
        return "stale";
    }
    assert(false);
    return "";
}

static void write_etag(struct sessions_hash hash, char out_etag[ETAG_SIZE]) {
    snprintf(out_etag, ETAG_SIZE, "W/\"%016" PRIx64 "%016" PRIx64 "\"", hash.high, hash.low);
}

/* If-None-Match lists the result with this hash. */
static bool has_result(const struct request *request, struct sessions_hash hash) {
    char etag[ETAG_SIZE];
    write_etag(hash, etag);
    return head_has_etag(&request->head, etag + strlen("W/"));
}

static void write_result(struct json_writer *writer, const struct node_query_result *result, struct json_span value) {
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "index", result->index);
    json_write_member_uint64(writer, "term", result->term);
    json_write_name(writer, "result");
    json_write_value(writer, value);
    json_write_object_end(writer);
}

static ssize_t read_nothing(void *context, uint64_t offset, char *bytes, size_t capacity) {
    (void)context;
    (void)offset;
    (void)bytes;
    (void)capacity;
    return ANSWER_SOURCE_FAILED;
}

static void close_nothing(void *context) {
    (void)context;
}

/* 304: the client has it. Of the result only the size is looked at. */
static void answer_unchanged(struct request *request, const struct node_query_result *result) {
    static const struct answer_source none = {.read = read_nothing, .close = close_nothing};
    static const struct json_span null = {"null", 4};
    char etag[ETAG_SIZE];
    struct json_writer writer = {0};
    write_etag(result->hash, etag);
    write_result(&writer, result, null);
    answer_send(request, &(struct answer){.status = MHD_HTTP_NOT_MODIFIED,
                                          .source = &none, /* A 304 tells the length of what it does not send. */
                                          .size = writer.size - null.size + result->result.size,
                                          .index = result->index,
                                          .consistency = query_consistency_name(request->parameters.consistency),
                                          .etag = etag});
    json_writer_discard(&writer);
}

/* 200 with the result. */
static void answer_result(struct request *request, const struct node_query_result *result) {
    char etag[ETAG_SIZE];
    struct json_writer writer = {0};
    write_etag(result->hash, etag);
    write_result(&writer, result, result->result);
    answer_written(request,
                   &(struct answer){.status = MHD_HTTP_OK,
                                    .content_type = ANSWER_JSON,
                                    .index = result->index,
                                    .consistency = query_consistency_name(request->parameters.consistency),
                                    .etag = etag},
                   &writer);
}

/* -- One query -- */

static void count(struct request *request, enum http_metrics_outcome outcome) {
    request->api->http_metrics.queries[outcome]++;
}

static void undo(struct request *request) {
    count(request, HTTP_METRICS_GONE);
    node_cancel(request->api->node, request->ticket);
}

static void done(void *context, const struct node_query_answer *answer) {
    struct request *request = context;
    count(request, http_metrics_outcome(&answer->problem, false));
    if (answer->problem.code != PROBLEM_NONE) {
        redirect_or_problem(request, &answer->problem);
        return;
    }
    histogram_add(&request->api->http_metrics.query[request->parameters.consistency],
                  propose_latency_now_us() - request->begun_us);
    const struct node_query_result result = {answer->index, answer->term, answer->result,
                                             sessions_hash_of_result(answer->result)};
    bool conditional = request->route->body == ROUTE_NO_BODY && request->head.if_none_match.count > 0;
    if (conditional && has_result(request, result.hash)) {
        answer_unchanged(request, &result);
    } else {
        answer_result(request, &result);
    }
}

/* Takes one reference of `body` over, and drops it where this is no JSON: then the request is answered. */
static bool scan(struct request *request, struct buffer *body, const char *what, struct json_span *out_query) {
    size_t offset;
    if (json_scan(body->data, body->size, out_query, &offset)) {
        return true;
    }
    struct problem problem;
    count(request, HTTP_METRICS_INVALID);
    problem_set(&problem, PROBLEM_BAD_JSON, false, "%s stops being JSON at byte %zu%s", what, offset,
                json_reason(body->data, body->size, offset));
    buffer_release(body);
    answer_problem_with(request, &problem, "offset", offset);
    return false;
}

static struct node_query query_of(const struct request *request, struct buffer *body, struct json_span query) {
    const struct parameters *parameters = &request->parameters;
    return (struct node_query){.body = body,
                               .query = query,
                               .consistency = parameters->consistency,
                               .min_index = parameters->min_index,
                               .wait = parameters->wait};
}

/* Takes one reference of `body` over. */
static void ask(struct request *request, struct buffer *body, struct json_span query) {
    const struct node_query wanted = query_of(request, body, query);
    request_wait(request, undo, NULL);
    request->ticket = node_query(request->api->node, &wanted, done, request);
    buffer_release(body);
}

void query_handle_post(struct request *request) {
    struct json_span query;
    struct problem problem;
    if (target_has(&request->target, "wait")) { /* There are no conditional requests with a body. */
        problem_set(&problem, PROBLEM_BAD_REQUEST, false, "the parameter wait works only with GET /v1/query?q=");
        answer_problem(request, &problem);
        return;
    }
    struct buffer *body = request_take_body(request);
    if (scan(request, body, "the body", &query)) {
        ask(request, body, query);
    }
}

bool query_read(struct request *request, struct buffer **out_body, struct json_span *out_query) {
    const struct parameters *parameters = &request->parameters;
    struct problem problem;
    if (!parameters->has_query) {
        problem_set(&problem, PROBLEM_BAD_REQUEST, false, "the parameter q must be the query, URL-encoded JSON");
        answer_problem(request, &problem);
        return false;
    }
    char *text = memory_alloc(parameters->query_size);
    size_t size = target_decode(parameters->query, parameters->query_size, text);
    if (size > request->api->options.query_bytes_max) {
        free(text);
        problem_set(&problem, PROBLEM_TOO_LARGE, false, "q has %zu bytes, but at most %zu are allowed here", size,
                    request->api->options.query_bytes_max);
        answer_problem(request, &problem);
        return false;
    }
    *out_body = buffer_take(text, size);
    return scan(request, *out_body, "q", out_query);
}

/* -- GET with wait= and If-None-Match: the answer comes when the result is another one than the client has, or with 304
 * when the time is over. -- */

struct query_wait {
    struct request *request;       /* Borrowed; it holds this as its state. */
    bool known;                    /* The result has been read, and the client has it: */
    struct node_query_result last; /* this one, without its bytes. */
    bool over;                     /* The time is; the answer waits for the first result. */
};

/* Everybody gets a place: a wait lasts as long as some watches do. */
static void forget(struct query_wait *wait) {
    http_release_stream(wait->request->api->http);
    wait->request->state = NULL;
    wait->request->revoke = NULL;
    free(wait);
}

static void undo_wait(struct request *request) {
    count(request, HTTP_METRICS_GONE);
    node_cancel(request->api->node, request->ticket);
    forget(request->state);
}

/* What the request waited for is no part of what its answer took. */
static void end_waiting(struct query_wait *wait) {
    struct request *request = wait->request;
    count(request, HTTP_METRICS_DONE);
    request->begun_us = propose_latency_now_us();
    node_cancel(request->api->node, request->ticket);
    forget(wait);
}

static void end_unchanged(struct query_wait *wait) {
    struct request *request = wait->request;
    const struct node_query_result last = wait->last;
    end_waiting(wait);
    answer_unchanged(request, &last);
}

/* `If-None-Match: *` stands for what there is when the request comes. */
static bool is_known(const struct query_wait *wait, struct sessions_hash hash) {
    const struct head_value *listed = &wait->request->head.if_none_match;
    if (listed->size == 1 && listed->text[0] == '*') {
        return !wait->known || sessions_hash_equal(hash, wait->last.hash);
    }
    return has_result(wait->request, hash);
}

static bool result(void *context, const struct node_query_result *told) {
    struct query_wait *wait = context;
    struct request *request = wait->request;
    if (!is_known(wait, told->hash)) {
        end_waiting(wait);
        answer_result(request, told);
        return false;
    }
    wait->known = true;
    wait->last = *told;
    wait->last.result.data = NULL;
    if (wait->over) {
        end_unchanged(wait);
        return false;
    }
    return true;
}

static void ended(void *context, const struct problem *problem) {
    struct query_wait *wait = context;
    struct request *request = wait->request;
    count(request, http_metrics_outcome(problem, false));
    forget(wait);
    redirect_or_problem(request, problem);
}

/* The time is over. */
static void due(struct request *request) {
    struct query_wait *wait = request->state;
    raft_index index = node_watch_query_index(request->api->node, request->ticket);
    http_set_no_due(request);
    if (index != 0) {
        wait->last.index = index;
        end_unchanged(wait);
    } else {
        wait->over = true; /* The read's own time goes on, or a state that differed is being repaired. */
    }
}

static void begin_wait(struct request *request, struct buffer *body, struct json_span query) {
    if (!http_reserve_stream(request->api->http)) {
        struct problem problem;
        buffer_release(body);
        problem_set(&problem, PROBLEM_OVERLOADED, false, "too many watches are open at once");
        answer_problem(request, &problem);
        return;
    }
    struct query_wait *wait = memory_zalloc(sizeof *wait);
    wait->request = request;
    request_wait(request, undo_wait, wait);
    request_wait_due(request, due);
    request->revoke = revocation_abort;
    http_set_due(request, request->parameters.poll_ms);
    const struct node_query wanted = query_of(request, body, query);
    const struct node_query_watcher watcher = {.context = wait, .result = result, .ended = ended};
    request->ticket = node_watch_query(request->api->node, &wanted, NULL, &watcher);
    buffer_release(body);
}

void query_handle_get(struct request *request) {
    struct buffer *body;
    struct json_span query;
    if (!query_read(request, &body, &query)) {
        return;
    }
    if (request->parameters.poll_ms > 0 && request->head.if_none_match.count > 0) {
        begin_wait(request, body, query);
    } else {
        ask(request, body, query);
    }
}
