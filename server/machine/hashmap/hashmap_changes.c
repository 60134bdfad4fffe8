#include "server/machine/hashmap/hashmap_changes.h"

#include "server/base/fnv.h"
#include "server/base/min_max.h"

#include <string.h>

static size_t bucket_of(const char *key, size_t key_size) {
    uint64_t hash = fnv_add(FNV_BASIS, key, key_size); /* A collision only causes a needless wakeup. */
    return (hash ^ hash >> 32) % HASHMAP_CHANGES_BUCKETS;
}

void hashmap_changes_begin(struct hashmap_changes *changes, uint64_t index) {
    if (!changes->begun) {
        changes->begun = true;
        changes->since = index;
    }
}

void hashmap_changes_invalidate(struct hashmap_changes *changes, uint64_t index) {
    changes->begun = true;
    changes->since = index;
    if (changes->observer != NULL) {
        changes->observer->invalidated(changes->observer->context, index);
    }
}

void hashmap_changes_expect(struct hashmap_changes *changes, uint64_t index, uint64_t count) {
    if (count > HASHMAP_CHANGES_BUCKETS) {
        changes->since = index;
        changes->untracked = index;
    }
}

void hashmap_changes_record(struct hashmap_changes *changes, uint64_t index, const char *key, size_t key_size) {
    if (index == changes->untracked) {
        return;
    }
    changes->buckets[bucket_of(key, key_size)] = index;
    struct hashmap_change *change = &changes->ring[changes->total++ % HASHMAP_CHANGES_RING];
    change->index = index;
    change->size = (uint8_t)MIN(key_size, HASHMAP_CHANGES_KEY_SIZE);
    memcpy(change->key, key, change->size);
}

static bool is_known(const struct hashmap_changes *changes, uint64_t since) {
    return changes->begun && since >= changes->since;
}

bool hashmap_changes_affect_key(const struct hashmap_changes *changes, uint64_t since, const char *key, size_t key_size) {
    return !is_known(changes, since) || changes->buckets[bucket_of(key, key_size)] > since;
}

bool hashmap_changes_affect_count(const struct hashmap_changes *changes, uint64_t since) {
    return !is_known(changes, since) || changes->count_changed > since;
}

/* Returns true if the changed key may start with `prefix`. For a truncated key, compares only the bytes that the ring
 * keeps. */
static bool may_have_prefix(const struct hashmap_change *change, const char *prefix, size_t prefix_size) {
    size_t size = MIN(prefix_size, change->size);
    return (size == prefix_size || change->size == HASHMAP_CHANGES_KEY_SIZE) && memcmp(change->key, prefix, size) == 0;
}

bool hashmap_changes_affect_prefix(const struct hashmap_changes *changes, uint64_t since, const char *prefix,
                                   size_t prefix_size) {
    if (!is_known(changes, since)) {
        return true;
    }
    uint64_t kept = MIN(changes->total, HASHMAP_CHANGES_RING);
    for (uint64_t back = 1; back <= kept; back++) {
        const struct hashmap_change *change = &changes->ring[(changes->total - back) % HASHMAP_CHANGES_RING];
        if (change->index <= since) {
            return false;
        }
        if (may_have_prefix(change, prefix, prefix_size)) {
            return true;
        }
    }
    return changes->total > HASHMAP_CHANGES_RING;
}
