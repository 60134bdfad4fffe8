/* Finds the changes of a key or a prefix, and from when on they are complete. */
#ifndef RAFTD_MACHINE_KEY_HISTORY_WALK_H
#define RAFTD_MACHINE_KEY_HISTORY_WALK_H

#include "server/machine/hashmap/key_history.h"

struct key_history_range {
    struct json_span key; /* Or the prefix. */
    bool is_prefix;
    const struct json_span *except; /* Keys that are left out, in byte order. */
    size_t except_count;
};

bool key_history_range_has(const struct key_history_range *range, struct json_span key);

/* The shares from `first` up to but excluding `end`. */
struct key_history_shares {
    size_t first;
    size_t end;
};

/* Returns the shares that the range's keys belong to. */
struct key_history_shares key_history_range_find_shares(const struct key_history_range *range);

/* The changes of a range that cannot be undone. */
struct key_history_loss {
    struct key_history_mark mark;             /* Covers all of them. */
    const struct key_history_change *blocker; /* The change with that index, or nullptr if a share has dropped it. */
};

struct key_history_loss key_history_find_loss(const struct key_history *history, const struct key_history_range *range);

/* Visits the blocks of a range's shares. The caller reads only those that may have a change that it needs, so the cost
 * follows the result rather than the size of the history. The history must not change during a walk. */
struct key_history_walk {
    const struct key_history *history;
    const struct key_history_range *range;
    size_t share;
    size_t share_end;
    const struct key_history_block *block; /* nullptr before the first. */
    struct key_history_cursor cursor;
};

struct key_history_walk key_history_walk_open(const struct key_history *history, const struct key_history_range *range);
/* Returns the next block, or nullptr at the end. It goes share by share, and newest first within each. */
const struct key_history_block *key_history_walk_next_block(struct key_history_walk *walk);
/* Returns the range's next change in that block, oldest first, or nullptr. It leaves out gaps. */
const struct key_history_change *key_history_walk_next_change(struct key_history_walk *walk);

#endif
