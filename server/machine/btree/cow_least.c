#include "server/machine/btree/cow_least.h"

#include "server/base/work.h"

/* A slot numbers the children and pairs of a node in key order: children[i] is 2i, and pairs[i] is 2i + 1. */
_Static_assert(2 * COW_NODE_PAIRS_MAX < COW_NODE_SLOT_UNKNOWN, "a slot fits in `least_slot`");

static const struct pair *read_cache(const struct cow_node *node) {
    while (node->least_slot % 2 == 0) {
        node = node->children[node->least_slot / 2];
    }
    return node->pairs[node->least_slot / 2];
}

/* Searches the subtree whose first pair is at position `offset`. */
static const struct pair *search_node(struct cow_node *node, uint64_t offset, uint64_t first, uint64_t end, cow_rank rank) {
    bool is_whole = first <= offset && offset + node->total <= end;
    if (is_whole && node->least_slot != COW_NODE_SLOT_UNKNOWN) {
        return read_cache(node);
    }
    const struct pair *least = NULL;
    int64_t least_rank = 0;
    uint8_t least_slot = COW_NODE_SLOT_UNKNOWN;
    for (unsigned slot = node->leaf; slot <= 2U * node->count && offset < end; slot += 1U + node->leaf) {
        bool is_child = slot % 2 == 0;
        uint64_t size = is_child ? node->children[slot / 2]->total : 1;
        if (offset + size > first) {
            const struct pair *pair =
                is_child ? search_node(node->children[slot / 2], offset, first, end, rank) : node->pairs[slot / 2];
            work_count(1, 0);
            int64_t pair_rank = rank(pair);
            if (least == NULL || pair_rank < least_rank) {
                least = pair;
                least_rank = pair_rank;
                least_slot = (uint8_t)slot;
            }
        }
        offset += size;
    }
    if (is_whole) {
        node->least_slot = least_slot;
    }
    return least;
}

const struct pair *cow_least_find(const struct cow_tree *tree, uint64_t first, uint64_t end, cow_rank rank) {
    return first < end && first < cow_tree_count(tree) ? search_node(tree->root, 0, first, end, rank) : NULL;
}
