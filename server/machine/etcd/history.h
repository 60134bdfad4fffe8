/* What was changed lately, in order: each change with the pair before it, so that it can be told to watches and undone for
 * who reads an old revision. Its length is a matter of the state, the same on every node (store.h trims it).
 *
 * Changes stand in blocks, which are shared and copied as nodes of the tree are (server/machine/btree/cow_node.h): a
 * million of them are set aside for a snapshot in an instant. */
#ifndef RAFTD_MACHINE_ETCD_HISTORY_H
#define RAFTD_MACHINE_ETCD_HISTORY_H

#include "server/machine/etcd/kv.h"

/* One reference each; not both NULL. */
struct etcd_change {
    int64_t revision;
    struct pair *pair;     /* NULL: the key was deleted. */
    struct pair *previous; /* NULL: there was none. */
};

enum {
    HISTORY_BLOCK_SIZE = 256,
    HISTORY_OLD_MS = 60 * 60 * 1000,
    HISTORY_STEP_MS = 5 * 60 * 1000,
    HISTORY_STEPS_MAX = HISTORY_OLD_MS / HISTORY_STEP_MS + 2
};

struct history_block {
    uint64_t bytes; /* Of its changes. */
    uint32_t references;
    struct etcd_change list[HISTORY_BLOCK_SIZE]; /* Zero where nothing stands. */
};

/* From that time on, for HISTORY_STEP_MS at most, revisions up to this one were made. */
struct history_step {
    uint64_t time_ms;
    int64_t revision;
};

/* Zero-initialise to begin. */
struct history {
    struct history_block **blocks; /* Owned; one reference each. */
    size_t capacity;
    size_t block_count;
    size_t
        first; /* Where the oldest one stands, counted from the first block; what is before it is let go of bit by bit; */
    size_t count; /* so many are kept. */
    uint64_t bytes;
    struct history_step steps[HISTORY_STEPS_MAX]; /* The oldest first. */
    size_t step_count;
};

/* A second one of the same contents, which another thread may read until it is cleared. */
struct history history_share(const struct history *history);
void history_clear(struct history *history);
/* Takes the references over. */
void history_add(struct history *history, struct etcd_change change_take);
/* The newest is taken out; its references go to the caller. There must be one. */
struct etcd_change history_take(struct history *history);
/* Forgets the oldest ones. There must be so many. */
void history_forget(struct history *history, size_t count);
/* Of what was done in that revision, the oldest one kept, only the puts stay, and not what they replaced. Returns
 * the number of deletions dropped. A put whose key was deleted in the same revision becomes a placeholder. */
size_t history_keep_puts(struct history *history, int64_t revision);
/* Returns a pair that stands for such a put. No client can read it, but it counts towards the limits of the history, which
 * all nodes must reach at the same entry. */
struct pair *history_create_placeholder(struct json_span key, int64_t revision);
bool history_is_placeholder(const struct pair *pair);

/* `at` counts from the oldest. */
static inline const struct etcd_change *history_at(const struct history *history, size_t at) {
    size_t place = history->first + at;
    return &history->blocks[place / HISTORY_BLOCK_SIZE]->list[place % HISTORY_BLOCK_SIZE];
}
/* The place of the first change of that revision or a later one. */
size_t history_find(const struct history *history, int64_t revision);

/* `revision` was made now, by the cluster's time. */
void history_note_time(struct history *history, uint64_t now_ms, int64_t revision);
/* A revision that is older than HISTORY_OLD_MS, the newest that is known to be so; 0: none. */
int64_t history_old(const struct history *history, uint64_t now_ms);

static inline struct json_span change_key(const struct etcd_change *change) {
    return kv_key(change->pair != NULL ? change->pair : change->previous);
}

#endif
