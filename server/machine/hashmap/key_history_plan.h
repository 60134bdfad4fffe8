/* Works out what a revert would do. It changes nothing. */
#ifndef RAFTD_MACHINE_KEY_HISTORY_PLAN_H
#define RAFTD_MACHINE_KEY_HISTORY_PLAN_H

#include "server/machine/hashmap/hashmap.h"
#include "server/machine/hashmap/key_history_walk.h"

/* A client's clock may be so far ahead of the leader's. */
constexpr uint64_t KEY_HISTORY_CLOCK_SKEW_MS = 60000;

struct key_history_plan {
    struct key_history_range range;
    struct json_span except[HASHMAP_EXCEPT_KEYS_MAX];
    char *except_bytes;
    struct key_history_loss loss;
    bool is_in_future; /* No change has reached the time of the revert, which is far ahead of the leader's clock. */
    /* An unrecorded change from this index on may belong to what is undone. */
    uint64_t unrecorded_from;

    /* The first undone change of each key, in the order of the keys. */
    const struct key_history_change **changes;
    size_t count;
    size_t capacity;
    /* Those of them whose key does not have the previous value already. */
    const struct key_history_change **writes;
    size_t write_count;
    size_t restored; /* The other writes are deletions. */

    uint64_t growth;    /* Of the state, in bytes. */
    bool is_revertible; /* The history is sure to keep the revert's own changes. */
};

/* Returns false, with the cause in `loss`, if the history does not reach back far enough. The caller clears the plan in
 * either case. */
bool key_history_plan_make(const struct hashmap *map, const struct hashmap_command *command,
                           struct key_history_plan *out_plan);
/* Returns true if a name in "except" is no key, present or past, but a folder in which the plan writes. */
bool key_history_plan_find_excepted_folder(const struct hashmap *map, const struct key_history_plan *plan,
                                           struct json_span *out_folder);
void key_history_plan_clear(struct key_history_plan *plan);

#endif
