/* LevelDB's current tables and the entries that each of them spans, parsed from the property "leveldb.sstables". */
#ifndef RAFTD_TABLE_LIST_H
#define RAFTD_TABLE_LIST_H

#include "storage/record.h"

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

/* Finds the last table that has one large record and nothing else, and that an upper table spans. Such a table has no gap.
 * Returns false if there is none. */
bool table_list_find_single(const struct table_list *list, uint64_t *out_position);

/* Finds a table that has one record of about 20 MiB or more, and that an upper table spans or ends at. LevelDB ends the
 * upper table at such a record, and then no read starts their merge. Returns false if there is none. */
bool table_list_find_huge(const struct table_list *list, uint64_t *out_position);

#endif
