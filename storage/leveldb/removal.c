#include "storage/leveldb/removal.h"

#include "storage/leveldb/entries.h"
#include "storage/leveldb/internals/reclaim.h"
#include "storage/record.h"
#include "storage/space.h"

#include "server/base/now.h"

#include <unistd.h>

enum {
    LARGE_ENTRY_BYTES = 1 << 10,
    /* Deletions of large entries in one batch. LevelDB rewrites each table that has deletions, and between two batches
     * large entries may fill a whole table. */
    LARGE_CHUNK = 32000,
    SLICE_BYTES = 8 << 20,  /* Of deleted entries in one compaction, for which writes wait. */
    SPARED_BYTES = 1 << 10, /* Of deleted entries, which may stay. */
    /* What reclaim_space leaves is not worth making writes wait, unless it has more bytes or tables than this. */
    LEFTOVER_BYTES = 1 << 20,
    LEFTOVER_TABLES = 8
};

/* Adds deletions for a chunk of indexes from `*inout_from` on, whether or not a record has them as its key. */
static void delete_unread(leveldb_writebatch_t *batch, raft_index *inout_from, raft_index base) {
    for (size_t count = 0; count < LARGE_CHUNK && *inout_from <= base; count++) {
        struct record_key key = record_sequential_key((*inout_from)++);
        leveldb_writebatch_delete(batch, key.bytes, key.size);
    }
}

/* Deletions of the next records up to `base`, a chunk of them at most; false: none. `inout_from` moves behind them. */
static bool collect(const struct database *database, leveldb_writebatch_t *batch, raft_index *inout_from, raft_index base) {
    leveldb_iterator_t *iterator = leveldb_create_iterator(database->handle, database->verified);
    size_t count = 0;
    for (entries_seek(iterator, *inout_from); count < REMOVAL_CHUNK && leveldb_iter_valid(iterator);
         entries_next(iterator, *inout_from)) {
        size_t size = 0;
        raft_index index = 0;
        const char *bytes = leveldb_iter_key(iterator, &size);
        if (record_key_kind(bytes, size, &index) != RECORD_ENTRY || index > base) {
            break;
        }
        leveldb_writebatch_delete(batch, bytes, size);
        size_t value_size = 0;
        leveldb_iter_value(iterator, &value_size);
        bool is_large = record_key_is_sequential(bytes, size) && value_size / LARGE_ENTRY_BYTES > index - *inout_from;
        *inout_from = index + 1;
        count++;
        /* Finding a key means reading and checksumming its record. For large entries, guessing the keys is cheaper. */
        if (is_large) {
            delete_unread(batch, inout_from, base);
            break;
        }
    }
    leveldb_iter_destroy(iterator);
    return count > 0;
}

typedef struct record_key make_key(raft_index index);

/* Returns the bytes in tables of the entries up to `last`, in the layout of `key`. */
static uint64_t measure_up_to(const struct database *database, make_key *key, raft_index last) {
    return database_measure(database, key(0), key(last + 1));
}

/* Returns the first index at which the entries fill a slice, or `base`. */
static raft_index find_slice_end(const struct database *database, make_key *key, raft_index base) {
    raft_index low = 0;
    raft_index high = base;
    while (low < high) {
        raft_index middle = low + (high - low) / 2;
        if (measure_up_to(database, key, middle) >= SLICE_BYTES) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return high;
}

/* Frees the deleted entries of one layout through LevelDB's API alone. Returns false if it must continue later. */
static bool compact_in_slices(struct database *database, int directory, make_key *key, raft_index base, uint64_t spared) {
    uint64_t until_us = now_us(CLOCK_MONOTONIC) + RECLAIM_MS_MAX * UINT64_C(1000);
    uint64_t before = UINT64_MAX;
    for (uint64_t left; (left = measure_up_to(database, key, base)) > spared; before = left) {
        uint64_t begin_us = now_us(CLOCK_MONOTONIC);
        raft_index last = find_slice_end(database, key, base);
        /* If the last slice freed nothing, LevelDB has failed, or it skips a table because none lies above it. */
        if (begin_us >= until_us || !space_has_slack(directory, space_measure_directory) ||
            (left >= before && !database_delete_pair(database, key(0), key(last)))) {
            return false;
        }
        database_compact(database, key(0), key(last));
        usleep((useconds_t)((now_us(CLOCK_MONOTONIC) - begin_us) / 2)); /* Writes get a third of the time. */
    }
    return true;
}

static bool free_space(struct database *database, int directory, raft_index base) {
    size_t tables = SIZE_MAX;
    if (!database_is_tested()) {
        database_compact(database, record_entry_key(0), record_entry_key(0)); /* Only tables can be measured. */
    } else if (!reclaim_space(database, directory, base, &tables)) {
        return false;
    }
    uint64_t spared = tables <= LEFTOVER_TABLES ? LEFTOVER_BYTES : SPARED_BYTES;
    return compact_in_slices(database, directory, record_entry_key, base, spared) &&
           compact_in_slices(database, directory, record_sequential_key, base, spared);
}

bool removal_run(struct database *database, int directory, raft_index base) {
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    raft_index from = database->removed + 1;
    bool ok = true;
    while (ok && collect(database, batch, &from, base)) {
        ok = space_has_slack(directory, space_measure_directory) && database_try_write(database, batch);
        database->removed = ok ? from - 1 : database->removed;
        leveldb_writebatch_clear(batch);
    }
    leveldb_writebatch_destroy(batch);
    return ok && space_has_slack(directory, space_measure_directory) &&
           (base == 0 || free_space(database, directory, base));
}
