#include "server/bootstrap/database_file.h"

#include "server/base/error_text.h"
#include "server/base/fail.h"
#include "server/machine/registry.h"
#include "server/node/applier.h"
#include "storage/snapshot/sqlite_file.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#define COPY_CURE "Make a complete copy with `sqlite3 FILE \"VACUUM INTO 'copy.db'\"`, and restore that"

static size_t read_file(void *file, void *bytes, size_t capacity) {
    return fread(bytes, 1, capacity, file);
}

/* Returns false with a message unless the bytes that were read since `before` are the whole database at one moment. */
static bool check_complete(const char *path, FILE *file, const struct stat *before, struct storage_message *out_message) {
    char real_path[PATH_MAX]; /* SQLite keeps its journals beside the target of a link. */
    const char *journal = sqlite_file_find_journal(realpath(path, real_path) != NULL ? real_path : path);
    struct stat after;
    if (journal != NULL) {
        return fail(out_message, "a part of the database is in its %s file. " COPY_CURE, journal);
    }
    if (ferror(file) || fstat(fileno(file), &after) != 0) {
        return fail(out_message, "it cannot be read to its end");
    }
    return (after.st_mtim.tv_sec == before->st_mtim.tv_sec && after.st_mtim.tv_nsec == before->st_mtim.tv_nsec) ||
           fail(out_message, "a program is writing to it. " COPY_CURE);
}

static bool load(const char *path, FILE *file, const struct machine *machine, void *state, uint64_t bytes_max,
                 struct storage_message *out_message) {
    struct stat status;
    if (file == NULL || fstat(fileno(file), &status) != 0) {
        char why[ERROR_TEXT_SIZE];
        return fail(out_message, "%s", error_text(errno, why));
    }
    if (!machine_is_shipped_library(machine_find_argument(machine->name))) {
        return fail(out_message, "it is an SQLite database. Start the node with --machine sqlite");
    }
    if ((uint64_t)status.st_size > bytes_max) {
        return fail(out_message, "it is too large for this machine's memory. Add memory, or shrink it with VACUUM");
    }
    struct json_writer why = {0};
    bool loaded = machine->restore(state, (struct machine_input){read_file, file}, applier_output(&why));
    json_write_bytes(&why, "", 1); /* Terminates the text. */
    loaded = loaded || fail(out_message, "%s", why.data);
    json_writer_discard(&why);
    return check_complete(path, file, &status, out_message) && loaded; /* An incomplete file may seem damaged. */
}

void *database_file_load(const char *path, const struct machine *machine, uint64_t bytes_max,
                         struct storage_message *out_message) {
    void *state = machine->create();
    FILE *file = fopen(path, "re");
    if (!load(path, file, machine, state, bytes_max, out_message)) {
        machine->destroy(state);
        state = NULL;
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    return state;
}
