/* etcd's users and roles. Each is stored as etcd's own protobuf record, so import and export copy bytes.
 * auth_calls.h changes them, and scope.h checks requests against them. */
#ifndef RAFTD_MACHINE_ETCD_USERS_H
#define RAFTD_MACHINE_ETCD_USERS_H

#include "server/machine/btree/cow_tree.h"
#include "server/machine/etcd/request.h"
#include "server/machine/prefixes.h"
#include "server/machine/user_source.h"

enum { USERS_RECORD_OVERHEAD_BYTES = 64 };
enum users_kind { USERS_USER, USERS_ROLE, USERS_KINDS };

struct users {
    bool enabled;
    uint64_t revision;          /* The auth revision. It starts at 1, and AuthEnable does not change it. */
    uint64_t disabled_revision; /* The revision of the last AuthDisable, or 0. */
    bool has_token_key;         /* AuthDisable and the adoption by another cluster clear it. */
    char token_key[USERS_TOKEN_KEY_SIZE];
    struct cow_tree records[USERS_KINDS]; /* From a name to the protobuf User or Role. The head is a users_revisions. */
    uint64_t bytes;                       /* The records' share of the quota. */
    struct users_cache *cache;            /* The results of users_find. Not part of the state. */
};

struct users_revisions {
    uint64_t created;
    uint64_t changed; /* For a user, only a new password counts. */
};

/* A decoded User or Role. */
struct users_record {
    struct json_span name;
    struct json_span hash;
    struct etcd_list roles; /* Sorted. Items: struct json_span. */
    struct etcd_user_options *options;
    struct etcd_list permissions; /* Sorted by key. Items: struct etcd_permission. */
    struct users_revisions revisions;
};

extern const struct user_source etcd_user_source;

void users_init(struct users *users);
void users_clear(struct users *users);
/* Returns a frozen copy without a cache, in constant time. The caller must clear it. */
struct users users_share(const struct users *users);
/* Returns the users of a state of the state machine `etcd`. */
const struct users *users_of(const void *state);
/* Returns false if nothing has changed since users_init. Otherwise the store must be at MACHINE_LEVEL_USERS. */
bool users_are_used(const struct users *users);

/* Returns the user, or NULL. It is valid until the next call or change. */
const struct user *users_find(const struct users *users, struct json_span name);

/* Decodes a record, which borrows from the arena and from the stored bytes. Returns false if there is none. */
bool users_get(const struct users *users, enum users_kind kind, struct json_span name, struct etcd_arena *arena,
               struct users_record *out_record);
void users_put(struct users *users, enum users_kind kind, const struct users_record *record);
/* Stores an encoded record under the name in it, and returns its pair. Returns NULL if it is malformed, or if the name is
 * empty or too long. */
const struct pair *users_put_encoded(struct users *users, enum users_kind kind, struct json_span bytes,
                                     struct users_revisions revisions);
void users_remove(struct users *users, enum users_kind kind, struct json_span name);
bool users_has_role(const struct users_record *user, struct json_span role);

#endif
