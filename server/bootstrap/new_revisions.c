#include "server/bootstrap/new_revisions.h"

#include "server/machine/etcd/etcd.h"
#include "server/machine/registry.h"
#include "server/node/applier.h"

#include <stdio.h>
#include <stdlib.h>

static size_t read_state(void *file, void *bytes, size_t capacity) {
    return snapshot_file_read(file, SNAPSHOT_STATE, bytes, capacity);
}

static bool write_state(void *writer, const void *bytes, size_t size) {
    return snapshot_file_write(writer, SNAPSHOT_STATE, bytes, size);
}

static void apply_adoption(void *state, uint64_t index, const char *cluster_id) {
    struct json_writer command = {0};
    struct json_writer result = {0};
    etcd_write_adoption(cluster_id, &command);
    if (machine_etcd()->apply(state, index, command.data, command.size, applier_output(&result)) != MACHINE_DONE) {
        abort();
    }
    json_writer_discard(&command);
    json_writer_discard(&result);
}

bool new_revisions_write(struct snapshot_file *from, const char *cluster_id, struct snapshot_writer_file *to,
                         struct storage_message *out_message) {
    const struct machine *machine = machine_etcd();
    const uint64_t index = snapshot_file_head(from)->id.index;
    struct json_writer why = {0};
    void *state = machine->create();
    bool valid = machine->restore(state, (struct machine_input){read_state, from}, applier_output(&why));
    if (valid) {
        /* Revisions jump only when the owner changes, so a state without an owner first gets a placeholder. */
        if (!etcd_belongs_to(state, cluster_id) && etcd_revision_in(state, cluster_id) == etcd_revision(state)) {
            apply_adoption(state, index + 1, "previous");
        }
        apply_adoption(state, index + 2, cluster_id);
        void *frozen = machine->freeze(state);
        (void)machine->write(frozen, (struct machine_output){write_state, to});
        machine->release(state, frozen);
    } else {
        snprintf(out_message->text, sizeof out_message->text, "the state in the snapshot cannot be read: %.*s",
                 (int)why.size, why.size == 0 ? "" : why.data);
    }
    json_writer_discard(&why);
    machine->destroy(state);
    return valid;
}
