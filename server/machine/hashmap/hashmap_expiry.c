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

void hashmap_expiry_add(struct hashmap_expiry *queue, struct pair *pair) {
    queue->heap = memory_grow(queue->heap, &queue->capacity, queue->count + 1, sizeof *queue->heap);
    queue->count++;
    const uint64_t time_ms = ttl_head_of(pair)->expires_ms & ~HASHMAP_TIMER_BIT;
    sift_up(queue, queue->count - 1, (struct hashmap_expiry_item){.expires_ms = time_ms, .pair = pair});
}

void hashmap_expiry_remove(struct hashmap_expiry *queue, const struct pair *pair) {
    size_t at = ttl_head_of(pair)->position;
    assert(at < queue->count && queue->heap[at].pair == pair);
    struct hashmap_expiry_item last = queue->heap[--queue->count];
    if (at < queue->count) {
        sift_item(queue, at, last);
    }
}

void hashmap_expiry_move(struct hashmap_expiry *queue, const struct pair *pair, uint64_t slot_ms) {
    size_t at = ttl_head_of(pair)->position;
    assert(at < queue->count && queue->heap[at].pair == pair);
    sift_item(queue, at, (struct hashmap_expiry_item){.expires_ms = slot_ms, .pair = queue->heap[at].pair});
}

/* Inserts the item into a sorted list, whose last item it may push out. Returns the new count. */
static size_t insert_sorted(struct hashmap_expiry_item *list, size_t count, size_t count_max,
                            const struct hashmap_expiry_item *item) {
    size_t low = 0;
    for (size_t high = count; low < high;) {
        const size_t middle = low + ((high - low) / 2);
        if (is_before(&list[middle], item)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == count_max) {
        return count;
    }
    count += count < count_max ? 1 : 0;
    memmove(list + low + 1, list + low, (count - low - 1) * sizeof *list);
    list[low] = *item;
    return count;
}

/* The children of an item follow it in the order, so they never displace one that was visited. */
size_t hashmap_expiry_list_first(const struct hashmap_expiry *queue, uint64_t until_ms,
                                 struct hashmap_expiry_item *out_items, size_t count_max) {
    size_t count = 0;
    if (queue->count > 0 && queue->heap[0].expires_ms <= until_ms) {
        count = insert_sorted(out_items, 0, count_max, &queue->heap[0]);
    }
    for (size_t visited = 0; visited < count; visited++) {
        const size_t first_child = (2 * ttl_head_of(out_items[visited].pair)->position) + 1;
        for (size_t child = first_child; child <= first_child + 1 && child < queue->count; child++) {
            if (queue->heap[child].expires_ms <= until_ms) {
                count = insert_sorted(out_items, count, count_max, &queue->heap[child]);
            }
        }
    }
    return count;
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
