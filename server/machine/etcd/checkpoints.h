/* Checkpoints of the key tree, for reads at an old revision. A read starts from the nearest checkpoint, and undoes or
 * redoes the changes in between, so its cost does not grow with the age of the revision. A checkpoint costs one reference,
 * plus copies of the nodes that were changed after it (server/machine/btree/cow_tree.h).
 *
 * Checkpoints are not replicated state: without them a read is slower, but has the same result. */
#ifndef RAFTD_MACHINE_ETCD_CHECKPOINTS_H
#define RAFTD_MACHINE_ETCD_CHECKPOINTS_H

#include "server/machine/btree/cow_garbage.h"
#include "server/machine/etcd/history.h"
#include "server/machine/etcd/key_range.h"

enum { CHECKPOINTS_DISTANCE = 50000 /* Changes between two checkpoints. */, CHECKPOINTS_MAX = 24 };

struct checkpoint {
    int64_t revision;
    struct cow_tree keys;
};

/* Zero-initialise before use. */
struct checkpoints {
    struct checkpoint list[CHECKPOINTS_MAX]; /* Oldest first. */
    size_t count;
    size_t changes; /* Number of changes since the last checkpoint was due. */
};

void checkpoints_clear(struct checkpoints *checkpoints);
/* Counts `changes` new changes, and adds a checkpoint if one is due. `keys` is the tree at `revision`, the newest
 * revision. */
void checkpoints_record(struct checkpoints *checkpoints, size_t changes, int64_t revision, const struct cow_tree *keys);
/* Like checkpoints_record, for a caller that undoes changes. `revision` must be older than all checkpoints. */
void checkpoints_record_undo(struct checkpoints *checkpoints, size_t changes, int64_t revision,
                             const struct cow_tree *keys);
/* Drops the checkpoints before `revision`, and moves their trees to `garbage`. */
void checkpoints_drop_before(struct checkpoints *checkpoints, int64_t revision, struct cow_garbage *garbage);

/* Returns a tree with the keys of `range` as they were at `revision`. Keys outside the range may be at another revision.
 * The history must contain all changes after `revision`. The caller releases the tree with cow_tree_clear. */
struct cow_tree checkpoints_view(const struct checkpoints *checkpoints, const struct cow_tree *newest,
                                 const struct history *history, int64_t revision, const struct key_range *range);

#endif
