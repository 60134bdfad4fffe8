/* The keys that will end, the one that is due first in front: a binary heap over pairs with a struct hashmap_life in front
 * of them (their head), which knows its place, so that a key whose life changes is found at once.
 *
 * Of two that are due at the same time the lower key comes first: in which order keys end depends on what there is, not on
 * how it came about, so it is the same on every node. */
#ifndef RAFTD_MACHINE_HASHMAP_DUES_H
#define RAFTD_MACHINE_HASHMAP_DUES_H

#include "server/machine/btree/pair.h"

#include <stddef.h>
#include <stdint.h>

/* The head of such a pair. */
struct hashmap_life {
    uint64_t modified;   /* Log index of the key's last change. */
    uint64_t expires_ms; /* Cluster time. */
    size_t place;        /* Here; all that ever changes, and no other thread looks at it. */
};

struct hashmap_due {
    uint64_t expires_ms;
    struct pair *pair; /* Borrowed. */
};

/* Zero-initialise to begin. */
struct hashmap_dues {
    struct hashmap_due *heap; /* Owned. */
    size_t count;
    size_t capacity;
};

void hashmap_dues_clear(struct hashmap_dues *dues);
void hashmap_dues_add(struct hashmap_dues *dues, struct pair *pair);
void hashmap_dues_remove(struct hashmap_dues *dues, const struct pair *pair);

#endif
