/* The state machine and the limits of the cluster that receives an import or supplies an export. */
#ifndef RAFTCTL_TARGET_H
#define RAFTCTL_TARGET_H

#include "api/raftctl/ctl.h"

#include "server/machine/prefixes.h"

struct target {
    bool is_etcd;              /* Otherwise the state machine is `hashmap`. */
    uint64_t level;            /* Feature level. */
    uint64_t command_max;      /* Bytes of one command. */
    uint64_t operations_max;   /* Operations in a txn of `etcd`. */
    uint64_t state_bytes;      /* The present size of the state. */
    uint64_t state_max;        /* The quota in bytes; 0: none. */
    struct prefixes *writable; /* Owned. The keys that the token may write; NULL: all. */
};

/* Fetches the status of a node. Returns an exit code, and has printed the cause unless that is CTL_DONE. */
int target_fetch(const struct ctl *ctl, struct target *out_target);
void target_free(struct target *target);

#endif
