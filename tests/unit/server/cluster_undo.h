/* The reach of `raftd replay` on the disk of a member. */
#ifndef RAFTD_TESTS_SERVER_CLUSTER_UNDO_H
#define RAFTD_TESTS_SERVER_CLUSTER_UNDO_H

#include "storage/snapshot/snapshot_directory.h"
#include "tests/unit/server/cluster.h"

/* Returns the index of the oldest state from which a replay of the node's disk can begin. */
static inline raft_index find_replay_start(struct cluster *cluster, size_t at) {
    const struct member *member = &cluster->members[at];
    if (member->storage->state.base.index == 0) {
        return 0;
    }
    struct storage_snapshot start;
    struct snapshot_file *file;
    (void)snapshot_directory_find_undo(member->snapshots, &member->storage->state.snapshot, &start);
    ck_assert_uint_le(member->storage->state.base.index, start.id.index);
    ck_assert_int_eq(snapshot_file_open(member->snapshots, &start, &file, NULL), STORAGE_OK);
    snapshot_file_close(file);
    return start.id.index;
}

#endif
