/* A share of the history of keys: a queue of changes, oldest first, in a chain of blocks.
 *
 * A change holds copies of its values. A reference to the old pairs would be smaller, but freeing them later costs a cache
 * miss each. Bytes are only appended to a block, so another thread may read a frozen span while the share changes. Where a
 * block ends differs after a restore, and must decide nothing. */
#ifndef RAFTD_MACHINE_KEY_HISTORY_SHARE_H
#define RAFTD_MACHINE_KEY_HISTORY_SHARE_H

#include "server/base/min_max.h"
#include "server/json/json.h"

#include <stddef.h>
#include <stdint.h>

/* The index and the time of a change, or the highest ones of several. Times can go back with a new leader. */
struct key_history_mark {
    uint64_t index;
    uint64_t utc_ms;
};

static inline void key_history_mark_raise(struct key_history_mark *mark, struct key_history_mark other) {
    *mark = (struct key_history_mark){MAX(mark->index, other.index), MAX(mark->utc_ms, other.utc_ms)};
}

/* Snapshots store these numbers. */
enum key_history_kind : uint8_t {
    KEY_HISTORY_WRITTEN = 0,
    KEY_HISTORY_DELETED = 1,
    KEY_HISTORY_EXPIRES = 2, /* The key got a TTL. */
    /* The remaining kinds have no values, so they cannot be undone. */
    KEY_HISTORY_PURGED = 3,
    KEY_HISTORY_PREFIX_DELETED = 4, /* Its key is the prefix. */
    KEY_HISTORY_GAP = 5             /* Stands for the dropped changes of a hot key, and is not listed. */
};

enum { KEY_HISTORY_SLOTS = 256, KEY_HISTORY_SUM_AGE_MAX = (1 << 24) - 1 };

struct [[gnu::packed]] key_history_change {
    uint64_t serial; /* Orders the changes of all shares. */
    struct key_history_mark at;
    uint32_t previous_size; /* 0: the key was absent. */
    uint32_t value_size;
    /* If add has written the previous value, 1 plus the number of entries since then, up to the maximum. Otherwise 0. */
    uint32_t sum_age : 24;
    uint32_t slot : 8; /* A hash of the key. It only speeds up the search for hot keys. */
    uint16_t key_size;
    uint8_t author_size;
    enum key_history_kind kind;
    char bytes[]; /* The key, the author, the previous value and the new one. */
};

static_assert(sizeof(struct key_history_change) == 40, "the size counts towards the budget, so it decides what is dropped");

static inline size_t key_history_change_size(const struct key_history_change *change) {
    return sizeof *change + change->key_size + change->author_size + change->previous_size + change->value_size;
}

static inline struct json_span key_history_change_key(const struct key_history_change *change) {
    return (struct json_span){change->bytes, change->key_size};
}

static inline struct json_span key_history_change_author(const struct key_history_change *change) {
    return (struct json_span){change->bytes + change->key_size, change->author_size};
}

static inline struct json_span key_history_change_previous(const struct key_history_change *change) {
    return (struct json_span){change->bytes + change->key_size + change->author_size, change->previous_size};
}

static inline struct json_span key_history_change_value(const struct key_history_change *change) {
    return (struct json_span){key_history_change_previous(change).data + change->previous_size, change->value_size};
}

static inline bool key_history_change_has_values(const struct key_history_change *change) {
    return change->kind < KEY_HISTORY_PURGED;
}

struct key_history_block {
    struct key_history_block *next;
    struct key_history_block *previous;
    size_t references; /* The share's, and one for each frozen span. */
    size_t begin;      /* The changes are in bytes[begin] to bytes[end - 1]. There is at least one. */
    size_t end;
    size_t capacity;
    char *bytes; /* Owned. */
    /* These let a search skip the block. They also cover the changes that were removed from it. */
    uint64_t first_serial;
    uint64_t last_serial;
    struct key_history_mark newest; /* Covers all changes but gaps. */
    bool has_stub;                  /* A change has no values. */
};

/* Zero-initialise before use. */
struct key_history_share {
    struct key_history_block *oldest;
    struct key_history_block *newest;
    uint64_t bytes;               /* The sum of key_history_change_size. */
    uint64_t *slot_bytes;         /* Owned; that sum for each slot. nullptr while the share is empty. */
    struct key_history_mark lost; /* Covers all changes that were dropped without a KEY_HISTORY_GAP. */
};

/* Appends a change with this head. Returns it, and the caller fills in its `bytes`. */
struct key_history_change *key_history_share_append(struct key_history_share *share, const struct key_history_change *head);
/* Appends a copy of the change that has another kind and no values. */
struct key_history_change *key_history_share_append_stub(struct key_history_share *share,
                                                         const struct key_history_change *change,
                                                         enum key_history_kind kind);
/* Returns the oldest change, or nullptr. */
const struct key_history_change *key_history_share_peek(const struct key_history_share *share);
/* Removes the oldest change. */
void key_history_share_pop(struct key_history_share *share);
/* Empties the share except for `lost`, and returns its changes. The caller pops or moves each of them. */
struct key_history_share key_history_share_detach(struct key_history_share *share);
/* Moves the oldest change of `from` to the end of `to`. */
void key_history_share_move(struct key_history_share *from, struct key_history_share *to);
void key_history_share_clear(struct key_history_share *share);
void key_history_block_release(struct key_history_block *block);

/* Iterates over a share. The share must not change during that. */
struct key_history_cursor {
    const struct key_history_block *block;
    size_t offset; /* From the block's `begin`. */
};

static inline struct key_history_cursor key_history_share_open(const struct key_history_share *share) {
    return (struct key_history_cursor){.block = share->oldest};
}

/* Fetches the bytes that a walk through the block reaches a few changes after `offset`. A share is too large for the cache,
 * and a change only locates the next one. */
static inline void key_history_block_prefetch(const struct key_history_block *block, size_t offset) {
    enum : size_t { AHEAD_BYTES = 1024, LINE_BYTES = 64, LINES = 5 };
    if (offset + AHEAD_BYTES + (LINES * LINE_BYTES) > block->capacity) {
        return;
    }
    for (size_t line = 0; line < LINES; line++) {
        __builtin_prefetch(block->bytes + offset + AHEAD_BYTES + (line * LINE_BYTES));
    }
}

/* Returns the next change, or nullptr. */
static inline const struct key_history_change *key_history_cursor_next(struct key_history_cursor *cursor) {
    const struct key_history_block *block = cursor->block;
    if (block == nullptr) {
        return nullptr;
    }
    const struct key_history_change *change = (const void *)(block->bytes + block->begin + cursor->offset);
    key_history_block_prefetch(block, block->begin + cursor->offset);
    cursor->offset += key_history_change_size(change);
    if (block->begin + cursor->offset == block->end) {
        *cursor = (struct key_history_cursor){.block = block->next};
    }
    return change;
}

#endif
