/* Truncation inside a record that holds several entries. */
#ifndef RAFTD_CUT_RECORD_H
#define RAFTD_CUT_RECORD_H

#include "storage/leveldb/database.h"
#include "storage/storage.h"

/* A truncation that goes through a record of several entries: what stays of it is written again, in front of the new
 * entries, and the record goes with the rest of the old end. */
struct cut_record {
    struct storage_write write; /* What is to be written. */
    struct raft_entry *entries; /* Owned; NULL: those of the caller. */
    struct buffer *buffer;      /* Owned; of those that stay. */
};

/* What `write` comes to, after the state `before`. Its entries are borrowed until the end. */
enum storage_error cut_record_join(struct cut_record *cut, const struct database *database,
                                   const struct storage_state *before, const struct storage_write *write,
                                   struct storage_message *out_message);
void cut_record_end(struct cut_record *cut);

#endif
