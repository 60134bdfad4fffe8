/* The state of a service as it will be once the prepared entries are applied. Handlers of commands read it, so the leader
 * need not wait for a commit before it prepares more. The applied state, which queries and snapshots see, is untouched.
 *
 * The changes lie over the applied state in two generations. The older one is dropped as a whole once it is applied. */
#ifndef RAFTD_MACHINE_DRAFT_H
#define RAFTD_MACHINE_DRAFT_H

#include "server/machine/btree/cow_cursor.h"
#include "server/machine/service/service_state.h"

struct draft {
    const struct service_state *state; /* Borrowed. It may change only by the effects that were added here. */
    const struct cow_tree *applied; /* Borrowed: the state's keys, or a frozen view of them in a draft that only reads. */
    struct cow_tree newer;          /* A pair without a value marks a deletion. */
    struct cow_tree older;
    uint64_t older_index;   /* The last change in `older`. */
    uint64_t changed_index; /* The base for the next effects. */
    uint64_t count;         /* The number of keys. */
    uint64_t bytes;         /* The size for the quota. */

    struct pair **new_timers; /* Owned, with a reference each: the timers that were set since draft_drop_new_timers. */
    size_t new_timer_count;
    size_t new_timer_capacity;
};

/* Returns a draft without changes, which owns no memory yet. */
struct draft draft_of(const struct service_state *state);
void draft_clear(struct draft *draft);
/* Returns a copy in constant time, without `new_timers`. The caller clears it. */
struct draft draft_copy(const struct draft *draft);
void draft_drop_new_timers(struct draft *draft);

/* Adds the effects that will be the entry at `index`, and sets their base. */
void draft_add(struct draft *draft, struct effects *effects, uint64_t index, uint64_t time_ms);
/* Frees changes that the state has by now. */
void draft_drop_applied(struct draft *draft);

/* Returns the pair of a key, or NULL. */
const struct pair *draft_get(const struct draft *draft, struct json_span key);
/* Returns true if no change has replaced this pair of the state. */
bool draft_has_pair(const struct draft *draft, const struct pair *pair);
/* Writes an array of keys that expire by `time_ms`, as many as one entry should delete. Returns their number. It finds a
 * key only once an expiry of that key is applied. */
size_t draft_write_expired(const struct draft *draft, uint64_t time_ms, struct json_writer *writer);

enum { DRAFT_LAYERS = 3 };

struct draft_cursor {
    struct json_span prefix;                /* Borrowed. */
    struct cow_cursor layers[DRAFT_LAYERS]; /* Newest first. */
    const struct pair *heads[DRAFT_LAYERS];
    bool is_descending;
};

/* Positions the cursor at the first key with the prefix that is not below `start`. */
void draft_seek(const struct draft *draft, struct json_span prefix, struct json_span start,
                struct draft_cursor *out_cursor);
/* Positions a descending cursor at the last key with the prefix that is below `before`, whose `data` may be NULL for no
 * bound. */
void draft_seek_before(const struct draft *draft, struct json_span prefix, struct json_span before,
                       struct draft_cursor *out_cursor);
/* Returns the next pair with the prefix, or NULL at the end. */
const struct pair *draft_next(struct draft_cursor *cursor);

#endif
