#include "storage/leveldb/removal.h"

#include "storage/leveldb/entries.h"
#include "storage/leveldb/internals/reclaim.h"
#include "storage/record.h"
#include "storage/space.h"

enum {
    LARGE_ENTRY_BYTES = 1 << 10,
    /* Deletions of large entries in one batch. LevelDB rewrites each table that has deletions, and between two batches
     * large entries may fill a whole table. */
    LARGE_CHUNK = 32000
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

/* Synced, though nothing rests on it: an unsynced record in front of a synced one is what a loss of power could leave
 * torn in the middle of a .log, which is to be told from damage (log_file.h). */
static bool write_deletions(struct database *database, leveldb_writebatch_t *batch) {
    char *text = database_write(database, batch);
    bool ok = text == NULL;
    leveldb_free(text);
    return ok;
}

bool removal_run(struct database *database, int directory, raft_index base) {
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    raft_index from = database->removed + 1;
    bool ok = true;
    bool has_slack = true;
    while (ok && has_slack && collect(database, batch, &from, base)) {
        has_slack = space_has_slack(directory, space_measure_directory);
        ok = has_slack && write_deletions(database, batch);
        database->removed = ok ? from - 1 : database->removed;
        leveldb_writebatch_clear(batch);
    }
    leveldb_writebatch_destroy(batch);
    if (!has_slack || !space_has_slack(directory, space_measure_directory)) {
        return false;
    }
    return ok && (base == 0 || reclaim_space(database, directory, base));
}
