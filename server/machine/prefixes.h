/* A list of key prefixes, each for reading or for writing: the permissions of a limited token. Keys sort in byte order. */
#ifndef RAFTD_MACHINE_PREFIXES_H
#define RAFTD_MACHINE_PREFIXES_H

#include "server/json/json.h"
#include "server/machine/machine.h"

/* The start of every error about a limited token's access. A verb follows. */
#define PREFIXES_DENIED "the token is limited to prefixes, and may not "

struct prefix {
    struct json_span bytes; /* Owned; not empty. */
    struct json_span end;   /* Owned; the lowest key above all keys with the prefix. Empty if there is none. */
    bool writable;          /* Writing includes reading. */
};

struct prefixes {
    struct prefix *list; /* Owned. */
    size_t count;
    size_t capacity;
};

struct prefixes *prefixes_create(void);
struct prefixes *prefixes_copy(const struct prefixes *prefixes);
/* Returns a copy in byte order, without repetitions. It is the same for all lists with the same items. */
struct prefixes *prefixes_copy_sorted(const struct prefixes *prefixes);
/* Accepts NULL. */
void prefixes_destroy(struct prefixes *prefixes);
/* Appends a copy of `bytes`, which must not be empty. */
void prefixes_add(struct prefixes *prefixes, struct json_span bytes, bool writable);

/* Returns true if both have the same prefixes in the same order. */
bool prefixes_equal(const struct prefixes *left, const struct prefixes *right);
bool prefixes_allow_writes(const struct prefixes *prefixes);
/* Returns a prefix of `key` that allows the access, or NULL. */
const struct prefix *prefixes_find(const struct prefixes *prefixes, struct json_span key, bool written);
/* Returns true if each of the keys lies in a prefix that allows the access. This is the one rule behind all permissions by
 * prefix. An empty range counts as its first key, and a MACHINE_GROUP is never covered. */
bool prefixes_cover(const struct prefixes *prefixes, const struct machine_keys *keys);

#endif
