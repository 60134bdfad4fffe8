#include "storage/leveldb/removal.h"

#include "storage/leveldb/reclaim.h"
#include "storage/record.h"
#include "storage/space.h"

/* Deletions of the next records up to `base`, a chunk of them at most; answers how many. `inout_from` moves behind them. */
static size_t collect(const struct database *database, leveldb_writebatch_t *batch, raft_index *inout_from,
                      raft_index base) {
    struct record_key key = record_entry_key(*inout_from);
    leveldb_iterator_t *iterator = leveldb_create_iterator(database->handle, database->verified);
    size_t count = 0;
    for (leveldb_iter_seek(iterator, key.bytes, key.size); count < REMOVAL_CHUNK && leveldb_iter_valid(iterator);
         leveldb_iter_next(iterator)) {
        size_t size = 0;
        raft_index index = 0;
        const char *bytes = leveldb_iter_key(iterator, &size);
        if (record_key_kind(bytes, size, &index) != RECORD_ENTRY || index > base) {
            break;
        }
        leveldb_writebatch_delete(batch, bytes, size);
        *inout_from = index + 1;
        count++;
    }
    leveldb_iter_destroy(iterator);
    return count;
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
    raft_index from = 1;
    bool ok = true;
    bool has_slack = true;
    while (ok && has_slack && collect(database, batch, &from, base) > 0) {
        has_slack = space_has_slack(directory, space_measure_directory);
        ok = has_slack && write_deletions(database, batch);
        leveldb_writebatch_clear(batch);
    }
    leveldb_writebatch_destroy(batch);
    if (!has_slack || !space_has_slack(directory, space_measure_directory)) {
        return false;
    }
    return ok && (base == 0 || reclaim_space(database, directory, base));
}
