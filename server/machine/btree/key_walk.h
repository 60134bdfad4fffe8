/* An iterator for queries that browse keys. It lists the keys with a prefix, searches them for a substring, or groups them
 * into folders. A folder is one entry for all keys that are equal up to the first separator after the prefix.
 *
 * The iterator skips a folder in one step, whatever its size. A search examines a limited number of keys, so that no query
 * blocks the node. It then returns KEY_WALK_PAUSED, and a new query can resume after the last key examined. */
#ifndef RAFTD_MACHINE_KEY_WALK_H
#define RAFTD_MACHINE_KEY_WALK_H

#include "server/machine/btree/cow_cursor.h"

#include <string.h>

enum { KEY_WALK_SEARCHED_MAX = 50000, KEY_WALK_COMPARED_MAX = 16 * 1024 * 1024 };

struct key_query {
    struct json_span prefix;    /* Empty for all keys. */
    struct json_span after;     /* Start after this key, or after all keys of this folder. Unset if `data` is NULL. */
    struct json_span separator; /* Empty for no folders. */
    struct json_span contains;  /* Substring to search for, ignoring case in UTF-8. If not empty, it disables folders. */
};

enum key_walk_state { KEY_WALK_FOUND, KEY_WALK_PAUSED, KEY_WALK_ENDED };

struct key_walk {
    const struct cow_tree *tree;
    struct key_query query; /* Its spans are borrowed. */
    struct cow_cursor cursor;
    const struct pair *pair; /* The current pair, borrowed from the tree. */
    size_t folder_size;      /* Size of the folder's name, a prefix of the pair's key; 0 if the entry is a key. */
    uint64_t count;          /* Number of keys in the folder. */
    uint64_t searched;       /* Number of keys examined. */
    uint64_t compared;       /* Work of a search, in bytes of ASCII. */
};

struct key_walk key_walk_open(const struct cow_tree *tree, const struct key_query *query);
/* Advances to the next entry. If it returns KEY_WALK_FOUND, `pair`, `folder_size` and `count` describe the entry. */
enum key_walk_state key_walk_next(struct key_walk *walk);

/* Returns the name of the current entry: a key, or a folder including its separator. */
static inline struct json_span key_walk_name(const struct key_walk *walk) {
    return (struct json_span){.data = walk->pair->bytes,
                              .size = walk->folder_size > 0 ? walk->folder_size : walk->pair->key_size};
}

/* Returns a negative number, 0 or a positive number, like memcmp. A key sorts after its prefixes. */
static inline int key_compare(struct json_span left, struct json_span right) {
    size_t shorter = left.size < right.size ? left.size : right.size;
    int order = shorter > 0 ? memcmp(left.data, right.data, shorter) : 0;
    return order != 0 ? order : (left.size > right.size) - (left.size < right.size);
}

/* Computes the lowest key above all keys that start with `prefix`, into `out` of the same size. Returns false if
 * there is none. */
bool key_walk_find_prefix_end(struct json_span prefix, char *out, size_t *out_size);
/* Returns the number of keys that start with `prefix`. */
uint64_t key_walk_count(const struct cow_tree *tree, struct json_span prefix);

#endif
