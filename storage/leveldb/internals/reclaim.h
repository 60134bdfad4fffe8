/* Frees the space of deleted entries while writes continue, which LevelDB's API cannot do safely (README.md). */
#ifndef RAFTD_RECLAIM_H
#define RAFTD_RECLAIM_H

#include "storage/directory.h"
#include "storage/leveldb/internals/database.h"
#include "storage/record.h"

/* -- LevelDB's current tables and the entries that each of them spans, parsed from the property "leveldb.sstables" -- */

/* A position orders keys as LevelDB does. In the first layout, an entry's position is its index. */
#define TABLE_AFTER_ENTRIES (UINT64_C(1) << 62) /* The other records, as the end of a table. */
#define TABLE_SEQUENTIAL    (UINT64_C(1) << 63) /* The same as its start. Plus an index: a sequential entry. */

/* Returns the key of the entry at `position`. */
struct record_key table_key_at(uint64_t position);

struct table_span {
    uint64_t bytes; /* Size of the file. */
    uint64_t first; /* Position of the smallest key, which may be a deletion. */
    uint64_t last;  /* Position of the largest key. */
};

struct table_list {
    struct table_span *tables; /* Upper levels first. The caller frees the array. */
    size_t count;
};

/* Returns the tables in `text` that may have keys up to the index `base`, in either layout. Skips lines that describe no
 * table. */
struct table_list table_list_parse(const char *text, raft_index base);

/* Finds two tables that both span the gap between the keys at `*out_position` and at the next one. Prefers upper
 * levels. Returns false if there are none. */
bool table_list_find_overlap(const struct table_list *list, uint64_t *out_position);

/* -- Merging tables -- */

enum { RECLAIM_MS_MAX = 5000 }; /* Snapshots wait for the same thread. */

/* Makes LevelDB merge the tables that hold entries up to `base`, which the caller has deleted. Runs concurrently with
 * writes. Leaves tables with a single record; `*out_tables` counts all that still reach the base. Needs a tested version.
 * Returns false if the caller should try again later: a read or write has failed, less than the entry reserve is free on
 * the file system of `directory` (-1: not checked), or LevelDB has not finished within RECLAIM_MS_MAX. */
bool reclaim_space(struct database *database, int directory, raft_index base, size_t *out_tables);

/* -- Dropping tables -- */

/* Drops tables that hold only compacted entries, without reading them.
 *
 * LevelDB frees a table only by merging it, which reads and checksums every byte. For a long log of large entries that
 * costs a third of the node's throughput. So the store closes LevelDB, records the tables as deleted in the MANIFEST, as a
 * merge would, and opens it again. No key above the log's base changes. */

/* Merging fewer bytes is cheaper than reopening LevelDB. Only tests change it. */
extern uint64_t table_drop_bytes_min;

/* Returns true if the version of LevelDB is tested, and the sequential entries up to `base` are worth dropping. */
bool table_drop_is_due(const struct database *database, raft_index base);

/* Returns true if a later base will drop the tables up to `base`. It will not if they have entries of the first layout,
 * or if a drop was due and has left them. */
bool table_drop_is_ahead(const struct database *database, raft_index base);

/* Removes these tables from the MANIFEST, and renames their files so that LevelDB does not delete them while it opens.
 * LevelDB must be closed, and `base` must be on disk. After an error or a crash, either all or none are dropped. */
enum storage_error table_drop_run(const struct directory *directory, raft_index base, struct storage_message *out_message);

/* Deletes the files of dropped tables, which may take seconds. Runs concurrently with writes. */
void table_drop_delete_files(const struct directory *directory);

#endif
