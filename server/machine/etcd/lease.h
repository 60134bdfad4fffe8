/* Leases. A lease has an ID, owns keys, and expires unless it is renewed. Times are cluster time (machine.h), in
 * milliseconds.
 *
 * Three ordered maps hold the leases, their expiry times, and their keys. The last two are derived from the leases and the
 * store's keys, and are not in snapshots. */
#ifndef RAFTD_MACHINE_ETCD_LEASE_H
#define RAFTD_MACHINE_ETCD_LEASE_H

#include "server/machine/btree/cow_tree.h"
#include "server/machine/etcd/key_range.h"

enum {
    LEASE_BYTES = 160,           /* The memory of a lease. */
    LEASE_ATTACHMENT_BYTES = 56, /* The memory of an attachment besides the key. */
    LEASE_TTL_MIN_S = 2          /* Same as etcd with its default election timeout. */
};
#define LEASE_TTL_MAX_S INT64_C(9000000000)

struct lease {
    int64_t ttl_s;
    uint64_t ends_ms;
    uint64_t keys; /* Number of attached keys. Only leases_find sets it. */
};

/* Zero-initialise before use. */
struct leases {
    struct cow_tree all;         /* Maps the ID to a struct lease. */
    struct cow_tree by_expiry;   /* Set of (expiry time, ID). */
    struct cow_tree attachments; /* Set of (ID, key). */
    bool has_orphans;            /* Some key may name a lease that did not exist when it was attached. */
};

void leases_clear(struct leases *leases);

/* Copies a lease to `out_lease`. Returns false if it does not exist. */
bool leases_find(const struct leases *leases, int64_t id, struct lease *out_lease);
/* Creates a lease, or updates its TTL and expiry time. */
void leases_set(struct leases *leases, int64_t id, int64_t ttl_s, uint64_t ends_ms);
/* Removes a lease, which must exist and have no keys. */
void leases_remove(struct leases *leases, int64_t id);

/* Attach a key to a lease, or detach it. Both do nothing if `id` is 0 or unknown, except that attaching to an unknown
 * lease sets `has_orphans`. */
void leases_attach(struct leases *leases, int64_t id, struct json_span key);
void leases_detach(struct leases *leases, int64_t id, struct json_span key);
/* Detaches all keys of a lease. `keys` must be their number. */
void leases_detach_all(struct leases *leases, int64_t id, uint64_t keys);
/* Detaches all keys of `range`, which must be an interval with keys. May read every attachment, so use it only for many
 * keys. */
void leases_detach_range(struct leases *leases, const struct key_range *range);

/* Finds the lease that expires first. Returns false if there are no leases. */
bool leases_first(const struct leases *leases, uint64_t *out_ends_ms, int64_t *out_id);
/* Finds the first key of a lease that is not below `from`. Returns false if there is none. */
bool leases_seek_key(const struct leases *leases, int64_t id, struct json_span from, struct json_span *out_key);
/* Calls `visit` for each key of a lease. `visit` must not change the leases. */
void leases_each_key(const struct leases *leases, int64_t id, void (*visit)(void *context, struct json_span key),
                     void *context);
/* Calls `visit` for each lease, in order of expiry. `visit` must not change the leases. */
void leases_each(const struct leases *leases, void (*visit)(void *context, int64_t id), void *context);

/* Decodes a pair of `all`, for snapshots. Returns the lease's ID. */
int64_t lease_of_pair(const struct pair *pair, struct lease *out_lease);

#endif
