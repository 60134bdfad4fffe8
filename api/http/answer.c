#include "api/http/answer.h"

#include "api/http/access.h"
#include "api/http/http.h"
#include "api/http/indent.h"
#include "api/http/library.h"
#include "api/http/misdirected.h"
#include "api/http/extension_api.h"

#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/base/text.h"
#include "server/peers/message.h"

#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* The header fields that pages of other origins may read and send. `*` would not cover Authorization. */
#define EXPOSED                                                                                                            \
    "Raft-Cluster, Raft-Node, Raft-Leader, Raft-Term, Raft-Index, Raft-Consistency, Retry-After, Location, Allow, ETag, "  \
    "Content-Disposition, WWW-Authenticate"
#define SENT_BY_PAGES                                                                                                      \
    "Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, Last-Event-ID, Raft-Cluster, Raft-Token, "     \
    "Raft-Retry-Age"

enum { SOURCE_BLOCK_BYTES = 256 * 1024 }; /* Size of one read. Other connections wait while it runs. */
enum { KEPT_BYTES_MAX = 8 * 1024 };       /* A larger response is freed as soon as it is sent. */
enum { CERTIFICATE_MARGIN_MS = 60000 };   /* The default idle timeout, so that no connection outlives its certificate. */

static void add(struct fields *fields, const char *name, const char *value) {
    if (value != NULL) {
        assert(fields->count < FIELDS_MAX);
        fields->names[fields->count] = name;
        fields->values[fields->count++] = value;
    }
}

const char *answer_format_number(uint64_t number, char buffer[FIELD_NUMBER_SIZE]) {
    char *at = buffer + FIELD_NUMBER_SIZE - 1;
    *at = '\0';
    do {
        *--at = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    return at;
}

static void add_number(struct fields *fields, const char *name, uint64_t number) {
    assert(fields->number_count < FIELD_NUMBERS_MAX);
    add(fields, name, answer_format_number(number, fields->numbers[fields->number_count++]));
}

static void add_raft_fields(struct fields *fields, const struct request *request, const struct answer *answer) {
    struct node_brief brief;
    node_brief(request->api->node, &brief);
    add(fields, "Raft-Cluster", brief.cluster_id[0] != '\0' ? brief.cluster_id : NULL);
    add_number(fields, "Raft-Node", brief.id);
    add_number(fields, "Raft-Leader", brief.leader);
    add_number(fields, "Raft-Term", brief.term);
    fields->varying[VARYING_INDEX] = fields->count;
    add_number(fields, "Raft-Index", answer->index != 0 ? answer->index : brief.applied_index);
    add(fields, "Raft-Consistency", answer->consistency);
    add(fields, "Raft-Version", answer->status == 400 ? RAFTD_VERSION : NULL);
}

/* Returns true if the client's certificate is invalid or about to expire. A client presents a renewed certificate
 * only in its next handshake. Peers reconnect every minute by themselves, so only a rejected one must. */
static bool needs_new_handshake(const struct request *request, const struct answer *answer) {
    const struct certificate_identity *certificate = &request->connection->certified;
    if (request->route != NULL && request->route->class == ROUTE_CLASS_PEER) {
        return answer->status == 403 && certificate->presented && !certificate->verified;
    }
    if (!certificate->presented || request->head.authorization.count > 0) {
        return false;
    }
    return !certificate->verified || certificate->expires_ms <= request->api->now_ms + CERTIFICATE_MARGIN_MS;
}

/* Returns true if the next request should go to another node. Behind a TCP balancer, only a new connection does. */
static bool sends_client_away(const struct request *request, const struct answer *answer) {
    const struct api *api = request->api;
    if (api->stopping || (request->route != NULL && request->route->class == ROUTE_CLASS_PEER)) {
        return api->stopping;
    }
    /* The status of a stream or a batch does not show the kind of its errors. */
    const bool is_failed_batch = answer->status == 422 && strcmp(answer->content_type, ANSWER_NDJSON) == 0;
    const bool fails_in_body = request->connection->stream != NULL || is_failed_batch;
    const bool is_served = answer->status < 500 && answer->status != 429 && !fails_in_body;
    const struct node_outage *outage = is_served ? NULL : node_outage(api->node);
    return api->draining || (outage != NULL && outage->cause != NODE_OUTAGE_DISK_LOW && !request->connection->peer);
}

static const char *choose_file_caching(const struct answer *answer) {
    return answer->is_immutable ? "max-age=31536000, immutable" : "no-cache";
}

static void collect(struct fields *fields, const struct request *request, const struct answer *answer) {
    fields->count = 0;
    fields->number_count = 0;
    fields->varying[VARYING_INDEX] = FIELDS_MAX;
    add(fields, "Content-Type", answer->content_type);
    add(fields, "X-Content-Type-Options", "nosniff");
    if (request->v1) {
        add_raft_fields(fields, request, answer);
    }
    add(fields, "Content-Disposition", answer->disposition);
    add(fields, "Grpc-Status", answer->grpc_message != NULL ? "12" : NULL); /* UNIMPLEMENTED: clients do not retry. */
    add(fields, "Grpc-Message", answer->grpc_message);
    add(fields, "Location", answer->location);
    add(fields, "Allow", answer->allow);
    add(fields, "Accept-Encoding", answer->status == 415 && request->head.content_encoding.count > 0 ? "identity" : NULL);
    fields->varying[VARYING_ETAG] = answer->etag != NULL ? fields->count : FIELDS_MAX;
    add(fields, "ETag", answer->etag);
    /* Without this field, caches may keep anything: old results of queries, or a 410 for ever. */
    add(fields, "Cache-Control", answer->policy != NULL ? choose_file_caching(answer) : "no-store");
    add(fields, "Retry-After", answer->retry ? "1" : NULL);
    add(fields, "WWW-Authenticate", answer->status == 401 ? "Bearer realm=\"raftd\"" : NULL);
    if (answer->policy != NULL) {
        add(fields, "Content-Security-Policy", answer->policy);
        add(fields, "X-Frame-Options", "DENY");
        add(fields, "Content-Encoding", answer->is_gzip ? "gzip" : NULL);
        add(fields, "Vary", request->listed_origin ? "Accept-Encoding, Origin" : "Accept-Encoding");
    }
    if (request->listed_origin) {
        add(fields, "Access-Control-Allow-Origin", request->head.origin.text);
        add(fields, "Access-Control-Expose-Headers", EXPOSED);
        add(fields, "Access-Control-Allow-Methods", answer->preflight ? request->allow : NULL);
        add(fields, "Access-Control-Allow-Headers", answer->preflight ? SENT_BY_PAGES : NULL);
        add(fields, "Access-Control-Max-Age", answer->preflight ? "600" : NULL);
        add(fields, "Vary", answer->policy == NULL ? "Origin" : NULL);
    }
    add(fields, "Connection", sends_client_away(request, answer) || needs_new_handshake(request, answer) ? "close" : NULL);
}

static void out_of_memory(void) {
    fatal_message_print("raftd: out of memory for an answer\n");
    abort();
}

struct sending {
    struct answer_source source;
    struct request *request;
};

static ssize_t read_source(void *context, uint64_t position, char *bytes, size_t capacity) {
    const struct sending *sending = context;
    ssize_t size = sending->source.read(sending->source.context, position, bytes, capacity);
    if (size == 0) {
        http_suspend(sending->request);
    }
    return size >= 0 ? size : (ssize_t)MHD_CONTENT_READER_END_WITH_ERROR;
}

static void close_source(void *context) {
    struct sending *sending = context;
    sending->source.close(sending->source.context);
    free(sending);
}

static struct MHD_Response *respond_from(const struct answer_source *source, size_t size, struct request *request) {
    struct sending *sending = memory_alloc(sizeof *sending);
    *sending = (struct sending){*source, request};
    return MHD_create_response_from_callback(size, SOURCE_BLOCK_BYTES, read_source, sending, close_source);
}

/* Returns a response with the fixed body, or with none. A 304 omits Content-Length, since common clients would wait for
 * those bytes. Before 1.0, libmicrohttpd cannot omit it, and sends `size`. That is 0, except for a file that caches may
 * keep: Squid would cut its copy to that length. */
static struct MHD_Response *respond_from_fixed(const struct answer *answer) {
#if MHD_VERSION >= 0x01000000
    if (answer->status == MHD_HTTP_NOT_MODIFIED) {
        return MHD_create_response_empty(MHD_RF_HEAD_ONLY_RESPONSE);
    }
#endif
    /* The library does not write to the body, although its parameter is not const. */
    void *fixed = (void *)(uintptr_t)(answer->fixed_body != NULL ? answer->fixed_body : "");
    return MHD_create_response_from_buffer(answer->size, fixed, MHD_RESPMEM_PERSISTENT);
}

static struct MHD_Response *respond(struct request *request, const struct answer *answer, const struct fields *fields) {
    struct MHD_Response *response;
    if (answer->source != NULL) {
        response = respond_from(answer->source, answer->size, request);
    } else if (answer->body != NULL) {
        response = MHD_create_response_from_buffer(answer->size, answer->body, MHD_RESPMEM_MUST_FREE);
    } else {
        response = respond_from_fixed(answer);
    }
    if (response == NULL) {
        out_of_memory();
    }
    for (size_t i = 0; i < fields->count; i++) {
        if (MHD_add_response_header(response, fields->names[i], fields->values[i]) != MHD_YES) {
            /* Invalid field values were rejected earlier, so only an allocation can have failed. */
            out_of_memory();
        }
    }
    return response;
}

/* Destroys the previous response only now, so that malloc finds its 30 small blocks in its caches. A small node has no
 * memory to spare for that. */
static struct MHD_Response *replace_response(struct request *request, const struct answer *answer,
                                             const struct fields *fields) {
    struct connection *connection = request->connection;
    if (connection->last_response != NULL) {
        MHD_destroy_response(connection->last_response);
    }
    struct MHD_Response *response = respond(request, answer, fields);
    bool is_kept = answer->size <= KEPT_BYTES_MAX && request->api->account.size >= API_AMPLE_BYTES;
    connection->last_response = is_kept ? response : NULL;
    return response;
}

/* Reuses the connection's previous response for writes and peers. */
static struct MHD_Response *respond_cached(struct request *request, const struct answer *answer,
                                           const struct fields *fields) {
    const struct route *route = request->route;
    if (answer->body == NULL || request->connection->stream != NULL || route == NULL) {
        return respond(request, answer, fields);
    }
    if (!route->changing && route->class != ROUTE_CLASS_PEER) {
        return replace_response(request, answer, fields);
    }
    struct response_cache *cache = &request->connection->cached_response;
    struct MHD_Response *response = response_cache_reuse(cache, fields, answer->body, answer->size);
    if (response == NULL) {
        response = replace_response(request, answer, fields);
        response_cache_store(cache, response, fields, answer->body, answer->size);
        if (cache->entry != NULL) { /* The cache has taken over the reference. */
            request->connection->last_response = NULL;
        }
    }
    return response;
}

/* Returns true if the request was meant to change something. If it has no route, its method decides. */
static bool is_changing(const struct request *request) {
    if (request->route != NULL) {
        return request->route->changing;
    }
    static const char *const safe[] = {"GET", "HEAD", "OPTIONS", "TRACE"};
    for (size_t i = 0; request->method != NULL && i < sizeof safe / sizeof safe[0]; i++) {
        if (strcmp(request->method, safe[i]) == 0) {
            return false;
        }
    }
    return request->method != NULL;
}

static bool is_to_peer(const struct request *request) {
    return request->route != NULL && request->route->role == TOKENS_PEER;
}

bool answer_reserve_space(struct request *request, size_t size) {
    bool grows = size > API_SMALL_RESPONSE && size > request->response_charge.bytes && !is_to_peer(request);
    if (grows && !charge_try(&request->response_charge, size)) {
        api_record_limit(request->api, LIMIT_RESPONSE_MEMORY);
        return false;
    }
    return true;
}

void answer_count(const struct request *request, const struct answer *answer) {
    const unsigned status = answer->grpc_message != NULL ? 400 : answer->status;
    const char *code = answer->code;
    uint64_t taken_us = request->begun_us == 0 ? 0 : propose_latency_now_us() - request->begun_us;
    enum route_class class = request->route == NULL ? ROUTE_CLASS_NONE : request->route->class;
    http_metrics_count_response(&request->api->http_metrics, class, status, taken_us);
    /* /v1/kv is an unknown path for most state machines. The leader counts a redirected request. */
    const bool is_unknown = request->route == NULL || (code != NULL && strcmp(code, problem_name(PROBLEM_NOT_FOUND)) == 0);
    if (!is_unknown && !request_is_probe(request) && status != 307) {
        const bool has_token = request->head.authorization.count > 0;
        api_count_request(request->api, class,
                          answer->is_refusal ? PROBLEM_NONE : clients_classify(code, status, has_token));
    }
}

void answer_send(struct request *request, const struct answer *answer) {
    assert(request->stage != REQUEST_NONE && request->stage != REQUEST_RESPONDED);
    if (answer->body != NULL && !is_changing(request) && !answer_reserve_space(request, answer->size)) {
        free(answer->body);
        answer_reject(request, PROBLEM_OVERLOADED, "too many large responses are waiting to be read; try again soon");
        return;
    }
    if (answer->body != NULL && !is_to_peer(request)) {
        charge_set(&request->response_charge, answer->size);
    }
    throttle_leave(&request->api->throttle, &request->throttled);
    struct fields fields;
    answer_count(request, answer);
    auditing_record_response(request, answer);
    collect(&fields, request, answer);
    bool waiting = request->stage == REQUEST_WAITING;
    const struct connection_transport *transport = request->connection->transport;
    if (request->stage == REQUEST_BODY && transport == NULL) {
        library_write_past(request->connection, answer, &fields);
        return;
    }
    request->stage = REQUEST_RESPONDED;
    request->cancel = NULL;
    if (answer->source == NULL && request->connection->stream == NULL) { /* The response is complete. */
        request->revoke = NULL;
    }
    if (transport != NULL) {
        connections_set_deadline_bytes(request->connection, answer->size);
        transport->respond(transport->context, request, answer, &fields);
        return;
    }
    http_queue(request, answer->status, respond_cached(request, answer, &fields), answer->size, waiting);
}

const char *answer_choose_stream_type(const struct request *request) {
    bool may_compare = request->head.accept.count == 0;
    for (struct head_value rest = request->head.accept; rest.size > 0 && !may_compare;) {
        const struct head_value range = head_take_item(&rest, ',');
        may_compare = head_equals(&range, "text/event-stream");
    }
    struct head_value agent = {0};
    agent.text = http_field(request, "User-Agent", &agent.size);
    const bool needs_charset = head_has_prefix(&agent, "python-requests/");
    return may_compare && !needs_charset ? "text/event-stream" : "text/event-stream; charset=utf-8";
}

void answer_written(struct request *request, const struct answer *answer, struct json_writer *writer) {
    struct answer whole = *answer;
    if (request->parameters.pretty && !request->refused && strcmp(answer->content_type, ANSWER_JSON) == 0) {
        indent_json(writer);
    }
    if ((request->v1 || (request->other_api == NULL && !is_to_peer(request))) &&
        (strcmp(answer->content_type, ANSWER_JSON) == 0 || strcmp(answer->content_type, ANSWER_PROBLEM) == 0)) {
        json_write_bytes(writer, "\n", 1);
    }
    whole.body = json_writer_take(writer, &whole.size);
    answer_send(request, &whole);
}

/* Writes the members of a problem. A denial has the code `forbidden` for any token, so one more member names this kind. */
static void write_problem(const struct request *request, const struct problem *problem, unsigned status,
                          struct json_writer *writer) {
    message_problem_write(problem, status, is_changing(request), writer);
    if (access_find_denial(problem) != NULL && prefixes_are_operations(request->who.prefixes)) {
        json_write_member_text(writer, "reason", "limited_to_operations");
    }
}

void answer_problem_body(const struct request *request, const struct problem *problem, unsigned status, const char *member,
                         uint64_t number, struct json_writer *writer) {
    json_write_object_begin(writer);
    write_problem(request, problem, status, writer);
    if (member != NULL) {
        json_write_member_uint64(writer, member, number);
    }
    json_write_object_end(writer);
}

bool answer_retry(enum problem_code code) {
    return code == PROBLEM_OVERLOADED || code == PROBLEM_NO_LEADER;
}

static struct answer describe_problem(const struct request *request, const struct problem *problem) {
    return (struct answer){
        .status = problem_choose_status(problem, is_changing(request)),
        .content_type = ANSWER_PROBLEM,
        .code = problem_name(problem->code),
        .audit_detail = access_find_denial(problem),
        .retry = answer_retry(problem->code),
        .is_refusal = problem->is_deliberate,
        .allow = request->allow[0] != '\0' && problem->code == PROBLEM_METHOD_NOT_ALLOWED ? request->allow : NULL,
    };
}

void answer_problem_at(struct request *request, const struct problem *problem, raft_index index, const char *consistency) {
    struct answer answer = describe_problem(request, problem);
    struct json_writer writer = {0};
    answer.index = index;
    answer.consistency = consistency;
    answer_problem_body(request, problem, answer.status, NULL, 0, &writer);
    answer_written(request, &answer, &writer);
}

void answer_refusal_body(struct request *request, struct message_outcome outcome, struct json_writer *writer) {
    outcome.problem = access_restate_problem(request->api->options.users, &request->who, &outcome.problem);
    outcome.omitted |= !answer_reserve_space(request, outcome.result.size + API_LINE_BYTES);
    json_write_object_begin(writer);
    write_problem(request, &outcome.problem, problem_choose_status(&outcome.problem, is_changing(request)), writer);
    message_refusal_write(&outcome, writer);
    json_write_object_end(writer);
}

void answer_refusal(struct request *request, const struct message_outcome *outcome) {
    struct answer answer = describe_problem(request, &outcome->problem);
    struct json_writer writer = {0};
    answer.index = outcome->id.index;
    answer_refusal_body(request, *outcome, &writer);
    answer_written(request, &answer, &writer);
}

void answer_problem_with(struct request *request, const struct problem *problem, const char *member, uint64_t number) {
    api_record_limit_of_problem(request->api, problem);
    if (misdirected_is_grpc(request) && misdirected_reads_status(request)) {
        answer_send(request,
                    &(struct answer){.status = 200, .content_type = "application/grpc", .grpc_message = MISDIRECTED_GRPC});
        return;
    }
    if (request->other_api != NULL) {
        request->other_api->respond_problem(request, problem);
        return;
    }
    struct json_writer writer = {0};
    const struct problem restated = access_restate_problem(request->api->options.users, &request->who, problem);
    const struct answer answer = describe_problem(request, &restated);
    answer_problem_body(request, &restated, answer.status, member, number, &writer);
    answer_written(request, &answer, &writer);
}

void answer_problem(struct request *request, const struct problem *problem) {
    answer_problem_with(request, problem, NULL, 0);
}

void answer_reject(struct request *request, enum problem_code code, const char *format, ...) {
    struct problem problem;
    va_list arguments;
    va_start(arguments, format);
    problem_set_va(&problem, code, false, format, arguments);
    va_end(arguments);
    answer_problem(request, &problem);
}

/* Returns advice if a text that stops being JSON at `offset` resembles a form, or else "". */
static const char *explain_form(struct json_span text, size_t offset) {
    if (text.size > 2 && memcmp(text.data, "--", 2) == 0) {
        return "; send a file as the whole body, not in a form: curl --data-binary @FILE, not -F";
    }
    if (offset == 0 && text.size > 0 && memchr(text.data, '=', text.size) != NULL &&
        text_is_visible(text.data, text.size)) {
        return "; if it is a form, encode the object as JSON instead: json= in Python, ConvertTo-Json in PowerShell";
    }
    return "";
}

void answer_explain_bad_json(const char *subject, struct json_span text, size_t offset, const char *hint,
                             struct problem *out_problem) {
    problem_set(out_problem, PROBLEM_BAD_JSON, false, "%s stops being JSON at byte %zu%s%s", subject, offset,
                json_reason(text.data, text.size, offset), hint[0] != '\0' ? hint : explain_form(text, offset));
    out_problem->cause.limit = json_is_too_deep(text.data, text.size, offset) ? LIMIT_JSON_DEPTH : LIMIT_NONE;
}

void answer_describe_bad_json(const char *body, size_t size, size_t offset, struct problem *out_problem) {
    const char *hint = json_has_second_value(body, size, offset) ? ANSWER_BATCH_HINT : "";
    answer_explain_bad_json("the body", (struct json_span){body, size}, offset, hint, out_problem);
}

void answer_bad_json(struct request *request, const char *body, size_t size, size_t offset) {
    struct problem problem;
    answer_describe_bad_json(body, size, offset, &problem);
    answer_problem_with(request, &problem, "offset", offset);
}
