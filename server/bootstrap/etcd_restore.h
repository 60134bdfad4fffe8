/* The parts of `--restore` (restore.h) for a snapshot in etcd's format. */
#ifndef RAFTD_ETCD_RESTORE_H
#define RAFTD_ETCD_RESTORE_H

#include "server/common/diagnostics.h"
#include "server/etcd_backup/import.h"
#include "server/members/members.h"

/* Returns false with a message if `directory` is a data directory of etcd. */
bool etcd_restore_check_directory(const char *directory, struct storage_message *out_message);

/* Reads the file, and logs the progress. Returns NULL with a message if this node cannot serve its contents, or if a signal
 * to end the process is pending. */
struct etcd_import *etcd_restore_read(const char *file, const struct machine *machine, bool requires_tokens,
                                      const struct diagnostics *diagnostics, struct storage_message *out_message);

/* Sets `out_members` if raftd has recorded its members in the file. Returns the number of members that etcd has recorded.
 */
size_t etcd_restore_read_members(const struct etcd_import *import, struct members *out_members);

/* Writes the first snapshot of the cluster `cluster_id` into `directory`. Moves the revisions of `import` far ahead, as
 * new_cluster_snapshot does. Returns false with a message. */
bool etcd_restore_write(struct etcd_import *import, const struct machine *machine, const char *cluster_id,
                        const struct members *members, struct snapshot_directory *directory,
                        struct storage_snapshot *out_snapshot, struct storage_message *out_message);

#endif
