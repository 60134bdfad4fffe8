/* What is known of a key, and every change of one. */
#include "server/machine/hashmap/hashmap.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdlib.h>

/* In front of a pair stands nothing (it is older than the level), the index of its last change, or a struct hashmap_life,
 * which begins with the same. */
_Static_assert(offsetof(struct hashmap_life, modified) == 0, "every head begins with the index");

uint64_t hashmap_modified(const struct hashmap_view *view, const struct pair *pair) {
    return pair->head_size == 0 ? view->raised_at : *(const uint64_t *)pair_head(pair);
}

static bool is_mortal(const struct pair *pair) {
    return pair->head_size == sizeof(struct hashmap_life);
}

uint64_t hashmap_expires_ms(const struct pair *pair) {
    return is_mortal(pair) ? ((const struct hashmap_life *)pair_head(pair))->expires_ms : 0;
}

struct pair *hashmap_pair_of(const char *key, size_t key_size, struct json_span value, uint64_t modified,
                             uint64_t expires_ms) {
    const struct hashmap_life life = {.modified = modified, .expires_ms = expires_ms};
    return pair_create_headed(key, key_size, value, &life, expires_ms > 0 ? sizeof life : sizeof life.modified);
}

struct pair *hashmap_pair(const struct hashmap *map, const char *key, size_t key_size, struct json_span value,
                          uint64_t ttl_ms) {
    if (!map->now.raised) {
        return pair_create(key, key_size, value);
    }
    return hashmap_pair_of(key, key_size, value, map->index, ttl_ms > 0 ? map->now.time_ms + ttl_ms : 0);
}

/* -- Changes -- */

/* A key was what `before` says and is what `after` says; NULL: there was, or is, none. */
struct hashmap_step {
    struct pair *before; /* One reference each. */
    struct pair *after;
};

static void write_down(struct hashmap *map, struct pair *before, struct pair *after) {
    const struct pair *pair = after != NULL ? after : before;
    hashmap_news_changed(&map->news, map->index, pair->bytes, pair->key_size);
    if (before == NULL || after == NULL) {
        map->news.count_changed = map->index;
    }
    map->changes++;
    struct hashmap_undo *undo = map->undo;
    if (undo != NULL) {
        undo->steps = memory_grow(undo->steps, &undo->capacity, undo->count + 1, sizeof *undo->steps);
        undo->steps[undo->count++] =
            (struct hashmap_step){before == NULL ? NULL : pair_retain(before), after == NULL ? NULL : pair_retain(after)};
    }
}

struct pair *hashmap_put(struct hashmap *map, struct pair *pair_take) {
    struct pair *before = cow_tree_put(&map->now.tree, pair_take);
    if (before != NULL && is_mortal(before)) {
        hashmap_dues_remove(&map->dues, before);
    }
    if (is_mortal(pair_take)) {
        hashmap_dues_add(&map->dues, pair_take);
    }
    write_down(map, before, pair_take);
    return before;
}

struct pair *hashmap_take(struct hashmap *map, const char *key, size_t key_size) {
    struct pair *before = cow_tree_remove(&map->now.tree, key, key_size);
    if (before == NULL) {
        return NULL;
    }
    if (is_mortal(before)) {
        hashmap_dues_remove(&map->dues, before);
    }
    write_down(map, before, NULL);
    return before;
}

void hashmap_undo_run(struct hashmap *map, struct hashmap_undo *undo) {
    assert(map->undo == NULL);
    while (undo->count > 0) {
        struct hashmap_step step = undo->steps[--undo->count];
        struct pair *undone = step.before != NULL ? hashmap_put(map, step.before)
                                                  : hashmap_take(map, step.after->bytes, step.after->key_size);
        assert(undone == step.after);
        pair_release(undone);
        pair_release(step.after);
    }
}

void hashmap_undo_discard(struct hashmap_undo *undo) {
    for (size_t i = 0; i < undo->count; i++) {
        pair_release(undo->steps[i].before);
        pair_release(undo->steps[i].after);
    }
    free(undo->steps);
    *undo = (struct hashmap_undo){0};
}
