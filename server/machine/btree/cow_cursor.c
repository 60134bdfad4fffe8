#include "server/machine/btree/cow_cursor.h"

#include "server/base/work.h"

#include <assert.h>

static void enter(struct cow_cursor *cursor, const struct cow_node *node, size_t place) {
    assert(cursor->depth < COW_NODE_LEVELS_MAX);
    cursor->nodes[cursor->depth] = node;
    cursor->places[cursor->depth] = place;
    cursor->depth++;
}

static void enter_first(struct cow_cursor *cursor, const struct cow_node *node) {
    for (; !node->leaf; node = node->children[0]) {
        enter(cursor, node, 0);
    }
    enter(cursor, node, 0);
}

struct cow_cursor cow_cursor_seek(const struct cow_tree *tree, const char *key, size_t key_size, bool beyond) {
    struct cow_cursor cursor;
    cursor.depth = 0;
    const struct cow_node *node = tree->root;
    while (node != NULL) {
        bool found;
        size_t at = cow_node_search(node, key, key_size, &found);
        if (found && !beyond) {
            enter(&cursor, node, at);
            return cursor;
        }
        /* Beyond a pair that is there, the walk goes on with what is between it and the next one: all of that child. */
        at += found;
        enter(&cursor, node, at);
        if (found && !node->leaf) {
            enter_first(&cursor, node->children[at]);
            return cursor;
        }
        node = node->leaf ? NULL : node->children[at];
    }
    return cursor;
}

/* Starts to load the pairs of the current leaf, and the next leaf. They are scattered over the heap, and a long walk would
 * otherwise wait for memory once for each pair. GCC sees no effect in such a function, and drops the call unless it is
 * inlined first. */
__attribute__((always_inline)) static inline void prefetch_leaf(const struct cow_cursor *cursor) {
    enum { CACHE_LINE = 64 };
    const struct cow_node *leaf = cursor->nodes[cursor->depth - 1];
    const struct cow_node *parent = cursor->nodes[cursor->depth - 2];
    size_t next = cursor->places[cursor->depth - 2] + 1;
    for (size_t i = 0; i < leaf->count; i++) {
        __builtin_prefetch(leaf->pairs[i]);
        __builtin_prefetch((const char *)leaf->pairs[i] + CACHE_LINE);
    }
    if (next <= parent->count) {
        __builtin_prefetch(parent->pairs[next - 1]);
        for (size_t offset = 0; offset < sizeof *leaf; offset += CACHE_LINE) {
            __builtin_prefetch((const char *)parent->children[next] + offset);
        }
    }
}

const struct pair *cow_cursor_next(struct cow_cursor *cursor) {
    while (cursor->depth > 0) {
        size_t top = cursor->depth - 1;
        const struct cow_node *node = cursor->nodes[top];
        size_t at = cursor->places[top];
        if (at == node->count) {
            cursor->depth--;
            continue;
        }
        cursor->places[top] = at + 1;
        if (!node->leaf) {
            enter_first(cursor, node->children[at + 1]);
            prefetch_leaf(cursor);
        }
        work_count(1, 0);
        return node->pairs[at];
    }
    return NULL;
}

/* Enters the nodes from `node` down to the leaf in which the keys below `key` end. A NULL key is above all keys. */
static void enter_below(struct cow_cursor *cursor, const struct cow_node *node, const char *key, size_t key_size) {
    while (node != NULL) {
        bool found;
        const size_t at = key != NULL ? cow_node_search(node, key, key_size, &found) : node->count;
        enter(cursor, node, at);
        node = node->leaf ? NULL : node->children[at];
    }
}

struct cow_cursor cow_cursor_seek_below(const struct cow_tree *tree, const char *key, size_t key_size) {
    struct cow_cursor cursor = {.depth = 0};
    enter_below(&cursor, tree->root, key, key_size);
    return cursor;
}

const struct pair *cow_cursor_previous(struct cow_cursor *cursor) {
    while (cursor->depth > 0 && cursor->places[cursor->depth - 1] == 0) {
        cursor->depth--;
    }
    if (cursor->depth == 0) {
        return NULL;
    }
    const struct cow_node *node = cursor->nodes[cursor->depth - 1];
    const size_t at = --cursor->places[cursor->depth - 1];
    if (!node->leaf) {
        enter_below(cursor, node->children[at], NULL, 0);
    }
    work_count(1, 0);
    return node->pairs[at];
}
