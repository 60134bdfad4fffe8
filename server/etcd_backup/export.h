/* Converts a snapshot file of the state machine `etcd` to etcd's format, as a stream.
 *
 * raftd's file is ordered by key, and etcd's by revision. So the export keeps an index of the keys in memory, and reads
 * each value from the file when it is due. Both functions that read the file block, and may run on any thread. */
#ifndef RAFTD_ETCD_BACKUP_EXPORT_H
#define RAFTD_ETCD_BACKUP_EXPORT_H

#include "storage/snapshot/snapshot_file.h"

struct etcd_export;

/* Returns about how much memory the export of `state` takes, given the size of its snapshot file. */
uint64_t etcd_export_estimate_memory(const void *state, uint64_t file_bytes);

/* Reads and indexes the whole state. `file` must be unread, and outlive the export. Returns NULL if the state is invalid.
 */
struct etcd_export *etcd_export_create(struct snapshot_file *file);
void etcd_export_destroy(struct etcd_export *export); /* NULL is a no-op. */
/* Returns the size of the database. In a snapshot, the SHA-256 of the database follows it. */
uint64_t etcd_export_size(const struct etcd_export *export);
/* Returns about how many bytes the buffers for the largest value so far take. The estimate does not include them. */
size_t etcd_export_buffer_bytes(const struct etcd_export *export);
/* Produces the next `size` bytes, which must not exceed the rest of the database. Returns false if a read fails. */
bool etcd_export_read(struct etcd_export *export, char *out_bytes, size_t size);

#endif
