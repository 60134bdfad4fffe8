/* Reads the log's entries from LevelDB, in order and as of one moment, regardless of concurrent writes and removals. */
#ifndef RAFTD_ENTRIES_H
#define RAFTD_ENTRIES_H

#include "storage/leveldb/internals/database.h"
#include "storage/record.h"
#include "storage/storage.h"

/* Begins the message about a record that a newer version wrote. */
#define ENTRIES_TOO_NEW "the store cannot be read"

/* Calls `each` with every entry from `first` on, or from the first after the base if that is later, until it returns false
 * or the log ends. Returns STORAGE_DAMAGED if an entry is missing or corrupt. */
enum storage_error entries_visit(const struct database *database, raft_index first,
                                 bool (*each)(void *context, const struct raft_entry *entry), void *context,
                                 struct storage_message *out_message);

/* Sets `out_first` to the first entry of the record that `index` shares with later entries, or to 0 if it shares none with
 * them. */
enum storage_error entries_shared(const struct database *database, raft_index index, raft_index *out_first,
                                  struct storage_message *out_message);

/* Returns the kind of the record at the iterator. For a record of entries, sets `out_last` to the index in its key. */
enum record_kind entries_key_kind(const leveldb_iterator_t *iterator, raft_index *out_last);
/* Moves the iterator to the only record of `kind`. Returns false if there is none. */
bool entries_seek_fact(leveldb_iterator_t *iterator, enum record_kind kind);

/* Moves the iterator to the first record of entries whose key has at least `index`, in either layout. If there is none,
 * the iterator is invalid or at an unknown key. */
void entries_seek(leveldb_iterator_t *iterator, raft_index index);
/* Like entries_seek, but faster. The iterator must be at the record that ends just before `index`. */
void entries_next(leveldb_iterator_t *iterator, raft_index index);

/* Finds the last entry of the record at the iterator, whose key has the index `last`. */
enum storage_error entries_last_id(const leveldb_iterator_t *iterator, raft_index last, struct raft_entry_id *out_id,
                                   struct storage_message *out_message);

/* These report a corrupt record, which `name` describes, and a key that belongs to no kind of record. */
enum storage_error entries_bad_record(const char *name, enum record_error error, struct storage_message *out_message);
enum storage_error entries_unknown_key(struct storage_message *out_message);

#endif
