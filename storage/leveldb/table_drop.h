/* Drops tables that hold only compacted entries, without reading them.
 *
 * LevelDB frees a table only by merging it, which reads and checksums every byte. For a long log of large entries that
 * costs a third of the node's throughput. So the store closes LevelDB, records the tables as deleted in the MANIFEST, as a
 * merge would, and opens it again. No key above the log's base changes. */
#ifndef RAFTD_TABLE_DROP_H
#define RAFTD_TABLE_DROP_H

#include "storage/directory.h"
#include "storage/leveldb/database.h"

/* Merging fewer bytes is cheaper than reopening LevelDB. Only tests change it. */
extern uint64_t table_drop_bytes_min;

/* Returns true if the tables with only sequential entries up to `base` are worth dropping. */
bool table_drop_is_due(const struct database *database, raft_index base);

/* Removes these tables from the MANIFEST, and renames their files so that LevelDB does not delete them while it opens.
 * LevelDB must be closed, and `base` must be on disk. After an error or a crash, either all or none are dropped. */
enum storage_error table_drop_run(const struct directory *directory, raft_index base, struct storage_message *out_message);

/* Deletes the files of dropped tables, which may take seconds. Runs concurrently with writes. */
void table_drop_delete_files(const struct directory *directory);

#endif
