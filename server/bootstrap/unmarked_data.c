#include "server/bootstrap/unmarked_data.h"

#include "server/base/fail.h"
#include "server/bootstrap/marks.h"
#include "server/machine/registry.h"
#include "server/machine/service/effects.h"
#include "storage/directory.h"
#include "storage/snapshot/snapshot_directory.h"

#include <limits.h>
#include <stdio.h>

struct owner {
    char name[sizeof MACHINE_SERVICE_PREFIX + MACHINE_NAME_SIZE_MAX]; /* Empty while it is unknown. */
    const char *assumed; /* The name for a log, without the prefix of a service. */
};

static void read_snapshot_owner(const char *directory, const struct storage_snapshot *snapshot, struct owner *owner) {
    char name[SNAPSHOT_NAME_SIZE];
    char path[PATH_MAX];
    struct snapshot_file *file;
    struct storage_message ignored;
    snapshot_name_whole(snapshot, name);
    snprintf(path, sizeof path, "%s/" DIRECTORY_SNAPSHOTS "/%s", directory, name);
    if (snapshot_file_open_any_version(path, &file, &ignored) == STORAGE_OK) {
        snprintf(owner->name, sizeof owner->name, "%s", snapshot_file_head(file)->machine);
        snapshot_file_close(file);
    }
}

/* A service's first command has an outcome that was computed on the empty state, unless its session rejects it. */
static bool on_entry(void *context, const struct raft_entry *entry) {
    struct owner *owner = context;
    struct json_span data;
    struct effects effects;
    if (entry->type != RAFT_COMMAND) {
        return true;
    }
    const bool is_wrapped = json_scan_message(entry->data, entry->size, &data, NULL) && effects_parse(data, &effects) &&
                            effects.command.size > 0;
    if (is_wrapped && !effects.has_base && entry->session != 0) {
        return true;
    }
    const bool is_service = is_wrapped && effects.has_base && effects.base == 0 && effects_check(&effects) == NULL;
    snprintf(owner->name, sizeof owner->name, "%s%s", is_service ? MACHINE_SERVICE_PREFIX : "", owner->assumed);
    return false;
}

bool unmarked_data_check(struct storage *storage, const char *machine, struct storage_message *out_message) {
    const char *directory = storage_directory(storage);
    struct owner owner = {.assumed = machine_skip_service_prefix(machine)};
    struct storage_state state;
    struct node_checkpoint checkpoint;
    struct storage_message ignored;
    storage_state(storage, &state);
    marks_read_machine(directory, owner.name, sizeof owner.name);
    if (directory == NULL || state.last.index == 0 || owner.name[0] != '\0') {
        return true;
    }
    if (state.snapshot.length != 0) {
        read_snapshot_owner(directory, &state.snapshot, &owner);
    } else if (marks_read_checkpoint(storage, &checkpoint, &ignored) && checkpoint.file.length != 0) {
        read_snapshot_owner(directory, &checkpoint.file, &owner);
    }
    if (state.snapshot.length == 0 && owner.name[0] == '\0') {
        (void)storage_visit(storage, 0, on_entry, &owner, &ignored);
    }
    if (machine_by_name(machine) != NULL && machine_has_service_prefix(owner.name)) { /* The assumed name would mislead. */
        return fail(out_message, "the data in %.200s belongs to a Service: give its program to --machine", directory);
    }
    return owner.name[0] == '\0' || marks_compare_machines(directory, owner.name, machine, out_message);
}
