/* Checkpoints of the key tree, for reads at an old revision. A read starts from the nearest checkpoint, and undoes or
 * redoes the changes in between, so its cost does not grow with the age of the revision. A checkpoint costs one reference,
 * plus copies of the nodes that were changed after it (server/machine/btree/cow_tree.h).
 *
 * Checkpoints are not replicated state: without them a read is slower, but has the same result. */
#ifndef RAFTD_MACHINE_ETCD_CHECKPOINTS_H
#define RAFTD_MACHINE_ETCD_CHECKPOINTS_H

#include "server/base/work.h"
#include "server/machine/btree/cow_garbage.h"
#include "server/machine/etcd/history.h"
#include "server/machine/etcd/key_range.h"

enum { CHECKPOINTS_DISTANCE = 50000 /* The fewest changes between two checkpoints. */, CHECKPOINTS_MAX = 24 };

struct key_checkpoint {
    int64_t revision;
    struct cow_tree keys;
};

/* Zero-initialise before use. */
struct checkpoints {
    struct key_checkpoint list[CHECKPOINTS_MAX]; /* Oldest first. */
    size_t count;
    size_t changes; /* Number of changes since the last checkpoint was due. */
    size_t stretch; /* The most changes by which a checkpoint was delayed to save memory. */
};

/* Sets the memory of the process. With little memory, a large tree gets fewer checkpoints. Call it before any thread
 * starts. */
void checkpoints_fit(uint64_t limit_bytes);
/* Returns the units of work that a read may need in addition, because checkpoints were delayed. */
uint64_t checkpoints_extra_work(const struct checkpoints *checkpoints);
void checkpoints_clear(struct checkpoints *checkpoints);
/* Counts `changes` new changes, and adds a checkpoint if one is due. `keys` is the tree at `revision`, the newest
 * revision. */
void checkpoints_record(struct checkpoints *checkpoints, size_t changes, int64_t revision, const struct cow_tree *keys);
/* Like checkpoints_record, for a caller that undoes changes. `revision` must be older than all checkpoints. */
void checkpoints_record_undo(struct checkpoints *checkpoints, size_t changes, int64_t revision,
                             const struct cow_tree *keys);
/* Drops the checkpoints before `revision`, and moves their trees to `garbage`. */
void checkpoints_drop_before(struct checkpoints *checkpoints, int64_t revision, struct cow_garbage *garbage);

/* A tree that is being brought to an old revision. Only the keys of one range are; the others stay at `from`. */
struct rewind {
    struct cow_tree keys; /* Owned. */
    int64_t from;         /* The revision of the checkpoint that it began with; INT64_MAX for the newest tree. */
    int64_t distance;     /* Changes left to undo; negative if they must be redone. 0 when it is done. */
    size_t changed;       /* Number of changes made to `keys`: about the most nodes that they have copied. */
};

/* Begins with the tree that is nearest to `revision`. `checkpoints` may be NULL. */
struct rewind rewind_begin(const struct checkpoints *checkpoints, const struct cow_tree *newest,
                           const struct history *history, int64_t revision);
/* Continues until the rewind is done, or the budget is exceeded. The history may have grown since the last call, but must
 * still contain all changes after `revision`, and after `from`. */
void rewind_continue(struct rewind *rewind, const struct history *history, int64_t revision, const struct key_range *range,
                     struct work_budget *budget);

#endif
