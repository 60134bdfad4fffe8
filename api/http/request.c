#include "api/http/request.h"

#include "api/http/access.h"
#include "api/http/answer.h"
#include "api/http/body_members.h"
#include "api/http/connections.h"
#include "api/http/header_limit.h"
#include "api/http/http.h"
#include "api/http/misdirected.h"
#include "api/http/parameters.h"
#include "api/http/request_body.h"
#include "api/http/extension_api.h"
#include "api/http/user_access.h"
#include "api/http/write_fields.h"

#include "server/base/memory.h"
#include "server/base/text_encoding.h"
#include "server/machine/traits.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A larger buffer for the target is not kept for the next request. */
enum { TEXT_KEPT_MAX = 2048 };

void request_target(struct request *request, const char *raw) {
    assert(request->stage == REQUEST_NONE);
    size_t size = strlen(raw);
    size_t needed = 2 * size + 2;
    if (needed > request->text_capacity) {
        free(request->text);
        request->text = memory_alloc(needed);
        request->text_capacity = needed;
    }
    memcpy(request->text, raw, size + 1);
    request->target_end = raw + size;
    request->begun_us = 0;
    request->stage = REQUEST_TARGET;
}

/* Marks the request as rejected. Only the first reason is kept. */
static void refuse(struct request *request, enum problem_code code, const char *detail) {
    if (!request->refused) {
        request->refused = true;
        problem_set(&request->problem, code, false, "%s", detail);
    }
}

static void judge_target(struct request *request, bool complete) {
    size_t size = strlen(request->text);
    bool whole = target_parse(request->text, size, request->text + size + 1, &request->target) && complete;
    const struct target *target = &request->target;
    request->v1 = route_is_v1(target->path, target->path_size);
    request->allow[0] = '\0';
    const struct extension_api *other_api = request->api->options.extension_api;
    request->other_api = other_api != NULL && other_api->owns(target->path, target->path_size) ? other_api : NULL;
    const struct route *(*find)(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]) =
        request->other_api != NULL ? other_api->find : request->api->find_route;
    const char *wrong_port = ports_check_path(request->connection->listener, target->path, target->path_size);
    if (wrong_port != NULL) {
        request->other_api = NULL;
        refuse(request, PROBLEM_NOT_FOUND, wrong_port);
    }
    bool is_unknown =
        wrong_port != NULL || (target->encoded_slash && !route_has_key(target->raw_path, target->raw_path_size));
    request->route = is_unknown ? NULL : find(request->method, target->path, target->path_size, request->allow);
    if (!whole) {
        refuse(request, PROBLEM_BAD_REQUEST,
               "the URL has a percent sign without two hexadecimal digits, or a byte that is not "
               "allowed (%00, spaces, control bytes)");
    }
}

/* Returns true for etcd's Authenticate, which has the token in its body, and returns nothing without a valid one. */
static bool is_login(const struct request *request) {
    static const char name[] = "/auth/authenticate";
    return request->api->options.tokens != NULL && request->other_api != NULL && request->route != NULL &&
           memmem(request->target.path, request->target.path_size, name, strlen(name)) != NULL;
}

static void reject_host(struct request *request) {
    char detail[PROBLEM_DETAIL_SIZE];
    snprintf(detail, sizeof detail, "the Host of this request is not allowed on this node; add it %s%s",
             request->api->guard.has_separate_ports ? "to RAFTD_ALLOW_HOST" : "with --allow-host",
             request->api->options.tokens != NULL ? ", or send a valid token" : "");
    refuse(request, PROBLEM_WRONG_HOST, detail);
}

static void judge_sender(struct request *request) {
    struct guard own = request->api->guard;
    own.tls = http_is_secured(request);
    const struct guard *guard = &own;
    const struct head *head = &request->head;
    const struct target *target = &request->target;
    /* A request that may be without Host is HTTP/1.0, which no browser speaks. */
    bool host = head->host.count == 0 || guard_host_allowed(guard, head->host.text, head->host.size);
    if (target->authority != NULL) {
        host = host && guard_host_allowed(guard, target->authority, target->authority_size);
    }
    const struct route *checking = request->connection->listener != LISTENER_METRICS ? request->route : nullptr;
    host = host || access_has_valid_token(&request->api->credentials, checking, &head->authorization);
    bool any_host = request->api->options.allows_any_host && !guard_is_from_browser(head, request->other_api == NULL);
    if (!host && !any_host && !route_takes_any_host(target->path, target->path_size) && !is_login(request)) {
        reject_host(request);
    }
    /* Peers may use any name for this node. But a page that has pointed its own name here (DNS rebinding) sends no Origin
     * with a GET, and over http no Sec-Fetch-Site either. */
    if (!host && request->route != NULL && request->route->role == TOKENS_PEER && head->accept_language.count > 0) {
        refuse(request, PROBLEM_FORBIDDEN, "only other nodes may use this path with an unknown Host");
    }
    enum guard_origin origin = guard_origin(guard, head, host);
    if (origin == GUARD_FOREIGN && route_is_health(target->path, target->path_size) && guard_knows_page(guard, head)) {
        origin = GUARD_LISTED; /* The page of a failed node probes the others to find one that runs. */
    }
    request->listed_origin = origin == GUARD_LISTED;
    if (origin == GUARD_FOREIGN) {
        refuse(request, PROBLEM_FORBIDDEN,
               own.has_separate_ports ? "pages of this Origin may not use this node; --cors allows one"
                                      : "pages of this Origin may not use this node; --allow-origin allows one");
    }
}

/* Checks Raft-Cluster. A session's number is valid only in its own cluster: a restored or recovered one reuses it. */
static void judge_cluster(struct request *request) {
    const struct head_value *meant = &request->head.cluster;
    struct node_brief brief;
    if (meant->count == 0 || !(request->v1 || write_fields_apply(request))) {
        return;
    }
    node_brief(request->api->node, &brief);
    if (brief.cluster_id[0] == '\0') { /* It could get into another one while the request waits. */
        refuse(request, PROBLEM_NOT_READY, "the header Raft-Cluster names a cluster, but this node is not in one yet");
    } else if (meant->count > 1 || strlen(brief.cluster_id) != meant->size ||
               memcmp(brief.cluster_id, meant->text, meant->size) != 0) {
        refuse(request, PROBLEM_WRONG_CLUSTER, "the header Raft-Cluster names a cluster other than this node's");
    }
}

/* After any 401, a browser forgets the password of the proxy in front, and prompts for it again. */
static void keep_browser_password(struct request *request) {
    if (request->refused && request->problem.code == PROBLEM_UNAUTHORIZED && request->head.has_browser_password) {
        request->problem.code = PROBLEM_FORBIDDEN;
    }
}

static void judge_access(struct request *request) {
    const struct route *route = request->route;
    if (request->refused || route == NULL || request->connection->listener == LISTENER_METRICS) {
        return;
    }
    const struct tokens *tokens = request->api->options.tokens;
    bool by_certificate = tokens != NULL && route->role != TOKENS_NO_ROLE && request->head.authorization.count == 0;
    const struct certificate_identity *certified = by_certificate ? http_certified(request) : NULL;
    if (!access_check(&request->api->credentials, certified, &request->connection->last_token, route, &request->head,
                      &request->who, &request->problem) ||
        (route->role == TOKENS_PEER && !access_check_node(request, NULL, &request->problem))) {
        request->refused = !request->who.must_catch_up;
    }
    keep_browser_password(request);
    if (request->who.certificate_rejected) {
        access_log_certificate(request->api, request->connection->descriptor, certified,
                               access_certificate_reason(certified));
    }
    if (request->who.missing) {
        auditing_count_missing_token(request->api, request->connection->descriptor, route->method, route->path);
    }
}

struct user_request request_describe_user(struct request *request) {
    const bool by_certificate = user_access_needs_certificate(request->api) && !request->who.has_token;
    return (struct user_request){request->api, request->route, by_certificate ? http_certified(request) : NULL,
                                 &request->who};
}

/* Handles a request that was complete before its wait for a read index has ended. */
static void resume_request(struct request *request) {
    if (request->stage == REQUEST_WAITING && !request->gone) {
        request->stage = REQUEST_BODY;
        request_handle(request);
        if (request->stage != REQUEST_WAITING) {
            http_resume(request);
        }
    }
}

static void on_tokens_current(void *context, bool is_current) {
    struct request *request = context;
    const struct certificate_identity *certificate = request->who.has_token ? nullptr : http_certified(request);
    struct problem problem;
    if (!access_conclude(&request->api->credentials, certificate, request->route, is_current, &request->who, &problem)) {
        request->refused = true;
        request->problem = problem;
        keep_browser_password(request);
        request_body_drop(request);
    }
    resume_request(request);
}

static void on_users_current(void *context, const struct node_query_response *response) {
    struct request *request = context;
    const struct user_request user = request_describe_user(request);
    struct problem problem;
    request->access_ticket = 0;
    if (!user_access_conclude(&user, &response->problem, &problem)) {
        request->refused = true;
        request->problem = problem;
        keep_browser_password(request);
    }
    resume_request(request);
}

/* The wait for a read index begins before the body arrives, so that a client without a login cannot keep a large one here.
 */
static void check_user(struct request *request) {
    if (request->api->options.users == NULL || request->route == NULL || request->route->role == TOKENS_PEER ||
        request->refused) {
        return;
    }
    const struct user_request user = request_describe_user(request);
    const struct node_wait wait = request->parameters.wait;
    const bool forwards = (request->route->parameters & PARAMETER_FORWARD) != 0 && wait.forward;
    const uint32_t wait_ms = user_access_begin(&user, &request->head, forwards ? wait.timeout_ms : 0);
    if (wait_ms > 0) {
        request->access_ticket = node_notify_when_current(request->api->node, wait_ms, on_users_current, request);
    }
}

void request_deny(struct request *request, const struct problem *problem) {
    if (!request->who.is_user || request->who.basis == ACCESS_CONFIRMED) {
        answer_problem(request, problem);
    } else if (request->who.basis == ACCESS_UNCONFIRMED) {
        answer_reject(request, PROBLEM_TIMEOUT, "the leader did not confirm the user's permissions in time");
    } else {
        request->access_ticket =
            node_notify_when_current(request->api->node, USER_ACCESS_WAIT_MS, on_users_current, request);
        request_wait(request, NULL, NULL);
    }
}

/* Sets the request's path_id from the number or the member's name in its path, or else rejects the request. */
static bool read_path_id(struct request *request) {
    const struct target *target = &request->target;
    const struct json_span name = route_find_name(request->route, target->path, target->path_size);
    if (name.size > 0) {
        request->path_id = members_resolve_name(node_members(request->api->node), name.data, name.size);
        if (request->path_id == 0) {
            refuse(request, PROBLEM_NOT_FOUND, "no member has this name; GET /v1/members lists the members with their IDs");
        }
    } else if (!route_read_id(request->route, target->path, target->path_size, &request->path_id)) {
        refuse(request, PROBLEM_BAD_REQUEST, "the number in the path must be from 1 to 9007199254740991");
    }
    return !request->refused;
}

static const char *explain_wrong_method(const struct request *request) {
    if (!route_has_key(request->target.path, request->target.path_size)) {
        return "this path does not support this method; the header Allow lists those that it does";
    }
    return machine_traits_of(request->api->options.machine)->is_service
               ? "only a service's own commands change its keys; send one to /v1/propose, or with raftctl propose"
               : "this path does not support this method; to write, use PUT: curl -X PUT -d VALUE, or curl -T FILE";
}

static void judge_route(struct request *request) {
    request->preflight = !request->refused && request->route == NULL && request->allow[0] != '\0' &&
                         request->listed_origin && request->head.preflight_method.count > 0 &&
                         strcmp(request->method, "OPTIONS") == 0;
    if (request->refused || request->preflight) {
        return;
    }
    if (request->route == NULL) {
        if (request->allow[0] != '\0') {
            refuse(request, PROBLEM_METHOD_NOT_ALLOWED, explain_wrong_method(request));
        } else if (route_is_below_tokens(request->target.path, request->target.path_size)) {
            refuse(request, PROBLEM_NOT_FOUND, "a token's ID has 12 hexadecimal digits; GET /v1/tokens lists the IDs");
        } else {
            refuse(request, PROBLEM_NOT_FOUND, misdirected_explain_unknown_path(request));
        }
        return;
    }
    if (!read_path_id(request) ||
        !parameters_parse(&request->target, request->route->parameters, &request->parameters, &request->problem) ||
        !parameters_check_unknown(request, &request->problem) || !once_check(request, &request->problem)) {
        request->refused = true;
    }
}

static size_t body_limit(const struct request *request) {
    const struct api_options *options = &request->api->options;
    if (request->route == NULL) {
        return API_DROPPED_BODY_MAX;
    }
    switch (request->route->body) {
    case ROUTE_COMMAND:
        return head_is_ndjson(&request->head) ? options->limits.ndjson_bytes_max : options->limits.command_bytes_max;
    case ROUTE_MESSAGE:
        return request->route->role == TOKENS_NO_ROLE ? API_ANONYMOUS_BODY_MAX : options->limits.command_bytes_max;
    case ROUTE_QUERY:
    case ROUTE_WISH:
        return options->limits.query_bytes_max;
    case ROUTE_PEER:
        return options->peer_bytes_max;
    case ROUTE_CHUNK:
        return MESSAGE_CHUNK_BYTES_MAX;
    case ROUTE_NO_BODY:
    case ROUTE_UNUSED:
        break;
    }
    return API_DROPPED_BODY_MAX;
}

/* Returns the limit that body_limit stands for, or LIMIT_NONE if the body is a peer's, or is not used. */
static enum limit name_body_limit(const struct request *request) {
    enum route_body body = request->route != NULL && !request->refused ? request->route->body : ROUTE_NO_BODY;
    return body == ROUTE_COMMAND   ? (head_is_ndjson(&request->head) ? LIMIT_NDJSON_BYTES : LIMIT_COMMAND_BYTES)
           : body == ROUTE_MESSAGE ? (request->route->role == TOKENS_NO_ROLE ? LIMIT_ANONYMOUS_BYTES : LIMIT_COMMAND_BYTES)
           : body == ROUTE_QUERY || body == ROUTE_WISH ? LIMIT_QUERY_BYTES
                                                       : LIMIT_NONE;
}

/* Returns the limit for the body of a possible retry, which a node with a higher limit may have applied. propose_command
 * rejects the command if it is new. Escapes can make a command six times as large as its body. */
static size_t raise_limit_for_retry(const struct request *request, size_t limit) {
    size_t raised = request->api->options.limits.ndjson_bytes_max / 8;
    bool may_be_retry = !request->body.drop && request->route->body != ROUTE_NO_BODY &&
                        (request->route->parameters & PARAMETER_SESSION) != 0 &&
                        (request->parameters.session != 0 || request->head.idempotency_key.count > 0);
    return may_be_retry && raised > limit && request->head.body_bytes <= raised ? raised : limit;
}

/* Returns true if the body is not even checked. Below /v1, check_unused_body rejects one that has contents. */
static bool skips_body(const struct request *request) {
    const bool has_body = request->head.body_bytes > 0 || request->head.chunked;
    return request->route->body == ROUTE_NO_BODY && !(has_body && request->v1);
}

static void judge_body(struct request *request) {
    struct request_body *body = &request->body;
    body->drop = request->refused || request->preflight || skips_body(request);
    body->limit = raise_limit_for_retry(request, body_limit(request));
    if (request->head.body_bytes > body->limit && !request->refused) {
        bool is_command = request->route != NULL && request->route->body == ROUTE_COMMAND;
        api_record_limit(request->api, name_body_limit(request));
        request->refused = true;
        problem_set(&request->problem, PROBLEM_TOO_LARGE, false,
                    "the body has %llu bytes, but at most %zu are allowed here%s",
                    (unsigned long long)request->head.body_bytes, body->limit,
                    is_command && !head_is_ndjson(&request->head) ? ANSWER_BATCH_HINT : "");
        return;
    }
    const struct problem *overload = body->drop ? NULL : request_body_check_capacity(request);
    if (overload != NULL) {
        request->refused = true;
        request->problem = *overload;
    }
}

/* Returns true if a rejection can wait until the body is read. An early response ends the connection, because the library
 * cannot skip a body afterwards. So a small body is read anyway, to keep the connection. */
static bool can_wait(const struct request *request) {
    const struct head *head = &request->head;
    return request->problem.code != PROBLEM_TOO_LARGE && !head->chunked && head->body_bytes <= API_DROPPED_BODY_MAX &&
           (head->body_bytes == 0 || head->expect.count == 0);
}

void request_check_head(struct request *request, const char *method, bool complete_target, bool needs_host) {
    assert(request->stage == REQUEST_TARGET);
    request->stage = REQUEST_HEAD;
    request->method = method;
    request->refused = false;
    request->who = (struct access_principal){.role = TOKENS_NO_ROLE};
    judge_target(request, complete_target);
    if (misdirected_is_grpc(request)) {
        refuse(request, PROBLEM_BAD_REQUEST, MISDIRECTED_GRPC);
    }
    judge_sender(request);
    if (header_limit_is_exceeded(request)) {
        header_limit_reject(request);
        return;
    }
    judge_access(request);
    judge_cluster(request);
    judge_route(request);
    judge_body(request);
    if (request->head.host.count == 0 && needs_host) {
        refuse(request, PROBLEM_BAD_REQUEST, "the request has no Host header");
    }
    const char *ambiguity = head_ambiguity(&request->head);
    if (ambiguity != NULL) {
        request->refused = false;
        refuse(request, PROBLEM_BAD_REQUEST, ambiguity);
    }
    if (request->refused && (ambiguity != NULL || !can_wait(request))) {
        request->unread = true;
        if (request->who.must_catch_up && ambiguity == NULL) { /* A wrong token comes first: a 404 could reveal a name. */
            catch_up_join(&request->api->catch_up, &request->catch_up, on_tokens_current, request);
            request->stage = REQUEST_WORKING;
            request_wait(request, nullptr, nullptr);
        } else {
            answer_problem(request, &request->problem);
        }
        return;
    }
    if (request->who.must_catch_up) {
        catch_up_join(&request->api->catch_up, &request->catch_up, on_tokens_current, request);
    } else {
        check_user(request);
    }
    request->body.drop = request->body.drop || request->refused;
    request->stage = REQUEST_BODY;
}

/* Sends an error without the library. Returns false, which ends the connection. This is for a body without a length that
 * has exceeded its limit and may never end, and for a library that has no space for a response. */
static bool cut(struct request *request, enum problem_code code, const char *detail) {
    request->unread = true;
    refuse(request, code, detail);
    answer_problem(request, &request->problem);
    return false;
}

bool request_data(struct request *request, const char *bytes, size_t size) {
    struct request_body *body = &request->body;
    assert(request->stage == REQUEST_BODY);
    size_t limit = body->drop ? API_DROPPED_BODY_MAX : body->limit;
    if (size > limit - body->size) {
        api_record_limit(request->api, name_body_limit(request));
        return cut(request, PROBLEM_TOO_LARGE, "the body is larger than allowed here");
    }
    if (body->drop) {
        body->size += size;
        return true;
    }
    if (request->refused && request->who.is_user && body->size > API_DROPPED_BODY_MAX) {
        return cut(request, request->problem.code, "");
    }
    const struct problem *overload = request_body_append(request, bytes, size);
    if (overload != NULL) { /* The body of a request that was rejected before is dropped, so this is the first reason. */
        request->refused = true;
        request->problem = *overload;
    }
    return overload == NULL || cut(request, overload->code, overload->detail);
}

void request_refuse_framing(struct request *request) {
    assert(request->stage == REQUEST_BODY);
    api_record_limit(request->api, LIMIT_HEADER_BYTES);
    (void)cut(request, PROBLEM_TOO_LARGE, "the extension of a chunk, or the trailer, is longer than this server can read");
}

bool request_check_json_encoding(struct request *request) {
    struct request_body *body = &request->body;
    if (!request->v1 || body->size == 0 || body->drop) { /* A dropped body has a size, but no data. */
        return true;
    }
    if (body->size >= 2 && memcmp(body->data, "\x1F\x8B", 2) == 0) {
        struct problem problem;
        problem_set(&problem, PROBLEM_BAD_JSON, false, "the body is compressed with gzip; send the JSON uncompressed");
        answer_problem_with(request, &problem, "offset", 0);
        return false;
    }
    memset(body->data, ' ', text_encoding_bom_size(body->data, body->size)); /* Offsets stay those of what was sent. */
    return true;
}

/* Responds with an error, and returns false, if a route that reads no body has got more than an empty object or null. */
static bool check_unused_body(struct request *request) {
    const struct request_body *body = &request->body;
    const bool is_unused = request->route->body == ROUTE_UNUSED || request->route->body == ROUTE_NO_BODY;
    if (!is_unused || body->size == 0 || body->drop) {
        return true;
    }
    struct json_span value;
    size_t offset;
    struct problem problem;
    if (!json_scan(body->data, body->size, &value, &offset)) {
        answer_bad_json(request, body->data, body->size, offset);
        return false;
    }
    if (json_type(value) != JSON_NULL && !body_members_check(value, (const char *const[]){nullptr},
                                                             "this request takes no body; send it without one", &problem)) {
        answer_problem(request, &problem);
        return false;
    }
    return true;
}

void request_handle(struct request *request) {
    assert(request->stage == REQUEST_BODY);
    if (!http_has_room(request, 0)) { /* The library would close without a response, after all the work. */
        api_record_limit(request->api, LIMIT_HEADER_BYTES);
        cut(request, PROBLEM_TOO_LARGE,
            "the header fields of this request are too large: they leave no room for the response's");
        request->gone = true;
        return;
    }
    request->stage = REQUEST_WORKING;
    request->begun_us = propose_latency_now_us();
    if (request->who.must_catch_up || (request->access_ticket != 0 && !request->refused)) {
        request_wait(request, NULL, NULL);
        return;
    }
    if (request->refused) {
        answer_problem(request, &request->problem);
        return;
    }
    if (request->preflight) {
        answer_send(request, &(struct answer){.status = 204, .preflight = true});
        return;
    }
    if (request->route->body != ROUTE_MESSAGE && !request_check_json_encoding(request)) {
        return;
    }
    if (!check_unused_body(request)) {
        return;
    }
    if (!write_fields_check(request)) {
        answer_problem(request, &request->problem);
        return;
    }
    request_body_dispatch(request);
    assert(request->stage == REQUEST_WAITING || request->stage == REQUEST_RESPONDED || request->stage == REQUEST_STREAMING);
}

static void forget_body(struct request *request) {
    free(request->body.data);
    charge_set(&request->body_charge, 0);
    throttle_leave(&request->api->throttle, &request->throttled);
    request->throttled.complete = false;
    charge_set(&request->response_charge, 0);
    request->body = (struct request_body){0};
}

static void cancel(struct request *request) {
    void (*undo)(struct request * request) = request->cancel;
    request->cancel = NULL;
    if (request->catch_up.round != 0) {
        catch_up_leave(&request->api->catch_up, &request->catch_up);
        request->who.must_catch_up = false;
        refuse(request, PROBLEM_TIMEOUT, "the client has left");
    }
    if (request->access_ticket != 0) {
        node_cancel(request->api->node, request->access_ticket);
        request->access_ticket = 0;
        refuse(request, PROBLEM_TIMEOUT, "the client has left");
    }
    if (undo != NULL && request->stage == REQUEST_WAITING) {
        auditing_record_disconnect(request);
        request->api->http_metrics.abandoned++;
        const bool waits_on_purpose = request->revoke != NULL || request->route->class == ROUTE_CLASS_WATCH;
        if (!waits_on_purpose && !request_is_probe(request)) {
            api_count_request(request->api, request->route->class, CLIENTS_ABANDONED);
        }
    }
    if (undo != NULL) {
        undo(request);
    }
}

void request_end(struct request *request) {
    cancel(request);
    forget_body(request);
    if (request->text_capacity > TEXT_KEPT_MAX) {
        free(request->text);
        request->text = NULL;
        request->text_capacity = 0;
    }
    request->stage = REQUEST_NONE;
    request->unread = false;
    request->gone = false;
    request->listed_origin = false;
    request->ticket = 0;
    request->revoke = NULL;
    request->recheck = NULL;
    free(request->held);
    request->held = NULL;
}

void request_hung_up(struct request *request) {
    bool open = request->stage == REQUEST_WAITING || request->stage == REQUEST_STREAMING ||
                request->throttled.state == THROTTLE_WAITING;
    if (open && !request->gone) {
        cancel(request);
        request->gone = true;
        http_resume(request);
    }
}

bool request_due(struct request *request) {
    bool waits = request->stage == REQUEST_WAITING && request->due != NULL;
    if ((request->stage != REQUEST_STREAMING && !waits) || request->gone) {
        return false;
    }
    request->due(request);
    return true;
}

void request_clear(struct request *request) {
    free(request->text);
    free(request->body.data);
    free(request->held);
}

void request_wait(struct request *request, void (*undo)(struct request *request), void *state) {
    assert(request->stage == REQUEST_WORKING || request->stage == REQUEST_WAITING);
    request->stage = REQUEST_WAITING;
    request->cancel = undo;
    request->due = NULL;
    request->state = state;
}

static void cancel_ticket(struct request *request) {
    node_cancel(request->api->node, request->ticket);
}

void request_wait_node(struct request *request) {
    request_wait(request, cancel_ticket, NULL);
}

void request_wait_due(struct request *request, void (*due)(struct request *request)) {
    assert(request->stage == REQUEST_WAITING);
    request->due = due;
}

void request_stream(struct request *request, void (*undo)(struct request *request), void (*due)(struct request *request)) {
    assert(request->stage == REQUEST_RESPONDED);
    request->stage = REQUEST_STREAMING;
    request->cancel = undo;
    request->due = due;
}

void request_close(struct request *request) {
    answer_count(request, &(struct answer){.status = 503});
    request_wait(request, NULL, NULL);
    request->gone = true;
    http_resume(request);
}

char *request_take_bytes(struct request *request) {
    struct request_body *body = &request->body;
    char *bytes = body->data != NULL ? body->data : memory_alloc(1);
    body->data = NULL;
    if (request->body_charge.bytes > body->size) { /* The rest of the buffer was never touched. */
        charge_set(&request->body_charge, body->size);
    }
    return bytes;
}

struct buffer *request_take_body(struct request *request) {
    return buffer_take(request_take_bytes(request), request->body.size);
}
