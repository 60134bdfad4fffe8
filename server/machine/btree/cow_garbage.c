#include "server/machine/btree/cow_garbage.h"

#include "server/base/memory.h"

#include <stdlib.h>

static void push_node(struct cow_garbage *garbage, struct cow_node *node) {
    if (node == NULL || node->references > 1) {
        cow_node_release(node); /* Frees nothing. */
        return;
    }
    garbage->nodes = (struct cow_node **)memory_grow((void *)garbage->nodes, &garbage->capacity, garbage->count + 1,
                                                     sizeof *garbage->nodes);
    garbage->nodes[garbage->count++] = node;
}

void cow_garbage_add(struct cow_garbage *garbage, struct cow_tree *tree) {
    push_node(garbage, tree->root);
    *tree = (struct cow_tree){0};
}

void cow_garbage_collect(struct cow_garbage *garbage, size_t limit) {
    for (; limit > 0 && garbage->count > 0; limit--) {
        struct cow_node *node = garbage->nodes[--garbage->count];
        for (size_t i = 0; i < node->count; i++) {
            pair_release(node->pairs[i]);
        }
        for (size_t i = 0; !node->leaf && i <= node->count; i++) {
            push_node(garbage, node->children[i]);
        }
        free(node);
    }
}

void cow_garbage_clear(struct cow_garbage *garbage) {
    cow_garbage_collect(garbage, SIZE_MAX);
    free((void *)garbage->nodes);
    *garbage = (struct cow_garbage){0};
}
