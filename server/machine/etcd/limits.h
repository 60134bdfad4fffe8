/* The limits of `etcd`: the size of its state and history, the growth of a command, and the operations in a txn. */
#ifndef RAFTD_MACHINE_ETCD_LIMITS_H
#define RAFTD_MACHINE_ETCD_LIMITS_H

#include "server/machine/traits.h"

/* Returns the size of the keys and leases, without the history. */
uint64_t etcd_size(const void *state);
/* Returns the size of the pairs or the lease that the command may create. As in etcd, every put counts, in whichever
 * branch: one that replaces a key moves the old pair into the history. */
uint64_t etcd_growth(const void *state, const char *command, size_t size);

/* The traits behind the functions for limits in server/machine/registry.h. */
enum machine_verdict etcd_check_operations(struct json_span request, uint32_t limit, struct machine_output why);
uint64_t etcd_count_copies(struct json_span command);
uint64_t etcd_history_bytes(const void *state);
bool etcd_write_compaction(const void *state, uint64_t keep_bytes, struct json_writer *writer);

#endif
