/* The opening check of what LevelDB holds. The facts first: every key known, every record whole, and all in agreement with
 * each other. The entries are checked by whoever reads them, which a start does once: they are as written, without a gap,
 * and in order (storage/log_order.h). */
#ifndef RAFTD_VERIFY_H
#define RAFTD_VERIFY_H

#include "storage/leveldb/internals/database.h"
#include "storage/record.h"
#include "storage/storage.h"

/* STORAGE_DAMAGED, or STORAGE_UNUSABLE for a record that a newer version of raftd wrote. */
enum storage_error verify_facts(const struct database *database, struct storage_state *out_state,
                                struct record_newest_write *out_newest, struct storage_message *out_message);

/* Reads the entries from `first` on, for nothing but the check, against facts that are in order. */
enum storage_error verify_entries(const struct database *database, const struct storage_state *state, raft_index first,
                                  struct storage_message *out_message);

#endif
