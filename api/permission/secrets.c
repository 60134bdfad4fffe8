#include "api/permission/secrets.h"

#include "server/machine/user_source.h"

bool secrets_is_auth_command(const struct api *api, struct json_span command) {
    return api->options.users != NULL && api->options.users->is_auth_command(command);
}

struct json_span secrets_hide(const struct api *api, struct json_span command, struct json_writer *scratch) {
    return secrets_is_auth_command(api, command) ? api->options.users->hide_secrets(command, scratch) : command;
}
