/* LevelDB's current tables and the entries that each of them spans, parsed from the property "leveldb.sstables". */
#ifndef RAFTD_TABLE_LIST_H
#define RAFTD_TABLE_LIST_H

#include "storage/storage.h"

/* The other records sort after all entries, and count as this index. */
#define TABLE_AFTER_ENTRIES UINT64_MAX

struct table_span {
    uint64_t bytes;   /* Size of the file. */
    raft_index first; /* Index of the smallest key, which may be a deletion. */
    raft_index last;  /* Index of the largest key. */
};

struct table_list {
    struct table_span *tables; /* Upper levels first. The caller frees the array. */
    size_t count;
};

/* Returns the tables in `text` that begin at or below `base`. Skips lines that describe no table. */
struct table_list table_list_parse(const char *text, raft_index base);

/* Finds two tables that both span the gap between the keys of `*out_index` and of the next index. Prefers upper levels.
 * Returns false if there are none. */
bool table_list_find_overlap(const struct table_list *list, raft_index *out_index);

#endif
