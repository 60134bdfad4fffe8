#include "server/subcommands/dry_run.h"

#include "server/base/fail.h"
#include "server/base/now.h"
#include "server/base/text.h"
#include "server/bootstrap/marks.h"
#include "server/node/turn/startup.h"
#include "storage/failure.h"
#include "storage/file.h"
#include "storage/floor.h"
#include "storage/leveldb/creation.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { REPAIR_WAIT_US = 8000000 }; /* A node checks its files every 5 s (start_files.c), and then needs time to write. */

/* Pauses and returns true if a check has found damage that a running node may still repair. Once that time has passed, it
 * adds advice to the message. */
static bool wait_for_repair(struct dry_run *run, enum storage_error error, struct storage_message *message) {
    if (!run->is_in_use || error != STORAGE_DAMAGED) {
        return false;
    }
    if (run->deadline_us == 0) {
        run->deadline_us = now_us(CLOCK_MONOTONIC_COARSE) + REPAIR_WAIT_US;
    }
    if (now_us(CLOCK_MONOTONIC_COARSE) >= run->deadline_us) {
        text_append(message->text, sizeof message->text, "; the node is still running, so take a backup first");
        return false;
    }
    nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
    return true;
}

/* Returns an error with a message if a start could not open the store. */
static enum storage_error open_copy(struct dry_run *run, struct storage_message *out_message) {
    const char *const marks[] = {marks_get_name(MARK_MACHINE), marks_get_name(MARK_SERVICE),
                                 marks_get_name(MARK_CHECKPOINT), NULL};
    if (run->has_scratch) {
        store_copy_close(&run->copy);
    } else {
        run->has_scratch = scratch_make(&run->scratch);
    }
    const char *cause = out_message->text;
    if (run->has_scratch) {
        const bool is_open = store_copy_open(run->data_dir, run->scratch.path, marks, &run->copy, out_message);
        dry_run_name_original(run, out_message->text, sizeof out_message->text);
        if (!run->copy.is_unreliable) {
            return is_open ? STORAGE_OK : run->copy.error;
        }
        if (run->copy.error == STORAGE_DAMAGED) { /* The advice for a damaged store does not apply. */
            cause = "their files are changing";
        }
        store_copy_close(&run->copy);
    } else {
        fail(out_message, "cannot create a temporary directory in $TMPDIR or /dev/shm: %s", strerror(errno));
    }
    diagnostics_write(run->diagnostics, DIAGNOSTICS_WARNING, "storage", "the log and the snapshot are not checked: %s",
                      cause);
    return STORAGE_OK;
}

static enum storage_error open_store(struct dry_run *run, const struct directory *directory, raft_node_id id,
                                     struct storage_message *out_message) {
    struct storage_identity identity;
    bool has_store = false;
    enum storage_error error = creation_find_store(directory, &has_store, out_message);
    if (error != STORAGE_OK || !has_store) {
        return error;
    }
    struct floor floor;
    run->has_log = !floor_read(directory->descriptor, &floor) || floor.newest.last.index > 0;
    error = creation_check_identity(directory, id, &identity, out_message);
    return error == STORAGE_OK ? open_copy(run, out_message) : error;
}

enum storage_error dry_run_open(const char *data_dir, raft_node_id id, const struct diagnostics *diagnostics,
                                struct dry_run *run, struct storage_message *out_message) {
    struct directory *directory = NULL;
    *run = (struct dry_run){.data_dir = data_dir, .diagnostics = diagnostics};
    enum storage_error error = directory_open_dry(data_dir, &directory, out_message);
    if (error == STORAGE_OK && directory->descriptor >= 0) {
        run->is_in_use = directory_is_in_use(directory);
        do {
            error = open_store(run, directory, id, out_message);
        } while (wait_for_repair(run, error, out_message));
    }
    directory_close(directory);
    return error;
}

void dry_run_close(struct dry_run *run) {
    if (run->has_scratch) {
        store_copy_close(&run->copy);
        scratch_remove(&run->scratch);
    }
}

/* Like realpath, for a path whose end may be missing. The result ends with a slash. */
static void resolve_path(const char *path, char out_path[PATH_MAX]) {
    char names[PATH_MAX];
    char real[PATH_MAX];
    snprintf(names, sizeof names, "%s", path);
    if (realpath(path[0] == '/' ? "/" : ".", out_path) == NULL) {
        out_path[0] = '\0';
    }
    char *rest = NULL;
    for (const char *name = strtok_r(names, "/", &rest); name != NULL; name = strtok_r(NULL, "/", &rest)) {
        if (strcmp(name, "..") == 0) {
            (void)dirname(out_path);
        } else if (strcmp(name, ".") != 0) {
            text_append(out_path, PATH_MAX, "/%s", name);
        }
        if (realpath(out_path, real) != NULL) {
            snprintf(out_path, PATH_MAX, "%s", real);
        }
    }
    text_append(out_path, PATH_MAX, "/");
}

bool dry_run_would_create_parent(const struct dry_run *run, const char *path) {
    char copy[PATH_MAX];
    char resolved_parent[PATH_MAX];
    char data_dir[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    const char *parent = dirname(copy);
    if (file_exists(run->data_dir, ".") || file_exists(parent, ".")) { /* In this order: `parent` may not respond. */
        return false;
    }
    resolve_path(parent, resolved_parent);
    resolve_path(run->data_dir, data_dir);
    return strncmp(resolved_parent, data_dir, strlen(resolved_parent)) == 0;
}

static enum storage_error verify_copy(const struct dry_run *run, const struct machine *machine,
                                      struct storage_message *out_message) {
    struct storage *storage = run->copy.storage;
    struct node_checkpoint checkpoint;
    const enum storage_error error = marks_read_checkpoint(storage, &checkpoint, out_message)
                                         ? startup_verify(storage, run->data_dir, machine, out_message)
                                         : STORAGE_UNUSABLE;
    if (error != STORAGE_OK) {
        failure_name(out_message, run->scratch.path);
    }
    return error;
}

bool dry_run_verify(struct dry_run *run, const struct machine *machine, struct storage_message *out_message) {
    enum storage_error error = run->copy.storage != NULL ? verify_copy(run, machine, out_message) : STORAGE_OK;
    while (wait_for_repair(run, error, out_message)) {
        struct storage_message ignored;
        (void)open_copy(run, &ignored);
        if (run->copy.storage != NULL) { /* Without a new copy, the known damage stands. */
            error = verify_copy(run, machine, out_message);
        }
    }
    return error == STORAGE_OK;
}

void dry_run_name_original(const struct dry_run *run, char *message, size_t capacity) {
    if (run->has_scratch) {
        scratch_name_original(&run->scratch, run->data_dir, message, capacity);
    }
}
