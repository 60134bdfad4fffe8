/* The parts of the machine `hashmap`: string keys, any JSON value, some of which end by themselves. Its commands, queries
 * and results are in docs/state-machines.md.
 *
 * Model. All keys are in one ordered map; what else is known of a key stands in front of its pair. Below level 1 that is
 * nothing. From level 1 on it is the index of the key's last change, and for a key with a time to live when that is over.
 * Whoever changes a key does so by hashmap_put and hashmap_take, which keep the rest in step: the order in which keys end,
 * what has changed lately, and what a transaction would have to undo. */
#ifndef RAFTD_MACHINE_HASHMAP_H
#define RAFTD_MACHINE_HASHMAP_H

#include "server/machine/btree/cow_garbage.h"
#include "server/machine/hashmap/hashmap_expiry.h"
#include "server/machine/hashmap/hashmap_changes.h"
#include "server/machine/hashmap/hashmap_timers.h"
#include "server/machine/machine.h"
#include "server/machine/operation.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    HASHMAP_LIST_LIMIT_DEFAULT = 100, /* Entries on a page of `list`. */
    HASHMAP_LIST_LIMIT_MAX = 1000,
    /* A page ends after the entry that brings it to so many bytes, with "more" true: a thousand values of a megabyte each
     * are no answer that a node should hold in memory. */
    HASHMAP_LIST_BYTES_MAX = 16 * 1024 * 1024,
    HASHMAP_LEVEL = MACHINE_LEVEL_TIME, /* From which on keys have an index and may end. */
    /* What the results of a transaction have, and the values that it compares: a small command can ask for a large value
     * many times, and nothing else is done meanwhile. */
    HASHMAP_TXN_BYTES_MAX = 16 * 1000 * 1000,
    HASHMAP_KEY_OVERHEAD_BYTES = 48, /* The memory of a key besides its name and value. */
    HASHMAP_EXPIRE_KEYS_MAX = 500,   /* Ended by one entry: a few milliseconds. */
};

/* A time to live, at most a hundred years. Part of what `apply` accepts, hence never a flag. */
#define HASHMAP_TTL_MS_MAX UINT64_C(3153600000000)

/* What a snapshot holds. */
struct hashmap_view {
    struct cow_tree tree;
    bool raised;        /* To HASHMAP_LEVEL. */
    bool extended;      /* The cluster has MACHINE_LEVEL_EVENTS, which adds commands. */
    uint64_t raised_at; /* The index of that: the last change of every key that is older. */
    uint64_t time_ms;   /* Cluster time, as last told. */
};

struct hashmap {
    struct hashmap_view now;
    struct hashmap_expiry dues;
    struct hashmap_timers timers; /* Only a service schedules timers. */
    struct hashmap_changes news;
    struct cow_garbage garbage; /* Keys that were deleted by prefix. Later writes free them. */
    struct hashmap_undo *undo;  /* While a transaction runs. */
    uint64_t index;             /* Of the entry that is being applied. */
    uint64_t read_bytes;        /* Of values, by all commands: what a transaction may read is limited. */
    uint64_t bytes;             /* The sum of hashmap_key_bytes over all keys. */
    uint64_t changes;           /* Counts changes of `now`, for machine_query. Not part of a snapshot. */
};

/* Call it before the entry at `index` changes the state. Returns the state. */
struct hashmap *hashmap_begin_entry(void *state, uint64_t index);

/* -- hashmap_keys.c: what is known of a key, and its changes -- */

/* The log index of the key's last change; 0 below level 1. */
uint64_t hashmap_modified(const struct hashmap_view *view, const struct pair *pair);
/* When it ends, in cluster time; 0: never. */
uint64_t hashmap_expires_ms(const struct pair *pair);
/* Returns true if the key is a timer of a service. A timer never expires. */
bool hashmap_is_timer(const struct pair *pair);
/* Returns the time at which a timer is due, in milliseconds since 1970. */
uint64_t hashmap_timer_ms(const struct pair *pair);
/* Returns the `expires_ms` with which hashmap_pair_of keeps the key's expiry or timer. */
uint64_t hashmap_raw_expiry(const struct pair *pair);

/* A pair for a key with that time to live, changed by the entry that is being applied; `ttl_ms` 0: it stays. */
struct pair *hashmap_pair(const struct hashmap *map, const char *key, size_t key_size, struct json_span value,
                          uint64_t ttl_ms);
/* The same with what a snapshot says. */
struct pair *hashmap_pair_of(const char *key, size_t key_size, struct json_span value, uint64_t modified,
                             uint64_t expires_ms);

/* Each answers the pair that was there, whose reference goes to the caller, or NULL. */
struct pair *hashmap_put(struct hashmap *map, struct pair *pair_take);
struct pair *hashmap_take(struct hashmap *map, const char *key, size_t key_size);

/* Removes all keys that start with `prefix`. Returns their number. */
uint64_t hashmap_take_prefix(struct hashmap *map, struct json_span prefix);

/* What has changed since a transaction began. Zero-initialise; it records while hashmap.undo points at it. */
struct hashmap_undo {
    struct hashmap_step *steps; /* Owned. */
    size_t count;
    size_t capacity;
    uint64_t deleted; /* The number of keys that were deleted by prefix. */
};
/* Takes all of it back, and frees `undo`. */
void hashmap_undo_run(struct hashmap *map, struct hashmap_undo *undo);
/* Completes the changes once the transaction has succeeded, reports them to the observer, and frees `undo`. */
void hashmap_undo_commit(struct hashmap *map, struct hashmap_undo *undo);

/* -- hashmap_command.c: a command taken apart -- */

struct hashmap_command;

/* A row of the table of commands. */
struct hashmap_kind {
    struct form form;
    uint32_t level;    /* The feature level that introduced the command. Nodes of a lower level cannot apply it. */
    uint32_t required; /* The members among "value", "ttl_ms" and "by" that must be present. */
    bool by_prefix;    /* The row applies only to a command with "prefix" and without "key". */
    /* Returns the reason why the current state rejects the command, or NULL. May itself be NULL. */
    const char *(*find_obstacle)(const struct hashmap *map, const struct hashmap_command *command);
    /* Executes the command. NULL for txn, which executes other commands: hashmap_run_txn. */
    void (*run)(struct hashmap *map, const struct hashmap_command *command, struct machine_output result);
};

/* The table of commands, in hashmap_apply.c. It ends with a row without a name. */
extern const struct hashmap_kind hashmap_kinds[];

static inline bool hashmap_is_txn(const struct hashmap_kind *kind) {
    return kind->run == NULL;
}

/* What a key must be like; what is left out may be anything. */
struct hashmap_condition {
    struct json_span equals; /* `data` NULL: left out. */
    struct json_span absent; /* true or false; the same. */
    bool has_modified;
    uint64_t modified;
    struct json_span modified_any; /* An array of indexes, which replaces `modified`; `data` is NULL if there is none. */
};

struct hashmap_command {
    const struct hashmap_kind *kind;
    struct json_span value;             /* Of put, cas and set. */
    struct json_span expected;          /* Of cas; `data` NULL when the key is to be absent. */
    uint64_t ttl_ms;                    /* Of set, touch and add; 0: none. */
    int64_t by;                         /* The amount that add adds. */
    bool quiet;                         /* A delete omits the previous value. Levels below 3 treat the member as a note. */
    struct hashmap_condition condition; /* Of set. */
    struct json_span conditions;        /* Of txn: arrays; `data` NULL where left out. */
    struct json_span then;
    struct json_span otherwise;
    struct operation_text key; /* Of all but txn. Holds the prefix if the kind is `by_prefix`. */
};

/* All of the command is looked at, with what a transaction holds. */
enum machine_verdict hashmap_read(const char *text, size_t size, struct hashmap_command *out_command,
                                  struct machine_output why);
/* An element of a transaction's "if" that hashmap_read has accepted. */
void hashmap_read_condition(struct json_span element, struct hashmap_condition *out_condition,
                            struct operation_text *out_key);

enum machine_verdict hashmap_check(const char *command, size_t size, struct machine_output why);
/* Returns the feature level that a command needs according to the table `kinds`. A txn needs the highest of its own level
 * and those of its conditions and commands. */
uint32_t hashmap_level(const struct hashmap_kind *kinds, struct json_span command);

/* -- hashmap_apply.c: commands of one key; hashmap_txn.c: several at once -- */

/* Returns the reason why the current state rejects a command that is not a txn, or NULL if it may run. */
static inline const char *hashmap_find_obstacle(const struct hashmap *map, const struct hashmap_command *command) {
    return command->kind->find_obstacle != NULL ? command->kind->find_obstacle(map, command) : NULL;
}
/* Of all kinds but txn. */
void hashmap_run(struct hashmap *map, const struct hashmap_command *command, struct machine_output result);
/* `current` is the key's pair, or NULL. */
bool hashmap_holds(struct hashmap *map, const struct hashmap_condition *condition, const struct pair *current);
/* Refused, with nothing changed, when it would read or answer too much. */
enum machine_verdict hashmap_run_txn(struct hashmap *map, const struct hashmap_command *command,
                                     struct machine_output result);

/* Ends keys whose time is over, the one that is due first before the others. */
void hashmap_expire(struct hashmap *map, struct machine_output result);

/* -- hashmap_apply.c: the command add -- */

enum { HASHMAP_COUNTER_SIZE_MAX = sizeof "-9223372036854775808" - 1 };

/* Parses a whole number of 64 bits, written in digits with an optional minus sign. Returns false for any other value. */
bool hashmap_read_counter(struct json_span value, int64_t *out_number);
/* Returns the size of the value that the command would store now, or 0 if the state rejects it. */
size_t hashmap_measure_sum(const struct hashmap *map, const struct hashmap_command *command);

/* -- hashmap_size.c -- */

/* Returns the bytes that a key counts towards the quota. */
static inline uint64_t hashmap_key_bytes(size_t key_size, size_t value_size) {
    return HASHMAP_KEY_OVERHEAD_BYTES + (uint64_t)key_size + value_size;
}
/* The functions `size` and `growth` of machine.h. */
uint64_t hashmap_size(const void *state);
uint64_t hashmap_growth(const void *state, const char *command, size_t size);

/* -- hashmap_reach.c -- */

/* The function `keys` of machine.h. */
bool hashmap_keys(const char *request, size_t size, bool is_query, struct machine_keys_output output);

/* -- hashmap_query.c -- */

/* Returns the form of the query that "op" names, or NULL. */
const struct form *hashmap_find_query(const struct operation *operation);
enum machine_verdict hashmap_query(const void *state, const char *query, size_t size, struct machine_output result);
bool hashmap_may_have_changed(const void *state, const char *query, size_t size, uint64_t since);

/* -- hashmap_snapshot.c; the format stands in the README here -- */

bool hashmap_write(const void *frozen, struct machine_output snapshot);
bool hashmap_restore(void *state, struct machine_input snapshot, struct machine_output why);

/* The implementations of traits (server/machine/traits.h). */
struct ignored_members;
extern const struct key_source hashmap_key_source;
void hashmap_list_ignored(const struct operation *request, struct ignored_members *ignored);

#endif
