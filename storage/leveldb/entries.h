/* The log's entries in LevelDB, in order, as of one moment: whatever is written or removed meanwhile. */
#ifndef RAFTD_ENTRIES_H
#define RAFTD_ENTRIES_H

#include "storage/leveldb/internals/database.h"
#include "storage/record.h"
#include "storage/storage.h"

/* Begins the message about a record that a newer version wrote. */
#define ENTRIES_TOO_NEW "the store cannot be read"

/* Calls `each` with every entry from `first` on, or from the first behind the base when that is later, until it answers
 * false or the log ends. STORAGE_DAMAGED when one is missing or not as it was written. */
enum storage_error entries_visit(const struct database *database, raft_index first,
                                 bool (*each)(void *context, const struct raft_entry *entry), void *context,
                                 struct storage_message *out_message);

/* The first entry of the record that `index` shares with later ones; 0: it shares none with them. */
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

/* Verdicts on records: `name` of one that is not as it was written, and on a key that none has. */
enum storage_error entries_bad_record(const char *name, enum record_error error, struct storage_message *out_message);
enum storage_error entries_unknown_key(struct storage_message *out_message);

#endif
