/* Leases: numbers that keys can be put under, each with a time when it ends unless it is renewed. Times are the cluster's
 * own (machine.h), in milliseconds.
 *
 * Three ordered maps: the leases; when they end; which keys each has. The last two follow from the first and the keys, and
 * are not in snapshots. */
#ifndef RAFTD_MACHINE_ETCD_LEASE_H
#define RAFTD_MACHINE_ETCD_LEASE_H

#include "server/machine/btree/cow_tree.h"

enum {
    LEASE_TTL_MIN_S = 2 /* As etcd with its default election time-out. */
};
#define LEASE_TTL_MAX_S INT64_C(9000000000)

struct lease {
    int64_t ttl_s;
    uint64_t ends_ms;
    uint64_t keys; /* How many it has. */
};

/* Zero-initialise to begin. */
struct leases {
    struct cow_tree all;   /* Number to struct lease. */
    struct cow_tree ends;  /* Time and number. */
    struct cow_tree owned; /* Number and key. */
};

void leases_clear(struct leases *leases);

/* False: there is none. */
bool leases_find(const struct leases *leases, int64_t id, struct lease *out_lease);
/* A new lease, or when and after how long it ends. */
void leases_set(struct leases *leases, int64_t id, int64_t ttl_s, uint64_t ends_ms);
/* Its keys must be gone. */
void leases_remove(struct leases *leases, int64_t id);

/* `id` may be 0 or no lease. */
void leases_attach(struct leases *leases, int64_t id, struct json_span key);
void leases_detach(struct leases *leases, int64_t id, struct json_span key);

/* The lease that ends first. False: there is none. */
bool leases_first(const struct leases *leases, uint64_t *out_ends_ms, int64_t *out_id);
/* The first of its keys, copied. False: it has none. */
bool leases_first_key(const struct leases *leases, int64_t id, char out_key[PAIR_KEY_SIZE_MAX], size_t *out_size);
/* Walks the keys of a lease, or all leases by their end; `visit` must not change them. */
void leases_each_key(const struct leases *leases, int64_t id, void (*visit)(void *context, struct json_span key),
                     void *context);
void leases_each(const struct leases *leases, void (*visit)(void *context, int64_t id), void *context);

/* For snapshots: what a pair of `all` says. */
int64_t lease_of_pair(const struct pair *pair, struct lease *out_lease);

#endif
