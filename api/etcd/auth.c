/* The Auth service of a node without etcd's users. The name and the token on a line of --token-file serve as user name and
 * password. Authenticate returns that same token for later requests. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/machine/etcd/service_request.h"

#include <stdlib.h>
#include <string.h>

/* Copies a name or token as a C string. Returns false if it is empty, too long or contains a NUL. */
static bool copy_string(struct json_span text, char *out, size_t capacity) {
    if (text.size == 0 || text.size >= capacity || memchr(text.data, '\0', text.size) != NULL) {
        return false;
    }
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return true;
}

static bool check_password(const struct tokens *tokens, const struct etcd_user_request *user,
                           char token[TOKENS_TOKEN_MAX + 1]) {
    char name[TOKENS_NAME_MAX + 1];
    char token_owner[TOKENS_NAME_MAX + 1];
    return copy_string(user->name, name, sizeof name) && copy_string(user->password, token, TOKENS_TOKEN_MAX + 1) &&
           tokens_role(tokens, token, strlen(token), token_owner) != TOKENS_NO_ROLE && strcmp(name, token_owner) == 0;
}

static void send_status(struct gateway_call *call) {
    /* etcd's revision starts at 1, and counts the changes of users and roles through this API. */
    struct etcd_auth_status_response response = {.enabled = call->api->options.tokens != NULL, .auth_revision = 1};
    gateway_respond(call, gateway_revision(call->api), &response);
}

static void send_header(struct gateway_call *call) {
    gateway_respond(call, gateway_revision(call->api), &(struct etcd_response){0});
}

void gateway_respond_without_users(struct gateway_call *call) {
    const struct api_options *options = &call->api->options;
    if (call->method->machine_call == ETCD_CALL_AUTH_STATUS) {
        gateway_await_revision(call, send_status);
    } else if (options->tokens != NULL) {
        gateway_fail(call, GRPC_UNIMPLEMENTED,
                     options->has_etcd_options
                         ? "etcdserver: raftd's users are the lines of the file in RAFTD_TOKEN_FILE"
                         : "etcdserver: who may do what stands in raftd's --token-file: change it there");
    } else if (call->method->rejection.text != NULL) {
        gateway_fail_error(call, &call->method->rejection);
    } else {
        gateway_await_revision(call, send_header);
    }
}

void gateway_reject_login(struct gateway_call *call) {
    api_count_request(call->api, ROUTE_CLASS_SESSION, PROBLEM_UNAUTHORIZED); /* Its client gets no further. */
    call->transport->fail(call,
                          &(struct gateway_error){.code = GRPC_INVALID_ARGUMENT,
                                                  .text = "etcdserver: authentication failed, invalid user ID or password",
                                                  .name = problem_name(PROBLEM_UNAUTHORIZED)});
}

static void send_token(struct gateway_call *call) {
    gateway_respond(call, gateway_revision(call->api),
                    &(struct etcd_authenticate_response){.token = json_span_of(call->state)});
}

void gateway_authenticate_by_token_file(struct gateway_call *call, const void *message) {
    char token[TOKENS_TOKEN_MAX + 1];
    if (!check_password(call->api->options.tokens, message, token)) {
        gateway_reject_login(call);
    } else {
        call->state = memory_text(token, strlen(token));
        call->release = free;
        gateway_await_revision(call, send_token);
    }
}
