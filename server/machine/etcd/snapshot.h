/* The state as bytes: the keys as they are, then what undoes the latest changes, the newest first, then the leases. All
 * that a transaction can see is in it, so that a node that began with a snapshot goes on exactly as the others do.
 *
 * Numbers are unsigned and big-endian.
 *
 *     "raftdetc"  version:4  revision:8  compacted:8  cluster_size:1  cluster
 *     lossy:1                     from version 3 on; 1: events of revision `compacted` may be missing
 *     keys:8      key*
 *     changes:8   change*         of descending revisions
 *     leases:8    lease*
 *     steps:1     step*           from version 2 on
 *
 *     key         key_size:2  value_size:8  create:8  mod:8  version:8  lease:8  key  value
 *     change      revision:8  kind:1      0: the key was created, key_size:2 and key follow; 1: it had another value, `key`
 *     lease       id:8  ttl_s:8  ends_ms:8
 *     step        time_ms:8  revision:8
 *
 * A placeholder (history.h) is written as the deletion of its pair, which older programs can read. They themselves wrote it
 * as the creation of a key that is missing, which is accepted too.
 *
 * The version is the feature level of the cluster, and at least 1, so older programs read what their level wrote. */
#ifndef RAFTD_MACHINE_ETCD_SNAPSHOT_H
#define RAFTD_MACHINE_ETCD_SNAPSHOT_H

#include "server/machine/etcd/store.h"
#include "server/machine/machine.h"

struct etcd_frozen;

/* Takes no longer for a large state than for a small one. */
struct etcd_frozen *etcd_snapshot_freeze(struct store *store);
void etcd_snapshot_release(struct etcd_frozen *frozen);
/* On any thread. */
bool etcd_snapshot_write(const struct etcd_frozen *frozen, struct machine_output snapshot);
/* Fills an empty store. False: the bytes are no such snapshot, `why` says what is wrong. */
bool etcd_snapshot_read(struct store *store, struct machine_input snapshot, struct machine_output why);

#endif
