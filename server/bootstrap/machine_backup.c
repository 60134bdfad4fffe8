#include "server/bootstrap/machine_backup.h"

#include "server/machine/plugin/service_import.h"
#include "server/machine/registry.h"
#include "server/machine/service/service_state.h"

#include <stdio.h>

bool machine_backup_needs_conversion(const struct snapshot_file *backup, const struct machine *machine) {
    return machine_traits_of(machine)->is_service &&
           strcmp(snapshot_file_head(backup)->machine, machine_skip_service_prefix(machine->name)) == 0;
}

bool machine_backup_read(struct snapshot_file *backup, const struct machine *service, struct restored *out_restored,
                         struct storage_message *out_message) {
    const struct snapshot_head *head = snapshot_file_head(backup);
    struct machine importer = *service;
    importer.name = head->machine;
    importer.restore = service_import_read;
    if (!restoring_begin(backup, &importer, head->cluster_id, out_restored, out_message)) {
        return false;
    }
    struct service_state *state = out_restored->state;
    state->changed_index = head->id.index;
    const bool is_loaded = restoring_load(out_restored, NULL, out_message) == RESTORING_LOADED;
    out_restored->machine = service;
    snprintf(out_restored->head.machine, sizeof out_restored->head.machine, "%s", service->name);
    return is_loaded;
}
