/* Auth. The name and the token of a line of --token-file are a name and its password; the token is also what is shown
 * later. */
#include "api/etcd/internal.h"

#include "server/machine/etcd/service_request.h"

#include <string.h>

/* Copies a text that a name or token could be. False: it is none. */
static bool copy(struct json_span text, char *out, size_t capacity) {
    if (text.size == 0 || text.size >= capacity || memchr(text.data, '\0', text.size) != NULL) {
        return false;
    }
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return true;
}

static bool is_known(const struct tokens *tokens, const struct etcd_user_request *user, char token[TOKENS_TOKEN_MAX + 1]) {
    char name[TOKENS_NAME_MAX + 1];
    char held_by[TOKENS_NAME_MAX + 1];
    return copy(user->name, name, sizeof name) && copy(user->password, token, TOKENS_TOKEN_MAX + 1) &&
           tokens_role(tokens, token, strlen(token), held_by) != TOKENS_NOBODY && strcmp(name, held_by) == 0;
}

/* -- What only etcd's own users and roles have -- */

static const struct gateway_error in_the_file = {
    .code = GRPC_UNIMPLEMENTED, .text = "etcdserver: who may do what stands in raftd's --token-file: change it there"};

void gateway_refuse_auth(struct gateway_call *call, const void *message) {
    (void)message;
    call->way->fail(call, call->api->options.tokens != NULL ? &in_the_file : &call->method->refusal);
}

void gateway_answer_auth(struct gateway_call *call, const void *message) {
    (void)message;
    if (call->api->options.tokens != NULL) {
        call->way->fail(call, &in_the_file);
    } else {
        gateway_answer(call, gateway_revision(call->api), &(struct etcd_names_response){.header = NULL});
    }
}

void gateway_auth_status(struct gateway_call *call, const void *message) {
    (void)message;
    struct etcd_auth_status_response response = {.enabled = call->api->options.tokens != NULL};
    gateway_answer(call, gateway_revision(call->api), &response);
}

/* -- Authenticate -- */

void gateway_authenticate(struct gateway_call *call, const void *message) {
    const struct tokens *tokens = call->api->options.tokens;
    char token[TOKENS_TOKEN_MAX + 1];
    if (tokens == NULL) {
        gateway_fail(call, GRPC_FAILED_PRECONDITION, "etcdserver: authentication is not enabled");
    } else if (!is_known(tokens, message, token)) {
        call->way->fail(call,
                        &(struct gateway_error){.code = GRPC_INVALID_ARGUMENT,
                                                .text = "etcdserver: authentication failed, invalid user ID or password",
                                                .name = problem_name(PROBLEM_UNAUTHORIZED)});
    } else {
        struct etcd_authenticate_response response = {.token = {token, strlen(token)}};
        gateway_answer(call, gateway_revision(call->api), &response);
    }
}
