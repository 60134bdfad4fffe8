/* Moves the revisions of `--machine etcd` far ahead in the first snapshot of a restored or recovered cluster. Clients may
 * have seen later revisions of the old cluster, so the new one must not use them again (server/machine/etcd/store.h). */
#ifndef RAFTD_NEW_REVISIONS_H
#define RAFTD_NEW_REVISIONS_H

#include "storage/snapshot/snapshot_file.h"

/* Copies the state section of `from` to `to`, as adopted by `cluster_id`. A state that already belongs to that cluster
 * keeps its revisions. Returns false with a message if the state is invalid; snapshot_file_finish reports write errors. */
bool new_revisions_write(struct snapshot_file *from, const char *cluster_id, struct snapshot_writer_file *to,
                         struct storage_message *out_message);

#endif
