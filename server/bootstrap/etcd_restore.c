#include "server/bootstrap/etcd_restore.h"

#include "server/base/told_to_end.h"
#include "server/bootstrap/new_cluster.h"
#include "server/common/heap.h"
#include "server/machine/registry.h"
#include "server/node/applier.h"
#include "server/options/memory_limit.h"
#include "server/sessions/sessions.h"
#include "storage/failure.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

enum {
    PROGRESS_STEPS = 10,
    PROGRESS_BYTES_MIN = 1 << 20, /* The least work between two lines of progress. */
    SIGNAL_CHECK_BYTES = 4 << 20, /* The work between two checks for a signal. */
    MEMORY_PERCENT = 80           /* The share of the process's memory beyond which a state cannot be served. */
};

bool etcd_restore_check_directory(const char *directory, struct storage_message *out_message) {
    if (!etcd_is_data_directory(directory)) {
        return true;
    }
    failure_tell(out_message, STORAGE_UNUSABLE,
                 "%.200s is a data directory of etcd, which raftd cannot open. To take over its data, start etcd, run "
                 "`etcdctl snapshot save FILE`, stop etcd, move the directory away, and start raftd with --restore FILE",
                 directory);
    return false;
}

/* -- Reading -- */

struct progress {
    const char *file;
    const struct diagnostics *diagnostics;
    uint64_t logged;  /* The work that was done at the last line of the log. */
    uint64_t checked; /* The work that was done at the last check for a signal. */
};

static bool on_progress(void *context, uint64_t done, uint64_t total) {
    struct progress *progress = context;
    if (done - progress->logged >= total / PROGRESS_STEPS && done - progress->logged >= PROGRESS_BYTES_MIN) {
        progress->logged = done;
        diagnostics_write(progress->diagnostics, DIAGNOSTICS_INFO, "restore", "reading %s: %" PRIu64 " %%", progress->file,
                          done * 100 / total);
    }
    if (done - progress->checked < SIGNAL_CHECK_BYTES) {
        return true;
    }
    progress->checked = done;
    return !told_to_end();
}

static size_t read_span(void *context, void *bytes, size_t capacity) {
    struct json_span *rest = context;
    size_t size = rest->size < capacity ? rest->size : capacity;
    if (size > 0) {
        memcpy(bytes, rest->data, size);
        *rest = (struct json_span){rest->data + size, rest->size - size};
    }
    return size;
}

/* Validates the table of sessions in a file from raftd. Gives any other import an empty table. */
static bool prepare_sessions(struct etcd_import *import) {
    struct sessions *sessions = sessions_create();
    bool valid = true;
    if (import->is_from_raftd) {
        struct json_span rest = {import->sessions.data, import->sessions.size};
        struct json_writer why = {0};
        valid = sessions_restore(sessions, (struct machine_input){read_span, &rest}, applier_output(&why));
        json_writer_discard(&why);
    } else {
        void *frozen = sessions_freeze(sessions);
        (void)sessions_write(frozen, applier_output(&import->sessions));
        sessions_release(sessions, frozen);
    }
    sessions_destroy(sessions);
    return valid;
}

/* Returns the reason why the node must not serve the import, or NULL. */
static const char *check_import(struct etcd_import *import, bool requires_tokens) {
    if (import->auth_enabled && !requires_tokens) {
        return "is from an etcd with authentication enabled. raftd does not take over its users and roles, and would serve "
               "the data without a password. Start raftd with a token file (--token-file or RAFTD_TOKEN_FILE) and without "
               "--tokens-optional, or run `etcdctl auth disable` and save a new snapshot";
    }
    return prepare_sessions(import) ? NULL : "is damaged: its table of sessions is invalid. Use another snapshot";
}

static uint64_t find_state_limit(void) {
    uint64_t limit_bytes = memory_limit_bytes("");
    uint64_t machine_bytes = memory_limit_machine_bytes();
    return (limit_bytes < machine_bytes ? limit_bytes : machine_bytes) / 100 * MEMORY_PERCENT;
}

struct etcd_import *etcd_restore_read(const char *file, const struct machine *machine, bool requires_tokens,
                                      const struct diagnostics *diagnostics, struct storage_message *out_message) {
    if (!machine_traits_of(machine)->reads_etcd_snapshots && !etcd_is_data_directory(file)) {
        failure_tell(out_message, STORAGE_UNUSABLE,
                     "--restore %.200s is a snapshot of etcd, but this node runs --machine %.64s. Start it with --machine "
                     "etcd",
                     file, machine->name);
        return NULL;
    }
    struct progress progress = {.file = file, .diagnostics = diagnostics};
    const struct etcd_import_options options = {
        .state_bytes_max = find_state_limit(), .on_progress = on_progress, .context = &progress};
    struct storage_message why;
    struct stat status;
    heap_expect(stat(file, &status) == 0 ? (size_t)status.st_size : 0);
    struct etcd_import *import = etcd_import_file(file, &options, &why);
    heap_settle();
    const char *error = import == NULL ? why.text : check_import(import, requires_tokens);
    if (error != NULL || import == NULL) {
        failure_tell(out_message, STORAGE_UNUSABLE, "--restore %.200s %s", file, error);
        etcd_import_destroy(import);
        return NULL;
    }
    diagnostics_write(diagnostics, DIAGNOSTICS_INFO, "restore",
                      "read 100 %% of %s: %" PRIu64 " keys and %" PRIu64 " leases at revision %" PRId64, file,
                      cow_tree_count(&import->store->keys), cow_tree_count(&import->store->leases.all),
                      import->store->revision);
    if (import->auth_enabled) {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "restore",
                          "etcd's users and roles are not restored: only the token file grants access");
    } else if (import->user_count > 0) {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "restore",
                          "etcd's users (%" PRIu64
                          ") and roles are dropped. Authentication was disabled, so they protected nothing",
                          import->user_count);
    }
    return import;
}

size_t etcd_restore_read_members(const struct etcd_import *import, struct members *out_members) {
    struct json_span value;
    size_t offset;
    size_t count = 0;
    if (import->configuration.size == 0 ||
        !json_scan(import->configuration.data, import->configuration.size, &value, &offset) ||
        !members_read(value, out_members)) {
        *out_members = (struct members){0};
    }
    if (import->members.size > 0) {
        struct json_cursor cursor = json_open((struct json_span){import->members.data, import->members.size});
        while (json_next_element(&cursor, &value)) {
            count++;
        }
    }
    return count;
}

/* -- Writing -- */

bool etcd_restore_write(struct etcd_import *import, const struct machine *machine, const char *cluster_id,
                        const struct members *members, struct snapshot_directory *directory,
                        struct storage_snapshot *out_snapshot, struct storage_message *out_message) {
    struct snapshot_writer_file *writer;
    if (new_cluster_create_file(import->head, cluster_id, members, directory, &writer, out_message) != STORAGE_OK) {
        return false;
    }
    /* Revisions jump only when the owner changes. snapshot_file_finish reports write errors. */
    store_adopt(import->store, json_span_of("previous"));
    store_adopt(import->store, json_span_of(cluster_id));
    snapshot_file_write(writer, SNAPSHOT_SESSIONS, import->sessions.data, import->sessions.size);
    new_cluster_write_state(machine, import->store, writer);
    return snapshot_file_finish(writer, out_snapshot, out_message) == STORAGE_OK;
}
