#include "server/machine/hashmap/hashmap_expiry.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdbool.h>
#include <stdlib.h>

static const struct hashmap_life *life_of(const struct pair *pair) {
    assert(pair->head_size == sizeof(struct hashmap_life));
    return pair_head(pair);
}

static bool is_before(const struct hashmap_due *left, const struct hashmap_due *right) {
    if (left->expires_ms != right->expires_ms) {
        return left->expires_ms < right->expires_ms;
    }
    return pair_compare(left->pair->bytes, left->pair->key_size, right->pair) < 0;
}

static void place(struct hashmap_dues *dues, size_t at, struct hashmap_due due) {
    dues->heap[at] = due;
    struct hashmap_life *life = pair_mutable_head(due.pair);
    life->place = at;
}

/* Puts `due` at the free place `at`, or above it. */
static void rise(struct hashmap_dues *dues, size_t at, struct hashmap_due due) {
    while (at > 0 && is_before(&due, &dues->heap[(at - 1) / 2])) {
        place(dues, at, dues->heap[(at - 1) / 2]);
        at = (at - 1) / 2;
    }
    place(dues, at, due);
}

/* The same, or below it. */
static void sink(struct hashmap_dues *dues, size_t at, struct hashmap_due due) {
    for (size_t child; (child = 2 * at + 1) < dues->count; at = child) {
        child += child + 1 < dues->count && is_before(&dues->heap[child + 1], &dues->heap[child]);
        if (!is_before(&dues->heap[child], &due)) {
            break;
        }
        place(dues, at, dues->heap[child]);
    }
    place(dues, at, due);
}

void hashmap_dues_clear(struct hashmap_dues *dues) {
    free(dues->heap);
    *dues = (struct hashmap_dues){0};
}

void hashmap_dues_add(struct hashmap_dues *dues, struct pair *pair) {
    dues->heap = memory_grow(dues->heap, &dues->capacity, dues->count + 1, sizeof *dues->heap);
    dues->count++;
    rise(dues, dues->count - 1, (struct hashmap_due){.expires_ms = life_of(pair)->expires_ms, .pair = pair});
}

void hashmap_dues_remove(struct hashmap_dues *dues, const struct pair *pair) {
    size_t at = life_of(pair)->place;
    assert(at < dues->count && dues->heap[at].pair == pair);
    struct hashmap_due last = dues->heap[--dues->count];
    if (at == dues->count) {
        return;
    }
    if (at > 0 && is_before(&last, &dues->heap[(at - 1) / 2])) {
        rise(dues, at, last);
    } else {
        sink(dues, at, last);
    }
}
