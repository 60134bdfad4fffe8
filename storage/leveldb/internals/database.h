/* LevelDB as this room uses it: opened for a log (few readers, one writer, every batch synced), its errors as ours. */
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
    leveldb_readoptions_t *verified; /* Every block's checksum is looked at; nothing is put into the cache. */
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
    char *failure;              /* What the first write that failed said, under `writing`; owned, NULL: none has. */
};

/* Returns true if the loaded LevelDB is a version for which the assumptions in README.md have been tested. */
bool database_is_tested(void);

/* Opens what is at `path`; with `is_new`, makes it, and what is there already is an error. The node's id only decides when
 * LevelDB writes its tables: not when the other members' do. */
enum storage_error database_open(const char *path, bool is_new, raft_node_id node_id, struct database **out_database,
                                 struct storage_message *out_message);
void database_close(struct database *database); /* NULL is a no-op. */

/* Puts the batch into LevelDB, synced. NULL: it is on disk; else why not, for leveldb_free.
 *
 * One write at a time, of any thread, and none after one that failed: a part of its record may stand in LevelDB's log, and
 * LevelDB would put the next one behind it, where no start finds it. Later writes say what the first one said, until the
 * database is opened anew, which cuts that part off. */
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

/* Before a write, when the file system has plenty of room: it, and those that follow, are cheaper then (zeros_ahead.h). */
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

/* Removes LevelDB's files at `path`, and only those; nothing there is fine. */
enum storage_error database_remove(const char *path, struct storage_message *out_message);

/* What a loop over an iterator ended with: without this a damaged table looks like the end of the data. */
enum storage_error database_end_of_loop(const leveldb_iterator_t *iterator, struct storage_message *out_message);

/* LevelDB maps its tables and keeps up to 64 of them mapped: after the log was read once, a hundred megabytes of it count
 * as memory of this process. This gives the pages back, but only with a tested version. */

/* Asks the kernel to page out what is mapped of the files in `directory` (a real path). Harmless at any time and beside any
 * thread: contents do not change, and what is needed again is read again. */
void resident_release(const char *directory);
/* Releases the pages of the mapped table that precede `pinned`, and leaves them in the page cache for the next reader.
 * `pinned` is the current value of an iterator, which keeps the table mapped. Returns false if it is not in a table. */
bool resident_release_before(const void *pinned);

#endif
