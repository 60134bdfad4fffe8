#include "storage/leveldb/salvage.h"

#include "storage/failure.h"
#include "storage/file.h"
#include "storage/leveldb/internals/live_check.h"
#include "storage/leveldb/verify.h"
#include "storage/space.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COPY_NAME    "salvage" /* Inside LevelDB's directory, which may be a volume of its own. */
#define COPY_PATH    DIRECTORY_DATABASE "/" COPY_NAME
#define NEXT_CURRENT "CURRENT.next"

/* During an installation, CURRENT holds the step in progress. LevelDB then cannot open a mixture of files, and a start
 * knows where to resume. */
#define STEP_DELETE "salvage: deleting the old files\n"
#define STEP_MOVE   "salvage: moving the new files\n"

enum { BATCH_BYTES = 1 << 20 };

/* -- Copying -- */

static enum storage_error copy_records(const struct database *from, struct database *to,
                                       struct storage_message *out_message) {
    leveldb_iterator_t *iterator = leveldb_create_iterator(from->handle, from->verified);
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    leveldb_iter_seek_to_first(iterator);
    do {
        leveldb_writebatch_clear(batch);
        for (size_t bytes = 0; bytes < BATCH_BYTES && leveldb_iter_valid(iterator); leveldb_iter_next(iterator)) {
            size_t key_size = 0;
            size_t value_size = 0;
            const char *key = leveldb_iter_key(iterator, &key_size);
            const char *value = leveldb_iter_value(iterator, &value_size);
            leveldb_writebatch_put(batch, key, key_size, value, value_size);
            bytes += key_size + value_size;
        }
    } while (database_try_write(to, batch) && leveldb_iter_valid(iterator));
    const enum storage_error error =
        database_has_failed(to, out_message) ? STORAGE_FAILED : database_end_of_loop(iterator, out_message);
    leveldb_writebatch_destroy(batch);
    leveldb_iter_destroy(iterator);
    return error;
}

static bool has_space_for_copy(const struct database *database, const struct directory *directory) {
    const uint64_t table_bytes = database_measure(database, record_entry_key(0), record_sequential_key(UINT64_MAX));
    return space_take_for_file(directory->descriptor, space_measure_directory, table_bytes + (2 * database->buffer_bytes));
}

static void delete_copied_file(void *context, int directory, const char *name) {
    (void)context;
    (void)unlinkat(directory, name, 0);
}

void salvage_remove_copy(const struct directory *directory) {
    if (file_each_name(directory->descriptor, COPY_PATH, delete_copied_file, NULL)) {
        (void)unlinkat(directory->descriptor, COPY_PATH, AT_REMOVEDIR);
    }
}

/* Syncs the names of the copy, and then makes it the store's contents by one rename. */
static enum storage_error commit_copy(const struct database_files *files) {
    const int copy = openat(files->descriptor, COPY_NAME, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool ok = copy >= 0 &&
                    file_replace(copy, NEXT_CURRENT, DATABASE_FILES_TEMPORARY, STEP_DELETE, strlen(STEP_DELETE)) &&
                    fsync(files->descriptor) == 0 && renameat(copy, NEXT_CURRENT, files->descriptor, "CURRENT") == 0;
    file_close(copy);
    return ok ? STORAGE_OK : database_files_failed(files, "write", "CURRENT");
}

enum storage_error salvage_copy(const struct database *database, const struct database_files *files,
                                const struct storage_state *state) {
    char name[DATABASE_FILES_NAME_MAX];
    if (live_check_find_short_table(database, files->descriptor, name)) {
        return database_files_damaged(files, name, "is truncated");
    }
    if (!has_space_for_copy(database, files->directory)) {
        return failure_tell(files->message, STORAGE_FAILED, "the disk has no space for a copy of the log");
    }
    char path[PATH_MAX];
    struct database *copy = NULL;
    snprintf(path, sizeof path, "%s/" COPY_NAME, files->directory->database_path);
    salvage_remove_copy(files->directory); /* If an earlier copy stays, database_open fails. */
    enum storage_error error = database_open(path, true, state->identity.node_id, &copy, files->message);
    if (error == STORAGE_OK) {
        error = copy_records(database, copy, files->message);
    }
    if (error == STORAGE_OK) {
        error = verify_entries(copy, state, 0, files->message);
    }
    database_close(copy);
    if (error == STORAGE_OK) {
        error = commit_copy(files);
    }
    if (error != STORAGE_OK) {
        salvage_remove_copy(files->directory);
    }
    return error;
}

/* -- Installing -- */

struct installation {
    int target; /* LevelDB's directory. */
    int error;  /* The errno of a failed call, or 0. */
};

static void delete_old_file(void *context, int directory, const char *name) {
    struct installation *installation = context;
    if (strcmp(name, "CURRENT") != 0 && unlinkat(directory, name, 0) != 0 && errno != ENOENT && errno != EISDIR) {
        installation->error = errno;
    }
}

static void move_new_file(void *context, int directory, const char *name) {
    struct installation *installation = context;
    if (name[0] != '.' && strcmp(name, "CURRENT") != 0 && renameat(directory, name, installation->target, name) != 0) {
        installation->error = errno;
    }
}

/* Calls `step` for each name in `folder`, and syncs `target`. Returns false with errno. */
static bool run_step(int target, const char *folder, void (*step)(void *context, int directory, const char *name)) {
    struct installation installation = {.target = target};
    if (!file_each_name(target, folder, step, &installation)) {
        return false;
    }
    errno = installation.error;
    return installation.error == 0 && fsync(target) == 0;
}

/* Runs the step that CURRENT holds, if any, and all later ones. Returns false with errno. */
static bool run_remaining_steps(int target) {
    char *step = NULL;
    size_t size = 0;
    if (!file_read(target, "CURRENT", DATABASE_FILES_NAME_MAX, &step, &size)) {
        return errno == ENOENT || errno == EFBIG; /* recovery_prepare reports the damage. */
    }
    const bool is_deleting = size == strlen(STEP_DELETE) && memcmp(step, STEP_DELETE, size) == 0;
    const bool is_moving = size == strlen(STEP_MOVE) && memcmp(step, STEP_MOVE, size) == 0;
    free(step);
    if (!is_deleting && !is_moving) {
        return true;
    }
    bool ok = fsync(target) == 0; /* A step must be on disk before its effects are. */
    if (is_deleting) {
        ok = ok && run_step(target, ".", delete_old_file) &&
             file_replace(target, "CURRENT", DATABASE_FILES_TEMPORARY, STEP_MOVE, strlen(STEP_MOVE));
    }
    return ok && run_step(target, COPY_NAME, move_new_file) &&
           renameat(target, COPY_NAME "/CURRENT", target, "CURRENT") == 0 && fsync(target) == 0;
}

bool salvage_is_pending(int directory) {
    return !file_is_lost(directory, COPY_PATH "/CURRENT", 0);
}

enum storage_error salvage_install(const struct directory *directory, struct storage_message *out_message) {
    if (!salvage_is_pending(directory->descriptor)) {
        return STORAGE_OK;
    }
    const int target = directory_open_database(directory);
    const bool ok = target >= 0 && run_remaining_steps(target);
    file_close(target);
    return ok ? STORAGE_OK
              : failure_tell(out_message, STORAGE_FAILED, "cannot replace the files of %.200s with their copy: %s",
                             directory->database_path, strerror(errno));
}
