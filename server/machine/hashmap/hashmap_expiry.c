#include "server/machine/hashmap/hashmap_expiry.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdbool.h>
#include <stdlib.h>

static const struct hashmap_ttl_head *ttl_head_of(const struct pair *pair) {
    assert(pair->head_size == sizeof(struct hashmap_ttl_head));
    return pair_head(pair);
}

static bool is_before(const struct hashmap_expiry_item *left, const struct hashmap_expiry_item *right) {
    if (left->expires_ms != right->expires_ms) {
        return left->expires_ms < right->expires_ms;
    }
    return pair_compare(left->pair->bytes, left->pair->key_size, right->pair) < 0;
}

bool hashmap_expiry_is_before(const struct hashmap_expiry_item *left, const struct hashmap_expiry_item *right) {
    return is_before(left, right);
}

static void set_slot(struct hashmap_expiry *queue, size_t at, struct hashmap_expiry_item item) {
    queue->heap[at] = item;
    struct hashmap_ttl_head *head = pair_mutable_head(item.pair);
    head->position = at;
}

/* Stores `item` in the free slot `at`, or above it if the heap order requires that. */
static void sift_up(struct hashmap_expiry *queue, size_t at, struct hashmap_expiry_item item) {
    while (at > 0 && is_before(&item, &queue->heap[(at - 1) / 2])) {
        set_slot(queue, at, queue->heap[(at - 1) / 2]);
        at = (at - 1) / 2;
    }
    set_slot(queue, at, item);
}

/* Stores `item` in the free slot `at`, or below it if the heap order requires that. */
static void sift_down(struct hashmap_expiry *queue, size_t at, struct hashmap_expiry_item item) {
    for (size_t child; (child = 2 * at + 1) < queue->count; at = child) {
        child += child + 1 < queue->count && is_before(&queue->heap[child + 1], &queue->heap[child]);
        if (!is_before(&queue->heap[child], &item)) {
            break;
        }
        set_slot(queue, at, queue->heap[child]);
    }
    set_slot(queue, at, item);
}

/* Stores `item` in the free slot `at`, or wherever the heap order requires. */
static void sift_item(struct hashmap_expiry *queue, size_t at, struct hashmap_expiry_item item) {
    if (at > 0 && is_before(&item, &queue->heap[(at - 1) / 2])) {
        sift_up(queue, at, item);
    } else {
        sift_down(queue, at, item);
    }
}

void hashmap_expiry_clear(struct hashmap_expiry *queue) {
    free(queue->heap);
    *queue = (struct hashmap_expiry){0};
}

void hashmap_expiry_insert(struct hashmap_expiry *queue, struct hashmap_expiry_item item) {
    queue->heap = memory_grow(queue->heap, &queue->capacity, queue->count + 1, sizeof *queue->heap);
    queue->count++;
    sift_up(queue, queue->count - 1, item);
}

void hashmap_expiry_add(struct hashmap_expiry *queue, struct pair *pair) {
    const uint64_t time_ms = ttl_head_of(pair)->expires_ms & ~HASHMAP_TIMER_BIT;
    hashmap_expiry_insert(queue, (struct hashmap_expiry_item){.expires_ms = time_ms, .pair = pair});
}

void hashmap_expiry_remove(struct hashmap_expiry *queue, const struct pair *pair) {
    size_t at = ttl_head_of(pair)->position;
    assert(at < queue->count && queue->heap[at].pair == pair);
    struct hashmap_expiry_item last = queue->heap[--queue->count];
    if (at < queue->count) {
        sift_item(queue, at, last);
    }
}

bool hashmap_expiry_find(const struct hashmap_expiry *queue, const struct pair *pair,
                         struct hashmap_expiry_item *out_item) {
    const size_t at = ttl_head_of(pair)->position;
    if (at >= queue->count || queue->heap[at].pair != pair) {
        return false;
    }
    *out_item = queue->heap[at];
    return true;
}

void hashmap_expiry_mark(struct hashmap_expiry *queue, const struct pair *pair) {
    size_t at = ttl_head_of(pair)->position;
    assert(at < queue->count);
    queue->marks = queue->marks != NULL ? queue->marks : memory_zalloc(queue->count / 8 + 1);
    queue->marks[at / 8] |= (uint8_t)(1 << at % 8);
}

void hashmap_expiry_sweep(struct hashmap_expiry *queue) {
    size_t count = queue->count;
    if (queue->marks == NULL) {
        return;
    }
    queue->count = 0;
    for (size_t at = 0; at < count; at++) {
        if ((queue->marks[at / 8] >> at % 8 & 1) == 0) {
            sift_up(queue, queue->count++, queue->heap[at]);
        }
    }
    free(queue->marks);
    queue->marks = NULL;
}
