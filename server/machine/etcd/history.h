/* The recent changes, in order. Each change keeps the previous pair, so that it can be sent to watches, and undone for a
 * read at an old revision. The length of the history is replicated state, equal on all nodes (store.h trims it).
 *
 * Changes are stored in blocks, which are copy-on-write like the nodes of the tree (server/machine/btree/cow_node.h). So
 * freezing a million changes for a snapshot is cheap. */
#ifndef RAFTD_MACHINE_ETCD_HISTORY_H
#define RAFTD_MACHINE_ETCD_HISTORY_H

#include "server/base/work.h"
#include "server/machine/etcd/key_range.h"
#include "server/machine/etcd/kv.h"

/* Holds one reference to each pair. At least one of the pairs is not NULL. */
struct etcd_change {
    int64_t revision;
    struct pair *pair;     /* NULL if the key was deleted. */
    struct pair *previous; /* NULL if the key did not exist. */
};

enum {
    HISTORY_BLOCK_SIZE = 256,
    HISTORY_OLD_MS = 60 * 60 * 1000,
    HISTORY_STEP_MS = 5 * 60 * 1000,
    HISTORY_STEPS_MAX = HISTORY_OLD_MS / HISTORY_STEP_MS + 2
};

struct history_block {
    uint64_t bytes; /* The block's share of `bytes` in struct history. */
    uint32_t references;
    bool ascending; /* The block is full of deletions from one revision, in key order. Not replicated: false is safe. */
    struct etcd_change list[HISTORY_BLOCK_SIZE]; /* Unused slots are zero. */
};

/* Records that the revisions up to `revision` were created within HISTORY_STEP_MS after `time_ms`, or earlier. */
struct history_step {
    uint64_t time_ms;
    int64_t revision;
};

/* Zero-initialise before use. */
struct history {
    struct history_block **blocks; /* Owned, with one reference to each block. */
    size_t capacity;
    size_t block_count;
    size_t first;   /* Slot of the oldest change, counted from the first block. Blocks before it are released gradually. */
    size_t count;   /* Number of changes. */
    uint64_t bytes; /* Total size of the previous pairs. A change that created a key counts the size of the key. */
    struct history_step steps[HISTORY_STEPS_MAX]; /* Oldest first. */
    size_t step_count;
};

/* Returns a copy that shares the blocks. Another thread may read the copy until it is cleared. */
struct history history_share(const struct history *history);
void history_clear(struct history *history);
/* Appends a change, and takes over its references. */
void history_add(struct history *history, struct etcd_change change_take);
/* Appends the deletion of a pair, and retains the pair. `run` counts the deletions so far, this one included, that the
 * caller has appended in a row, in ascending key order. Unlike history_add, it releases no dropped changes. */
void history_add_deletion(struct history *history, int64_t revision, const struct pair *pair, uint64_t run);
/* Removes and returns the newest change. The caller owns its references. The history must not be empty. */
struct etcd_change history_pop(struct history *history);
/* Drops the `count` oldest changes, which must exist. */
void history_drop_oldest(struct history *history, size_t count);
/* Reduces `revision`, which must be the oldest in the history, to its puts, without their previous pairs. A put whose key
 * was deleted in the same revision becomes a placeholder. Returns the number of deletions dropped. */
size_t history_keep_puts(struct history *history, int64_t revision);
/* Returns a placeholder for history_keep_puts. No client can read it, but it counts towards the limits of the history,
 * which all nodes must reach at the same entry. */
struct pair *history_create_placeholder(struct json_span key, int64_t revision);
bool history_is_placeholder(const struct pair *pair);

/* Returns the change at position `at`. The oldest change is at 0. */
static inline const struct etcd_change *history_at(const struct history *history, size_t at) {
    size_t place = history->first + at;
    work_count(1, 0);
    return &history->blocks[place / HISTORY_BLOCK_SIZE]->list[place % HISTORY_BLOCK_SIZE];
}
/* If a block of deletions in key order begins at position `at`, returns the position of its last one; otherwise `at`. */
static inline size_t history_find_last_ascending(const struct history *history, size_t at) {
    size_t place = history->first + at;
    bool ascends = place % HISTORY_BLOCK_SIZE == 0 && history->blocks[place / HISTORY_BLOCK_SIZE]->ascending;
    return ascends ? at + HISTORY_BLOCK_SIZE - 1 : at;
}
/* Returns the position of the first change at or after `revision`, or `count` if there is none. */
size_t history_find(const struct history *history, int64_t revision);
/* Returns the first position from `at` on that may have a key of `range`, or `end`. It skips only deletions of many keys.
 */
size_t history_skip_outside(const struct history *history, size_t at, size_t end, const struct key_range *range);
/* Returns the number of changes in the oldest blocks without which the history would still exceed one of the limits. */
size_t history_count_excess_blocks(const struct history *history, size_t count_max, uint64_t bytes_max);
/* Returns the memory that the history holds. */
uint64_t history_memory_bytes(const struct history *history);
/* Returns how many of the oldest changes must be dropped to reduce history_memory_bytes to `keep_bytes`. */
size_t history_count_excess(const struct history *history, uint64_t keep_bytes);

/* Records that `revision` was created at the cluster time `now_ms`. */
void history_record_time(struct history *history, uint64_t now_ms, int64_t revision);
/* Returns the newest revision that is known to be older than HISTORY_OLD_MS, or 0 if there is none. */
int64_t history_newest_old_revision(const struct history *history, uint64_t now_ms);

static inline struct json_span change_key(const struct etcd_change *change) {
    return kv_key(change->pair != NULL ? change->pair : change->previous);
}

/* -- The tail -- */

/* The newest changes that compactions have dropped from the history.
 *
 * A node can apply changes and their compaction in one turn, before its watches have run. A watch that had caught up reads
 * these changes here, so that it is not cancelled. The tail is local to the node: it is not in snapshots, and no command or
 * query depends on it. */

/* The limits cover what a node applies in a few turns. */
enum { HISTORY_TAIL_CHANGES_MAX = 20000, HISTORY_TAIL_BYTES_MAX = 16 * 1024 * 1024 };

/* Zero-initialise before use. Free it with history_clear on `changes`. */
struct history_tail {
    struct history changes;
    int64_t begin; /* The first revision of which the tail has all changes. */
    int64_t end;   /* The revision after the last one in the tail. */
};

/* Copies the revisions from `begin` up to `end`, exclusive, which must be complete in `history`. Drops the tail's earlier
 * contents unless they end at `begin`, and the oldest revisions beyond the limits. */
void history_tail_extend(struct history_tail *tail, const struct history *history, int64_t begin, int64_t end);

#endif
