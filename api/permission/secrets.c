#include "api/permission/secrets.h"

#include "server/machine/etcd/request.h"

bool secrets_is_auth_command(const struct api *api, struct json_span command) {
    const enum etcd_call call = api->options.has_users ? etcd_request_find_call(command, true) : ETCD_CALLS;
    return call >= ETCD_CALL_AUTH_ENABLE && call < ETCD_CALLS;
}

struct json_span secrets_hide(const struct api *api, struct json_span command, struct json_writer *scratch) {
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why why;
    if (secrets_is_auth_command(api, command) && etcd_request_read(command.data, command.size, &request, &arena, &why)) {
        request.auth.hashed_password.size = 0;
        request.auth.key.size = request.call == ETCD_CALL_TOKEN_KEY ? 0 : request.auth.key.size;
        etcd_request_write(&request, scratch);
        command = (struct json_span){scratch->data, scratch->size};
    }
    etcd_arena_free(&arena);
    return command;
}
