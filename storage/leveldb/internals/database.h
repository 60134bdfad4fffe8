/* Opens LevelDB with the settings for a log (few readers, one writer, every batch synced), and translates its errors. */
#ifndef RAFTD_DATABASE_H
#define RAFTD_DATABASE_H

#include "storage/record.h"
#include "storage/leveldb/internals/zeros_ahead.h"
#include "storage/storage.h"

#include <leveldb/c.h>
#include <pthread.h>
#include <stdatomic.h>

/* The part of a .log that live_check_run has found intact. */
struct log_scan {
    uint64_t number; /* The number in the file's name. */
    size_t end;
    uint64_t records;
    bool is_in_record; /* The last fragment does not end a record. */
};

struct database {
    leveldb_t *handle;
    leveldb_options_t *options;
    leveldb_cache_t *cache;
    leveldb_readoptions_t *verified; /* Verifies every block's checksum, and does not fill the cache. */
    leveldb_writeoptions_t *synced;
    size_t buffer_bytes;    /* LevelDB writes a table when it holds more in memory. */
    raft_index removed;     /* removal_run has deleted the entries up to this index. Only its thread uses it. */
    atomic_bool reclaiming; /* reclaim_space is waiting for LevelDB's thread. */
    uint64_t resume_us;     /* The time before which database_append waits, by the monotonic clock. */
    pthread_mutex_t writing;
    bool flushing;              /* database_flush is running; under `writing`. */
    struct zeros_ahead reserve; /* In the log, under `writing`. */
    struct log_scan scan;       /* Under `writing`. */
    uint64_t unscanned_writes;  /* Writes since `scan` or since the last flush; under `writing`. */
    char *failure;              /* Owned; the error of the first failed write, or NULL. Under `writing`. */
};

/* Returns true if the loaded LevelDB is a version for which the assumptions in README.md have been tested. */
bool database_is_tested(void);

/* Opens the database at `path`. With `is_new`, creates it, and fails if it exists. `node_id` only staggers the times at
 * which the members write their tables. */
enum storage_error database_open(const char *path, bool is_new, raft_node_id node_id, struct database **out_database,
                                 struct storage_message *out_message);
void database_close(struct database *database); /* NULL is a no-op. */

/* Writes and syncs the batch. Returns NULL once it is on disk, or else the error, which the caller frees with leveldb_free.
 *
 * Any thread may call it, and writes run one at a time. None follows a failed write: a part of its record may be in
 * LevelDB's log, and recovery would not find a record behind that. Later writes return the first error until the database
 * is reopened, which cuts that part off. */
char *database_write(struct database *database, leveldb_writebatch_t *batch);

/* Same as database_write, for a batch that nothing depends on. Returns false if it fails. It is synced anyway: a power
 * failure could tear an unsynced record in the middle of a .log, which would resemble damage (log_file.h). */
bool database_try_write(struct database *database, leveldb_writebatch_t *batch);

/* Deletes two keys, so that the next table spans all keys between them. Returns false if the write fails, as it does after
 * any error of LevelDB's background thread. */
bool database_delete_pair(struct database *database, struct record_key first, struct record_key last);

/* Same as database_write, for the log's own batches of `bytes`, on one thread. While space is being reclaimed, it pauses
 * between large batches: LevelDB's thread writes tables first, and would otherwise never get to its merges. */
char *database_append(struct database *database, leveldb_writebatch_t *batch, size_t bytes);

/* Preallocates space in LevelDB's log, which makes the next writes cheaper (zeros_ahead.h). Call it before a write if the
 * file system has plenty of space. */
void database_reserve(struct database *database);

/* Makes LevelDB write its buffer to a table and delete obsolete files, and waits for that. Runs concurrently with writes,
 * on one thread at a time, and so needs a tested version. Does nothing after a failed write. If the flush fails, the next
 * write returns the error. */
void database_flush(struct database *database);

/* Flushes, and merges all tables that have keys from `first` to `last`. It blocks writes, because LevelDB 1.23 may
 * crash if one of them fails during the merge. */
void database_compact(struct database *database, struct record_key first, struct record_key last);

/* Returns the approximate bytes that the keys from `first` up to, but without, `end` take in tables. */
uint64_t database_measure(const struct database *database, struct record_key first, struct record_key end);

/* Returns true if a write has failed, and its error in `out_message` unless that is NULL. */
bool database_has_failed(struct database *database, struct storage_message *out_message);

/* Removes LevelDB's files at `path`, and no others. Succeeds if there are none. */
enum storage_error database_remove(const char *path, struct storage_message *out_message);

/* Returns the iterator's status after a loop. Without this check, a damaged table would pass for the end of the data. */
enum storage_error database_end_of_loop(const leveldb_iterator_t *iterator, struct storage_message *out_message);

/* LevelDB maps its tables and keeps up to 64 of them mapped: after the log was read once, a hundred megabytes of it count
 * as memory of this process. This gives the pages back, but only with a tested version. */

/* Makes the kernel page out the mapped parts of the files in `directory` (a real path). It is safe at any time and beside
 * any thread: the contents do not change, and pages are read again when they are needed. */
void resident_release(const char *directory);
/* Releases the pages of the mapped table that precede `pinned`, and leaves them in the page cache for the next reader.
 * `pinned` is the current value of an iterator, which keeps the table mapped. Returns false if it is not in a table. */
bool resident_release_before(const void *pinned);

#endif
