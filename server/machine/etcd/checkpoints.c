#include "server/machine/etcd/checkpoints.h"

#include <string.h>

static void drop(struct marks *marks, size_t count) {
    for (size_t i = 0; i < count; i++) {
        cow_tree_clear(&marks->list[i].keys);
    }
    marks->count -= count;
    memmove(marks->list, marks->list + count, marks->count * sizeof marks->list[0]);
}

void marks_clear(struct marks *marks) {
    drop(marks, marks->count);
}

static bool is_due(struct marks *marks, size_t changes) {
    marks->changes += changes;
    bool due = marks->changes >= MARKS_DISTANCE;
    marks->changes = due ? 0 : marks->changes;
    return due;
}

void marks_changed(struct marks *marks, size_t changes, int64_t revision, const struct cow_tree *keys) {
    if (is_due(marks, changes)) {
        drop(marks, marks->count == MARKS_MAX);
        marks->list[marks->count++] = (struct mark){.revision = revision, .keys = cow_tree_share(keys)};
    }
}

void marks_undone(struct marks *marks, size_t changes, int64_t revision, const struct cow_tree *keys) {
    if (is_due(marks, changes) && marks->count < MARKS_MAX) {
        memmove(marks->list + 1, marks->list, marks->count++ * sizeof marks->list[0]);
        marks->list[0] = (struct mark){.revision = revision, .keys = cow_tree_share(keys)};
    }
}

void marks_forget(struct marks *marks, int64_t revision) {
    size_t count = 0;
    while (count < marks->count && marks->list[count].revision < revision) {
        count++;
    }
    drop(marks, count);
}

static void put(struct cow_tree *keys, const struct etcd_change *change, struct pair *pair) {
    struct json_span key = change_key(change);
    pair_release(pair != NULL ? cow_tree_put(keys, pair_retain(pair)) : cow_tree_remove(keys, key.data, key.size));
}

struct cow_tree marks_view(const struct marks *marks, const struct cow_tree *newest, const struct history *history,
                           int64_t revision, const struct key_range *range) {
    /* Places in the history: what stands before them is done. */
    size_t goal = history_find(history, revision + 1);
    size_t at = history->count;
    const struct cow_tree *nearest = newest;
    for (size_t i = 0; i < marks->count; i++) {
        size_t place = history_find(history, marks->list[i].revision + 1);
        if ((place > goal ? place - goal : goal - place) < (at > goal ? at - goal : goal - at)) {
            at = place;
            nearest = &marks->list[i].keys;
        }
    }
    struct cow_tree view = cow_tree_share(nearest);
    while (at != goal) {
        bool undoes = at > goal;
        const struct etcd_change *change = history_at(history, undoes ? --at : at++);
        if (key_range_has(range, change_key(change))) {
            put(&view, change, undoes ? change->previous : change->pair);
        }
    }
    return view;
}
