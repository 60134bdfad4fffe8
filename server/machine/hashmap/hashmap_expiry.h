/* The expiry queue: a binary min-heap of the keys that have a TTL. The head of each pair is a struct hashmap_ttl_head,
 * which records the pair's position in the heap, so removing a key needs no search.
 *
 * Among keys with the same expiry time, the lower key comes first. So the order of expiry depends only on the state, not on
 * its history, and is the same on every node.
 *
 * The timers of a service have a second queue of this type. Only the leader reads its order. */
#ifndef RAFTD_MACHINE_HASHMAP_EXPIRY_H
#define RAFTD_MACHINE_HASHMAP_EXPIRY_H

#include "server/machine/btree/pair.h"

#include <stddef.h>
#include <stdint.h>

/* The flag in `expires_ms` of a pair that is a service's timer. The other bits are then its time, since 1970. */
#define HASHMAP_TIMER_BIT (UINT64_C(1) << 63)

/* The head of a pair that has a TTL or is a timer. */
struct hashmap_ttl_head {
    uint64_t modified;   /* Log index of the key's last change. */
    uint64_t expires_ms; /* Cluster time, unless it has HASHMAP_TIMER_BIT. */
    size_t position;     /* Index in the heap. The only mutable member; no other thread reads it. */
};

struct hashmap_expiry_item {
    uint64_t expires_ms; /* The pair's time without HASHMAP_TIMER_BIT, or that of hashmap_expiry_move. */
    struct pair *pair;   /* Borrowed. */
};

/* Zero-initialise before use. */
struct hashmap_expiry {
    struct hashmap_expiry_item *heap; /* Owned. */
    size_t count;
    size_t capacity;
    uint8_t *marks; /* Owned; one bit for each item, or NULL if none is marked. Unlike the heap, they fit in the cache. */
};

void hashmap_expiry_clear(struct hashmap_expiry *queue);
void hashmap_expiry_add(struct hashmap_expiry *queue, struct pair *pair);
void hashmap_expiry_remove(struct hashmap_expiry *queue, const struct pair *pair);
/* Changes the time of the pair's item, but not the pair. */
void hashmap_expiry_move(struct hashmap_expiry *queue, const struct pair *pair, uint64_t slot_ms);
/* Copies the first items, up to `count_max` and the time `until_ms`, in order. Returns their number. */
size_t hashmap_expiry_list_first(const struct hashmap_expiry *queue, uint64_t until_ms,
                                 struct hashmap_expiry_item *out_items, size_t count_max);

/* Removes many pairs in linear time: mark each, then sweep once. No other function may be called in between. */
void hashmap_expiry_mark(struct hashmap_expiry *queue, const struct pair *pair);
void hashmap_expiry_sweep(struct hashmap_expiry *queue);

#endif
