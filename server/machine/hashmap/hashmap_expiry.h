/* The expiry queue: a binary min-heap of the keys that have a TTL. The head of each pair is a struct hashmap_ttl_head,
 * which records the pair's position in the heap, so removing a key needs no search.
 *
 * Among keys with the same expiry time, the lower key comes first. So the order of expiry depends only on the state, not on
 * its history, and is the same on every node. */
#ifndef RAFTD_MACHINE_HASHMAP_EXPIRY_H
#define RAFTD_MACHINE_HASHMAP_EXPIRY_H

#include "server/machine/btree/pair.h"

#include <stddef.h>
#include <stdint.h>

/* The head of a pair that has a TTL. */
struct hashmap_ttl_head {
    uint64_t modified;   /* Log index of the key's last change. */
    uint64_t expires_ms; /* Cluster time. */
    size_t position;     /* Index in the heap. The only mutable member; no other thread reads it. */
};

struct hashmap_expiry_item {
    uint64_t expires_ms;
    struct pair *pair; /* Borrowed. */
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

/* Removes many pairs in linear time: mark each, then sweep once. No other function may be called in between. */
void hashmap_expiry_mark(struct hashmap_expiry *queue, const struct pair *pair);
void hashmap_expiry_sweep(struct hashmap_expiry *queue);

#endif
