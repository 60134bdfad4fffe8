/* Frees the space of compacted entries in LevelDB's tables, by merging the tables or by dropping them. */
#include "storage/leveldb/internals/reclaim.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/now.h"
#include "storage/file.h"
#include "storage/leveldb/internals/log_file.h"
#include "storage/leveldb/internals/manifest_choice.h"
#include "storage/space.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* -- The list of tables -- */

static bool is_escape(const char *text) {
    return text[0] == '\\' && text[1] == 'x' && isxdigit((unsigned char)text[2]) && isxdigit((unsigned char)text[3]);
}

/* Parses the last `count` bytes of an index whose first bytes are `prefix`. Returns the end of the key, or NULL.
 * LevelDB prints an unprintable byte as \xNN but does not escape a backslash, so this tries both readings. */
static const char *parse_index(const char *text, size_t count, raft_index prefix, raft_index *out_index) {
    if (count == 0) {
        *out_index = prefix;
        return strncmp(text, "' @ ", 4) == 0 ? text : NULL;
    }
    if (is_escape(text)) {
        const char digits[] = {text[2], text[3], '\0'};
        const char *end = parse_index(text + 4, count - 1, prefix << 8 | strtoul(digits, NULL, 16), out_index);
        if (end != NULL) {
            return end;
        }
    }
    return *text == '\0' ? NULL : parse_index(text + 1, count - 1, prefix << 8 | (unsigned char)*text, out_index);
}

/* Parses the key after the next `opening` in `text`. Leaves `*inout_position` unchanged if it is not an entry's. Returns a
 * pointer behind the opening, or NULL. */
static const char *parse_key(const char *text, const char *opening, uint64_t *inout_position) {
    const char *key = text == NULL ? NULL : strstr(text, opening);
    if (key == NULL) {
        return NULL;
    }
    key += strlen(opening);
    if (*key != 'e' && *key != 'x') {
        return key;
    }
    const char *end = parse_index(key + 1, sizeof(raft_index), 0, inout_position);
    *inout_position += *key == 'x' ? TABLE_SEQUENTIAL : 0;
    return end;
}

/* A table's line is: NUMBER:BYTES['KEY' @ SEQUENCE : TYPE .. 'KEY' @ SEQUENCE : TYPE] */
static bool parse_table(const char *line, struct table_span *out_table) {
    const char *colon = strchr(line, ':');
    if (colon == NULL) {
        return false;
    }
    *out_table =
        (struct table_span){.bytes = strtoull(colon + 1, NULL, 10), .first = TABLE_SEQUENTIAL, .last = TABLE_AFTER_ENTRIES};
    return parse_key(parse_key(colon, "['", &out_table->first), " .. '", &out_table->last) != NULL;
}

struct record_key table_key_at(uint64_t position) {
    return position < TABLE_SEQUENTIAL ? record_entry_key(position) : record_sequential_key(position - TABLE_SEQUENTIAL);
}

/* A table that spans the other records also spans the first sequential key, wherever it begins. */
static bool reaches_base(const struct table_span *table, raft_index base) {
    return table->first % TABLE_SEQUENTIAL <= base || (table->first < TABLE_SEQUENTIAL && table->last > TABLE_SEQUENTIAL);
}

struct table_list table_list_parse(const char *text, raft_index base) {
    struct table_list list = {.tables = NULL};
    size_t capacity = 0;
    char *lines = memory_text(text, strlen(text));
    char *rest = NULL;
    for (char *line = strtok_r(lines, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        struct table_span table;
        if (parse_table(line, &table) && table.first <= table.last && reaches_base(&table, base)) {
            list.tables = memory_grow(list.tables, &capacity, list.count + 1, sizeof *list.tables);
            list.tables[list.count++] = table;
        }
    }
    free(lines);
    return list;
}

bool table_list_find_overlap(const struct table_list *list, uint64_t *out_position) {
    for (size_t i = 0; i < list->count; i++) {
        const struct table_span *upper = &list->tables[i];
        for (size_t j = i + 1; j < list->count; j++) {
            const struct table_span *lower = &list->tables[j];
            uint64_t first = MAX(upper->first, lower->first);
            if (first < upper->last && first < lower->last) {
                *out_position = first;
                return true;
            }
        }
    }
    return false;
}

/* -- Merging tables -- */

enum {
    /* LevelDB charges a lookup that reads two tables to the upper one. It merges that table into the next level after one
     * such lookup for each 16 KiB of its size, and 100 at least (Version::UpdateStats). */
    LOOKUPS_MIN = 100,
    BYTES_PER_LOOKUP = 16 << 10,
    PAUSE_MS_MAX = 8,
    POLLS_PER_PROBE = 32 /* Polls without a change, before a write checks for a background error. */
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

/* Gets a key just after `position`, `count` times. No record has it, so LevelDB reads every table that spans it. Returns
 * false if a table cannot be read. */
static bool probe_gap(const struct database *database, uint64_t position, uint64_t count) {
    struct record_key entry = table_key_at(position);
    char key[sizeof entry.bytes + 1] = {0};
    memcpy(key, entry.bytes, entry.size);
    leveldb_readoptions_t *options = leveldb_readoptions_create(); /* Without checksums: the result is not used. */
    leveldb_readoptions_set_fill_cache(options, 0);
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

/* Deletes the keys at both ends of the range, so that the next table spans all of it. The range ends in the sequential
 * layout if a table has such keys up to the base. Returns false if the write fails. */
static bool delete_bounds(const struct reclaim *reclaim) {
    struct record_key last = record_entry_key(reclaim->base);
    for (size_t i = 0; i < reclaim->list.count; i++) {
        if (reclaim->list.tables[i].last > TABLE_SEQUENTIAL) {
            last = record_sequential_key(reclaim->base);
        }
    }
    return database_delete_pair(reclaim->database, record_entry_key(0), last);
}

static bool may_continue(const struct reclaim *reclaim) {
    return reclaim->waited_ms < RECLAIM_MS_MAX && !database_has_failed(reclaim->database, NULL) &&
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
        if (!table_list_find_overlap(&reclaim->list, &position)) {
            return true;
        }
        bool ok = probe_gap(reclaim->database, position, polls == 0 ? count_lookups(&reclaim->list, position) : 1);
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

bool reclaim_space(struct database *database, int directory, raft_index base, size_t *out_tables) {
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
    *out_tables = reclaim.list.count;
    leveldb_free(reclaim.description);
    free(reclaim.list.tables);
    return done;
}

/* -- Dropping tables -- */

enum { FIRST_LAYOUT_BYTES_MAX = 1 << 20 }; /* Every log begins with a few entries in that layout. */

uint64_t table_drop_bytes_min = 64 << 20;

bool table_drop_is_due(const struct database *database, raft_index base) {
    return database_is_tested() &&
           database_measure(database, record_sequential_key(0), record_sequential_key(base + 1)) >= table_drop_bytes_min;
}

bool table_drop_is_ahead(const struct database *database, raft_index base) {
    return database_is_tested() && !table_drop_is_due(database, base) &&
           database_measure(database, record_entry_key(0), record_entry_key(base + 1)) < FIRST_LAYOUT_BYTES_MAX;
}

/* Removes from the list every table that may hold anything but entries up to `base`. */
static void select_tables(struct manifest *manifest, raft_index base) {
    size_t count = 0;
    for (size_t i = 0; i < manifest->table_count; i++) {
        if (manifest->tables[i].last_entry != 0 && manifest->tables[i].last_entry <= base) {
            manifest->tables[count++] = manifest->tables[i];
        }
    }
    manifest->table_count = count;
}

/* Replaces the whole file instead of appending to it: an fsync of LevelDB's own may have failed on it unnoticed. */
static enum storage_error write_deletions(const struct database_files *files, const char *name,
                                          const struct manifest *selected) {
    char *old = NULL;
    size_t size = 0;
    enum storage_error error = database_files_read(files, name, &old, &size);
    if (error != STORAGE_OK) {
        return error;
    }
    size_t record_size = 0;
    uint8_t *record = manifest_encode_deletions(selected->tables, selected->table_count, &record_size);
    uint8_t *file = log_file_append((uint8_t *)old, &size, record, record_size);
    if (!file_replace(files->descriptor, name, DATABASE_FILES_TEMPORARY, file, size)) {
        error = database_files_failed(files, "write", name);
    }
    free(file);
    free(record);
    return error;
}

static void rename_table(int descriptor, uint64_t number) {
    char from[DATABASE_FILES_NAME_MAX];
    char to[DATABASE_FILES_NAME_MAX];
    snprintf(from, sizeof from, "%06" PRIu64 ".ldb", number);
    snprintf(to, sizeof to, "%06" PRIu64 DIRECTORY_DROPPED, number);
    (void)renameat(descriptor, from, descriptor, to); /* If this fails or is lost, LevelDB deletes the file. */
}

enum storage_error table_drop_run(const struct directory *directory, raft_index base, struct storage_message *out_message) {
    const struct database_files files = {
        .directory = directory, .descriptor = directory_open_database(directory), .message = out_message};
    if (files.descriptor < 0) {
        return database_files_failed(&files, "open", "");
    }
    struct manifest manifest = {.log = 0};
    char name[DATABASE_FILES_NAME_MAX];
    enum storage_error error = manifest_choose(&files, &manifest, name);
    select_tables(&manifest, base);
    if (error == STORAGE_OK && manifest.table_count > 0) {
        error = write_deletions(&files, name, &manifest);
    }
    for (size_t i = 0; error == STORAGE_OK && i < manifest.table_count; i++) {
        rename_table(files.descriptor, manifest.tables[i].number);
    }
    manifest_free(&manifest);
    close(files.descriptor);
    return error;
}

static void delete_if_dropped(void *context, int directory, const char *name) {
    (void)context;
    const char *suffix = strchr(name, '.');
    if (suffix != NULL && strcmp(suffix, DIRECTORY_DROPPED) == 0) {
        (void)unlinkat(directory, name, 0); /* The next compaction tries again. */
    }
}

void table_drop_delete_files(const struct directory *directory) {
    (void)file_each_name(directory->descriptor, DIRECTORY_DATABASE, delete_if_dropped, NULL);
}
