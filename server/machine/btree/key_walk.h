/* Keys as a person goes through them, for queries: all that begin alike, or those with a text in their names, or folders:
 * keys that go on alike up to a separator count as one.
 *
 * A folder is passed in one step, whatever is in it. A search looks at a limited number of keys, so that no query holds up
 * the node: it stops with KEY_WALK_PAUSED, and goes on behind the last key that it looked at. */
#ifndef RAFTD_MACHINE_KEY_WALK_H
#define RAFTD_MACHINE_KEY_WALK_H

#include "server/machine/btree/cow_cursor.h"

enum { KEY_WALK_SEARCHED_MAX = 50000 };

struct key_query {
    struct json_span prefix;    /* Empty: every key. */
    struct json_span after;     /* `data` NULL: from the first on. A folder: from behind all of its keys on. */
    struct json_span separator; /* Empty: no folders. */
    struct json_span contains;  /* Empty: all; letters of ASCII count as equal in both cases. Then there are no folders. */
};

enum key_walk_state { KEY_WALK_FOUND, KEY_WALK_PAUSED, KEY_WALK_ENDED };

struct key_walk {
    const struct cow_tree *tree;
    struct key_query query; /* Its texts are borrowed. */
    struct cow_cursor cursor;
    const struct pair *pair; /* The last one, borrowed from the tree. */
    size_t folder_size;      /* So many bytes of its key are a folder; 0: it is a key. */
    uint64_t count;          /* Keys in the folder. */
    uint64_t searched;
};

struct key_walk key_walk_open(const struct cow_tree *tree, const struct key_query *query);
/* KEY_WALK_FOUND: `pair`, `folder_size` and `count` are the next one's. */
enum key_walk_state key_walk_next(struct key_walk *walk);

/* The last one's: a key, or a folder with its separator. */
static inline struct json_span key_walk_name(const struct key_walk *walk) {
    return (struct json_span){.data = walk->pair->bytes,
                              .size = walk->folder_size > 0 ? walk->folder_size : walk->pair->key_size};
}

/* How many keys begin so. */
uint64_t key_walk_count(const struct cow_tree *tree, struct json_span prefix);

#endif
