/* The expiry queue: a binary min-heap of the keys that have a TTL. The head of each pair is a struct hashmap_ttl_head,
 * which records the pair's position in the heap, so removing a key needs no search.
 *
 * Among keys with the same expiry time, the lower key comes first. So the order of expiry depends only on the state, not on
 * its history, and is the same on every node.
 *
 * The timers of a service have further queues of this type (hashmap_timers.h). */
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
    uint64_t expires_ms; /* The pair's time without HASHMAP_TIMER_BIT, or that of hashmap_expiry_insert. */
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
/* Adds a pair at a time that need not be its own. */
void hashmap_expiry_insert(struct hashmap_expiry *queue, struct hashmap_expiry_item item);
/* Copies the pair's item. Returns false if the pair is in another queue. */
bool hashmap_expiry_find(const struct hashmap_expiry *queue, const struct pair *pair, struct hashmap_expiry_item *out_item);
bool hashmap_expiry_is_before(const struct hashmap_expiry_item *left, const struct hashmap_expiry_item *right);

/* Removes many pairs in linear time: mark each, then sweep once. No other function may be called in between. */
void hashmap_expiry_mark(struct hashmap_expiry *queue, const struct pair *pair);
void hashmap_expiry_sweep(struct hashmap_expiry *queue);

#endif
