#include "server/machine/etcd/watcher_index.h"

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

static void update_farthest(struct etcd_watcher *top) {
    top->farthest = top;
    for (int i = 0; i < 2; i++) {
        const struct etcd_watcher *child = i == 0 ? top->left : top->right;
        if (child != NULL && ends_before(&top->farthest->range, &child->farthest->range)) {
            top->farthest = child->farthest;
        }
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
        update_farthest(top);
    } else {
        split_tree(top->left, at, out_before, &top->left);
        *out_after = top;
        update_farthest(top);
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
    update_farthest(top);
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
    update_farthest(top);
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
    update_farthest(top);
    return top;
}

/* Returns any waiting watcher that a change of `key` at `revision` affects, or NULL. */
static struct etcd_watcher *find_watcher(struct etcd_watcher *top, struct json_span key, int64_t revision) {
    if (top == NULL || is_past_end(key, &top->farthest->range)) {
        return NULL;
    }
    struct etcd_watcher *found = find_watcher(top->left, key, revision);
    if (found == NULL && key_compare(top->range.begin, key) <= 0) {
        bool affected = top->from <= revision && key_range_has(&top->range, key);
        found = affected ? top : find_watcher(top->right, key, revision);
    }
    return found;
}

/* -- Adding and removing -- */

static void mark_ready(struct etcd_watcher_index *index, struct etcd_watcher *watcher) {
    watcher->status = ETCD_WATCHER_READY;
    watcher->left = NULL;
    watcher->right = index->ready;
    if (index->ready != NULL) {
        index->ready->left = watcher;
    }
    index->ready = watcher;
}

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
    etcd_watcher_index_update(index, state);
    watcher->from = from;
    if (from > index->revision) {
        mark_waiting(index, watcher);
    } else {
        mark_ready(index, watcher);
    }
}

void etcd_watcher_index_remove(struct etcd_watcher_index *index, struct etcd_watcher *watcher) {
    if (watcher->status == ETCD_WATCHER_WAITING) {
        index->root = remove_watcher(index->root, watcher);
    } else if (watcher->status == ETCD_WATCHER_READY) {
        *(watcher->left != NULL ? &watcher->left->right : &index->ready) = watcher->right;
        if (watcher->right != NULL) {
            watcher->right->left = watcher->left;
        }
    }
    watcher->status = ETCD_WATCHER_IDLE;
}

/* -- Processing changes -- */

static void wake_watchers(struct etcd_watcher_index *index, struct json_span key, int64_t revision) {
    struct etcd_watcher *watcher;
    while ((watcher = find_watcher(index->root, key, revision)) != NULL) {
        etcd_watcher_index_remove(index, watcher);
        watcher->from = revision;
        mark_ready(index, watcher);
    }
}

/* Handles a gap in the history: marks all watchers of the detached tree `top` as ready, except those that start after
 * `revision`, which are inserted again. */
static void wake_after_compaction(struct etcd_watcher_index *index, struct etcd_watcher *top, int64_t revision) {
    if (top == NULL) {
        return;
    }
    struct etcd_watcher *left = top->left;
    struct etcd_watcher *right = top->right;
    if (top->from > revision) {
        mark_waiting(index, top);
    } else {
        top->from = top->from > index->revision ? top->from : index->revision + 1;
        mark_ready(index, top);
    }
    wake_after_compaction(index, left, revision);
    wake_after_compaction(index, right, revision);
}

static void process_history(struct etcd_watcher_index *index, const struct history *history) {
    for (size_t i = history_find(history, index->revision + 1); i < history->count && index->root != NULL; i++) {
        const struct etcd_change *change = history_at(history, i);
        wake_watchers(index, change_key(change), change->revision);
    }
}

void etcd_watcher_index_update(struct etcd_watcher_index *index, const void *state) {
    const struct store *store = state;
    if (index->root != NULL && store_first_followable(store) > index->revision + 1) {
        struct etcd_watcher *root = index->root;
        index->root = NULL;
        wake_after_compaction(index, root, store->revision);
    }
    process_history(index, &store->tail.changes);
    process_history(index, &store->history);
    index->revision = store->revision;
}

void etcd_watcher_index_wake_key(struct etcd_watcher_index *index, struct json_span key) {
    wake_watchers(index, key, INT64_MAX);
}

void etcd_watcher_index_wake(struct etcd_watcher_index *index, struct etcd_watcher *watcher) {
    etcd_watcher_index_remove(index, watcher);
    mark_ready(index, watcher);
}

struct etcd_watcher *etcd_watcher_index_next(struct etcd_watcher_index *index) {
    struct etcd_watcher *next = index->ready;
    if (next != NULL) {
        etcd_watcher_index_remove(index, next);
    }
    return next;
}

int64_t etcd_watcher_revision(const struct etcd_watcher_index *index, const struct etcd_watcher *watcher) {
    return watcher->status == ETCD_WATCHER_WAITING ? index->revision : watcher->from - 1;
}
