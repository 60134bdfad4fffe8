#include "api/permission/secrets.h"

#include "server/machine/service/effects.h"
#include "server/machine/traits.h"
#include "server/machine/user_source.h"
#include "server/sessions/cluster_entry.h"

bool secrets_is_auth_command(const struct api *api, struct json_span command) {
    return api->options.users != NULL && api->options.users->is_auth_command(command);
}

struct json_span secrets_hide(const struct api *api, struct json_span command, struct json_writer *scratch) {
    return secrets_is_auth_command(api, command) ? api->options.users->hide_secrets(command, scratch) : command;
}

struct raft_entry secrets_hide_entry(const struct api *api, const struct raft_entry *entry, struct json_writer *scratch) {
    struct raft_entry shown = *entry;
    if (entry->type != RAFT_COMMAND) {
        return shown;
    }
    const bool is_service = machine_traits_of(api->options.machine)->is_service;
    const struct json_span data = {entry->data, entry->size};
    struct json_span command = is_service ? effects_find_command(data) : secrets_hide(api, data, scratch);
    if (is_service && command.size == 0) {
        shown.type = RAFT_SESSION;
        command = cluster_entry_text(&(struct cluster_entry){.kind = CLUSTER_ENTRY_TIME});
    }
    shown.data = command.data;
    shown.size = (uint32_t)command.size;
    return shown;
}
