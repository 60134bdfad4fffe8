/* Truncation inside a record that holds several entries. */
#ifndef RAFTD_CUT_RECORD_H
#define RAFTD_CUT_RECORD_H

#include "storage/leveldb/internals/database.h"
#include "storage/storage.h"

/* A write whose truncation point may lie inside a record. That record is deleted with the rest of the old tail, so its
 * surviving entries are written again, before the new entries. */
struct cut_record {
    struct storage_write write; /* The write to perform. */
    struct raft_entry *entries; /* Owned; NULL: `write` has the caller's entries. */
    struct buffer *buffer;      /* Owned; holds the data of the surviving entries. */
};

/* Sets `cut->write` to `write` with any surviving entries prepended. `before` is the state before the write. Borrows the
 * entries of `write` until cut_record_end. */
enum storage_error cut_record_join(struct cut_record *cut, const struct database *database,
                                   const struct storage_state *before, const struct storage_write *write,
                                   struct storage_message *out_message);
void cut_record_end(struct cut_record *cut);

#endif
