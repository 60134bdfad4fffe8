/* The whole state of the machine `etcd`: keys, revisions, what was changed lately, and leases.
 *
 * Changes belong to a transaction: between store_begin and store_end every change has the revision after the store's, which
 * becomes the store's when there was any change. store_undo takes them back instead.
 *
 * The store forgets changes beyond a fixed number or size, whole revisions at a time: compaction without anybody asking.
 * How many it keeps depends on the level of the cluster (docs/architecture.md), which is part of the state. */
#ifndef RAFTD_MACHINE_ETCD_STORE_H
#define RAFTD_MACHINE_ETCD_STORE_H

#include "server/machine/etcd/history.h"
#include "server/machine/etcd/key_range.h"
#include "server/machine/etcd/lease.h"
#include "server/machine/etcd/checkpoints.h"
#include "server/machine/machine.h"

enum {
    STORE_LEVEL = MACHINE_LEVEL_LIMITS, /* From which on the limits are higher. */
    STORE_CLUSTER_SIZE_MAX = 64,
    STORE_DELETED_MAX = 100000 /* Keys that one request can delete: a node does nothing else meanwhile. */
};
/* How far revisions jump in a cluster that was founded on another one's state. */
#define STORE_REVISION_JUMP INT64_C(1000000000)

struct store_limits {
    size_t changes;        /* So many are kept, */
    uint64_t change_bytes; /* with so many bytes of what they replaced. */
    uint64_t lease_keys;   /* All keys of a lease end in one entry, for which a node does nothing else. */
};

struct store {
    struct cow_tree keys;
    uint32_t level;    /* Feature level of the cluster. All levels below STORE_LEVEL are alike, and are kept as 0. */
    int64_t revision;  /* 1: nothing was ever written. */
    int64_t compacted; /* Older revisions cannot be read; -1: none was forgotten. */
    /* The history may lack events of revision `compacted`: see store_compact. Below MACHINE_LEVEL_EVENTS snapshots do not
     * record this, so it can differ between nodes, and only queries may depend on it. */
    bool compacted_lossy;
    struct history history;
    struct marks marks;
    size_t begun; /* How many changes there were before this transaction. */
    struct leases leases;
    uint64_t now_ms;     /* Cluster time, as last told: not in snapshots. */
    uint64_t changed_at; /* Log index of the last command that may have changed an answer; likewise. */
    size_t cluster_size;
    char cluster[STORE_CLUSTER_SIZE_MAX]; /* Whose state this is; empty: nobody has said. */
};

struct store *store_create(void);
void store_destroy(struct store *store); /* NULL is a no-op. */
const struct store_limits *store_limits(const struct store *store);
/* Records that the cluster has reached this feature level. */
void store_raise(struct store *store, uint32_t level);

/* -- Changes -- */

void store_begin(struct store *store);
/* Lease and value are those of the request; the numbers follow from what is there. Answers the pair replaced, borrowed from
 * the history; NULL: the key is new. */
const struct pair *store_put(struct store *store, struct json_span key, struct json_span value, int64_t lease);
/* False: there is no such key. */
bool store_delete(struct store *store, struct json_span key);
/* What was written so far in this transaction has this revision, and so would be what is read. */
int64_t store_revision(const struct store *store);
void store_end(struct store *store);
void store_undo(struct store *store);

/* Deletes the keys of a lease, all in one revision, and the lease. */
void store_revoke(struct store *store, int64_t lease);

/* Forgets what only revisions before `revision` had. It is above `compacted` and not above the store's.
 * Below MACHINE_LEVEL_EVENTS the deletions in `revision` itself are dropped too, as on nodes of older versions. */
void store_compact(struct store *store, int64_t revision);
/* The state is that of this cluster from here on. Where it was another one's, that one may have gone further than what was
 * kept of it: revisions go on far above, and no old one can be read or watched. */
void store_adopt(struct store *store, struct json_span cluster);

/* -- Reading -- */

static inline const struct pair *store_get(const struct store *store, struct json_span key) {
    return cow_tree_get(&store->keys, key.data, key.size);
}

/* Returns the oldest revision of which all events are kept. A watch must not start before it. */
static inline int64_t store_first_watchable(const struct store *store) {
    return store->compacted + store->compacted_lossy;
}

/* The keys of that range as they were at `revision`, which is not before `compacted`: see marks_view. */
struct cow_tree store_view(const struct store *store, int64_t revision, const struct key_range *range);

#endif
