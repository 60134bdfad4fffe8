/* Assigns the leases of `etcd` for an import. The ID in a file may belong to another client in this cluster, so it only
 * decides which keys share a lease. The new IDs depend on the file and on the user's credential: a repeated import finds
 * its leases again and leaves none behind, and no other client can compute them. The first pass hands out provisional IDs,
 * and the second pass replaces them. */
#ifndef RAFTCTL_LEASE_PLAN_H
#define RAFTCTL_LEASE_PLAN_H

#include "api/raftctl/keys/entry.h"

#include "server/machine/btree/cow_tree.h"

enum { LEASE_PLAN_ID_DIGITS = 19 /* Every ID has this many, provisional or final. */ };

struct planned_lease {
    uint64_t id;
    uint64_t ttl_s;
};

/* Zero-initialize it. */
struct lease_plan {
    struct cow_tree groups; /* Maps each group of keys to its planned_lease. */
    uint64_t count;         /* Number of leases. */
    uint64_t loose_keys;    /* Keys that have a TTL, but no lease in the file. */
    uint64_t hash;          /* Covers all assigned entries. */
};

void lease_plan_free(struct lease_plan *plan);

/* Returns the lease for an entry with a TTL. Entries without a lease in the file share one if they expire in the same
 * second. */
struct planned_lease lease_plan_assign(struct lease_plan *plan, const struct entry *entry);
/* Returns the final ID for a provisional one. */
uint64_t lease_plan_final_id(uint64_t id, uint64_t secret);
/* Replaces each "lease" with its final ID, in a command whose keys and values are base64. */
void lease_plan_finalize(char *command, size_t size, uint64_t secret);

#endif
