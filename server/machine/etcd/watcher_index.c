#include "server/machine/etcd/watcher_index.h"

#include "server/machine/etcd/store.h"

#include <assert.h>

/* -- Ranges -- */

/* Whether `left` ends before `right` does. */
static bool ends_before(const struct key_range *left, const struct key_range *right) {
    if (left->kind == KEY_RANGE_FROM || right->kind == KEY_RANGE_FROM) {
        return left->kind != KEY_RANGE_FROM;
    }
    /* A single key is the last of its range, an end is behind it. */
    int order = key_compare(left->kind == KEY_RANGE_ONE ? left->begin : left->end,
                            right->kind == KEY_RANGE_ONE ? right->begin : right->end);
    return order < 0 || (order == 0 && left->kind == KEY_RANGE_UP_TO);
}

static bool is_behind(struct json_span key, const struct key_range *range) {
    return range->kind == KEY_RANGE_ONE    ? key_compare(key, range->begin) > 0
           : range->kind == KEY_RANGE_FROM ? false
                                           : key_compare(key, range->end) >= 0;
}

/* The order in the tree: no two are equal. */
static bool stands_before(const struct etcd_interest *left, const struct etcd_interest *right) {
    int order = key_compare(left->range.begin, right->range.begin);
    return order != 0 ? order < 0 : (uintptr_t)left < (uintptr_t)right;
}

/* -- The tree -- */

static void look_below(struct etcd_interest *top) {
    top->farthest = top;
    for (int i = 0; i < 2; i++) {
        const struct etcd_interest *child = i == 0 ? top->left : top->right;
        if (child != NULL && ends_before(&top->farthest->range, &child->farthest->range)) {
            top->farthest = child->farthest;
        }
    }
}

/* Parts a tree into what stands before `at` and what stands behind it. */
static void split(struct etcd_interest *top, const struct etcd_interest *at, struct etcd_interest **out_before,
                  struct etcd_interest **out_behind) {
    if (top == NULL) {
        *out_before = NULL;
        *out_behind = NULL;
    } else if (stands_before(top, at)) {
        split(top->right, at, &top->right, out_behind);
        *out_before = top;
        look_below(top);
    } else {
        split(top->left, at, out_before, &top->left);
        *out_behind = top;
        look_below(top);
    }
}

static struct etcd_interest *join(struct etcd_interest *before, struct etcd_interest *behind) {
    if (before == NULL || behind == NULL) {
        return before != NULL ? before : behind;
    }
    struct etcd_interest *top = before->weight > behind->weight ? before : behind;
    if (top == before) {
        before->right = join(before->right, behind);
    } else {
        behind->left = join(before, behind->left);
    }
    look_below(top);
    return top;
}

static struct etcd_interest *insert(struct etcd_interest *top, struct etcd_interest *interest) {
    if (top == NULL || interest->weight > top->weight) {
        split(top, interest, &interest->left, &interest->right);
        top = interest;
    } else if (stands_before(interest, top)) {
        top->left = insert(top->left, interest);
    } else {
        top->right = insert(top->right, interest);
    }
    look_below(top);
    return top;
}

static struct etcd_interest *without(struct etcd_interest *top, const struct etcd_interest *interest) {
    assert(top != NULL);
    if (top == interest) {
        return join(top->left, top->right);
    }
    if (stands_before(interest, top)) {
        top->left = without(top->left, interest);
    } else {
        top->right = without(top->right, interest);
    }
    look_below(top);
    return top;
}

/* Any one that waits for that key at that revision; NULL: nobody does. */
static struct etcd_interest *find(struct etcd_interest *top, struct json_span key, int64_t revision) {
    if (top == NULL || is_behind(key, &top->farthest->range)) {
        return NULL;
    }
    struct etcd_interest *found = find(top->left, key, revision);
    if (found == NULL && key_compare(top->range.begin, key) <= 0) {
        bool concerned = top->from <= revision && key_range_has(&top->range, key);
        found = concerned ? top : find(top->right, key, revision);
    }
    return found;
}

/* -- Waiting and coming out -- */

static void come_out(struct etcd_interests *all, struct etcd_interest *interest) {
    interest->place = ETCD_INTEREST_COMES_OUT;
    interest->left = NULL;
    interest->right = all->out;
    if (all->out != NULL) {
        all->out->left = interest;
    }
    all->out = interest;
}

static void wait(struct etcd_interests *all, struct etcd_interest *interest) {
    all->seed = all->seed * 1664525U + 1013904223U;
    interest->weight = all->seed ^ all->seed >> 16;
    interest->left = NULL;
    interest->right = NULL;
    interest->place = ETCD_INTEREST_WAITS;
    all->root = insert(all->root, interest);
}

void etcd_interests_add(struct etcd_interests *all, const void *state, struct etcd_interest *interest, int64_t from) {
    assert(interest->place == ETCD_INTEREST_IDLE);
    etcd_interests_update(all, state);
    interest->from = from;
    if (from > all->revision) {
        wait(all, interest);
    } else {
        come_out(all, interest);
    }
}

void etcd_interests_remove(struct etcd_interests *all, struct etcd_interest *interest) {
    if (interest->place == ETCD_INTEREST_WAITS) {
        all->root = without(all->root, interest);
    } else if (interest->place == ETCD_INTEREST_COMES_OUT) {
        *(interest->left != NULL ? &interest->left->right : &all->out) = interest->right;
        if (interest->right != NULL) {
            interest->right->left = interest->left;
        }
    }
    interest->place = ETCD_INTEREST_IDLE;
}

/* -- News -- */

static void tell(struct etcd_interests *all, struct json_span key, int64_t revision) {
    struct etcd_interest *interest;
    while ((interest = find(all->root, key, revision)) != NULL) {
        etcd_interests_remove(all, interest);
        interest->from = revision;
        come_out(all, interest);
    }
}

/* What was changed since cannot be told any more: all may be concerned but those that wait for what is still to come. */
static void tell_all(struct etcd_interests *all, struct etcd_interest *top, int64_t revision) {
    if (top == NULL) {
        return;
    }
    struct etcd_interest *left = top->left;
    struct etcd_interest *right = top->right;
    if (top->from > revision) {
        wait(all, top);
    } else {
        top->from = top->from > all->revision ? top->from : all->revision + 1;
        come_out(all, top);
    }
    tell_all(all, left, revision);
    tell_all(all, right, revision);
}

void etcd_interests_update(struct etcd_interests *all, const void *state) {
    const struct store *store = state;
    const struct history *history = &store->history;
    if (all->root != NULL && store_first_watchable(store) > all->revision + 1) {
        struct etcd_interest *root = all->root;
        all->root = NULL;
        tell_all(all, root, store->revision);
    }
    for (size_t i = history_find(history, all->revision + 1); i < history->count && all->root != NULL; i++) {
        const struct etcd_change *change = history_at(history, i);
        tell(all, change_key(change), change->revision);
    }
    all->revision = store->revision;
}

struct etcd_interest *etcd_interests_next(struct etcd_interests *all) {
    struct etcd_interest *next = all->out;
    if (next != NULL) {
        etcd_interests_remove(all, next);
    }
    return next;
}

int64_t etcd_interest_revision(const struct etcd_interests *all, const struct etcd_interest *interest) {
    return interest->place == ETCD_INTEREST_WAITS ? all->revision : interest->from - 1;
}
