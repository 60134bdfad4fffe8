#include "storage/leveldb/reclaim.h"

#include "server/base/now.h"
#include "storage/space.h"
#include "storage/leveldb/table_list.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    /* LevelDB charges a lookup that reads two tables to the upper one. It merges that table into the next level after one
     * such lookup for each 16 KiB of its size, and 100 at least (Version::UpdateStats). */
    LOOKUPS_MIN = 100,
    BYTES_PER_LOOKUP = 16 << 10,
    /* It charges the same for each MiB that an iterator passes (DBImpl::RecordReadSample). */
    SEEKS_PER_POLL = 16,
    PAUSE_MS_MAX = 8,
    POLLS_PER_PROBE = 32, /* Polls without a change, before a write checks for a background error. */
    WAIT_MS_MAX = 5000    /* Snapshots wait for the same thread. */
};

struct reclaim {
    struct database *database;
    int directory;
    raft_index base;
    unsigned waited_ms;
    char *description;      /* LevelDB's description of its tables at the last poll. */
    struct table_list list; /* The tables that held keys up to the base at the last poll. */
};

/* Returns true if LevelDB's tables have changed since the last poll. */
static bool poll_tables(struct reclaim *reclaim) {
    char *description = leveldb_property_value(reclaim->database->handle, "leveldb.sstables");
    bool changed = reclaim->description == NULL || strcmp(description, reclaim->description) != 0;
    leveldb_free(reclaim->description);
    reclaim->description = description;
    if (changed) {
        free(reclaim->list.tables);
        reclaim->list = table_list_parse(description, reclaim->base);
    }
    return changed;
}

/* Returns enough lookups to start the merge of any table that spans `position`. */
static uint64_t count_lookups(const struct table_list *list, uint64_t position) {
    uint64_t count = LOOKUPS_MIN;
    for (size_t i = 0; i < list->count; i++) {
        const struct table_span *table = &list->tables[i];
        if (table->first <= position && position < table->last && table->bytes / BYTES_PER_LOOKUP > count) {
            count = table->bytes / BYTES_PER_LOOKUP;
        }
    }
    return count;
}

/* Returns options without checksums, for a read whose result is not used. */
static leveldb_readoptions_t *create_fast_options(void) {
    leveldb_readoptions_t *options = leveldb_readoptions_create();
    leveldb_readoptions_set_fill_cache(options, 0);
    return options;
}

/* Looks up a key just after `position`. No record has it, so LevelDB reads every table that spans it. Returns false
 * if a table cannot be read. */
static bool look_up_gap(const struct database *database, uint64_t position, uint64_t count) {
    struct record_key entry = table_key_at(position);
    char key[sizeof entry.bytes + 1] = {0};
    memcpy(key, entry.bytes, entry.size);
    leveldb_readoptions_t *options = create_fast_options();
    char *error = NULL;
    for (uint64_t i = 0; i < count && error == NULL; i++) {
        size_t size = 0;
        leveldb_free(leveldb_get(database->handle, options, key, entry.size + 1, &size, &error));
    }
    leveldb_readoptions_destroy(options);
    bool ok = error == NULL;
    leveldb_free(error);
    return ok;
}

/* Passes the deleted record at `position` several times. A lookup would end at its deletion, and so read one table only.
 * Returns false if a table cannot be read. */
static bool pass_record(const struct database *database, uint64_t position) {
    const struct record_key key = table_key_at(position);
    leveldb_readoptions_t *options = create_fast_options();
    leveldb_iterator_t *iterator = leveldb_create_iterator(database->handle, options);
    for (unsigned i = 0; i < SEEKS_PER_POLL; i++) {
        leveldb_iter_seek(iterator, key.bytes, key.size);
    }
    bool ok = database_end_of_loop(iterator, NULL) == STORAGE_OK;
    leveldb_iter_destroy(iterator);
    leveldb_readoptions_destroy(options);
    return ok;
}

/* Returns the base's key, in the sequential layout if a table has such keys up to the base. */
static struct record_key find_last_key(const struct reclaim *reclaim) {
    for (size_t i = 0; i < reclaim->list.count; i++) {
        if (reclaim->list.tables[i].last > TABLE_SEQUENTIAL) {
            return record_sequential_key(reclaim->base);
        }
    }
    return record_entry_key(reclaim->base);
}

/* Deletes the keys at both ends of the range, so that the next table spans all of it. Returns false if the write fails,
 * as it does after any error of LevelDB's background thread. */
static bool delete_bounds(const struct reclaim *reclaim) {
    const struct record_key first = record_entry_key(0);
    const struct record_key last = find_last_key(reclaim);
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    leveldb_writebatch_delete(batch, first.bytes, first.size);
    leveldb_writebatch_delete(batch, last.bytes, last.size);
    char *error = database_write(reclaim->database, batch);
    bool ok = error == NULL;
    leveldb_free(error);
    leveldb_writebatch_destroy(batch);
    return ok;
}

static bool may_continue(const struct reclaim *reclaim) {
    return reclaim->waited_ms < WAIT_MS_MAX && !database_has_failed(reclaim->database, NULL) &&
           space_has_slack(reclaim->directory, space_measure_directory);
}

/* Writes the deletions to a table. LevelDB reports no error of a flush, so this returns false if no table appears. */
static bool flush_deletions(struct reclaim *reclaim) {
    poll_tables(reclaim);
    if (!may_continue(reclaim) || !delete_bounds(reclaim)) {
        return false;
    }
    database_flush(reclaim->database);
    return poll_tables(reclaim);
}

/* Flushes the deletions, and moves them down level by level until no two tables overlap at or below the base. */
static bool merge_tables(struct reclaim *reclaim) {
    if (!flush_deletions(reclaim)) {
        return false;
    }
    unsigned polls = 0; /* Since the last change. */
    while (may_continue(reclaim)) {
        uint64_t position = 0;
        uint64_t begin_us = now_us(CLOCK_MONOTONIC);
        bool ok = true;
        if (table_list_find_overlap(&reclaim->list, &position)) {
            ok = look_up_gap(reclaim->database, position, polls == 0 ? count_lookups(&reclaim->list, position) : 1);
        } else if (table_list_find_huge(&reclaim->list, &position)) {
            database_compact_key(reclaim->database, table_key_at(position));
        } else if (table_list_find_single(&reclaim->list, &position)) {
            ok = pass_record(reclaim->database, position);
        } else {
            return true;
        }
        if (!ok || (polls > 0 && polls % POLLS_PER_PROBE == 0 && !delete_bounds(reclaim))) {
            return false;
        }
        unsigned pause_ms = polls < PAUSE_MS_MAX ? polls + 1 : PAUSE_MS_MAX;
        usleep(pause_ms * 1000);
        reclaim->waited_ms += (unsigned)((now_us(CLOCK_MONOTONIC) - begin_us) / 1000);
        polls = poll_tables(reclaim) ? 0 : polls + 1;
    }
    return false;
}

bool reclaim_space(struct database *database, int directory, raft_index base) {
    struct reclaim reclaim = {.database = database, .directory = directory, .base = base};
    atomic_store(&database->reclaiming, true);
    bool done = merge_tables(&reclaim);
    /* A flush writes both an entry and its deletion. LevelDB merges such a table only if another one lies above it. */
    if (done && reclaim.list.count > 0) {
        done = merge_tables(&reclaim);
    }
    atomic_store(&database->reclaiming, false);
    /* LevelDB keeps the old tables of a merge that ends during a lookup. The next flush deletes them. */
    if (reclaim.waited_ms > 0 && space_has_slack(directory, space_measure_directory)) {
        database_flush(database);
    }
    leveldb_free(reclaim.description);
    free(reclaim.list.tables);
    return done;
}
