#include "server/bootstrap/renumber.h"

#include "server/base/fail.h"
#include "server/machine/registry.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshot_taking.h"
#include "server/bootstrap/marks.h"
#include "server/bootstrap/new_cluster.h"

#include <inttypes.h>

/* -- A node that only applies its log and writes a snapshot -- */

/* Applies the whole log and takes a snapshot at its last index. */
static bool take_snapshot(const struct node_options *options, const struct node_io *io, struct storage *storage,
                          struct storage_snapshot *out_snapshot, struct members *out_members,
                          struct storage_message *out_message) {
    struct node_options sole_options = *options;
    struct node_io offline_io = *io;
    sole_options.sole_voter = true;
    offline_io.disk = (struct disk){0};
    offline_io.clock_us = NULL; /* No time limit for applying. */
    struct node *node = node_create(&sole_options, &offline_io, storage, 1, out_message);
    if (node == NULL) {
        return false;
    }
    if (node->applier.applied.index < node->applier.last_at_start) {
        const char *failure = machine_failure(options->machine, node->applier.state);
        fail(out_message, "the state machine cannot apply the entry at index %" PRIu64 ": %.300s",
             node->applier.applied.index + 1, failure != NULL ? failure : options->crash.error);
        node_destroy(node);
        return false;
    }
    *out_members = members_history_current(&node->members_history)->members;
    const struct snapshot_taken taken = snapshot_taking_run(node);
    node_destroy(node);
    *out_snapshot = taken.snapshot;
    *out_message = taken.why;
    return out_snapshot->length > 0;
}

/* Returns true if `id` is the only member, and a voter. If not, `raftd recover` was interrupted before it changed anything,
 * or other nodes have joined since. */
static bool is_sole_member(const struct members *members, raft_node_id id) {
    return members->count == 1 && members->list[0].id == id && members->list[0].voter;
}

/* Replaces the log with a snapshot at a higher index. Leaves *out_index unchanged if there is nothing to do. */
static bool move_ahead(const struct node_options *options, const struct node_io *io, struct storage *storage,
                       raft_index *out_index, struct storage_message *out_message) {
    struct storage_snapshot whole;
    struct snapshot_file *file;
    struct members members;
    struct storage_state state;
    storage_state(storage, &state);
    if (!take_snapshot(options, io, storage, &whole, &members, out_message)) {
        return false;
    }
    if (!is_sole_member(&members, options->id)) {
        snapshot_directory_clean(io->snapshots, &state.snapshot, &options->checkpoint.file);
        return true;
    }
    if (snapshot_file_open(io->snapshots, &whole, &file, out_message) != STORAGE_OK) {
        return false;
    }
    struct storage_write write = {.snapshot_changed = true};
    bool done = new_cluster_snapshot(file, state.identity.cluster_id, &members, options->machine, io->snapshots,
                                     &write.snapshot, out_message) == STORAGE_OK;
    snapshot_file_close(file);
    write.replaced_by = write.snapshot.id;
    done = done && storage_write(storage, &write, out_message) == STORAGE_OK;
    if (done) {
        snapshot_directory_clean(io->snapshots, &write.snapshot, NULL);
    }
    *out_index = write.snapshot.id.index;
    return done;
}

bool renumber_run(const struct node_options *options, const struct node_io *io, struct storage *storage,
                  struct storage_message *out_message) {
    if (!marks_has(storage_directory(storage), MARK_RENUMBER)) {
        return true;
    }
    raft_index index = 0;
    if (!move_ahead(options, io, storage, &index, out_message)) {
        return false;
    }
    marks_remove(storage_directory(storage), MARK_RENUMBER, io->diagnostics); /* If it stays, the log moves again. */
    if (index != 0 && io->diagnostics != NULL) {
        diagnostics_write(io->diagnostics, DIAGNOSTICS_INFO, "recover",
                          "the log continues after index %" PRIu64 ", so that no index of a lost entry is used again",
                          index);
    }
    return true;
}
