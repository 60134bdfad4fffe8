#include "server/machine/etcd/checkpoints.h"

#include <string.h>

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
static bool count_changes(struct checkpoints *checkpoints, size_t changes) {
    checkpoints->changes += changes;
    bool due = checkpoints->changes >= CHECKPOINTS_DISTANCE;
    checkpoints->changes = due ? 0 : checkpoints->changes;
    return due;
}

void checkpoints_record(struct checkpoints *checkpoints, size_t changes, int64_t revision, const struct cow_tree *keys) {
    if (count_changes(checkpoints, changes)) {
        drop_oldest(checkpoints, checkpoints->count == CHECKPOINTS_MAX);
        checkpoints->list[checkpoints->count++] = (struct checkpoint){.revision = revision, .keys = cow_tree_share(keys)};
    }
}

void checkpoints_record_undo(struct checkpoints *checkpoints, size_t changes, int64_t revision,
                             const struct cow_tree *keys) {
    if (count_changes(checkpoints, changes) && checkpoints->count < CHECKPOINTS_MAX) {
        memmove(checkpoints->list + 1, checkpoints->list, checkpoints->count++ * sizeof checkpoints->list[0]);
        checkpoints->list[0] = (struct checkpoint){.revision = revision, .keys = cow_tree_share(keys)};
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

struct cow_tree checkpoints_view(const struct checkpoints *checkpoints, const struct cow_tree *newest,
                                 const struct history *history, int64_t revision, const struct key_range *range) {
    /* A position in the history identifies the state in which all changes before it are applied. */
    size_t target = history_find(history, revision + 1);
    size_t at = history->count;
    const struct cow_tree *nearest = newest;
    for (size_t i = 0; i < checkpoints->count; i++) {
        size_t position = history_find(history, checkpoints->list[i].revision + 1);
        if ((position > target ? position - target : target - position) < (at > target ? at - target : target - at)) {
            at = position;
            nearest = &checkpoints->list[i].keys;
        }
    }
    struct cow_tree view = cow_tree_share(nearest);
    while (at != target) {
        bool undoes = at > target;
        const struct etcd_change *change = history_at(history, undoes ? --at : at++);
        if (key_range_has(range, change_key(change))) {
            set_key(&view, change, undoes ? change->previous : change->pair);
        }
    }
    return view;
}
