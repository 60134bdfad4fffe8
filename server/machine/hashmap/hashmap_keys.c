/* The metadata of keys, and the functions through which every change of a key passes. */
#include "server/machine/hashmap/hashmap.h"

#include "server/base/memory.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/hashmap/key_history_budget.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* The head of a pair is empty (the key predates HASHMAP_LEVEL), the log index of the key's last change, or a struct
 * hashmap_ttl_head, which starts with that index. */
_Static_assert(offsetof(struct hashmap_ttl_head, modified) == 0, "every head begins with the index");

uint64_t hashmap_raw_modified(const struct hashmap_view *view, const struct pair *pair) {
    return pair->head_size == 0 ? view->raised_at : *(const uint64_t *)pair_head(pair);
}

uint64_t hashmap_modified(const struct hashmap_view *view, const struct pair *pair) {
    return hashmap_raw_modified(view, pair) & ~HASHMAP_SUM_BIT;
}

bool hashmap_is_sum(const struct pair *pair) {
    return pair->head_size > 0 && (*(const uint64_t *)pair_head(pair) & HASHMAP_SUM_BIT) != 0;
}

uint64_t hashmap_raw_expiry(const struct pair *pair) {
    const bool has_time = pair->head_size == sizeof(struct hashmap_ttl_head);
    return has_time ? ((const struct hashmap_ttl_head *)pair_head(pair))->expires_ms : 0;
}

bool hashmap_is_timer(const struct pair *pair) {
    return (hashmap_raw_expiry(pair) & HASHMAP_TIMER_BIT) != 0;
}

uint64_t hashmap_timer_ms(const struct pair *pair) {
    assert(hashmap_is_timer(pair));
    return hashmap_raw_expiry(pair) & ~HASHMAP_TIMER_BIT;
}

uint64_t hashmap_expires_ms(const struct pair *pair) {
    return hashmap_is_timer(pair) ? 0 : hashmap_raw_expiry(pair);
}

static bool has_ttl(const struct pair *pair) {
    return hashmap_expires_ms(pair) > 0;
}

struct json_span hashmap_permanent_value(const struct pair *pair) {
    return pair != nullptr && hashmap_raw_expiry(pair) == 0 ? pair_value(pair) : (struct json_span){};
}

struct pair *hashmap_pair_of(const char *key, size_t key_size, struct json_span value, uint64_t modified,
                             uint64_t expires_ms) {
    const struct hashmap_ttl_head head = {.modified = modified, .expires_ms = expires_ms};
    return pair_create_headed(key, key_size, value, &head, expires_ms > 0 ? sizeof head : sizeof head.modified);
}

struct pair *hashmap_pair(const struct hashmap *map, const char *key, size_t key_size, struct json_span value,
                          uint64_t ttl_ms) {
    if (!map->now.raised) {
        return pair_create(key, key_size, value);
    }
    return hashmap_pair_of(key, key_size, value, map->index, ttl_ms > 0 ? map->now.time_ms + ttl_ms : 0);
}

/* -- Changes -- */

enum {
    FREED_AT_ONCE_NODES = 256, /* Of a deletion by prefix: a few thousand keys. */
    PUT_BYTES_PER_NODE = 1024, /* A put frees one node of garbage, and one more for so many bytes. */
    SWEEP_DIVISOR = 8          /* A deletion of this part of the expiry queue rebuilds it. */
};

/* One change of a key, or one deletion by prefix, for undo. A pair is NULL if the key did not exist at that point. */
struct hashmap_step {
    struct pair *before; /* The step holds one reference to each pair. For a prefix, this is the first key. */
    struct pair *after;
    uint64_t count;       /* The number of keys that were deleted by prefix; otherwise 0. */
    struct cow_tree tree; /* All keys before that deletion. */
    size_t prefix_size;
};

static void add_step(struct hashmap_undo *undo, struct hashmap_step step) {
    undo->steps = memory_grow(undo->steps, &undo->capacity, undo->count + 1, sizeof *undo->steps);
    undo->steps[undo->count++] = step;
    undo->deleted += step.count;
}

static void add_to_history(const struct hashmap *map, const struct pair *before, const struct pair *after) {
    const struct json_span previous = hashmap_permanent_value(before);
    const struct json_span value = hashmap_permanent_value(after);
    if (json_span_equal(previous, value) || (after != nullptr && hashmap_is_sum(after))) {
        return;
    }
    const struct pair *pair = after != nullptr ? after : before;
    const enum key_history_kind kind = after == nullptr ? KEY_HISTORY_DELETED
                                       : value.size > 0 ? KEY_HISTORY_WRITTEN
                                                        : KEY_HISTORY_EXPIRES;
    const uint64_t sum_index = before != nullptr && hashmap_is_sum(before) ? hashmap_modified(&map->now, before) : 0;
    key_history_record(map->history, &(struct key_history_write){.index = map->index,
                                                                 .kind = kind,
                                                                 .key = {pair->bytes, pair->key_size},
                                                                 .previous = previous,
                                                                 .value = value,
                                                                 .sum_index = sum_index});
}

static void report_change(const struct hashmap *map, const struct pair *before, const struct pair *after) {
    if (map->history != nullptr) {
        add_to_history(map, before, after);
    }
    if (map->news.observer == NULL) {
        return;
    }
    const struct pair *pair = after != NULL ? after : before;
    struct key_change change = {.kind = after != NULL ? KEY_CHANGE_PUT : KEY_CHANGE_DELETE,
                                .key = {pair->bytes, pair->key_size},
                                .modified = after != NULL ? hashmap_modified(&map->now, after) : 0,
                                .replaced_bytes = before != NULL ? before->key_size + before->value_size : 0,
                                .replaced_modified = before != NULL ? hashmap_modified(&map->now, before) : 0};
    if (before != NULL && after != NULL && change.replaced_modified == change.modified &&
        before->value_size == after->value_size && memcmp(before->bytes, after->bytes, change.replaced_bytes) == 0) {
        change.kind = KEY_CHANGE_RENEW;
    }
    map->news.observer->changed(map->news.observer->context, &change);
}

static void record_change(struct hashmap *map, struct pair *before, struct pair *after) {
    const struct pair *pair = after != NULL ? after : before;
    hashmap_changes_record(&map->news, map->index, pair->bytes, pair->key_size);
    if (before == NULL || after == NULL) {
        map->news.count_changed = map->index;
    }
    map->changes++;
    map->bytes += after != NULL ? hashmap_key_bytes(after->key_size, after->value_size) : 0;
    map->bytes -= before != NULL ? hashmap_key_bytes(before->key_size, before->value_size) : 0;
    if (map->undo != NULL) {
        add_step(map->undo, (struct hashmap_step){.before = before == NULL ? NULL : pair_retain(before),
                                                  .after = after == NULL ? NULL : pair_retain(after)});
    } else {
        report_change(map, before, after);
    }
}

static void enqueue_pair(struct hashmap *map, struct pair *pair) {
    if (hashmap_is_timer(pair)) {
        hashmap_timers_add(&map->timers, pair);
    } else if (has_ttl(pair)) {
        hashmap_expiry_add(&map->dues, pair);
    }
}

static void dequeue_pair(struct hashmap *map, const struct pair *pair) {
    if (hashmap_is_timer(pair)) {
        hashmap_timers_remove(&map->timers, pair);
    } else if (has_ttl(pair)) {
        hashmap_expiry_remove(&map->dues, pair);
    }
}

/* A write of the same bytes is not recorded either, so it must not hide that add has written them. `after` is new. */
static void keep_sum_bit(const struct pair *before, struct pair *after) {
    if (hashmap_is_sum(before) && json_span_equal(pair_value(before), hashmap_permanent_value(after))) {
        *(uint64_t *)pair_mutable_head(after) |= HASHMAP_SUM_BIT;
    }
}

struct pair *hashmap_put(struct hashmap *map, struct pair *pair_take) {
    struct cow_place place;
    cow_tree_find_place(&map->now.tree, pair_take->bytes, pair_take->key_size, &place);
    return hashmap_put_at(map, &place, pair_take);
}

struct pair *hashmap_put_at(struct hashmap *map, const struct cow_place *place, struct pair *pair_take) {
    cow_garbage_collect(&map->garbage, 1 + pair_take->value_size / PUT_BYTES_PER_NODE);
    struct pair *before = cow_tree_put_at(&map->now.tree, place, pair_take);
    if (before != NULL) {
        dequeue_pair(map, before);
        if (map->history != nullptr) {
            keep_sum_bit(before, pair_take);
        }
    }
    enqueue_pair(map, pair_take);
    record_change(map, before, pair_take);
    return before;
}

struct pair *hashmap_take(struct hashmap *map, const char *key, size_t key_size) {
    struct pair *before = cow_tree_remove(&map->now.tree, key, key_size);
    if (before == NULL) {
        return NULL;
    }
    dequeue_pair(map, before);
    record_change(map, before, NULL);
    return before;
}

uint64_t hashmap_take_prefix(struct hashmap *map, struct json_span prefix) {
    struct cow_tree *tree = &map->now.tree;
    uint64_t count = key_walk_count(tree, prefix);
    if (count == 0) {
        return 0;
    }
    /* Only the tree changes now. hashmap_undo_commit visits the keys, so an undo need not. */
    struct hashmap_undo own = {0};
    struct cow_cursor cursor = cow_cursor_seek(tree, prefix.data, prefix.size, false);
    struct pair *first = pair_retain((struct pair *)(uintptr_t)cow_cursor_next(&cursor));
    add_step(
        map->undo != NULL ? map->undo : &own,
        (struct hashmap_step){.before = first, .count = count, .tree = cow_tree_share(tree), .prefix_size = prefix.size});
    cow_tree_remove_run(tree, cow_tree_count_below(tree, prefix.data, prefix.size), count);
    hashmap_undo_commit(map, &own);
    return count;
}

void hashmap_undo_run(struct hashmap *map, struct hashmap_undo *undo) {
    assert(map->undo == NULL);
    const struct key_observer *observer = map->news.observer;
    struct key_history *history = map->history;
    map->news.observer = NULL; /* These two have not seen the changes that are undone. */
    map->history = nullptr;
    while (undo->count > 0) {
        struct hashmap_step step = undo->steps[--undo->count];
        if (step.count > 0) {
            cow_tree_clear(&map->now.tree);
            map->now.tree = step.tree;
            pair_release(step.before);
            continue;
        }
        struct pair *undone = step.before != NULL ? hashmap_put(map, step.before)
                                                  : hashmap_take(map, step.after->bytes, step.after->key_size);
        assert(undone == step.after);
        pair_release(undone);
        pair_release(step.after);
    }
    map->news.observer = observer;
    map->history = history;
    free(undo->steps);
}

bool hashmap_measure_deletion(const struct key_history *history, struct hashmap_deletion *io_deletion) {
    struct cow_cursor cursor = cow_cursor_seek(io_deletion->tree, io_deletion->start.data, io_deletion->start.size, false);
    uint64_t total = 0;
    for (uint64_t i = 0; i < io_deletion->count && key_history_budget_admits(history, total); i++) {
        const struct pair *pair = cow_cursor_next(&cursor);
        if (has_ttl(pair)) {
            io_deletion->expiring++;
            continue;
        }
        const uint64_t bytes =
            sizeof(struct key_history_change) + pair->key_size + io_deletion->author_size + pair->value_size;
        if (io_deletion->share_bytes != nullptr) {
            io_deletion->share_bytes[key_history_find_place((struct json_span){pair->bytes, pair->key_size}).share] +=
                bytes;
        }
        total += bytes;
    }
    return key_history_budget_admits(history, total);
}

/* Records a deletion by prefix as one change, and returns true, if its keys are too large for the history. */
static bool summarize_deletion(const struct hashmap *map, const struct hashmap_step *step) {
    const struct json_span prefix = {step->before->bytes, step->prefix_size};
    struct hashmap_deletion deletion = {
        .tree = &step->tree, .start = prefix, .count = step->count, .author_size = map->history->stamp.author_size};
    if (hashmap_measure_deletion(map->history, &deletion)) {
        return false;
    }
    key_history_record(map->history,
                       &(struct key_history_write){.index = map->index, .kind = KEY_HISTORY_PREFIX_DELETED, .key = prefix});
    return true;
}

/* Records the deletion of each key of a prefix. */
static void commit_deletion(struct hashmap *map, struct hashmap_step *step, bool sweeps) {
    struct key_history *history = map->history;
    if (history != nullptr && summarize_deletion(map, step)) {
        map->history = nullptr;
    }
    struct cow_cursor cursor = cow_cursor_seek(&step->tree, step->before->bytes, step->before->key_size, false);
    for (uint64_t i = 0; i < step->count; i++) {
        struct pair *pair = (struct pair *)(uintptr_t)cow_cursor_next(&cursor);
        if (sweeps && has_ttl(pair)) {
            hashmap_expiry_mark(&map->dues, pair);
        } else {
            dequeue_pair(map, pair);
        }
        record_change(map, pair, NULL);
    }
    map->history = history;
    /* Freeing scattered pairs takes longer than all the rest. The old tree keeps them until later writes free it. */
    cow_garbage_add(&map->garbage, &step->tree);
}

void hashmap_undo_commit(struct hashmap *map, struct hashmap_undo *undo) {
    bool sweeps = undo->deleted > map->dues.count / SWEEP_DIVISOR;
    hashmap_changes_expect(&map->news, map->index, undo->deleted);
    for (size_t i = 0; i < undo->count; i++) {
        struct hashmap_step *step = &undo->steps[i];
        if (step->count > 0) {
            commit_deletion(map, step, sweeps);
        } else {
            report_change(map, step->before, step->after);
        }
        pair_release(step->before);
        pair_release(step->after);
    }
    hashmap_expiry_sweep(&map->dues);
    cow_garbage_collect(&map->garbage, undo->deleted > 0 ? FREED_AT_ONCE_NODES : 0);
    free(undo->steps);
}

/* -- server/machine/key_source.h -- */

static void set_observer(void *state, const struct key_observer *observer) {
    struct hashmap *map = state;
    map->news.observer = observer;
}

static const struct cow_tree *get_tree(const void *state) {
    const struct hashmap *map = state;
    return &map->now.tree;
}

static struct key_entry decode_pair(const void *state, const struct pair *pair) {
    const struct hashmap *map = state;
    return (struct key_entry){.key = {pair->bytes, pair->key_size},
                              .value = pair_value(pair),
                              .modified = hashmap_modified(&map->now, pair),
                              .ttl_ms = has_ttl(pair) ? key_time_left_ms(hashmap_expires_ms(pair), map->now.time_ms) : 0,
                              .is_timer = hashmap_is_timer(pair),
                              .at_ms = hashmap_is_timer(pair) ? hashmap_timer_ms(pair) : 0};
}

static uint64_t count_pair_bytes(const struct pair *pair) {
    return hashmap_key_bytes(pair->key_size, pair->value_size);
}

const struct key_source hashmap_key_source = {
    .observe = set_observer, .tree = get_tree, .decode = decode_pair, .count_bytes = count_pair_bytes};
