/* Tracks recent changes, so that a watch can skip a query whose result cannot have changed. Recording and checking are both
 * cheap. A check may report a change that did not happen, but never misses one.
 *
 * Each key hashes to a bucket, which holds the log index of the last change to any of its keys. For checks of a prefix, a
 * ring also holds the latest changes with the first bytes of their keys. */
#ifndef RAFTD_MACHINE_HASHMAP_CHANGES_H
#define RAFTD_MACHINE_HASHMAP_CHANGES_H

#include "server/machine/key_source.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    HASHMAP_CHANGES_BUCKETS = 4096,
    HASHMAP_CHANGES_RING = 2048,
    HASHMAP_CHANGES_KEY_SIZE = 23 /* Bytes of a key that the ring keeps. Makes an element 32 bytes. */
};

struct hashmap_change {
    uint64_t index;
    uint8_t size;
    char key[HASHMAP_CHANGES_KEY_SIZE];
};

/* Zero-initialise before use. */
struct hashmap_changes {
    uint64_t since;         /* All changes after this log index are tracked. Valid only if `begun`. */
    bool begun;             /* At least one entry was applied. */
    uint64_t untracked;     /* Log index of the last entry that changed too many keys to record them. */
    uint64_t count_changed; /* Log index of the last entry that added or removed a key. */
    uint64_t buckets[HASHMAP_CHANGES_BUCKETS];
    struct hashmap_change ring[HASHMAP_CHANGES_RING];
    uint64_t total;                      /* Number of changes ever written to the ring. */
    const struct key_observer *observer; /* Borrowed; may be NULL. It gets the exact changes. */
};

/* Starts tracking, unless it has started. Call it before the entry at `index` changes anything. Changes before the first
 * such entry are unknown. */
void hashmap_changes_begin(struct hashmap_changes *changes, uint64_t index);
/* Records that the entry at `index` may change the result of every query. */
void hashmap_changes_invalidate(struct hashmap_changes *changes, uint64_t index);

/* Announces that the entry at `index` changes `count` keys. If they would fill most buckets and the ring, the entry counts
 * as a change of all keys, and recording them costs nothing. */
void hashmap_changes_expect(struct hashmap_changes *changes, uint64_t index, uint64_t count);
void hashmap_changes_record(struct hashmap_changes *changes, uint64_t index, const char *key, size_t key_size);

/* Each function returns true if its subject may have changed after the entry at `since`: the key, any key with the prefix,
 * or the number of keys. */
bool hashmap_changes_affect_key(const struct hashmap_changes *changes, uint64_t since, const char *key, size_t key_size);
bool hashmap_changes_affect_prefix(const struct hashmap_changes *changes, uint64_t since, const char *prefix,
                                   size_t prefix_size);
bool hashmap_changes_affect_count(const struct hashmap_changes *changes, uint64_t since);

#endif
