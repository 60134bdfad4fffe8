#include "server/machine/etcd/checkpoints.h"

#include "server/base/min_max.h"

#include <stdlib.h>
#include <string.h>

enum { SET_KEY_UNITS = 16 /* The work of undoing one change. Decides the results of commands. */ };

/* A change of a random key copies a leaf of 288 bytes, which the quota does not count: up to 288 MB for the longest
 * history. A whole tree takes 19 bytes for each key, so sparse checkpoints take at most 76 bytes for each change. */
enum { AMPLE_MEMORY_BYTES = 1 << 30, SPARSE_KEYS_PER_CHANGE = 4 };

static bool is_sparse;

void checkpoints_fit(uint64_t limit_bytes) {
    is_sparse = limit_bytes < AMPLE_MEMORY_BYTES;
}

uint64_t checkpoints_extra_work(const struct checkpoints *checkpoints) {
    return (uint64_t)checkpoints->stretch * SET_KEY_UNITS;
}

static void drop_oldest(struct checkpoints *checkpoints, size_t count) {
    for (size_t i = 0; i < count; i++) {
        cow_tree_clear(&checkpoints->list[i].keys);
    }
    checkpoints->count -= count;
    memmove(checkpoints->list, checkpoints->list + count, checkpoints->count * sizeof checkpoints->list[0]);
}

void checkpoints_clear(struct checkpoints *checkpoints) {
    drop_oldest(checkpoints, checkpoints->count);
}

/* Counts the changes. Returns true, and restarts the count, if a checkpoint is due. */
static bool count_changes(struct checkpoints *checkpoints, size_t changes, const struct cow_tree *keys) {
    checkpoints->changes += changes;
    bool due = checkpoints->changes >= CHECKPOINTS_DISTANCE;
    if (due && is_sparse && checkpoints->changes < cow_tree_count(keys) / SPARSE_KEYS_PER_CHANGE) {
        size_t delay = checkpoints->changes - CHECKPOINTS_DISTANCE;
        checkpoints->stretch = MAX(delay, checkpoints->stretch);
        return false;
    }
    checkpoints->changes = due ? 0 : checkpoints->changes;
    return due;
}

void checkpoints_record(struct checkpoints *checkpoints, size_t changes, int64_t revision, const struct cow_tree *keys) {
    if (count_changes(checkpoints, changes, keys)) {
        drop_oldest(checkpoints, checkpoints->count == CHECKPOINTS_MAX);
        checkpoints->list[checkpoints->count++] =
            (struct key_checkpoint){.revision = revision, .keys = cow_tree_share(keys)};
    }
}

void checkpoints_record_undo(struct checkpoints *checkpoints, size_t changes, int64_t revision,
                             const struct cow_tree *keys) {
    if (count_changes(checkpoints, changes, keys) && checkpoints->count < CHECKPOINTS_MAX) {
        memmove(checkpoints->list + 1, checkpoints->list, checkpoints->count++ * sizeof checkpoints->list[0]);
        checkpoints->list[0] = (struct key_checkpoint){.revision = revision, .keys = cow_tree_share(keys)};
    }
}

void checkpoints_drop_before(struct checkpoints *checkpoints, int64_t revision, struct cow_garbage *garbage) {
    size_t count = 0;
    while (count < checkpoints->count && checkpoints->list[count].revision < revision) {
        cow_garbage_add(garbage, &checkpoints->list[count++].keys);
    }
    drop_oldest(checkpoints, count);
}

/* Sets the key of `change` to `pair`, or removes the key if `pair` is NULL. */
static void set_key(struct cow_tree *keys, const struct etcd_change *change, struct pair *pair) {
    struct json_span key = change_key(change);
    pair_release(pair != NULL ? cow_tree_put(keys, pair_retain(pair)) : cow_tree_remove(keys, key.data, key.size));
}

struct rewind rewind_begin(const struct checkpoints *checkpoints, const struct cow_tree *newest,
                           const struct history *history, int64_t revision) {
    int64_t target = (int64_t)history_find(history, revision + 1);
    struct rewind rewind = {.keys = *newest, .from = INT64_MAX, .distance = (int64_t)history->count - target};
    for (size_t i = 0; checkpoints != NULL && i < checkpoints->count; i++) {
        const struct key_checkpoint *checkpoint = &checkpoints->list[i];
        int64_t distance = (int64_t)history_find(history, checkpoint->revision + 1) - target;
        if (llabs(distance) < llabs(rewind.distance)) {
            rewind = (struct rewind){.keys = checkpoint->keys, .from = checkpoint->revision, .distance = distance};
        }
    }
    rewind.keys = cow_tree_share(&rewind.keys);
    return rewind;
}

void rewind_continue(struct rewind *rewind, const struct history *history, int64_t revision, const struct key_range *range,
                     struct work_budget *budget) {
    /* A position in the history identifies the state in which all changes before it are applied. */
    int64_t target = (int64_t)history_find(history, revision + 1);
    while (rewind->distance != 0 && !work_is_exceeded(budget)) {
        bool undoes = rewind->distance > 0;
        const struct etcd_change *change =
            history_at(history, (size_t)(target + (undoes ? --rewind->distance : rewind->distance++)));
        bool is_inside = key_range_has(range, change_key(change));
        (void)work_spend(budget, is_inside ? SET_KEY_UNITS : 1, change_key(change).size);
        if (is_inside) {
            set_key(&rewind->keys, change, undoes ? change->previous : change->pair);
            rewind->changed++;
        }
    }
}
