#include "server/bootstrap/renumber.h"

#include "server/node/node_state.h"
#include "server/node/snapshots/snapshot_taking.h"
#include "server/bootstrap/marks.h"
#include "server/bootstrap/new_cluster.h"

#include <inttypes.h>

/* -- A node that only applies its log and writes a snapshot -- */

struct renumbering {
    struct disk_job job;
    struct snapshot_taken taken;
};

static void keep_job(void *context, enum disk_lane lane, const struct disk_job *job) {
    (void)lane;
    ((struct renumbering *)context)->job = *job;
}

static void keep_taken(struct node *node, const struct snapshot_taken *taken) {
    ((struct renumbering *)node->io.disk.context)->taken = *taken;
}

/* All that the log holds, in a snapshot of its last index. */
static bool take_snapshot(const struct node_options *options, const struct node_io *io, struct storage *storage,
                          struct storage_snapshot *out_snapshot, struct members *out_members,
                          struct storage_message *out_message) {
    struct renumbering renumbering = {0};
    struct node_options alone = *options;
    struct node_io quiet = *io;
    alone.sole_voter = true;
    quiet.disk = (struct disk){.context = &renumbering, .run = keep_job};
    quiet.clock_us = NULL; /* However long it takes. */
    struct node *node = node_create(&alone, &quiet, storage, 1, out_message);
    if (node == NULL) {
        return false;
    }
    *out_members = members_history_current(&node->members_history)->members;
    snapshot_taking_begin(node, keep_taken);
    renumbering.job.work(renumbering.job.context);
    renumbering.job.done(renumbering.job.context, true);
    node_destroy(node);
    *out_snapshot = renumbering.taken.snapshot;
    *out_message = renumbering.taken.why;
    return out_snapshot->length > 0;
}

/* Else `raftd recover` was ended before it had recovered anything, or others have come in since. */
static bool is_alone(const struct members *members, raft_node_id id) {
    return members->count == 1 && members->list[0].id == id && members->list[0].voter;
}

/* *out_index stays 0 where nothing is to be done. */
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
    if (!is_alone(&members, options->id)) {
        snapshot_directory_clean(io->snapshots, &state.snapshot);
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
        snapshot_directory_clean(io->snapshots, &write.snapshot);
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
    marks_remove(storage_directory(storage), MARK_RENUMBER, io->diagnostics); /* Else the log moves once more. */
    if (index != 0 && io->diagnostics != NULL) {
        diagnostics_write(io->diagnostics, DIAGNOSTICS_INFO, "recover",
                          "the log continues after index %" PRIu64 ", so that no index of a lost entry is used again",
                          index);
    }
    return true;
}
