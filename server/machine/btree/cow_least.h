/* Finds the pair with the lowest rank in a run of pairs, in logarithmic time.
 *
 * Each node caches where the least pair of its subtree is. A change clears the cache along its path, and the next search
 * fills it again. So writes pay nothing for it, and only the first search of a run visits all of its pairs. */
#ifndef RAFTD_MACHINE_COW_LEAST_H
#define RAFTD_MACHINE_COW_LEAST_H

#include "server/machine/btree/cow_tree.h"

/* Returns the rank of a pair. All searches of a tree, and of the trees that share its nodes, must use the same function. */
typedef int64_t (*cow_rank)(const struct pair *pair);

/* Returns the pair with the lowest rank among the positions from `first` up to `end`, exclusive, or NULL if there is none.
 * Of pairs with equal rank, returns the first. Call it only on the thread that changes the tree. */
const struct pair *cow_least_find(const struct cow_tree *tree, uint64_t first, uint64_t end, cow_rank rank);

#endif
