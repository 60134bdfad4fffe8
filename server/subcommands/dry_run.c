#include "server/subcommands/dry_run.h"

#include "server/base/fail.h"
#include "server/bootstrap/marks.h"
#include "server/bootstrap/unmarked_data.h"
#include "server/machine/registry.h"
#include "server/subcommands/scratch.h"
#include "storage/file.h"
#include "storage/identity.h"
#include "storage/leveldb/store_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns false with errno. The slash makes anything but a directory fail. */
static bool can_write_in(const char *directory) {
    char path[PATH_MAX + 1];
    snprintf(path, sizeof path, "%s/", directory);
    return access(path, W_OK | X_OK) == 0;
}

static bool report_unwritable(const char *path, struct storage_message *out_message) {
    return fail(out_message, "cannot write to %.300s: %s", path, strerror(errno));
}

bool dry_run_check_file(const char *path, struct storage_message *out_message) {
    char copy[PATH_MAX];
    struct stat status;
    snprintf(copy, sizeof copy, "%s", path);
    const bool exists = stat(path, &status) == 0;
    if (exists && S_ISDIR(status.st_mode)) {
        errno = EISDIR;
    } else if (exists ? access(path, W_OK) == 0 : can_write_in(dirname(copy))) {
        return true;
    }
    return report_unwritable(path, out_message);
}

bool dry_run_check_directory(const char *path, struct storage_message *out_message) {
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    for (char *directory = copy; !can_write_in(directory); directory = dirname(directory)) {
        if (errno != ENOENT || strcmp(directory, ".") == 0) {
            return report_unwritable(path, out_message);
        }
    }
    return true;
}

/* Decides as a start does, on a copy of the store. `marked` is the name in the markers, or empty. */
static bool check_store(const char *data_dir, const char *marked, const char *machine,
                        struct storage_message *out_message) {
    const char *const marks[] = {marks_get_name(MARK_CHECKPOINT), NULL};
    struct scratch scratch;
    struct store_copy copy;
    if (!scratch_make(&scratch)) {
        return fail(out_message, "cannot create a temporary directory in $TMPDIR or /dev/shm: %s", strerror(errno));
    }
    bool fits = store_copy_open(data_dir, scratch.path, marks, &copy, out_message);
    if (fits && marked[0] == '\0') {
        fits = unmarked_data_check(copy.storage, machine, out_message);
    } else if (fits) {
        struct storage_state state;
        storage_state(copy.storage, &state);
        fits = state.last.index == 0 || marks_compare_machines(data_dir, marked, machine, out_message);
    }
    if (!fits) {
        scratch_name_original(&scratch, data_dir, out_message->text, sizeof out_message->text);
    }
    store_copy_close(&copy);
    scratch_remove(&scratch);
    return fits;
}

static void on_warning(void *context, const char *line) {
    (void)context;
    fprintf(stderr, "raftd: %s\n", line);
}

static bool check_id(const char *data_dir, raft_node_id id, struct storage_message *out_message) {
    const int directory = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) {
        return fail(out_message, "cannot read %.300s: %s", data_dir, strerror(errno));
    }
    struct storage_identity identity;
    const bool is_read = identity_read(directory, &identity, out_message) == STORAGE_OK;
    close(directory);
    return is_read && (id == 0 || identity.node_id == id ||
                       fail(out_message, "the data directory %.200s belongs to node %" PRIu64 ", not to node %" PRIu64,
                            data_dir, identity.node_id, id));
}

bool dry_run_check_data(const char *data_dir, raft_node_id id, const char *machine, struct storage_message *out_message) {
    char marked[sizeof MACHINE_SERVICE_PREFIX + MACHINE_NAME_SIZE_MAX];
    if (!file_exists(data_dir, IDENTITY_NAME)) {
        return true;
    }
    marks_read_machine(data_dir, marked, sizeof marked);
    return check_id(data_dir, id, out_message) && marks_verify(data_dir, on_warning, NULL, out_message) &&
           (strcmp(marked, machine) == 0 || check_store(data_dir, marked, machine, out_message));
}
