/* Compares the keys of a source with those of a prefix, and lists the changes that make them equal. Holds both in memory.
 */
#ifndef RAFTCTL_SYNC_PLAN_H
#define RAFTCTL_SYNC_PLAN_H

#include "api/raftctl/keys/input.h"
#include "server/machine/btree/cow_tree.h"

/* Stores a copy of the entry in `keys`, in place of any with the same key. The key has at most PAIR_KEY_SIZE_MAX bytes. */
void sync_store_entry(struct cow_tree *keys, const struct entry *entry);

/* The change of one key. Its spans are borrowed from the trees that were compared. */
struct sync_change {
    struct entry before; /* The key in the cluster. `value.data` is nullptr if it does not exist. */
    struct entry after;  /* The key in the source. `value.data` is nullptr if it is deleted. */
};

static inline bool sync_is_addition(const struct sync_change *change) {
    return change->before.value.data == nullptr;
}

static inline bool sync_is_deletion(const struct sync_change *change) {
    return change->after.value.data == nullptr;
}

/* Zero-initialize it, and set `target` and `input`. */
struct sync_plan {
    const struct target *target; /* Borrowed. */
    struct input *input;         /* Borrowed. It receives the errors and losses. */
    struct sync_change *changes; /* Owned. In the order of the keys. */
    size_t count;
    size_t capacity;
    uint64_t unchanged_count; /* Keys of the source that the cluster has already. */
    uint64_t expiring_count;  /* Keys of the source that are left out, because they have a TTL there or in the cluster. */
    uint64_t extra_count;     /* Keys without a TTL that only the cluster has, and that stay. */
    int64_t growth;           /* Bytes that the changes add to the state. */
    bool has_growing_key;     /* Some change adds bytes. */
    struct entry_bytes storage[2]; /* Scratch space for two values, like `texts`. */
    struct json_writer texts;
};

/* Lists the changes from `present` to `wanted`, which sync_store_entry has filled. */
void sync_plan_build(struct sync_plan *plan, const struct cow_tree *wanted, const struct cow_tree *present, bool prunes);
void sync_plan_free(struct sync_plan *plan);

/* Returns the first change whose key is no longer as it was in `now`, or nullptr. */
const struct sync_change *sync_plan_find_conflict(const struct sync_plan *plan, const struct cow_tree *now);
/* Returns true if `now` has the result of each change. */
bool sync_plan_is_applied(struct sync_plan *plan, const struct cow_tree *now);

/* Appends the value as JSON without white space and needless escapes, or as it is if it is not UTF-8. */
void sync_write_compact(struct json_writer *writer, const struct entry *entry);

#endif
