/* The store on disk, in LevelDB. */
#include "server/base/buffer.h"
#include "storage/inodes.h"
#include "storage/leveldb/batch.h"
#include "storage/leveldb/creation.h"
#include "storage/leveldb/internals/database.h"
#include "storage/directory.h"
#include "storage/leveldb/entries.h"
#include "storage/failure.h"
#include "storage/floor.h"
#include "storage/file.h"
#include "storage/identity.h"
#include "storage/leveldb/internals/live_check.h"
#include "storage/leveldb/internals/manifest_choice.h"
#include "storage/leveldb/internals/recovery.h"
#include "storage/leveldb/removal.h"
#include "storage/leveldb/internals/reclaim.h"
#include "storage/leveldb/salvage.h"
#include "storage/log_window.h"
#include "storage/space.h"
#include "storage/store.h"
#include "storage/leveldb/verify.h"

#include "server/base/memory.h"
#include "server/base/now.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    /* Bytes read for followers between two releases of memory, each of which takes 0.1 ms. */
    RELEASE_AFTER_BYTES = 16 << 20,
    VISIT_RELEASE_BYTES = 64 << 20, /* The same for a visit of the whole log: 64 mapped tables may have 500 MB. */
    RELEASE_BYTES_MIN = 1 << 20,    /* Fewer bytes are not worth a search for the mapped tables. */
    WRITES_PER_CHECK = 1024,        /* Between two checks of the size of LevelDB's LOG, unless the base moves. */
    DROP_WAIT_US = 100000,          /* Longest wait for readers before tables are dropped. */
    TRIES = 3                       /* Attempts of a write that lacks space. LevelDB is reopened between them. */
};

struct leveldb_store {
    struct storage storage;
    struct directory *directory;
    raft_node_id node_id;
    void (*log)(void *context, const char *line); /* Reports repairs; may be NULL. */
    void *log_context;
    struct database *database; /* NULL if it could not be reopened. */
    pthread_rwlock_t lock;     /* Held for writing to reopen LevelDB, and for reading by the other threads that use it. */
    struct batch *batch;
    char *real_path; /* Owned; the path of LevelDB's directory as /proc shows it. NULL if it is unknown. */
    struct new_names names;
    struct space space;
    char lost[STORAGE_FILE_NAME_SIZE]; /* A file of LevelDB that is missing or truncated; the writing thread's. */
    size_t read_bytes;                 /* Read by storage_read since memory was last given back; its thread's. */
    int floor;                         /* Descriptor of the file, -1 before it is open. */
    uint64_t writes;                   /* Since the store was opened. */
    bool needs_reopen;                 /* LevelDB's LOG and MANIFEST are to be replaced as soon as the lock is free. */
    uint64_t number;                   /* The number of the newest write. */
    struct log_window recent;          /* Covers more entries than LevelDB's write buffer holds. */
    _Atomic raft_index base_on_disk;   /* A copy of storage.state.base.index, for storage_compact during a write. */
};

static struct leveldb_store *self(struct storage *storage) {
    return (struct leveldb_store *)storage;
}

static void leveldb_store_close(struct storage *storage) {
    struct leveldb_store *store = self(storage);
    database_close(store->database);
    batch_destroy(store->batch);
    free(store->real_path);
    new_names_close(&store->names);
    file_close(store->floor);
    directory_close(store->directory); /* Last: it holds the lock. */
    pthread_rwlock_destroy(&store->lock);
    free(store);
}

__attribute__((format(printf, 2, 3))) static void log_line(const struct leveldb_store *store, const char *format, ...) {
    char line[sizeof store->storage.failure.text + 100];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    if (store->log != NULL) {
        store->log(store->log_context, line);
    }
}

static void release_memory(const struct leveldb_store *store) {
    if (store->real_path != NULL) {
        resident_release(store->real_path);
    }
}

/* Like entries_visit, but may run concurrently with writes. */
static enum storage_error visit_entries(struct leveldb_store *store, raft_index first,
                                        bool (*visit)(void *context, const struct raft_entry *entry), void *context,
                                        struct storage_message *out_message) {
    pthread_rwlock_rdlock(&store->lock);
    enum storage_error error = store->database == NULL
                                   ? failure_tell(out_message, STORAGE_FAILED, "the log is closed already")
                                   : entries_visit(store->database, first, visit, context, out_message);
    pthread_rwlock_unlock(&store->lock);
    return error;
}

struct long_visit {
    const struct leveldb_store *store;
    bool (*visit)(void *context, const struct raft_entry *entry);
    void *context;
    size_t bytes; /* Read since the last release. */
};

static bool visit_and_release(void *context, const struct raft_entry *entry) {
    struct long_visit *visit = context;
    visit->bytes += entry->size;
    if (visit->bytes >= VISIT_RELEASE_BYTES) {
        visit->bytes = 0;
        release_memory(visit->store);
    }
    return visit->visit(visit->context, entry);
}

static enum storage_error leveldb_store_visit(struct storage *storage, raft_index first,
                                              bool (*visit)(void *context, const struct raft_entry *entry), void *context,
                                              struct storage_message *out_message) {
    struct leveldb_store *store = self(storage);
    struct long_visit whole = {.store = store, .visit = visit, .context = context};
    enum storage_error error = visit_entries(store, first, visit_and_release, &whole, out_message);
    if (whole.bytes >= RELEASE_BYTES_MIN) {
        release_memory(store);
    }
    return error;
}

/* Touches no field of the store that a write beside it changes. */
static enum storage_error leveldb_store_read(struct storage *storage, struct store_range *range,
                                             struct storage_message *out_message) {
    struct leveldb_store *store = self(storage);
    enum storage_error error = visit_entries(store, range->first, store_range_add, range, out_message);
    store->read_bytes += range->reading.size;
    if (store->read_bytes >= RELEASE_AFTER_BYTES) {
        store->read_bytes = 0;
        release_memory(store);
    }
    return error;
}

static enum storage_error leveldb_store_term_of(struct storage *storage, raft_index index, raft_term *out_term,
                                                struct storage_message *out_message) {
    return visit_entries(self(storage), index, store_take_term, out_term, out_message);
}

static bool is_out_of_space(enum storage_error error, const struct storage_message *message) {
    return error == STORAGE_FAILED && failure_lacks_room(message);
}

/* Writes the batch, syncs the names, and writes the floor. The order matters, because each step implies that the previous
 * one is on disk. */
static enum storage_error put_on_disk(struct leveldb_store *store, const struct floor *floor,
                                      struct storage_message *out_message) {
    char *text = database_append(store->database, store->batch->batch, store->batch->batch_bytes);
    if (text != NULL) {
        enum storage_error error = failure_tell(out_message, STORAGE_FAILED, "writing the log failed: %.450s", text);
        leveldb_free(text);
        return error;
    }
    if (!new_names_sync(&store->names)) {
        return failure_tell(out_message, STORAGE_FAILED, "syncing the log's directory failed: %s", strerror(errno));
    }
    if (!floor_write(store->floor, floor)) {
        return failure_tell(out_message, STORAGE_FAILED, "writing the file floor failed: %s", strerror(errno));
    }
    return STORAGE_OK;
}

/* Opens LevelDB, and the directory beside it, as a start does: the names of new files are synced before anything counts. */
static enum storage_error open_database(struct leveldb_store *store, struct storage_message *out_message) {
    enum storage_error error =
        database_open(store->directory->database_path, false, store->node_id, &store->database, out_message);
    if (error == STORAGE_OK && !new_names_open(&store->names, store->directory->descriptor, DIRECTORY_DATABASE)) {
        return failure_tell(out_message, STORAGE_FAILED, "cannot sync %.200s: %s", store->directory->database_path,
                            failure_of_sync(errno));
    }
    return error;
}

static struct floor get_floor(const struct leveldb_store *store) {
    const struct storage_state *state = &store->storage.state;
    return (struct floor){.newest = {.number = store->number, .last = state->last},
                          .hard_state = state->hard_state,
                          .commit_index = state->commit_index};
}

/* Checks that every acknowledged write is there; the failed one may be there whole, or not at all. `reads_entries` adds the
 * entries that LevelDB has just recovered. Older ones are in tables that it has not changed, and their readers check them.
 */
static enum storage_error check_promised(const struct leveldb_store *store, bool reads_entries,
                                         struct storage_message *out_message) {
    const struct floor promised = get_floor(store);
    struct floor found = {.newest = {.number = 0}};
    struct storage_state found_state;
    enum storage_error error = verify_facts(store->database, &found_state, &found.newest, out_message);
    if (error == STORAGE_OK && reads_entries) {
        error = verify_entries(store->database, &found_state, store->recent.first, out_message);
    }
    if (error != STORAGE_OK) {
        return error;
    }
    found.hard_state = found_state.hard_state;
    return floor_check(&promised, &found, out_message);
}

static void close_database(struct leveldb_store *store) {
    database_close(store->database);
    store->database = NULL;
    new_names_close(&store->names);
}

static void close_and_free_space(struct leveldb_store *store) {
    close_database(store);
    space_let_go(&store->space);
    inodes_release_all(store->directory->descriptor);
    table_drop_delete_files(store->directory);
}

/* Opens LevelDB with the checks of a start. The caller holds the lock for writing. */
static enum storage_error reopen_database(struct leveldb_store *store, bool reads_entries,
                                          struct storage_message *out_message) {
    enum storage_error error = recovery_prepare(store->directory, store->log, store->log_context, out_message);
    if (error == STORAGE_OK) {
        error = open_database(store, out_message);
    }
    return error == STORAGE_OK ? check_promised(store, reads_entries, out_message) : error;
}

/* Recovers from a full disk, after which LevelDB rejects all writes: frees the reserve and the dropped tables, and reopens
 * LevelDB, which removes what it had half written. The caller holds the lock for writing until no try is left, because a
 * reader that finds LevelDB closed ends the process. */
static enum storage_error reopen_with_reserve(struct leveldb_store *store, size_t *inout_tried,
                                              struct storage_message *out_message) {
    enum storage_error error;
    do {
        (*inout_tried)++;
        close_and_free_space(store);
        error = reopen_database(store, true, out_message);
    } while (is_out_of_space(error, out_message) && *inout_tried < TRIES);
    return error;
}

static enum storage_error lock_and_reopen(struct leveldb_store *store, size_t *inout_tried,
                                          struct storage_message *out_message) {
    pthread_rwlock_wrlock(&store->lock);
    enum storage_error error = reopen_with_reserve(store, inout_tried, out_message);
    pthread_rwlock_unlock(&store->lock);
    return error;
}

/* Returns false if LevelDB might not open again. While it stays open, the node can still serve reads and backups. */
static bool may_close_database(const struct leveldb_store *store) {
    struct storage_message ignored;
    const struct database_files files = {
        .directory = store->directory, .descriptor = store->names.descriptor, .message = &ignored};
    char name[DATABASE_FILES_NAME_MAX];
    return store->lost[0] == '\0' && manifest_is_complete(&files) &&
           live_check_run(store->database, &files, name) != STORAGE_DAMAGED &&
           space_has_slack(store->directory->descriptor, space_measure_directory);
}

/* Reopens LevelDB, which replaces its LOG and MANIFEST. With `drops`, also drops the tables up to the base. Does nothing if
 * the lock is not free: a later write or storage_compact does the work then. */
static enum storage_error cycle_database(struct leveldb_store *store, bool drops, struct storage_message *out_message) {
    uint64_t until_us = now_us(CLOCK_REALTIME) + DROP_WAIT_US;
    const struct timespec until = {.tv_sec = (time_t)(until_us / 1000000), .tv_nsec = (long)(until_us % 1000000 * 1000)};
    if ((drops ? pthread_rwlock_timedwrlock(&store->lock, &until) : pthread_rwlock_trywrlock(&store->lock)) != 0) {
        return STORAGE_OK;
    }
    store->needs_reopen = false;
    /* storage_compact may have failed since the batch. Closing LevelDB would hide that from the next write. */
    if (database_has_failed(store->database, NULL) || !may_close_database(store)) {
        pthread_rwlock_unlock(&store->lock);
        return STORAGE_OK;
    }
    close_database(store);
    enum storage_error error =
        drops ? table_drop_run(store->directory, store->storage.state.base.index, out_message) : STORAGE_OK;
    if (error == STORAGE_OK) {
        error = reopen_database(store, false, out_message);
    }
    size_t tried = 0;
    if (is_out_of_space(error, out_message)) {
        error = reopen_with_reserve(store, &tried, out_message);
    }
    pthread_rwlock_unlock(&store->lock);
    return error;
}

/* Like put_on_disk, but if space is lacking, frees the reserve and retries. Other failures are not retried, because they
 * leave LevelDB's contents unknown. */
static enum storage_error put_with_reserve(struct leveldb_store *store, const struct floor *floor,
                                           struct storage_message *out_message) {
    enum storage_error error = put_on_disk(store, floor, out_message);
    for (size_t tried = 1; is_out_of_space(error, out_message) && tried < TRIES;) {
        log_line(store, "%s: the log is opened again, and the reserved space is freed", out_message->text);
        error = lock_and_reopen(store, &tried, out_message);
        if (error == STORAGE_OK) {
            error = put_on_disk(store, floor, out_message);
        }
    }
    return error;
}

/* A write whose truncation point may lie inside a record. That record is deleted with the rest of the old tail, so its
 * surviving entries are written again, before the new entries. */
struct cut_record {
    struct storage_write write; /* The write to perform. */
    struct raft_entry *entries; /* Owned; NULL: `write` has the caller's entries. */
    struct buffer *buffer;      /* Owned; holds the data of the surviving entries. */
};

/* Sets `cut->write` to `write` with any surviving entries prepended. `before` is the state before the write. Borrows the
 * entries of `write`. */
static enum storage_error cut_record_join(struct cut_record *cut, const struct database *database,
                                          const struct storage_state *before, const struct storage_write *write,
                                          struct storage_message *out_message) {
    *cut = (struct cut_record){.write = *write};
    raft_index base = before->base.index;
    /* No entry above the base survives, or none is removed. */
    if (write->truncate_from <= base + 1 || write->truncate_from > before->last.index) {
        return STORAGE_OK;
    }
    struct store_range surviving = {.reading = {.max_bytes = SIZE_MAX}, .last = write->truncate_from - 1};
    enum storage_error error = entries_shared(database, surviving.last, &surviving.first, out_message);
    if (error != STORAGE_OK || surviving.first == 0) {
        return error;
    }
    surviving.first = surviving.first > base ? surviving.first : base + 1;
    error = entries_visit(database, surviving.first, store_range_add, &surviving, out_message);
    if (error != STORAGE_OK) {
        store_reading_drop(&surviving.reading);
        return error;
    }
    size_t count = 0;
    store_reading_finish(&surviving.reading, &cut->entries, &count, &cut->buffer);
    cut->entries = memory_realloc(cut->entries, (count + write->entry_count) * sizeof *cut->entries);
    memory_put(cut->entries + count, write->entries, write->entry_count * sizeof *cut->entries);
    cut->write.entries = cut->entries;
    cut->write.entry_count += count;
    return STORAGE_OK;
}

static enum storage_error write_all(struct leveldb_store *store, const struct storage_write *write,
                                    struct storage_message *out_message) {
    struct storage *storage = &store->storage;
    struct storage_state after;
    struct cut_record cut = {.buffer = NULL};
    enum storage_error error = store_state_after(storage, write, &after, out_message);
    if (error == STORAGE_OK) {
        error = cut_record_join(&cut, store->database, &storage->state, write, out_message);
    }
    if (error != STORAGE_OK) {
        return error;
    }
    struct floor floor = {.newest = batch_next_write(store->number, &cut.write, &storage->state, &after),
                          .hard_state = after.hard_state,
                          .commit_index = after.commit_index};
    batch_fill(store->batch, &cut.write, &storage->state, &after, floor.newest);
    free(cut.entries);
    buffer_release(cut.buffer);
    if (space_is_ample(&store->space) && store->batch->batch_bytes <= ZEROS_AHEAD_BATCH_BYTES) {
        database_reserve(store->database);
    }
    error = put_with_reserve(store, &floor, out_message);
    if (error != STORAGE_OK) {
        return error;
    }
    storage->state = after;
    store->number = floor.newest.number;
    log_window_add(&store->recent, after.last.index + 1 - write->entry_count, store->batch->batch_bytes,
                   store->database->buffer_bytes);
    bool has_new_base = atomic_exchange(&store->base_on_disk, after.base.index) < after.base.index;
    if (has_new_base || store->writes % WRITES_PER_CHECK == 0) {
        store->needs_reopen = database_files_need_reopen(store->names.descriptor);
    }
    bool drops = has_new_base && table_drop_is_due(store->database, after.base.index);
    return drops || store->needs_reopen ? cycle_database(store, drops, out_message) : STORAGE_OK;
}

static enum storage_error leveldb_store_write(struct storage *storage, const struct storage_write *write,
                                              struct storage_message *out_message) {
    struct leveldb_store *store = self(storage);
    /* Not in storage_open, whose lines `raftd inspect` reports as repairs. */
    if (store->writes++ == 0 && !database_is_tested()) {
        log_line(store, "LevelDB %d.%d is untested: space is freed through its public API alone, which slows writes",
                 leveldb_major_version(), leveldb_minor_version());
    }
    space_make_way(&store->space);
    return write_all(store, write, out_message);
}

/* Replaces LevelDB's files with a copy of its records. Returns true on success. */
static bool salvage_database(struct leveldb_store *store, const struct database_files *files) {
    struct storage *storage = &store->storage;
    const enum storage_error error = salvage_copy(store->database, files, &storage->state);
    if (error != STORAGE_OK) {
        log_line(store, "the log cannot be repaired: %s",
                 error == STORAGE_DAMAGED ? "a table is lost" : files->message->text);
        return false;
    }
    pthread_rwlock_wrlock(&store->lock);
    close_database(store);
    storage->failed = salvage_install(store->directory, &storage->failure) != STORAGE_OK ||
                      reopen_database(store, false, &storage->failure) != STORAGE_OK;
    pthread_rwlock_unlock(&store->lock);
    if (!storage->failed) {
        salvage_remove_copy(store->directory);
    }
    return !storage->failed;
}

static void check_database(struct leveldb_store *store, bool may_copy, struct storage_check *check) {
    struct storage_message message;
    const struct database_files files = {
        .directory = store->directory, .descriptor = store->names.descriptor, .message = &message};
    char name[DATABASE_FILES_NAME_MAX];
    const enum storage_error error = live_check_run(store->database, &files, name);
    if (error == STORAGE_OK) {
        store->lost[0] = '\0';
    } else if (error == STORAGE_DAMAGED) {
        snprintf(store->lost, sizeof store->lost, DIRECTORY_DATABASE "/%s", name);
        /* Closing LevelDB would hide a failed write from the next one. */
        if (may_copy && !database_has_failed(store->database, NULL) && salvage_database(store, &files)) {
            memcpy(check->repaired, store->lost, sizeof check->repaired);
            store->lost[0] = '\0';
        }
    }
}

static void check_identity(const struct leveldb_store *store, struct storage_check *check) {
    const struct storage_identity *identity = &store->storage.state.identity;
    char text[IDENTITY_TEXT_MAX];
    if (file_is_lost(store->directory->descriptor, IDENTITY_NAME, identity_format(identity, text))) {
        const bool is_repaired = identity_write(store->directory->descriptor, identity, NULL) == STORAGE_OK;
        snprintf(is_repaired ? check->repaired : check->lost, STORAGE_FILE_NAME_SIZE, IDENTITY_NAME);
    }
}

/* A start does not need `floor`, but would accept a truncated log without it. */
static void check_floor(struct leveldb_store *store, struct storage_check *check) {
    if (!file_is_lost(store->directory->descriptor, FLOOR_NAME, FLOOR_SIZE)) {
        return;
    }
    const struct floor floor = get_floor(store);
    const int descriptor = floor_create(store->directory->descriptor, &floor);
    if (descriptor >= 0) {
        file_close(store->floor);
        store->floor = descriptor;
        snprintf(check->repaired, sizeof check->repaired, FLOOR_NAME);
    }
}

static struct storage_check leveldb_store_check(struct storage *storage, bool may_copy) {
    struct leveldb_store *store = self(storage);
    struct storage_check check = {.is_detached =
                                      file_is_detached(AT_FDCWD, store->directory->database_path, store->names.descriptor)};
    if (check.is_detached) {
        snprintf(store->lost, sizeof store->lost, DIRECTORY_DATABASE);
    } else if (!directory_keep_lock(store->directory)) {
        check.is_detached = true;
        snprintf(store->lost, sizeof store->lost, DIRECTORY_LOCK);
    } else if (!storage->failed) {
        check_floor(store, &check);
        check_identity(store, &check);
        check_database(store, may_copy, &check);
    }
    if (store->lost[0] != '\0') {
        memcpy(check.lost, store->lost, sizeof check.lost);
    }
    return check;
}

/* Reopens LevelDB if storage_compact has found the disk full. A full node may have no write that would do so. */
static void resume_compaction(struct leveldb_store *store) {
    struct storage_message message;
    size_t tried = 0;
    if (!store->storage.failed && database_has_failed(store->database, &message) &&
        is_out_of_space(STORAGE_FAILED, &message) &&
        space_has_slack(store->directory->descriptor, space_measure_directory)) {
        store->storage.failed = lock_and_reopen(store, &tried, &store->storage.failure) != STORAGE_OK;
    }
}

static void leveldb_store_measure_space(struct storage *storage, struct storage_room *out_room) {
    struct leveldb_store *store = self(storage);
    resume_compaction(store);
    space_look(&store->space, out_room);
    out_room->files_deleted = store->lost[0] != '\0';
}

static bool leveldb_store_compact(struct storage *storage) {
    struct leveldb_store *store = self(storage);
    table_drop_delete_files(store->directory);
    pthread_rwlock_rdlock(&store->lock);
    bool done = store->database == NULL ||
                removal_run(store->database, store->directory->descriptor, atomic_load(&store->base_on_disk));
    if (store->database != NULL &&
        database_measure(store->database, record_entry_key(0), record_sequential_key(UINT64_MAX)) >= RELEASE_BYTES_MIN) {
        release_memory(store);
    }
    pthread_rwlock_unlock(&store->lock);
    return done;
}

static bool leveldb_store_gather(struct storage *storage) {
    struct leveldb_store *store = self(storage);
    table_drop_delete_files(store->directory);
    pthread_rwlock_rdlock(&store->lock);
    const bool is_ahead =
        store->database != NULL && table_drop_is_ahead(store->database, atomic_load(&store->base_on_disk));
    pthread_rwlock_unlock(&store->lock);
    release_memory(store);
    return is_ahead;
}

static uint64_t leveldb_store_size_bytes(const struct storage *storage) {
    return directory_size_bytes(((const struct leveldb_store *)storage)->directory);
}

static const struct store_operations operations = {.close = leveldb_store_close,
                                                   .visit = leveldb_store_visit,
                                                   .write = leveldb_store_write,
                                                   .read = leveldb_store_read,
                                                   .room = leveldb_store_measure_space,
                                                   .term_of = leveldb_store_term_of,
                                                   .check = leveldb_store_check,
                                                   .compact = leveldb_store_compact,
                                                   .gather = leveldb_store_gather,
                                                   .size_bytes = leveldb_store_size_bytes};

/* Compares LevelDB's contents with the files `identity` and `floor`. Takes the commit index from `floor`. */
static enum storage_error check_against_files(const struct leveldb_store *store, const struct storage_identity *identity,
                                              struct floor *found, struct storage_message *out_message) {
    const struct storage_identity *stored = &store->storage.state.identity;
    if (stored->node_id != identity->node_id || strcmp(stored->incarnation, identity->incarnation) != 0) {
        return failure_tell(
            out_message, STORAGE_DAMAGED,
            "the log has instance ID %s, but the file identity has %s: files of two stores are mixed" FAILURE_CURE,
            stored->incarnation, identity->incarnation);
    }
    struct floor floor = {.commit_index = 0};
    bool readable = floor_read(store->directory->descriptor, &floor);
    found->commit_index = floor.commit_index;
    return readable ? floor_check(&floor, found, out_message) : STORAGE_OK;
}

/* Opens LevelDB and the files beside it, and checks each before it is used. */
static enum storage_error open_parts(struct leveldb_store *store, const struct storage_identity *identity,
                                     struct recovery_repairs *repairs, struct storage_message *out_message) {
    enum storage_error error = salvage_install(store->directory, out_message);
    if (error == STORAGE_OK) {
        error = recovery_prepare(store->directory, recovery_note_repair, repairs, out_message);
    }
    if (error == STORAGE_OK) {
        error = open_database(store, out_message);
    }
    if (error != STORAGE_OK) {
        return error;
    }
    struct floor found = {.newest = {.number = 0}};
    error = verify_facts(store->database, &store->storage.state, &found.newest, out_message);
    if (error != STORAGE_OK) {
        return error;
    }
    found.hard_state = store->storage.state.hard_state;
    store->number = found.newest.number;
    store->recent = (struct log_window){.first = found.newest.last.index, .step = found.newest.last.index};
    error = check_against_files(store, identity, &found, out_message);
    if (error != STORAGE_OK) {
        return error;
    }
    raft_index covered = store->storage.state.snapshot.id.index;
    store->storage.state.commit_index = found.commit_index > covered ? found.commit_index : covered;
    atomic_store(&store->base_on_disk, store->storage.state.base.index);
    store->floor = floor_create(store->directory->descriptor, &found);
    return store->floor >= 0
               ? STORAGE_OK
               : failure_tell(out_message, STORAGE_FAILED, "cannot write the file floor: %s", strerror(errno));
}

/* Drops the log if it ends before the snapshot, which covers all of it. */
static enum storage_error drop_covered_log(struct leveldb_store *store, struct storage_message *out_message) {
    const struct storage_state *state = &store->storage.state;
    if (state->snapshot.id.index <= state->last.index) {
        return STORAGE_OK;
    }
    log_line(store, "dropped the log, which ends with entry %" PRIu64 ", before the snapshot as of entry %" PRIu64,
             state->last.index, state->snapshot.id.index);
    const struct storage_write write = {
        .replaced_by = state->snapshot.id, .snapshot_changed = true, .snapshot = state->snapshot};
    return store_write(&store->storage, &write, out_message);
}

enum storage_error storage_open(const char *path, raft_node_id node_id, void (*log)(void *context, const char *line),
                                void *log_context, struct storage **out_storage, struct storage_message *out_message) {
    struct directory *directory = NULL;
    enum storage_error error = directory_open(path, &directory, out_message);
    if (error != STORAGE_OK) {
        inodes_explain(out_message, path);
        return error;
    }
    struct leveldb_store *store = memory_zalloc(sizeof *store);
    store->storage.operations = &operations;
    store->storage.directory = directory->path;
    store->directory = directory;
    store->node_id = node_id;
    store->log = log;
    store->log_context = log_context;
    pthread_rwlock_init(&store->lock, NULL);
    store->batch = batch_create();
    store->floor = -1;
    store->names.descriptor = -1;
    struct storage_identity identity;
    struct recovery_repairs repairs = {.count = 0};
    error = creation_ensure(directory, node_id, out_message);
    if (error == STORAGE_OK) {
        error = creation_check_identity(directory, node_id, &identity, out_message);
    }
    if (error == STORAGE_OK) {
        table_drop_delete_files(directory);
        space_open(&store->space, directory->descriptor, space_measure_directory);
        store->real_path = realpath(directory->database_path, NULL);
        error = open_parts(store, &identity, &repairs, out_message);
        if (is_out_of_space(error, out_message)) { /* More was free than a quota allows, or than a start needs. */
            close_and_free_space(store);
            error = open_parts(store, &identity, &repairs, out_message);
        }
    }
    if (error == STORAGE_OK) {
        for (size_t i = 0; i < repairs.count; i++) {
            log_line(store, "%s", repairs.lines[i].text);
        }
        salvage_remove_copy(directory);
        error = drop_covered_log(store, out_message);
    }
    if (error != STORAGE_OK) {
        inodes_explain(out_message, path);
        leveldb_store_close(&store->storage);
        return error;
    }
    *out_storage = &store->storage;
    return STORAGE_OK;
}
