#include "server/machine/hashmap/key_history_walk.h"

#include "server/base/work.h"

#include <stdlib.h>
#include <string.h>

/* Compares the last byte first, because the keys of a share begin alike. */
static inline bool starts_with(struct json_span key, struct json_span prefix) {
    return prefix.size == 0 || (key.size >= prefix.size && key.data[prefix.size - 1] == prefix.data[prefix.size - 1] &&
                                memcmp(key.data, prefix.data, prefix.size) == 0);
}

static int compare_keys(const void *left, const void *right) {
    return json_span_compare(*(const struct json_span *)left, *(const struct json_span *)right);
}

bool key_history_range_has(const struct key_history_range *range, struct json_span key) {
    return (range->is_prefix || key.size == range->key.size) && starts_with(key, range->key) &&
           (range->except_count == 0 ||
            bsearch(&key, range->except, range->except_count, sizeof key, compare_keys) == nullptr);
}

static bool overlaps_prefix(const struct key_history_range *range, struct json_span prefix) {
    return starts_with(range->key, prefix) || (range->is_prefix && starts_with(prefix, range->key));
}

struct key_history_shares key_history_range_find_shares(const struct key_history_range *range) {
    if (range->is_prefix && key_history_measure_folder(range->key) == 0) {
        return (struct key_history_shares){0, KEY_HISTORY_SHARES};
    }
    const size_t share = key_history_find_place(range->key).share;
    return (struct key_history_shares){share, share + 1};
}

static bool includes_change(const struct key_history_range *range, const struct key_history_change *change) {
    const struct json_span key = key_history_change_key(change);
    return change->kind == KEY_HISTORY_PREFIX_DELETED ? overlaps_prefix(range, key) : key_history_range_has(range, key);
}

/* Returns the range's next change in `block`, or nullptr once the cursor has left that. */
static const struct key_history_change *find_in_block(const struct key_history_range *range,
                                                      const struct key_history_block *block,
                                                      struct key_history_cursor *cursor) {
    if (cursor->block == block && cursor->offset == 0) {
        work_count(0, block->end - block->begin);
    }
    struct key_history_cursor at = *cursor; /* A copy stays in registers. */
    const struct key_history_change *found = nullptr;
    while (found == nullptr && at.block == block) {
        const struct key_history_change *change = key_history_cursor_next(&at);
        found = includes_change(range, change) ? change : nullptr;
    }
    *cursor = at;
    return found;
}

/* -- The loss -- */

static void note_loss(struct key_history_loss *loss, struct key_history_mark lost,
                      const struct key_history_change *blocker) {
    if (lost.index > loss->mark.index) {
        loss->blocker = blocker;
    }
    key_history_mark_raise(&loss->mark, lost);
}

/* Goes oldest first, so that the blocker does not depend on where a block ends. */
static void add_share_loss(const struct key_history_share *share, const struct key_history_range *range,
                           struct key_history_loss *loss) {
    note_loss(loss, share->lost, nullptr);
    for (const struct key_history_block *block = share->oldest; block != nullptr; block = block->next) {
        work_count(1, 0);
        if (!block->has_stub) {
            continue;
        }
        struct key_history_cursor cursor = {.block = block};
        for (const struct key_history_change *change; (change = find_in_block(range, block, &cursor)) != nullptr;) {
            if (!key_history_change_has_values(change)) {
                note_loss(loss, change->at, change);
            }
        }
    }
}

struct key_history_loss key_history_find_loss(const struct key_history *history, const struct key_history_range *range) {
    const struct key_history_shares shares = key_history_range_find_shares(range);
    struct key_history_loss loss = {};
    for (size_t i = shares.first; i < shares.end; i++) {
        add_share_loss(&history->shares[i], range, &loss);
    }
    add_share_loss(&history->shares[KEY_HISTORY_WIDE_SHARE], range, &loss);
    return loss;
}

/* -- The walk -- */

struct key_history_walk key_history_walk_open(const struct key_history *history, const struct key_history_range *range) {
    const struct key_history_shares shares = key_history_range_find_shares(range);
    return (struct key_history_walk){.history = history, .range = range, .share = shares.first, .share_end = shares.end};
}

const struct key_history_block *key_history_walk_next_block(struct key_history_walk *walk) {
    const struct key_history_share *shares = walk->history->shares;
    walk->block = walk->block != nullptr ? walk->block->previous : shares[walk->share].newest;
    while (walk->block == nullptr && walk->share != KEY_HISTORY_WIDE_SHARE) {
        walk->share = walk->share + 1 < walk->share_end ? walk->share + 1 : KEY_HISTORY_WIDE_SHARE;
        walk->block = shares[walk->share].newest;
    }
    walk->cursor = (struct key_history_cursor){.block = walk->block};
    work_count(1, 0);
    return walk->block;
}

const struct key_history_change *key_history_walk_next_change(struct key_history_walk *walk) {
    const struct key_history_change *change;
    do {
        change = find_in_block(walk->range, walk->block, &walk->cursor);
    } while (change != nullptr && change->kind == KEY_HISTORY_GAP);
    return change;
}
