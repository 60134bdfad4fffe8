#include "storage/leveldb/internals/recovery.h"

#include "server/base/table.h"
#include "storage/leveldb/internals/database_files.h"
#include "storage/failure.h"
#include "storage/leveldb/internals/log_file.h"
#include "storage/leveldb/internals/manifest_choice.h"

#include "server/base/memory.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The numbers of the .log files in use. */
struct logs {
    const struct manifest *manifest;
    uint64_t *numbers;
    size_t count;
    size_t capacity;
    int link_error; /* The errno of a failure of remove_stray_link; 0: none. */
};

static void name_log(uint64_t number, char out_name[DATABASE_FILES_NAME_MAX]) {
    snprintf(out_name, DATABASE_FILES_NAME_MAX, "%06" PRIu64 ".log", number);
}

/* Notes `name` when it is a .log in use. */
static void note_log(struct logs *logs, const char *name) {
    uint64_t number = 0;
    char again[DATABASE_FILES_NAME_MAX];
    if (sscanf(name, "%20" SCNu64 ".log", &number) != 1) {
        return;
    }
    name_log(number, again);
    bool in_use = number >= logs->manifest->log || (number == logs->manifest->previous_log && number != 0);
    if (strcmp(name, again) == 0 && in_use) {
        logs->numbers = memory_grow(logs->numbers, &logs->capacity, logs->count + 1, sizeof *logs->numbers);
        logs->numbers[logs->count++] = number;
    }
}

/* Removes `name` if it is a link to a table that the MANIFEST does not name. A copy of a store has links to the original's
 * tables. LevelDB may give that number to a new table, and would then overwrite the original. Returns false with errno. */
static bool remove_stray_link(const struct manifest *manifest, int directory, const char *name) {
    char *suffix;
    const uint64_t number = strtoull(name, &suffix, 10);
    if (strcmp(suffix, ".ldb") != 0) {
        return true;
    }
    for (size_t i = 0; i < manifest->table_count; i++) {
        if (manifest->tables[i].number == number) {
            return true;
        }
    }
    char target;
    return readlinkat(directory, name, &target, 1) < 0 ? errno == EINVAL : unlinkat(directory, name, 0) == 0;
}

static void on_name(void *context, int directory, const char *name) {
    struct logs *logs = context;
    note_log(logs, name);
    if (!remove_stray_link(logs->manifest, directory, name)) {
        logs->link_error = errno;
    }
}

static enum storage_error find_logs(const struct database_files *files, struct logs *logs) {
    enum storage_error error = database_files_for_each(files, on_name, logs);
    if (error != STORAGE_OK) {
        return error;
    }
    if (logs->link_error != 0) {
        errno = logs->link_error;
        return database_files_failed(files, "remove an unused table from", "");
    }
    bool found = false;
    for (size_t i = 0; i < logs->count; i++) {
        found = found || logs->numbers[i] == logs->manifest->log;
    }
    if (!found) {
        char name[DATABASE_FILES_NAME_MAX];
        name_log(logs->manifest->log, name);
        return database_files_damaged(files, name, "is missing");
    }
    qsort(logs->numbers, logs->count, sizeof *logs->numbers, table_by_id);
    return STORAGE_OK;
}

/* Which of them is the newest that a batch was written to. After a write that had no room LevelDB may begin another log,
 * and nothing goes into that one. */
static size_t find_newest(const struct database_files *files, const struct logs *logs) {
    size_t newest = logs->count - 1;
    char name[DATABASE_FILES_NAME_MAX];
    struct stat status;
    for (; newest > 0; newest--) {
        name_log(logs->numbers[newest], name);
        if (fstatat(files->descriptor, name, &status, AT_SYMLINK_NOFOLLOW) != 0 || status.st_size > 0) {
            break;
        }
    }
    return newest;
}

/* Only the newest log may end in a torn record: LevelDB begins a new one after the last batch of the old one was synced. */
static enum storage_error check_log(const struct database_files *files, uint64_t number, bool is_newest) {
    char name[DATABASE_FILES_NAME_MAX];
    char *bytes = NULL;
    size_t size = 0;
    name_log(number, name);
    enum storage_error error = database_files_read(files, name, &bytes, &size);
    if (error != STORAGE_OK) {
        return error;
    }
    struct log_file_verdict verdict = log_file_check((const uint8_t *)bytes, size);
    free(bytes);
    if (verdict.state == LOG_FILE_WHOLE) {
        /* A process that was killed may have left its last batch not synced; LevelDB is about to begin a newer log. */
        return is_newest ? database_files_sync(files, name) : STORAGE_OK;
    }
    if (verdict.state == LOG_FILE_TORN && is_newest) {
        struct database_files quiet = *files;
        quiet.log = verdict.zeros ? NULL : files->log; /* Space that was reserved: nothing is lost. */
        return database_files_cut(&quiet, name, verdict.whole_bytes, size);
    }
    char what[128];
    snprintf(what, sizeof what, "is damaged after %zu of its %zu bytes", verdict.whole_bytes, size);
    return database_files_damaged(files, name, what);
}

enum storage_error recovery_prepare(const struct directory *directory, void (*log)(void *context, const char *line),
                                    void *log_context, struct storage_message *out_message) {
    struct database_files files = {.directory = directory,
                                   .descriptor = directory_open_database(directory),
                                   .log = log,
                                   .log_context = log_context,
                                   .message = out_message};
    if (files.descriptor < 0) {
        return errno == ENOENT || errno == ENOTDIR
                   ? failure_tell(out_message, STORAGE_DAMAGED, "%.100s " FAILURE_MISSING FAILURE_CURE,
                                  directory->database_path)
                   : failure_tell(out_message, STORAGE_FAILED, "cannot open %.200s: %s", directory->database_path,
                                  strerror(errno));
    }
    struct manifest manifest = {.log = 0};
    struct logs logs = {.manifest = &manifest};
    char manifest_name[DATABASE_FILES_NAME_MAX];
    enum storage_error error = manifest_choose(&files, &manifest, manifest_name);
    if (error == STORAGE_OK) {
        error = find_logs(&files, &logs);
    }
    size_t newest = error == STORAGE_OK ? find_newest(&files, &logs) : 0;
    for (size_t i = 0; error == STORAGE_OK && i < logs.count; i++) {
        error = check_log(&files, logs.numbers[i], i >= newest);
    }
    manifest_free(&manifest);
    free(logs.numbers);
    close(files.descriptor);
    return error;
}

void recovery_note_repair(void *context, const char *line) {
    struct recovery_repairs *repairs = context;
    assert(repairs->count < RECOVERY_REPAIRS_MAX);
    snprintf(repairs->lines[repairs->count++].text, sizeof repairs->lines->text, "%s", line);
}
