#include "api/http/access.h"

#include "api/http/answer.h"
#include "api/http/connections.h"
#include "api/http/http.h"
#include "api/http/internal.h"
#include "server/machine/user_source.h"

#include <inttypes.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

struct json_span access_find_token(const struct head_value *authorization, bool plain) {
    static const char scheme[] = "Bearer ";
    const size_t begin = sizeof scheme - 1;
    struct json_span token = {authorization->text, authorization->count == 1 ? authorization->size : 0};
    if (token.size < begin || strncasecmp(token.data, scheme, begin) != 0) {
        return plain && token.size > 0 ? token : json_span_of("");
    }
    for (token = (struct json_span){token.data + begin, token.size - begin}; token.size > 0 && *token.data == ' ';
         token.data++) {
        token.size--;
    }
    while (token.size > 0 && token.data[token.size - 1] == ' ') {
        token.size--;
    }
    return token;
}

bool access_has_valid_token(const struct tokens *tokens, const struct head_value *authorization) {
    const struct json_span token = access_find_token(authorization, true);
    return tokens != NULL && token.size > 0 && tokens_find(tokens, token.data, token.size) != 0;
}

static bool has_role(enum tokens_role held, const char *what, enum tokens_role needed, struct problem *out_problem) {
    if (!tokens_allow(held, needed)) {
        return problem_reject(out_problem, PROBLEM_FORBIDDEN, "the %s has the role %s, but this request needs %s", what,
                              tokens_role_name(held), tokens_role_name(needed));
    }
    return true;
}

bool access_check_role(const struct tokens *tokens, const struct access_principal *principal, enum tokens_role needed,
                       struct problem *out_problem) {
    return tokens == NULL || has_role(principal->role, "token", needed, out_problem);
}

const char *access_certificate_reason(const struct certificate_identity *certificate) {
    return certificate->verified ? "the presented certificate is not listed in the token file" : certificate->why;
}

/* Appends the names of the certificate, as many as fit. */
static void append_names(const struct certificate_identity *certificate, struct problem *problem) {
    static const char label[] = "; its names: ";
    enum { NAMES_MIN = 16 };
    size_t size = strlen(problem->detail);
    if (certificate->presented && size + sizeof label + NAMES_MIN <= sizeof problem->detail) {
        memcpy(problem->detail + size, label, sizeof label);
        size += strlen(label);
        certificate_identity_format_names(certificate, problem->detail + size, sizeof problem->detail - size);
    }
}

/* Authorizes a request without a token by its certificate, or else because tokens are optional. A certificate never grants
 * the peer role: nodes always send a token. */
static bool check_certificate(const struct tokens *tokens, const struct certificate_identity *certificate,
                              enum tokens_role needed, struct access_principal *out_principal,
                              struct problem *out_problem) {
    bool usable = certificate != NULL && needed != TOKENS_PEER;
    bool counts = usable && tokens_has_certificates(tokens);
    bool presented = usable && certificate->presented;
    const char *role = tokens_role_name(needed);
    *out_principal = (struct access_principal){.role = TOKENS_NO_ROLE};
    out_principal->role = counts ? certificate_identity_role(certificate, tokens, out_principal->name) : TOKENS_NO_ROLE;
    if (out_principal->role != TOKENS_NO_ROLE) {
        out_principal->prefixes = tokens_certificate_prefixes(tokens, out_principal->name);
        return has_role(out_principal->role, "certificate", needed, out_problem);
    }
    if (tokens_are_optional(tokens)) {
        *out_principal = (struct access_principal){.role = needed == TOKENS_PEER ? TOKENS_PEER : TOKENS_ADMIN,
                                                   .missing = true,
                                                   .certificate_rejected = counts && presented};
        return true;
    }
    out_principal->certificate_rejected = presented;
    if (counts || presented) {
        problem_set(out_problem, PROBLEM_UNAUTHORIZED, false, "this needs a token with the role %s%s, or a certificate: %s",
                    role, presented ? "" : " (Authorization: Bearer TOKEN)", access_certificate_reason(certificate));
        append_names(certificate, out_problem);
    } else {
        problem_set(out_problem, PROBLEM_UNAUTHORIZED, false,
                    "this needs a token with the role %s: Authorization: Bearer TOKEN", role);
    }
    return false;
}

static bool check_token(const struct tokens *tokens, enum tokens_role needed, const char *if_unknown,
                        struct access_principal *principal, struct problem *out_problem) {
    char name[TOKENS_NAME_MAX + 1];
    principal->role = tokens_role_by_id(tokens, principal->token_id, name);
    if (principal->role == TOKENS_NO_ROLE) { /* A removed token keeps its name, for the audit log. */
        return problem_reject(out_problem, PROBLEM_UNAUTHORIZED, "%s", if_unknown);
    }
    memcpy(principal->name, name, strlen(name) + 1);
    tokens_format_alias(tokens, principal->token_id, principal->alias);
    principal->prefixes = tokens_prefixes(tokens, principal->token_id);
    return has_role(principal->role, "token", needed, out_problem);
}

static bool check_route(const struct access_principal *principal, const struct route *route, struct problem *out_problem) {
    const bool has_operations = prefixes_are_operations(principal->prefixes);
    if (principal->prefixes == NULL || (has_operations ? route->allows_operations : route->allows_limited)) {
        return true;
    }
    problem_set(out_problem, PROBLEM_FORBIDDEN, false, "%s",
                has_operations ? OPERATIONS_DENIED "use this path"
                               : PREFIXES_DENIED "use this: it needs a role for all keys");
    out_problem->cause.by_prefix = true;
    return false;
}

/* Completes the check of the role. A write by a limited token that may only read is left to the handler, whose error names
 * the key or the operation. */
static bool check_prefixes(bool has_access, const struct route *route, const struct access_principal *principal,
                           struct problem *out_problem) {
    bool is_deferred = principal->prefixes != NULL && route->allows_limited && route->class == ROUTE_CLASS_PROPOSE &&
                       route->role == TOKENS_WRITE;
    return (has_access || is_deferred) && check_route(principal, route, out_problem);
}

bool access_check(const struct tokens *tokens, const struct certificate_identity *certificate, const struct route *route,
                  const struct head *head, struct access_principal *out_principal, struct problem *out_problem) {
    *out_principal = (struct access_principal){.has_token = head->authorization.count > 0};
    if (tokens == NULL || route->role == TOKENS_NO_ROLE) {
        return true;
    }
    if (head->authorization.count == 0) {
        return check_prefixes(check_certificate(tokens, certificate, route->role, out_principal, out_problem), route,
                              out_principal, out_problem);
    }
    const struct json_span token = access_find_token(&head->authorization, route->plain_token || head->token.count > 0);
    if (token.size == 0) {
        return problem_reject(
            out_problem, PROBLEM_UNAUTHORIZED,
            "the header Authorization must be given once, as: Bearer TOKEN; or Raft-Token once, as: TOKEN");
    }
    out_principal->token_id = tokens_find(tokens, token.data, token.size);
    bool has_access = check_token(tokens, route->role, "the token is unknown", out_principal, out_problem);
    return check_prefixes(has_access, route, out_principal, out_problem);
}

bool access_recheck(const struct tokens *tokens, const struct certificate_identity *certificate, const struct route *route,
                    struct access_principal *principal, struct problem *out_problem) {
    if (tokens == NULL || route->role == TOKENS_NO_ROLE || principal->is_user) {
        return true;
    }
    bool has_access = principal->has_token ? check_token(tokens, route->role, "the token was removed from the token file",
                                                         principal, out_problem)
                                           : check_certificate(tokens, certificate, route->role, principal, out_problem);
    return has_access && check_route(principal, route, out_problem);
}

bool access_is_denied_by_prefix(const struct access_principal *principal, const struct problem *problem) {
    return problem->code != PROBLEM_NONE && problem->cause.by_prefix && principal->prefixes != NULL && !principal->is_user;
}

/* Removes the quote of frame_describe_stray, which may have the data of any client. Only its text marks such an error,
 * because it may come from the log or from another node. */
static void hide_program_output(struct problem *problem) {
    char *begin = strstr(problem->detail, "the program has written \"");
    if (begin != NULL) {
        snprintf(begin, sizeof problem->detail - (size_t)(begin - problem->detail),
                 "the program has written stray text to standard output; see the node's log");
    }
}

struct problem access_restate_problem(const struct user_source *users, const struct access_principal *principal,
                                      const struct problem *problem) {
    const enum user_denial denial =
        users != NULL && problem->cause.by_prefix ? users->classify_denial(problem->detail) : USER_NOT_DENIED;
    struct problem restated = *problem;
    if (denial == USER_UNAUTHENTICATED) {
        restated.code = PROBLEM_UNAUTHORIZED;
    } else if (denial == USER_FORBIDDEN || access_is_denied_by_prefix(principal, problem)) {
        restated.code = PROBLEM_FORBIDDEN;
    }
    if (prefixes_are_operations(principal->prefixes)) {
        hide_program_output(&restated);
    }
    return restated;
}

/* Returns true if a node in no cluster may see a request that it will reject anyway. A member that has lost its disk may
 * know no other host, and only such a request keeps it from founding a second cluster. */
static bool is_for_another_disk(const struct route *route, struct certificate_identity *certificate,
                                const struct message_request *message, const struct node_status *status) {
    bool is_raft =
        route->body == ROUTE_PEER && (route->kind == MESSAGE_APPEND_ENTRIES || route->kind == MESSAGE_REQUEST_VOTE);
    return is_raft && status->cluster_id[0] == '\0' && certificate_identity_has_any_host(certificate) &&
           (message == NULL || strcmp(message->address.to_incarnation, status->incarnation) != 0);
}

/* Returns true if the certificate is valid for the host of the sender. A sender outside the cluster may only probe and
 * apply to join, with a certificate for the URL that it gives. `message` is NULL for a GET, and until the body has arrived.
 */
static bool has_host_of_sender(const struct request *request, struct certificate_identity *certificate,
                               const struct message_request *message) {
    const struct api *api = request->api;
    uint64_t id = message != NULL ? message->address.from : request->connection->peer_id;
    const char *url = node_member_url(api->node, id);
    if (peer_hosts_match_url(certificate, url)) {
        return true;
    }
    const struct route *route = request->route;
    bool may_apply = route->body == ROUTE_PEER && (route->kind == MESSAGE_PROBE || route->kind == MESSAGE_CHANGE);
    if (message == NULL ? may_apply && certificate_identity_has_any_host(certificate)
                        : url == NULL && peer_hosts_is_applicant(certificate, message)) {
        return true;
    }
    struct node_status *status = api_read_status(api);
    uint64_t wanted = message != NULL && url != NULL ? id : 0;
    bool matches = is_for_another_disk(route, certificate, message, status) ||
                   peer_hosts_match(api->peer_hosts, certificate, wanted, &status->members, api->now_ms);
    free(status);
    return matches;
}

/* Checks a request on a peer port, where certificates name hosts. */
static bool check_peer_host(struct request *request, const struct message_request *message, struct problem *out_problem) {
    struct api *api = request->api;
    if (!http_is_secured(request) || tls_files(api->options.peer_tls)->authority == NULL) {
        return true;
    }
    struct certificate_identity *certificate = http_certified(request);
    if (certificate->verified && has_host_of_sender(request, certificate, message)) {
        return true;
    }
    const char *url = message != NULL ? node_member_url(api->node, message->address.from) : NULL;
    if (!certificate->verified) {
        problem_set(out_problem, PROBLEM_FORBIDDEN, false, "%s", certificate->why);
    } else if (url != NULL) {
        problem_set(out_problem, PROBLEM_FORBIDDEN, false, "the certificate is not valid for the sender's peer URL %s",
                    url);
    } else {
        problem_set(out_problem, PROBLEM_FORBIDDEN, false, "the certificate is not valid for the peer URL of any member");
    }
    access_log_certificate(api, request->connection->descriptor, certificate, out_problem->detail);
    append_names(certificate, out_problem);
    return false;
}

bool access_check_node(struct request *request, const struct message_request *message, struct problem *out_problem) {
    if (request->connection->listener == LISTENER_PEER) {
        return check_peer_host(request, message, out_problem);
    }
    uint64_t id = message != NULL ? message->address.from : 0;
    const struct tls *tls = request->api->options.tls;
    bool migrating_to_tls = tls_is_optional(request->api->options.tls) && !http_is_secured(request);
    if (tls == NULL || tls_files(tls)->authority == NULL || migrating_to_tls) {
        return true;
    }
    const char *why;
    const struct certificate_identity *certificate = http_certified(request);
    uint64_t node = certificate_identity_node(certificate, &why);
    if (node != 0 && (id == 0 || id == node)) {
        return true;
    }
    if (node == 0) {
        problem_set(out_problem, PROBLEM_FORBIDDEN, false, "only other nodes may ask this, with their certificate: %s",
                    why);
    } else {
        problem_set(out_problem, PROBLEM_FORBIDDEN, false,
                    "the certificate belongs to node %" PRIu64 ", not to node %" PRIu64, node, id);
    }
    if (certificate->presented) {
        access_log_certificate(request->api, request->connection->descriptor, certificate,
                               node == 0 ? why : out_problem->detail);
    }
    append_names(certificate, out_problem);
    return false;
}

/* Checks the error code, because etcd's gateway responds with 400 to a missing token or a wrong password. */
static bool is_unauthorized(const struct answer *answer) {
    return answer->code != NULL && strcmp(answer->code, problem_name(PROBLEM_UNAUTHORIZED)) == 0;
}

static bool should_audit(const struct request *request, const struct answer *answer) {
    bool denied = answer->status == 401 || answer->status == 403 || answer->status == 421 || is_unauthorized(answer);
    /* The page polls a service's keys each second. */
    return denied ||
           (request->route != NULL && request->route->role == TOKENS_ADMIN && answer->status != MHD_HTTP_NOT_MODIFIED);
}

void access_read_address(int descriptor, char *out_text, size_t size) {
    struct sockaddr_storage address;
    socklen_t length = sizeof address;
    if (getpeername(descriptor, (struct sockaddr *)&address, &length) != 0 ||
        getnameinfo((const struct sockaddr *)&address, length, out_text, (socklen_t)size, NULL, 0, NI_NUMERICHOST) != 0) {
        snprintf(out_text, size, "unknown");
    }
}

void access_log_certificate(struct api *api, int descriptor, const struct certificate_identity *certificate,
                            const char *why) {
    char address[INET6_ADDRSTRLEN + IF_NAMESIZE];
    char names[512];
    char line[900];
    access_read_address(descriptor, address, sizeof address);
    certificate_identity_format_names(certificate, names, sizeof names);
    snprintf(line, sizeof line, "a certificate from %s is not accepted: %s; its names: %s", address, why, names);
    if (log_limit_allow(&api->certificate_log, line, api->now_ms)) {
        diagnostics_write(api->options.diagnostics, DIAGNOSTICS_WARNING, "tls", "%s", line);
    }
}

void auditing_write(const struct api *api, int descriptor, const struct access_principal *principal,
                    struct audit_request line) {
    char address[NI_MAXHOST];
    access_read_address(descriptor, address, sizeof address);
    line.address = address;
    line.who = access_printable_name(principal);
    line.role = access_role_name(principal);
    audit_request(api->options.audit, &line, api->now_ms);
}

static void audit_http_request(const struct request *request, unsigned status, const char *code, const char *detail) {
    struct audit_request line = {
        .method = request->method, .target = request->text, .status = status, .code = code, .detail = detail};
    auditing_write(request->api, request->connection->descriptor, &request->who, line);
}

void auditing_count_missing_token(const struct api *api, int descriptor, const char *method, const char *path) {
    char address[NI_MAXHOST];
    access_read_address(descriptor, address, sizeof address);
    tokens_count_missing(api->options.tokens, method, path, address);
}

void auditing_record_response(const struct request *request, const struct answer *answer) {
    if (request->api->options.audit != NULL && should_audit(request, answer)) {
        audit_http_request(request, answer->status, answer->code, answer->denial);
    }
}

void auditing_record_revocation(const struct request *request, const struct problem *problem) {
    if (request->api->options.audit != NULL) {
        audit_http_request(request, problem_status(problem->code), problem_name(problem->code),
                           access_find_denial(problem));
    }
}

void auditing_record_disconnect(const struct request *request) {
    static const struct answer none = {0};
    if (request->api->options.audit != NULL && should_audit(request, &none)) {
        audit_http_request(request, 0, "client_gone", NULL);
    }
}
