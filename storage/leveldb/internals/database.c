#include "storage/leveldb/internals/database.h"

#include "storage/failure.h"

#include "server/base/memory.h"
#include "server/base/now.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    /* Held in memory before it becomes a table: what an idle node keeps resident, and how much log a start replays. */
    WRITE_BUFFER_BYTES = 4 << 20,
    WRITE_BUFFER_STEP_BYTES = 512 << 10, /* Each node's buffer is this much smaller than the previous node's. */
    WRITE_BUFFER_SIZES = 4,              /* The number of sizes, after which they repeat. */
    OPEN_FILES = 74,                     /* LevelDB's minimum: ten files of its own, and 64 tables. */
    BLOCK_BYTES = 16 << 10,  /* Entries are read in order, so large blocks cost nothing and keep the index small. */
    CACHE_BYTES = 256 << 10, /* Tables are mapped; the cache only serves what could not be. */
    AMPLE_MEMORY_BYTES = 128 << 20,
    PAUSE_BATCH_BYTES = 64 << 10, /* Smaller batches cannot keep LevelDB's thread busy. */
    PAUSE_US_MAX = 50000
};

static bool is_memory_short;

bool database_is_tested(void) {
    return leveldb_major_version() == 1 && leveldb_minor_version() == 23; /* Debian 12 and 13. */
}

void storage_fit(uint64_t limit_bytes) {
    is_memory_short = limit_bytes < AMPLE_MEMORY_BYTES;
}

/* All members write the same entries. If all had one size, all would write their tables at the same moment, and there would
 * be no majority of quick disks then. */
static size_t write_buffer_bytes(raft_node_id node_id) {
    size_t less = (size_t)(node_id + WRITE_BUFFER_SIZES - 1) % WRITE_BUFFER_SIZES * WRITE_BUFFER_STEP_BYTES;
    return (WRITE_BUFFER_BYTES - less) / (is_memory_short ? 2 : 1);
}

static leveldb_options_t *make_options(leveldb_cache_t *cache, bool is_new, raft_node_id node_id) {
    leveldb_options_t *options = leveldb_options_create();
    leveldb_options_set_create_if_missing(options, is_new);
    leveldb_options_set_error_if_exists(options, is_new);
    /* Safe because recovery.c has cut off the torn tail that paranoid checks would refuse. */
    leveldb_options_set_paranoid_checks(options, 1);
    leveldb_options_set_write_buffer_size(options, write_buffer_bytes(node_id));
    leveldb_options_set_max_open_files(options, OPEN_FILES);
    leveldb_options_set_block_size(options, BLOCK_BYTES);
    /* A reader unpacks one block of each table that it merges, and a block is at least as large as an entry. LevelDB reads
     * a block that is not compressed from the mapped file, whose pages the system can take back. */
    if (is_memory_short) {
        leveldb_options_set_compression(options, leveldb_no_compression);
    }
    if (cache != NULL) {
        leveldb_options_set_cache(options, cache);
    }
    return options;
}

/* Returns true if a file that LevelDB reports as missing exists. LevelDB mistakes an interrupted listing of the directory
 * for a complete one, and its error names one of the files that it has missed. */
static bool is_there_after_all(const char *text) {
    static const char naming[] = "missing files; e.g.: ";
    const char *found = strstr(text, naming);
    return found != NULL && access(found + sizeof naming - 1, F_OK) == 0;
}

/* Classifies an error of opening. LevelDB reports errors as text, which begins with the kind. */
static enum storage_error open_error(const char *path, const char *text, struct storage_message *out_message) {
    if (strncmp(text, "IO error: lock ", 15) == 0) {
        return failure_tell(out_message, STORAGE_LOCKED, "%.200s is in use by another process (%.200s)", path, text);
    }
    if (strncmp(text, "IO error", 8) == 0) {
        return failure_tell(out_message, STORAGE_FAILED, "cannot open %.150s: %.300s", path, text);
    }
    if (is_there_after_all(text)) {
        return failure_tell(out_message, STORAGE_FAILED,
                            "cannot open %.150s: a listing of it broke off, or it changed meanwhile (%.200s); start again",
                            path, text);
    }
    return failure_tell(out_message, STORAGE_DAMAGED, "cannot open %.100s: %.200s" FAILURE_CURE, path, text);
}

enum storage_error database_open(const char *path, bool is_new, raft_node_id node_id, struct database **out_database,
                                 struct storage_message *out_message) {
    struct database *database = memory_zalloc(sizeof *database);
    database->cache = leveldb_cache_create_lru(CACHE_BYTES);
    database->options = make_options(database->cache, is_new, node_id);
    database->verified = leveldb_readoptions_create();
    leveldb_readoptions_set_verify_checksums(database->verified, 1);
    leveldb_readoptions_set_fill_cache(database->verified, 0);
    database->synced = leveldb_writeoptions_create();
    leveldb_writeoptions_set_sync(database->synced, 1);
    database->buffer_bytes = write_buffer_bytes(node_id);
    database->reserve = (struct zeros_ahead){.directory = -1, .log = -1};
    pthread_mutex_init(&database->writing, NULL);
    char *text = NULL;
    database->handle = leveldb_open(database->options, path, &text);
    if (text != NULL) {
        enum storage_error error = open_error(path, text, out_message);
        leveldb_free(text);
        database_close(database);
        return error;
    }
    if (database_is_tested()) {
        zeros_ahead_open(&database->reserve, path);
    }
    *out_database = database;
    return STORAGE_OK;
}

void database_close(struct database *database) {
    if (database == NULL) {
        return;
    }
    if (database->failure == NULL) {
        (void)zeros_ahead_cut(&database->reserve); /* Else the next start does it. */
    }
    zeros_ahead_close(&database->reserve);
    if (database->handle != NULL) {
        leveldb_close(database->handle);
    }
    leveldb_writeoptions_destroy(database->synced);
    leveldb_readoptions_destroy(database->verified);
    leveldb_options_destroy(database->options);
    leveldb_cache_destroy(database->cache);
    pthread_mutex_destroy(&database->writing);
    free(database->failure);
    free(database);
}

/* Before LevelDB begins another log. `writing` is held. */
static void cut_reserve(struct database *database) {
    if (database->failure == NULL && !zeros_ahead_cut(&database->reserve)) {
        char text[200];
        int size = snprintf(text, sizeof text, "cutting off what was reserved in the log: %s", strerror(errno));
        database->failure = memory_text(text, (size_t)size);
    }
}

void database_flush(struct database *database) {
    pthread_mutex_lock(&database->writing);
    cut_reserve(database); /* It begins with another log. */
    bool may_flush = database->failure == NULL;
    database->flushing = may_flush;
    pthread_mutex_unlock(&database->writing);
    if (!may_flush) {
        return;
    }
    /* The range must overlap no table. The empty key sorts before all records. */
    leveldb_compact_range(database->handle, "", 0, "", 0);
    pthread_mutex_lock(&database->writing);
    database->flushing = false;
    database->unscanned_writes = 0;
    pthread_mutex_unlock(&database->writing);
}

void database_compact(struct database *database, struct record_key first, struct record_key last) {
    pthread_mutex_lock(&database->writing);
    cut_reserve(database);
    if (database->failure == NULL) {
        leveldb_compact_range(database->handle, first.bytes, first.size, last.bytes, last.size);
        database->unscanned_writes = 0;
    }
    pthread_mutex_unlock(&database->writing);
}

uint64_t database_measure(const struct database *database, struct record_key first, struct record_key end) {
    const char *first_bytes = first.bytes;
    const char *end_bytes = end.bytes;
    uint64_t bytes = 0;
    leveldb_approximate_sizes(database->handle, 1, &first_bytes, &first.size, &end_bytes, &end.size, &bytes);
    return bytes;
}

bool database_has_failed(struct database *database, struct storage_message *out_message) {
    pthread_mutex_lock(&database->writing);
    bool failed = database->failure != NULL;
    if (failed && out_message != NULL) {
        snprintf(out_message->text, sizeof out_message->text, "%s", database->failure);
    }
    pthread_mutex_unlock(&database->writing);
    return failed;
}

/* In memory; not less than what the log holds, since each record takes more there. */
static uint64_t used_bytes(const struct database *database) {
    char *bytes = leveldb_property_value(database->handle, "leveldb.approximate-memory-usage");
    uint64_t used = bytes == NULL ? UINT64_MAX : strtoull(bytes, NULL, 10);
    leveldb_free(bytes);
    return used;
}

/* The next write would have LevelDB begin another buffer and another log, and make a table of this one. */
static bool is_buffer_full(const struct database *database) {
    return used_bytes(database) > database->buffer_bytes;
}

void database_reserve(struct database *database) {
    pthread_mutex_lock(&database->writing);
    if (!database->flushing && database->failure == NULL) {
        uint64_t used = used_bytes(database);
        if (used <= database->buffer_bytes) {
            zeros_ahead_extend(&database->reserve, used);
        }
    }
    pthread_mutex_unlock(&database->writing);
}

char *database_write(struct database *database, leveldb_writebatch_t *batch) {
    char *text = NULL;
    pthread_mutex_lock(&database->writing);
    if (database->reserve.log >= 0 && is_buffer_full(database)) {
        cut_reserve(database);
    }
    if (database->failure == NULL) {
        leveldb_write(database->handle, database->synced, batch, &text);
        database->unscanned_writes++;
        database->failure = text == NULL ? NULL : memory_text(text, strlen(text));
    } else {
        text = memory_text(database->failure, strlen(database->failure));
    }
    pthread_mutex_unlock(&database->writing);
    return text;
}

bool database_try_write(struct database *database, leveldb_writebatch_t *batch) {
    char *error = database_write(database, batch);
    bool ok = error == NULL;
    leveldb_free(error);
    return ok;
}

bool database_delete_pair(struct database *database, struct record_key first, struct record_key last) {
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    leveldb_writebatch_delete(batch, first.bytes, first.size);
    leveldb_writebatch_delete(batch, last.bytes, last.size);
    bool ok = database_try_write(database, batch);
    leveldb_writebatch_destroy(batch);
    return ok;
}

char *database_append(struct database *database, leveldb_writebatch_t *batch, size_t bytes) {
    if (bytes <= PAUSE_BATCH_BYTES || !atomic_load(&database->reclaiming)) {
        return database_write(database, batch);
    }
    uint64_t now = now_us(CLOCK_MONOTONIC);
    if (now < database->resume_us) {
        usleep((useconds_t)(database->resume_us - now));
    }
    uint64_t begin_us = now_us(CLOCK_MONOTONIC);
    char *text = database_write(database, batch);
    now = now_us(CLOCK_MONOTONIC);
    database->resume_us = now + (now - begin_us < PAUSE_US_MAX ? now - begin_us : PAUSE_US_MAX);
    return text;
}

enum storage_error database_remove(const char *path, struct storage_message *out_message) {
    leveldb_options_t *options = make_options(NULL, false, 0);
    char *text = NULL;
    leveldb_destroy_db(options, path, &text);
    leveldb_options_destroy(options);
    if (text == NULL) {
        return STORAGE_OK;
    }
    enum storage_error error = failure_tell(out_message, STORAGE_FAILED, "cannot clear %.200s away: %.250s", path, text);
    leveldb_free(text);
    return error;
}

/* Returns true if a system call has failed (no descriptors, a bad cable), which is no reason to wipe anything. "Invalid
 * argument" does not count: LevelDB itself reports it for an offset outside a table, which only damage causes. */
static bool is_call_failed(const char *text) {
    return strncmp(text, "IO error", 8) == 0 && strstr(text, strerror(EINVAL)) == NULL;
}

enum storage_error database_end_of_loop(const leveldb_iterator_t *iterator, struct storage_message *out_message) {
    char *text = NULL;
    leveldb_iter_get_error(iterator, &text);
    if (text == NULL) {
        return STORAGE_OK;
    }
    enum storage_error error =
        is_call_failed(text) ? failure_tell(out_message, STORAGE_FAILED, "reading the log: %.300s", text)
                             : failure_tell(out_message, STORAGE_DAMAGED, "reading the log: %.300s" FAILURE_CURE, text);
    leveldb_free(text);
    return error;
}

/* Returns NULL if no pages may be released. */
static FILE *open_maps(void) {
    return database_is_tested() ? fopen("/proc/self/maps", "re") : NULL;
}

void resident_release(const char *directory) {
    FILE *maps = open_maps();
    if (maps == NULL) {
        return; /* Nothing is promised, so nothing is lost. */
    }
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, maps) > 0) {
        char *rest;
        uintptr_t start = strtoul(line, &rest, 16);
        uintptr_t end = strtoul(rest + 1, &rest, 16);
        const char *path = strchr(rest, '/');
        if (path != NULL && strncmp(path, directory, strlen(directory)) == 0 && path[strlen(directory)] == '/') {
            /* Not MADV_DONTNEED: LevelDB's thread may have put something else at this address since the line was read, and
             * that would lose its contents. */
            (void)madvise((void *)start, end - start, MADV_PAGEOUT);
        }
    }
    free(line);
    fclose(maps);
}

bool resident_release_before(const void *pinned) {
    FILE *maps = open_maps();
    if (maps == NULL) {
        return false;
    }
    char *line = NULL;
    size_t capacity = 0;
    bool is_table = false;
    while (!is_table && getline(&line, &capacity, maps) > 0) {
        char *rest;
        uintptr_t start = strtoul(line, &rest, 16);
        uintptr_t end = strtoul(rest + 1, &rest, 16);
        /* Only in a shared mapping does MADV_DONTNEED keep the contents. */
        is_table = start <= (uintptr_t)pinned && (uintptr_t)pinned < end && strncmp(rest, " r--s", 5) == 0;
        if (is_table) {
            (void)madvise((void *)start, (uintptr_t)pinned - start, MADV_DONTNEED);
        }
    }
    free(line);
    fclose(maps);
    return is_table;
}
