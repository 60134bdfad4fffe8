/* The parts of the state machine `hashmap`: string keys with any JSON value, which may expire. Its commands, queries and
 * results are in docs/state-machines.md.
 *
 * Model. All keys are in one ordered map, and a key's metadata is stored in front of its pair. Below level 1 there is none.
 * From level 1 on, it is the index of the key's last change and, for a key with a time to live, its expiry. Every change
 * goes through hashmap_put and hashmap_take. They also update the order of expiry, the record of recent changes, the
 * history, and a transaction's undo log. */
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

struct key_condition;
struct key_history;
struct key_history_view;

enum {
    HASHMAP_LIST_LIMIT_DEFAULT = 100, /* Entries on a page of `list`. */
    HASHMAP_LIST_LIMIT_MAX = 1000,
    /* A page ends, with "more" true, after the entry that brings it to this size. A node should not hold a response with a
     * thousand values of a megabyte each in memory. */
    HASHMAP_LIST_BYTES_MAX = 16 * 1024 * 1024,
    HASHMAP_LEVEL = MACHINE_LEVEL_TIME, /* From this level on, keys have an index and may expire. */
    /* Limits the results of a transaction, and the values that it compares. A small command can read a large value many
     * times, and blocks all other work while it runs. */
    HASHMAP_TXN_BYTES_MAX = 16 * 1000 * 1000,
    HASHMAP_KEY_OVERHEAD_BYTES = 48, /* The memory of a key besides its name and value. */
    HASHMAP_EXPIRE_KEYS_MAX = 500,   /* Keys that one entry expires, which takes a few milliseconds. */
    HASHMAP_EXCEPT_KEYS_MAX = 100,   /* Keys that a revert leaves out. */
};

#define HASHMAP_HAS_NO_HISTORY "the history of keys needs a cluster of level 8: run raftctl upgrade"

/* A time to live, at most a hundred years. Part of what `apply` accepts, hence never a flag. */
#define HASHMAP_TTL_MS_MAX UINT64_C(3153600000000)

/* The contents of a snapshot. */
struct hashmap_view {
    struct cow_tree tree;
    bool raised;        /* The cluster has HASHMAP_LEVEL. */
    bool extended;      /* The cluster has MACHINE_LEVEL_EVENTS, which adds commands. */
    uint64_t raised_at; /* The index at which `raised` was set. It counts as the last change of all older keys. */
    uint64_t time_ms;   /* The cluster time that the node has last passed in. */
    struct key_history_view *history; /* Owned. Only a frozen view has one, from MACHINE_LEVEL_HISTORY on. */
};

struct hashmap {
    struct hashmap_view now;
    struct hashmap_expiry dues;
    struct hashmap_timers timers; /* Only a service schedules timers. */
    struct hashmap_changes news;
    struct cow_garbage garbage;  /* Keys that were deleted by prefix. Later writes free them. */
    struct hashmap_undo *undo;   /* While a transaction runs. */
    struct key_history *history; /* Owned; nullptr below MACHINE_LEVEL_HISTORY, and for a service. */
    uint64_t index;              /* The index of the entry that is being applied. */
    uint64_t read_bytes;         /* Bytes of values that all commands have read; used to limit a transaction. */
    uint64_t bytes;              /* The sum of hashmap_key_bytes over all keys. */
    bool strict; /* The members of a set from level 8 take effect. Not in a snapshot: the node raises a restored state. */
    uint64_t changes; /* Counts changes of `now`, for machine_query. Not part of a snapshot. */
};

/* Call it before the entry at `index` changes the state. Returns the state. */
struct hashmap *hashmap_begin_entry(void *state, uint64_t index);

/* -- hashmap_keys.c: the metadata of keys, and changes of keys -- */

/* Returns the log index of the key's last change, or 0 below level 1. */
uint64_t hashmap_modified(const struct hashmap_view *view, const struct pair *pair);
/* Marks the index of a change by add, which the history does not record. */
constexpr uint64_t HASHMAP_SUM_BIT = UINT64_C(1) << 63;
/* Like hashmap_modified, but with HASHMAP_SUM_BIT. */
uint64_t hashmap_raw_modified(const struct hashmap_view *view, const struct pair *pair);
/* Returns true if add has written the value without a TTL, from MACHINE_LEVEL_HISTORY on. */
bool hashmap_is_sum(const struct pair *pair);
/* Returns the value as the history sees it: empty if `pair` is nullptr or has a TTL. */
struct json_span hashmap_permanent_value(const struct pair *pair);
/* Returns the cluster time at which the key expires, or 0 if it never does. */
uint64_t hashmap_expires_ms(const struct pair *pair);
/* Returns true if the key is a timer of a service. A timer never expires. */
bool hashmap_is_timer(const struct pair *pair);
/* Returns the time at which a timer is due, in milliseconds since 1970. */
uint64_t hashmap_timer_ms(const struct pair *pair);
/* Returns the `expires_ms` with which hashmap_pair_of keeps the key's expiry or timer. */
uint64_t hashmap_raw_expiry(const struct pair *pair);

/* Creates a pair that the current entry has modified. If `ttl_ms` is 0, the key does not expire. */
struct pair *hashmap_pair(const struct hashmap *map, const char *key, size_t key_size, struct json_span value,
                          uint64_t ttl_ms);
/* Like hashmap_pair, with the metadata from a snapshot. */
struct pair *hashmap_pair_of(const char *key, size_t key_size, struct json_span value, uint64_t modified,
                             uint64_t expires_ms);

/* These return the key's previous pair, whose reference passes to the caller, or NULL. */
struct pair *hashmap_put(struct hashmap *map, struct pair *pair_take);
struct pair *hashmap_put_at(struct hashmap *map, const struct cow_place *place, struct pair *pair_take);
struct pair *hashmap_take(struct hashmap *map, const char *key, size_t key_size);

/* Removes all keys that start with `prefix`. Returns their number. */
uint64_t hashmap_take_prefix(struct hashmap *map, struct json_span prefix);

/* A deletion of `count` keys, from `start` on. */
struct hashmap_deletion {
    const struct cow_tree *tree;
    struct json_span start;
    uint64_t count;
    size_t author_size;
    /* hashmap_measure_deletion adds to these. */
    uint64_t *share_bytes; /* One for each share; may be nullptr. */
    uint64_t expiring;     /* Keys with a TTL. */
};
/* Finds what recording each key would add to the history. Returns false as soon as the budget does not admit that. */
bool hashmap_measure_deletion(const struct key_history *history, struct hashmap_deletion *io_deletion);

/* The changes since a transaction began. Zero-initialise; it records while hashmap.undo points at it. */
struct hashmap_undo {
    struct hashmap_step *steps; /* Owned. */
    size_t count;
    size_t capacity;
    uint64_t deleted; /* The number of keys that were deleted by prefix. */
};
/* Reverts all recorded changes, and frees `undo`. */
void hashmap_undo_run(struct hashmap *map, struct hashmap_undo *undo);
/* Completes the changes once the transaction has succeeded, reports them to the observer, and frees `undo`. */
void hashmap_undo_commit(struct hashmap *map, struct hashmap_undo *undo);

/* -- hashmap_command.c: parsing commands -- */

struct hashmap_command;

/* A row of the table of commands. */
struct hashmap_kind {
    struct form form;
    uint32_t level;    /* The feature level that introduced the command. Nodes of a lower level cannot apply it. */
    uint32_t required; /* The members among "value", "ttl_ms" and "by" that must be present. */
    bool by_prefix;    /* The row applies only to a command with "prefix" and without "key". */
    /* Returns the reason why the current state rejects the command, or NULL. May itself be NULL. It may adjust the
     * command to that state, for `run`. */
    const char *(*find_obstacle)(struct hashmap *map, struct hashmap_command *command);
    /* Executes the command. NULL for txn, which executes other commands: hashmap_run_txn. */
    void (*run)(struct hashmap *map, const struct hashmap_command *command, struct machine_output result);
    /* Takes the place of both for a command that needs the history, and that no txn may hold. */
    enum machine_verdict (*run_alone)(struct hashmap *map, const struct hashmap_command *command,
                                      struct machine_output result);
};

/* The table of commands, in hashmap_apply.c. It ends with a row without a name. */
extern const struct hashmap_kind hashmap_kinds[];

static inline bool hashmap_is_txn(const struct hashmap_kind *kind) {
    return kind->run == NULL && kind->run_alone == nullptr;
}

static inline bool hashmap_is_revert(const struct hashmap_kind *kind) {
    return (kind->form.members & FORM_MEMBER(BEFORE)) != 0;
}

/* The conditions on a key. An omitted one always holds. */
struct hashmap_condition {
    struct json_span equals; /* `data` is NULL if it is omitted. */
    struct json_span absent; /* true or false; `data` is NULL if it is omitted. */
    bool has_modified;
    uint64_t modified;
    struct json_span modified_any; /* An array of indexes, which replaces `modified`; `data` is NULL if there is none. */
    bool unless_ttl;               /* Only in a txn: the key must not expire. */
};

struct hashmap_revert {
    uint64_t before; /* A log index, or a time since 1970. */
    bool by_time;
    bool dry_run;
    struct json_span except; /* An array of keys; empty if it is omitted. */
};

struct hashmap_command {
    const struct hashmap_kind *kind;
    struct json_span value;    /* For put, cas and set. */
    struct json_span expected; /* For cas; `data` is NULL if the key must be absent. */
    struct json_span count;    /* For a delete by prefix: the number of keys that it must find; may be empty. */
    uint64_t ttl_ms;           /* For set, touch and add; 0: none. */
    int64_t by;                /* The amount that add adds. */
    bool quiet;                /* A delete omits the previous value. Levels below 3 treat the member as a note. */
    bool untyped;    /* A set stores the JSON in its text (untyped.h). find_obstacle clears it unless the key needs that. */
    bool unless_ttl; /* A set leaves a key that expires as it is. */
    bool keep_ttl;   /* A set keeps the expiry time of a key that has one. */
    struct hashmap_condition condition; /* For set. */
    struct cow_place place;             /* For set: find_obstacle finds the key, so that `run` need not. */
    struct json_span conditions;        /* For txn, like the next two: an array; `data` is NULL if it is omitted. */
    struct json_span then;
    struct json_span otherwise;
    struct hashmap_revert revert;
    struct operation_text key; /* For all but txn. Holds the prefix if the kind is `by_prefix`. */
};

/* Parses and validates the whole command, including the contents of a transaction. */
enum machine_verdict hashmap_read(const char *text, size_t size, struct hashmap_command *out_command,
                                  struct machine_output why);
/* Parses an element of a transaction's "if" that hashmap_read has accepted. */
void hashmap_read_condition(struct json_span element, struct hashmap_condition *out_condition,
                            struct operation_text *out_key);

enum machine_verdict hashmap_check(const char *command, size_t size, struct machine_output why);
/* Returns the feature level that a command needs according to the table `kinds`. A txn needs the highest of its own level
 * and those of its conditions and commands. */
uint32_t hashmap_level(const struct hashmap_kind *kinds, struct json_span command);
/* Returns true if the command, or a condition or command of its txn, has "unless_ttl":true or "keep_ttl":true, or is
 * a delete with "count". */
bool hashmap_has_strict_member(struct json_span command);

/* -- hashmap_apply.c: commands of one key; hashmap_txn.c: several at once -- */

/* Returns the reason why the current state rejects a command that is not a txn, or NULL if it may run. */
static inline const char *hashmap_find_obstacle(struct hashmap *map, struct hashmap_command *command) {
    return command->kind->find_obstacle != NULL ? command->kind->find_obstacle(map, command) : NULL;
}
/* Executes a command of any kind but txn. */
void hashmap_run(struct hashmap *map, const struct hashmap_command *command, struct machine_output result);
/* Returns true if the condition holds. `current` is the key's pair, or NULL. */
bool hashmap_holds(struct hashmap *map, const struct hashmap_condition *condition, const struct pair *current);
/* Executes a transaction. Rejects it, without any change, if it would read or return too much. */
enum machine_verdict hashmap_run_txn(struct hashmap *map, const struct hashmap_command *command,
                                     struct machine_output result);

/* Removes expired keys, in order of expiry. */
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
/* The trait `count_copies`. */
uint64_t hashmap_count_copies(struct json_span command);

/* -- hashmap_reach.c -- */

/* The function `keys` of machine.h. */
bool hashmap_keys(const char *request, size_t size, bool is_query, struct machine_keys_output output);

/* -- hashmap_wait.c -- */

/* The trait `find_condition`. */
bool hashmap_find_condition(struct json_span text, struct operation_text *out_key, struct key_condition *out_condition);

/* -- hashmap_page.c -- */

/* Reads the "limit" of a query's page. */
enum machine_verdict hashmap_read_limit(const struct operation *query, uint64_t *out_limit, struct machine_output why);

/* -- hashmap_query.c -- */

/* Returns the form of the query that "op" names, or NULL. */
const struct form *hashmap_find_query(const struct operation *operation);
enum machine_verdict hashmap_query(const void *state, const char *query, size_t size, struct machine_output result);
bool hashmap_may_have_changed(const void *state, const char *query, size_t size, uint64_t since);

/* -- hashmap_snapshot.c; the format stands in the README here -- */

bool hashmap_write(const void *frozen, struct machine_output snapshot);
bool hashmap_restore(void *state, struct machine_input snapshot, struct machine_output why);

/* The implementations of traits (server/machine/traits.h). */
extern const struct key_source hashmap_key_source;

#endif
