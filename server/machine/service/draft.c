#include "server/machine/service/draft.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/btree/key_walk.h"

#include <stdlib.h>

enum { EXPIRED_KEYS_MAX = 2000, EXPIRED_BYTES_MAX = 256 * 1024 };

struct draft draft_of(const struct service_state *state) {
    return (struct draft){.state = state,
                          .applied = &state->map.now.tree,
                          .changed_index = state->changed_index,
                          .count = cow_tree_count(&state->map.now.tree),
                          .bytes = state->map.bytes};
}

void draft_clear(struct draft *draft) {
    cow_tree_clear(&draft->newer);
    cow_tree_clear(&draft->older);
    draft_drop_new_timers(draft);
}

struct draft draft_copy(const struct draft *draft) {
    struct draft copy = *draft;
    copy.newer = cow_tree_share(&draft->newer);
    copy.older = cow_tree_share(&draft->older);
    copy.new_timers = NULL;
    copy.new_timer_count = copy.new_timer_capacity = 0;
    return copy;
}

void draft_drop_new_timers(struct draft *draft) {
    for (size_t i = 0; i < draft->new_timer_count; i++) {
        pair_release(draft->new_timers[i]);
    }
    free(draft->new_timers);
    draft->new_timers = NULL;
    draft->new_timer_count = draft->new_timer_capacity = 0;
}

void draft_drop_applied(struct draft *draft) {
    if (draft->state->changed_index >= draft->changed_index) {
        draft_clear(draft);
    } else if (draft->state->changed_index >= draft->older_index) {
        cow_tree_clear(&draft->older);
        draft->older = draft->newer;
        draft->older_index = draft->changed_index;
        draft->newer = (struct cow_tree){0};
    }
}

/* -- Reading -- */

static const struct cow_tree *get_layer(const struct draft *draft, size_t layer) {
    const struct cow_tree *const layers[DRAFT_LAYERS] = {&draft->newer, &draft->older, draft->applied};
    return layers[layer];
}

const struct pair *draft_get(const struct draft *draft, struct json_span key) {
    for (size_t i = 0; i < DRAFT_LAYERS; i++) {
        const struct pair *pair = cow_tree_get(get_layer(draft, i), key.data, key.size);
        if (pair != NULL) {
            return pair->value_size > 0 ? pair : NULL;
        }
    }
    return NULL;
}

/* A generation keeps its copy of an applied pair until all of its changes are applied. */
bool draft_has_pair(const struct draft *draft, const struct pair *pair) {
    const struct hashmap_view *view = &draft->state->map.now;
    const struct pair *newest = draft_get(draft, (struct json_span){pair->bytes, pair->key_size});
    return newest != NULL && hashmap_modified(view, newest) == hashmap_modified(view, pair);
}

static bool has_prefix(const struct pair *pair, struct json_span prefix) {
    return pair != NULL && pair->key_size >= prefix.size && memcmp(pair->bytes, prefix.data, prefix.size) == 0;
}

static bool is_below(struct json_span left, struct json_span right) {
    const int order = memcmp(left.data, right.data, MIN(left.size, right.size));
    return order < 0 || (order == 0 && left.size < right.size);
}

static void advance_layer(struct draft_cursor *cursor, size_t layer) {
    struct cow_cursor *position = &cursor->layers[layer];
    cursor->heads[layer] = cursor->is_descending ? cow_cursor_previous(position) : cow_cursor_next(position);
}

void draft_seek(const struct draft *draft, struct json_span prefix, struct json_span start,
                struct draft_cursor *out_cursor) {
    start = is_below(start, prefix) ? prefix : start;
    out_cursor->prefix = prefix;
    out_cursor->is_descending = false;
    for (size_t i = 0; i < DRAFT_LAYERS; i++) {
        out_cursor->layers[i] = cow_cursor_seek(get_layer(draft, i), start.data, start.size, false);
        advance_layer(out_cursor, i);
    }
}

void draft_seek_before(const struct draft *draft, struct json_span prefix, struct json_span before,
                       struct draft_cursor *out_cursor) {
    char bytes[PAIR_KEY_SIZE_MAX];
    struct json_span end = {.data = bytes};
    const struct json_span shortened = {prefix.data, MIN(prefix.size, sizeof bytes)}; /* No key has a longer prefix. */
    if (key_walk_find_prefix_end(shortened, bytes, &end.size) && (before.data == NULL || is_below(end, before))) {
        before = end;
    }
    out_cursor->prefix = prefix;
    out_cursor->is_descending = true;
    for (size_t i = 0; i < DRAFT_LAYERS; i++) {
        out_cursor->layers[i] = cow_cursor_seek_below(get_layer(draft, i), before.data, before.size);
        advance_layer(out_cursor, i);
    }
}

static bool comes_before(const struct draft_cursor *cursor, const struct pair *left, const struct pair *right) {
    const int order = pair_compare(left->bytes, left->key_size, right);
    return cursor->is_descending ? order > 0 : order < 0;
}

/* Returns the newest pair of the next key, and moves all layers past that key. */
static const struct pair *take_first(struct draft_cursor *cursor) {
    const struct pair *first = NULL;
    for (size_t i = 0; i < DRAFT_LAYERS; i++) {
        const struct pair *head = cursor->heads[i];
        if (head != NULL && (first == NULL || comes_before(cursor, head, first))) {
            first = head;
        }
    }
    for (size_t i = 0; first != NULL && i < DRAFT_LAYERS; i++) {
        const struct pair *head = cursor->heads[i];
        if (head != NULL && pair_compare(head->bytes, head->key_size, first) == 0) {
            advance_layer(cursor, i);
        }
    }
    return first;
}

const struct pair *draft_next(struct draft_cursor *cursor) {
    for (const struct pair *pair = take_first(cursor); has_prefix(pair, cursor->prefix); pair = take_first(cursor)) {
        if (pair->value_size > 0) {
            return pair;
        }
    }
    return NULL;
}

size_t draft_write_expired(const struct draft *draft, uint64_t time_ms, struct json_writer *writer) {
    const struct hashmap_expiry *queue = &draft->state->map.dues;
    size_t positions[(2 * EXPIRED_KEYS_MAX) + 1]; /* A breadth-first search of the heap. */
    size_t end = 0;
    size_t count = 0;
    positions[end++] = 0;
    json_write_array_begin(writer);
    for (size_t i = 0; i < end && i < EXPIRED_KEYS_MAX && writer->size < EXPIRED_BYTES_MAX; i++) {
        const size_t position = positions[i];
        if (position >= queue->count || queue->heap[position].expires_ms > time_ms) {
            continue;
        }
        positions[end++] = (2 * position) + 1;
        positions[end++] = (2 * position) + 2;
        const struct pair *applied = queue->heap[position].pair;
        const struct pair *pair = draft_get(draft, (struct json_span){applied->bytes, applied->key_size});
        if (pair != NULL && hashmap_expires_ms(pair) != 0 && hashmap_expires_ms(pair) <= time_ms) {
            json_write_string(writer, pair->bytes, pair->key_size);
            count++;
        }
    }
    json_write_array_end(writer);
    return count;
}

/* -- Changing -- */

static const struct pair *get_pair(void *draft, struct json_span key) {
    return draft_get(draft, key);
}

static void put_pair(void *context, const struct pair *previous, struct pair *pair_take) {
    struct draft *draft = context;
    if (previous != NULL) {
        draft->count--;
        draft->bytes -= hashmap_key_bytes(previous->key_size, previous->value_size);
    }
    if (pair_take->value_size > 0) {
        draft->count++;
        draft->bytes += hashmap_key_bytes(pair_take->key_size, pair_take->value_size);
    }
    if (hashmap_is_timer(pair_take)) {
        draft->new_timers =
            memory_grow(draft->new_timers, &draft->new_timer_capacity, draft->new_timer_count + 1, sizeof(struct pair *));
        draft->new_timers[draft->new_timer_count++] = pair_retain(pair_take);
    }
    pair_release(cow_tree_put(&draft->newer, pair_take));
}

static void remove_pair(void *draft, const struct pair *previous) {
    put_pair(draft, previous, pair_create(previous->bytes, previous->key_size, json_span_of("")));
}

void draft_add(struct draft *draft, struct effects *effects, uint64_t index, uint64_t time_ms) {
    effects->has_base = true;
    effects->base = draft->changed_index;
    if (effects_has_changes(effects)) {
        effects_apply(effects, index, time_ms, &(struct effects_target){draft, get_pair, put_pair, remove_pair});
        draft->changed_index = index;
    }
}
