/* etcd's users behind the interface of server/machine/user_source.h. */
#include "server/machine/etcd/reply.h"
#include "server/machine/etcd/scope.h"
#include "server/machine/etcd/users.h"

static struct auth_status read_status(const void *state) {
    const struct users *users = users_of(state);
    return (struct auth_status){.enabled = users->enabled,
                                .revision = users->revision,
                                .disabled_revision = users->disabled_revision,
                                .token_key = users->has_token_key ? users->token_key : NULL};
}

static const struct user *find_user(const void *state, struct json_span name) {
    return users_find(users_of(state), name);
}

static bool uses_auth(const void *state) {
    return users_are_used(users_of(state));
}

static bool denies_command(const void *state, struct json_span command) {
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why why;
    bool is_denied = users_of(state)->enabled && !(etcd_request_read(command.data, command.size, &request, &arena, &why) &&
                                                   etcd_check_scope(state, &request, &why));
    etcd_arena_free(&arena);
    return is_denied;
}

static bool is_auth_command(struct json_span command) {
    const enum etcd_call call = etcd_request_find_call(command, true);
    return call >= ETCD_CALL_AUTH_ENABLE && call < ETCD_CALLS;
}

static struct json_span hide_secrets(struct json_span command, struct json_writer *scratch) {
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why why;
    if (etcd_request_read(command.data, command.size, &request, &arena, &why)) {
        request.auth.hashed_password.size = 0;
        request.auth.key.size = request.call == ETCD_CALL_TOKEN_KEY ? 0 : request.auth.key.size;
        etcd_request_write(&request, scratch);
        command = (struct json_span){scratch->data, scratch->size};
    }
    etcd_arena_free(&arena);
    return command;
}

static void write_with_caller(struct json_span request, struct json_span user, uint64_t password_revision,
                              struct json_writer *writer) {
    etcd_write_with_caller(request, &(struct etcd_caller){.user = user, .revision = password_revision}, writer);
}

static enum user_denial classify_denial(const char *reason) {
    enum { INVALID_ARGUMENT = 3, UNAUTHENTICATED = 16 };
    const struct etcd_error *denial = etcd_find_denial(reason);
    if (denial == NULL) {
        return USER_NOT_DENIED;
    }
    return denial->code == INVALID_ARGUMENT || denial->code == UNAUTHENTICATED ? USER_UNAUTHENTICATED : USER_FORBIDDEN;
}

const struct user_source etcd_user_source = {
    .read_status = read_status,
    .find = find_user,
    .uses_auth = uses_auth,
    .denies = denies_command,
    .is_auth_command = is_auth_command,
    .hide_secrets = hide_secrets,
    .has_caller = etcd_has_caller,
    .write_with_caller = write_with_caller,
    .classify_denial = classify_denial,
    .usage = ETCD_REQUEST_USAGE,
};
