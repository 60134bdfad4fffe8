/* A list of key intervals, each for reading or for writing: the prefixes of a limited token, or the ranges of one of etcd's
 * users. Keys sort in byte order.
 *
 * A token that is limited to operations of a service has such a list too, so that it counts as limited everywhere. That
 * list has names instead of intervals, and covers no key. */
#ifndef RAFTD_MACHINE_PREFIXES_H
#define RAFTD_MACHINE_PREFIXES_H

#include "server/json/json.h"
#include "server/machine/machine.h"

/* The start of every error about a limited token's access. A verb follows. */
#define PREFIXES_DENIED   "the token is limited to prefixes, and may not "
#define OPERATIONS_DENIED "the token is limited to operations, and may not "

struct prefix {
    struct json_span bytes; /* Owned; the prefix, which is not empty, or the first key of the range. */
    struct json_span end;   /* Owned; the lowest key above the interval. Empty if there is none. */
    bool writable;          /* For a prefix, writing includes reading. For a range it does not. */
};

struct prefixes {
    struct prefix *list; /* Owned. */
    size_t count;
    size_t capacity;
    bool are_ranges;     /* The list comes from prefixes_merge_ranges. It cannot be copied, compared or extended. */
    bool are_operations; /* Each item is the name of a command, if it is writable, or else of a query. */
};

struct prefixes *prefixes_create(void);
struct prefixes *prefixes_copy(const struct prefixes *prefixes);
/* Returns a copy in byte order, without repetitions. It is the same for all lists with the same items. */
struct prefixes *prefixes_copy_sorted(const struct prefixes *prefixes);
/* Returns the union of the ranges: first those for reading, then those for writing, each sorted and with gaps between them.
 * Sorts `ranges`, and copies the bytes that they borrow. */
struct prefixes *prefixes_merge_ranges(struct prefix *ranges, size_t count);
/* Accepts NULL. */
void prefixes_destroy(struct prefixes *prefixes);
/* Appends a copy of `bytes`, which must not be empty. */
void prefixes_add(struct prefixes *prefixes, struct json_span bytes, bool writable);

/* Returns true if both have the same prefixes in the same order. */
bool prefixes_equal(const struct prefixes *left, const struct prefixes *right);
bool prefixes_allow_writes(const struct prefixes *prefixes);
/* Returns an interval with `key` that allows the access, or NULL. Among ranges, the search is binary. */
const struct prefix *prefixes_find(const struct prefixes *prefixes, struct json_span key, bool written);
/* Returns true if each of the keys lies in an interval that allows the access. This is the one rule behind all permissions
 * for keys. An empty range counts as its first key, and a MACHINE_GROUP is never covered. */
bool prefixes_cover(const struct prefixes *prefixes, const struct machine_keys *keys);

/* Returns true for a list of operations. Accepts NULL. */
static inline bool prefixes_are_operations(const struct prefixes *prefixes) {
    return prefixes != NULL && prefixes->are_operations;
}

/* Returns true if a list of operations has exactly this command or query. It must have the order of prefixes_copy_sorted.
 */
bool prefixes_allow_operation(const struct prefixes *operations, struct json_span name, bool is_query);

#endif
