#include "storage/leveldb/table_drop.h"

#include "server/base/memory.h"
#include "storage/file.h"
#include "storage/leveldb/log_file.h"
#include "storage/leveldb/manifest_choice.h"
#include "storage/leveldb/table_list.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

uint64_t table_drop_bytes_min = 64 << 20;

bool table_drop_is_due(const struct database *database, raft_index base) {
    char *description = leveldb_property_value(database->handle, "leveldb.sstables");
    struct table_list list = table_list_parse(description, base);
    uint64_t bytes = 0;
    for (size_t i = 0; i < list.count; i++) {
        const struct table_span *table = &list.tables[i];
        bytes += table->first > TABLE_SEQUENTIAL && table->last - TABLE_SEQUENTIAL <= base ? table->bytes : 0;
    }
    free(list.tables);
    leveldb_free(description);
    return bytes >= table_drop_bytes_min;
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
    int descriptor = directory_open_database(directory);
    if (descriptor >= 0) {
        (void)file_each_name(descriptor, delete_if_dropped, NULL);
        close(descriptor);
    }
}
