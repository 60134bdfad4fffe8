#include "server/machine/etcd/watcher_index.h"

#include "server/base/list.h"
#include "server/base/work.h"
#include "server/machine/etcd/store.h"

#include <assert.h>

/* -- Ranges -- */

/* Returns true if `left` ends before `right`. */
static bool ends_before(const struct key_range *left, const struct key_range *right) {
    if (left->kind == KEY_RANGE_FROM || right->kind == KEY_RANGE_FROM) {
        return left->kind != KEY_RANGE_FROM;
    }
    /* A single key is an inclusive end; `end` is exclusive. */
    int order = key_compare(left->kind == KEY_RANGE_ONE ? left->begin : left->end,
                            right->kind == KEY_RANGE_ONE ? right->begin : right->end);
    return order < 0 || (order == 0 && left->kind == KEY_RANGE_UP_TO);
}

static bool is_past_end(struct json_span key, const struct key_range *range) {
    return range->kind == KEY_RANGE_ONE    ? key_compare(key, range->begin) > 0
           : range->kind == KEY_RANGE_FROM ? false
                                           : key_compare(key, range->end) >= 0;
}

/* Defines the order of the tree. The time of insertion breaks ties, so watchers wake in a reproducible order. */
static bool sorts_before(const struct etcd_watcher *left, const struct etcd_watcher *right) {
    int order = key_compare(left->range.begin, right->range.begin);
    return order != 0 ? order < 0 : left->number < right->number;
}

/* -- The tree -- */

static void update_bounds(struct etcd_watcher *top) {
    work_count(2, top->range.begin.size);
    top->farthest = top;
    top->earliest = top->from;
    for (int i = 0; i < 2; i++) {
        const struct etcd_watcher *child = i == 0 ? top->left : top->right;
        if (child != NULL && ends_before(&top->farthest->range, &child->farthest->range)) {
            top->farthest = child->farthest;
        }
        top->earliest = child != NULL && child->earliest < top->earliest ? child->earliest : top->earliest;
    }
}

/* Splits a tree into the watchers that sort before `at` and those that sort after it. */
static void split_tree(struct etcd_watcher *top, const struct etcd_watcher *at, struct etcd_watcher **out_before,
                       struct etcd_watcher **out_after) {
    if (top == NULL) {
        *out_before = NULL;
        *out_after = NULL;
    } else if (sorts_before(top, at)) {
        split_tree(top->right, at, &top->right, out_after);
        *out_before = top;
        update_bounds(top);
    } else {
        split_tree(top->left, at, out_before, &top->left);
        *out_after = top;
        update_bounds(top);
    }
}

static struct etcd_watcher *join_trees(struct etcd_watcher *before, struct etcd_watcher *after) {
    if (before == NULL || after == NULL) {
        return before != NULL ? before : after;
    }
    struct etcd_watcher *top = before->priority > after->priority ? before : after;
    if (top == before) {
        before->right = join_trees(before->right, after);
    } else {
        after->left = join_trees(before, after->left);
    }
    update_bounds(top);
    return top;
}

static struct etcd_watcher *insert_watcher(struct etcd_watcher *top, struct etcd_watcher *watcher) {
    if (top == NULL || watcher->priority > top->priority) {
        split_tree(top, watcher, &watcher->left, &watcher->right);
        top = watcher;
    } else if (sorts_before(watcher, top)) {
        top->left = insert_watcher(top->left, watcher);
    } else {
        top->right = insert_watcher(top->right, watcher);
    }
    update_bounds(top);
    return top;
}

static struct etcd_watcher *remove_watcher(struct etcd_watcher *top, const struct etcd_watcher *watcher) {
    assert(top != NULL);
    if (top == watcher) {
        return join_trees(top->left, top->right);
    }
    if (sorts_before(watcher, top)) {
        top->left = remove_watcher(top->left, watcher);
    } else {
        top->right = remove_watcher(top->right, watcher);
    }
    update_bounds(top);
    return top;
}

/* Returns any watcher that waits for `revision`, and whose range overlaps the keys from `key` to `last`; or NULL. */
static struct etcd_watcher *find_watcher(struct etcd_watcher *top, struct json_span key, struct json_span last,
                                         int64_t revision) {
    work_count(1, key.size);
    if (top == NULL || top->earliest > revision || is_past_end(key, &top->farthest->range)) {
        return NULL;
    }
    struct etcd_watcher *found = find_watcher(top->left, key, last, revision);
    if (found == NULL && key_compare(top->range.begin, last) <= 0) {
        bool affected = top->from <= revision && !is_past_end(key, &top->range);
        found = affected ? top : find_watcher(top->right, key, last, revision);
    }
    return found;
}

/* Returns a watcher with the lowest `from`. The tree must not be empty. */
static struct etcd_watcher *find_earliest(struct etcd_watcher *top) {
    while (top->from != top->earliest) {
        top = top->left != NULL && top->left->earliest == top->earliest ? top->left : top->right;
    }
    return top;
}

/* -- Adding and removing -- */

static void mark_waiting(struct etcd_watcher_index *index, struct etcd_watcher *watcher) {
    index->seed = index->seed * 1664525U + 1013904223U;
    watcher->number = ++index->insertions;
    watcher->priority = index->seed ^ index->seed >> 16;
    watcher->left = NULL;
    watcher->right = NULL;
    watcher->status = ETCD_WATCHER_WAITING;
    index->root = insert_watcher(index->root, watcher);
}

void etcd_watcher_index_add(struct etcd_watcher_index *index, const void *state, struct etcd_watcher *watcher,
                            int64_t from) {
    assert(watcher->status == ETCD_WATCHER_IDLE);
    if (index->root == NULL) {
        (void)etcd_watcher_index_update(index, state); /* Skips the changes that no watcher has waited for. */
    }
    watcher->from = from;
    if (from > ((const struct store *)state)->revision) {
        mark_waiting(index, watcher);
    } else {
        etcd_watcher_index_wake(index, watcher);
    }
}

void etcd_watcher_index_remove(struct etcd_watcher_index *index, struct etcd_watcher *watcher) {
    if (watcher->status == ETCD_WATCHER_WAITING) {
        index->root = remove_watcher(index->root, watcher);
    } else if (watcher->status == ETCD_WATCHER_READY) {
        QUEUE_UNLINK(index->ready, index->last_ready, watcher);
    }
    watcher->status = ETCD_WATCHER_IDLE;
}

/* -- Processing changes -- */

/* These functions return false if the slice of work that began at `slice` ends before they have finished. */

static bool wake_watchers(struct etcd_watcher_index *index, struct json_span key, int64_t revision, uint64_t slice) {
    struct etcd_watcher *watcher;
    while ((watcher = find_watcher(index->root, key, key, revision)) != NULL) {
        etcd_watcher_index_wake(index, watcher);
        watcher->from = revision;
        if (work_slice_is_over(slice)) {
            return false;
        }
    }
    return true;
}

/* Handles a gap in the history: wakes the watchers that may have missed a change before the revision `first`. */
static bool process_gap(struct etcd_watcher_index *index, int64_t first, uint64_t slice) {
    while (index->root != NULL && index->root->earliest < first) {
        struct etcd_watcher *watcher = find_earliest(index->root);
        etcd_watcher_index_wake(index, watcher);
        watcher->from = watcher->from > index->revision ? watcher->from : index->revision + 1;
        if (work_slice_is_over(slice)) {
            return false;
        }
    }
    index->revision = first - 1;
    index->processed = 0;
    return true;
}

static bool process_history(struct etcd_watcher_index *index, const struct history *history, uint64_t slice) {
    for (size_t i = history_find(history, index->revision + 1) + index->processed;
         i < history->count && index->root != NULL; i++) {
        const struct etcd_change *change = history_at(history, i);
        size_t last = history_find_last_ascending(history, i);
        if (last > i && find_watcher(index->root, change_key(change), change_key(history_at(history, last)),
                                     change->revision) == NULL) {
            index->processed += last - i;
            i = last;
        } else if (!wake_watchers(index, change_key(change), change->revision, slice)) {
            return false;
        }
        index->processed++;
        if (i + 1 == history->count || history_at(history, i + 1)->revision != change->revision) {
            index->revision = change->revision;
            index->processed = 0;
        }
        if (work_slice_is_over(slice)) {
            return false;
        }
    }
    return true;
}

bool etcd_watcher_index_update(struct etcd_watcher_index *index, const void *state) {
    const struct store *store = state;
    uint64_t slice = work_done;
    bool has_gap = store_first_followable(store) > index->revision + 1;
    if ((has_gap && !process_gap(index, store_first_followable(store), slice)) ||
        !process_history(index, &store->tail.changes, slice) || !process_history(index, &store->history, slice)) {
        return false;
    }
    index->revision = store->revision;
    index->processed = 0;
    return true;
}

void etcd_watcher_index_wake_key(struct etcd_watcher_index *index, struct json_span key) {
    while (!wake_watchers(index, key, INT64_MAX, work_done)) {
    }
}

void etcd_watcher_index_wake(struct etcd_watcher_index *index, struct etcd_watcher *watcher) {
    work_count(1, 0);
    if (watcher->status != ETCD_WATCHER_READY) {
        etcd_watcher_index_remove(index, watcher);
        watcher->status = ETCD_WATCHER_READY;
        QUEUE_APPEND(index->ready, index->last_ready, watcher);
    }
}

struct etcd_watcher *etcd_watcher_index_next(struct etcd_watcher_index *index) {
    struct etcd_watcher *next = index->ready;
    if (next != NULL) {
        etcd_watcher_index_remove(index, next);
    }
    return next;
}
