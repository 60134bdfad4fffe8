/* Releases trees a few nodes at a time. Releasing a tree of a million pairs at once would block the caller for a large part
 * of a second. */
#ifndef RAFTD_MACHINE_COW_GARBAGE_H
#define RAFTD_MACHINE_COW_GARBAGE_H

#include "server/machine/btree/cow_tree.h"

/* Zero-initialise before use. */
struct cow_garbage {
    struct cow_node **nodes; /* Owned: a stack, with one reference to each node. */
    size_t count;
    size_t capacity;
};

/* Takes over the tree's contents, and leaves the tree empty. */
void cow_garbage_add(struct cow_garbage *garbage, struct cow_tree *tree);
/* Frees at most `limit` nodes. */
void cow_garbage_collect(struct cow_garbage *garbage, size_t limit);
/* Releases everything. */
void cow_garbage_clear(struct cow_garbage *garbage);

#endif
