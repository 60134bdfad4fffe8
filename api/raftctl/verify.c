/* Verifies a backup file, prints what it contains, and explains how to create a cluster from it. */
#include "api/raftctl/ctl.h"

#include "api/raftctl/progress.h"
#include "server/base/shell_word.h"
#include "server/etcd_backup/import.h"
#include "server/machine/registry.h"
#include "server/machine/service/service_state.h"
#include "storage/bytes.h"
#include "storage/crc32c.h"
#include "storage/snapshot/shell_damage.h"
#include "storage/snapshot/snapshot_envelope.h"
#include "storage/snapshot/snapshot_format.h"
#include "storage/snapshot/sqlite_file.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CHUNK_BYTES = 64 << 10 };

struct backup {
    struct snapshot_head head;
    uint64_t bytes;
    bool state_loaded;
    bool has_auth;              /* The state has authentication enabled. */
    struct etcd_import *import; /* Owned. NULL unless the file has etcd's format. */
};

/* Returns the length of the backup, without the trailer that a download by etcdctl has. */
static uint64_t backup_length(FILE *file) {
    struct stat info;
    char end[SNAPSHOT_ENVELOPE_END];
    uint64_t size = fstat(fileno(file), &info) == 0 ? (uint64_t)info.st_size : 0;
    uint64_t at = snapshot_envelope_find(size);
    return at != 0 && pread(fileno(file), end, sizeof end, (off_t)at) == sizeof end ? snapshot_envelope_read(end, size)
                                                                                    : size;
}

/* Reads the whole backup. Stores its last four bytes, the recorded checksum, in `out_end`, and the checksum of all bytes
 * before them in `out_crc`. Returns false if a read fails. */
static bool compute_checksum(FILE *file, struct backup *backup, uint32_t *out_crc, char out_end[SNAPSHOT_FORMAT_END]) {
    char chunk[SNAPSHOT_FORMAT_END + CHUNK_BYTES];
    size_t held = 0, got;
    uint64_t left = backup_length(file);
    *out_crc = 0;
    while ((got = fread(chunk + held, 1, left < CHUNK_BYTES ? (size_t)left : CHUNK_BYTES, file)) > 0) {
        left -= got;
        backup->bytes += got;
        held += got;
        if (held > SNAPSHOT_FORMAT_END) { /* Holds back the bytes that may be the last four. */
            *out_crc = crc32c_extend(*out_crc, chunk, held - SNAPSHOT_FORMAT_END);
            memmove(chunk, chunk + held - SNAPSHOT_FORMAT_END, SNAPSHOT_FORMAT_END);
            held = SNAPSHOT_FORMAT_END;
        }
    }
    memcpy(out_end, chunk, SNAPSHOT_FORMAT_END);
    return ferror(file) == 0;
}

static const char *describe_read_error(void) {
    static char why[128];
    snprintf(why, sizeof why, "cannot be read: %s", strerror(errno));
    return why;
}

static const char *describe_unknown_format(const char head[SNAPSHOT_FORMAT_HEAD]) {
    static char why[64];
    const char *unpacker = snapshot_format_unpacker(head);
    snprintf(why, sizeof why, "is compressed: unpack it first, with %s", unpacker != NULL ? unpacker : "");
    return unpacker != NULL ? why : "is not a backup";
}

/* Checks the header and the checksum. Returns NULL, or the error. */
static const char *check_file(FILE *file, struct backup *backup) {
    char head[SNAPSHOT_FORMAT_HEAD] = "", end[SNAPSHOT_FORMAT_END];
    uint32_t crc;
    if (fread(head, 1, sizeof head, file) != sizeof head && snapshot_format_unpacker(head) == NULL) {
        return ferror(file) ? describe_read_error() : "is not a backup: it is too short";
    }
    switch (snapshot_format_parse_head(head, &backup->head)) {
    case SNAPSHOT_FORMAT_OK:
        break;
    case SNAPSHOT_FORMAT_VERSION:
        return "was written by a newer raftd, whose backups this one cannot read";
    case SNAPSHOT_FORMAT_MAGIC:
        return describe_unknown_format(head);
    case SNAPSHOT_FORMAT_VALUE:
        return "has a damaged header";
    }
    rewind(file);
    if (!compute_checksum(file, backup, &crc, end)) {
        return describe_read_error();
    }
    if (backup->bytes < SNAPSHOT_FORMAT_MIN || crc != bytes_get_u32(end)) {
        return "is cut off or damaged; use another one";
    }
    return NULL;
}

static size_t read_state(void *file, void *bytes, size_t capacity) {
    return snapshot_file_read(file, SNAPSHOT_STATE, bytes, capacity);
}

static bool append_reason(void *reason, const void *bytes, size_t size) {
    json_write_bytes(reason, bytes, size);
    return true;
}

/* Loads the state into memory as a restore does, and discards it. Returns NULL, or the error. */
static const char *load_state(struct snapshot_file *file, const struct machine *machine, bool *out_has_auth) {
    static char error[512];
    struct json_writer reason = {0};
    char extra;
    void *state = machine->create();
    bool loaded =
        machine->restore(state, (struct machine_input){read_state, file}, (struct machine_output){append_reason, &reason});
    if (loaded && read_state(file, &extra, 1) != 0) {
        static const char trailing[] = "the state has trailing bytes";
        json_write_bytes(&reason, trailing, sizeof trailing - 1);
        loaded = false;
    }
    snprintf(error, sizeof error, "has a correct checksum, but this version of the state machine %s cannot load it: %.*s",
             machine_skip_service_prefix(machine->name), (int)reason.size, reason.size == 0 ? "" : reason.data);
    json_writer_discard(&reason);
    const struct user_source *users = machine_traits_of(machine)->users;
    *out_has_auth = loaded && users != NULL && users->read_status(state).enabled;
    machine->destroy(state);
    return loaded ? NULL : error;
}

/* Opens the file at any feature level, and loads the state of a built-in state machine. Returns NULL, or the error. */
static const char *check_contents(const char *path, struct backup *backup) {
    static char error[sizeof(struct storage_message) + 32];
    struct snapshot_file *file;
    struct storage_message message;
    if (snapshot_file_open_any_version(path, &file, &message) != STORAGE_OK) {
        snprintf(error, sizeof error, "cannot be restored: %s", message.text);
        return error;
    }
    const char *name = backup->head.machine;
    const struct machine *machine = machine_has_service_prefix(name)
                                        ? service_state_open(machine_skip_service_prefix(name), NULL, (struct json_span){0})
                                        : machine_by_name(name);
    const char *failure = machine != NULL ? load_state(file, machine, &backup->has_auth) : NULL;
    backup->state_loaded = machine != NULL && failure == NULL;
    snapshot_file_close(file);
    return failure;
}

static bool on_import_progress(void *progress, uint64_t done, uint64_t total) {
    progress_show(progress, done, total);
    return true;
}

/* Loads a file in etcd's format as a restore does. Returns NULL, or the error. */
static const char *check_etcd_file(const char *path, struct backup *backup) {
    static struct storage_message error;
    struct progress progress;
    progress_begin(&progress, "verifying");
    const struct etcd_import_options options = {.on_progress = on_import_progress, .context = &progress};
    backup->import = etcd_import_file(path, &options, &error);
    progress_end(&progress);
    if (backup->import == NULL) {
        return error.text;
    }
    backup->head = backup->import->is_from_raftd ? backup->import->head : (struct snapshot_head){.machine = "etcd"};
    backup->bytes = backup->import->file_bytes;
    backup->state_loaded = true;
    backup->has_auth = backup->import->store->users.enabled;
    return NULL;
}

static void print_json(const struct backup *backup) {
    const struct snapshot_head *head = &backup->head;
    const struct etcd_import *import = backup->import;
    printf("{\"index\":%" PRIu64 ",\"term\":%" PRIu64 ",\"machine\":\"%s\",\"cluster_id\":\"%s\",\"size_bytes\":%" PRIu64
           ",\"state_loaded\":%s",
           head->id.index, head->id.term, machine_skip_service_prefix(head->machine), head->cluster_id, backup->bytes,
           backup->state_loaded ? "true" : "false");
    if (machine_has_service_prefix(head->machine)) {
        printf(",\"service\":true");
    }
    if (import != NULL) {
        printf(",\"revision\":%" PRId64 ",\"keys\":%" PRIu64 ",\"leases\":%" PRIu64
               ",\"auth_enabled\":%s,\"users\":%" PRIu64,
               import->store->revision, cow_tree_count(&import->store->keys), cow_tree_count(&import->store->leases.all),
               import->store->users.enabled ? "true" : "false", cow_tree_count(&import->store->users.records[USERS_USER]));
    }
    printf("}\n");
}

static void print_contents(const struct backup *backup, const char *path) {
    const struct snapshot_head *head = &backup->head;
    const struct etcd_import *import = backup->import;
    printf("%s is complete: %" PRIu64 " bytes", path, backup->bytes);
    if (import == NULL || import->is_from_raftd) {
        printf(", everything up to index %" PRIu64 " of the %s %s, from cluster %s", head->id.index,
               machine_has_service_prefix(head->machine) ? "Service" : "state machine",
               machine_skip_service_prefix(head->machine), head->cluster_id);
    }
    if (import != NULL) {
        printf(".\nIt has etcd's format, with %" PRIu64 " keys and %" PRIu64 " leases at revision %" PRId64,
               cow_tree_count(&import->store->keys), cow_tree_count(&import->store->leases.all), import->store->revision);
    }
    if (backup->has_auth) {
        printf(".\nAuthentication is enabled");
    }
    if (import != NULL && import->has_unusable_user) {
        printf(".\nWarning: it has " ETCD_IMPORT_UNUSABLE_USER);
    } else if (import != NULL && import->store->users.bytes > 0) {
        printf(".\nIts users and roles are restored only with etcd's options and without a token file");
    }
    if (import != NULL && !import->is_from_raftd) {
        printf(".\nWarning: " ETCD_IMPORT_V2_WARNING);
    }
    printf(".\n%s\n",
           backup->state_loaded ? "" : "The state itself was not loaded, because this state machine is not built in.\n");
}

/* Prints the members that etcd has recorded. A restore skips those without a name, which have never started. */
static void print_members(const struct json_writer *members) {
    struct json_span record, name, urls;
    printf("\nIf these members of etcd restore the snapshot, they accept writes only once all of them have joined:\n\n");
    for (struct json_cursor cursor = json_open((struct json_span){members->data, members->size});
         json_next_element(&cursor, &record);) {
        if (json_member(record, "name", &name) && json_member(record, "peerURLs", &urls)) {
            printf("  %.*s %.*s\n", (int)name.size, name.data, (int)urls.size, urls.data);
        }
    }
    printf(
        "\nIf one is gone, start the others with RAFTD_KEEP_INITIAL_CLUSTER=true and an --initial-cluster without it.\n");
}

/* A node with raftd's own options would reject the backup, or drop its users. */
static void print_restore_with_users(const struct etcd_import *import, const char *file) {
    const bool drops_users = import != NULL && import->has_unusable_user;
    printf("It creates a new cluster with a new id. Start each member with an empty data directory, etcd's options\n"
           "and %s:\n"
           "\n"
           "  %sraftd etcd OPTIONS --restore %s\n",
           drops_users ? "a token file, which replaces the users" : "no token file",
           drops_users ? "RAFTD_TOKEN_FILE=TOKENS " : "", file);
    if (import != NULL && import->members.size > 0) {
        print_members(&import->members);
    }
}

/* A failed write shows in ferror(stdout), which main checks. */
static void print_report(const struct ctl *ctl, const struct backup *backup, const char *path) {
    static const char common_flags[] = "--listen 0.0.0.0:8001 --token-file TOKENS"
                                       " --cluster 1=http://node1:8001,2=http://node2:8001,3=http://node3:8001";
    const struct snapshot_head *head = &backup->head;
    const char *option = machine_find_option(head->machine);
    char file[SHELL_WORD_SIZE(PATH_MAX)];
    shell_word(path, file, sizeof file);
    if (ctl->options->json) {
        print_json(backup);
        return;
    }
    print_contents(backup, path);
    if (backup->has_auth) {
        print_restore_with_users(backup->import, file);
        return;
    }
    printf("It creates a new cluster with a new id; the old one, if it still runs, is not affected. "
           "Start nodes with empty\n"
           "data directories and the same list, and one of them (or all) with the file:\n"
           "\n");
    for (int id = 1; id <= 3; id++) {
        printf("  raftd --id %d --data-dir DIRECTORY%s %s%s%s\n", id, option[0] != '\0' ? option : " --machine hashmap",
               common_flags, id == 1 ? " --restore " : "", id == 1 ? file : "");
    }
    printf("\n"
           "The others get the state from the first. Until all listed nodes have joined, the cluster "
           "answers queries but rejects\n"
           "commands. Without tokens, use --insecure instead of --token-file TOKENS. For a state "
           "machine of your own, give its\n"
           "file to --machine. On a data directory that is not empty, --restore does nothing.\n");
    if (backup->import != NULL && backup->import->members.size > 0) {
        print_members(&backup->import->members);
    }
    if (backup->import != NULL) {
        printf("\n"
               "To replace an etcd, stop all its members, move their data directories away, and start each with "
               "its options:\n"
               "\n"
               "  raftd etcd OPTIONS --restore %s\n",
               file);
    }
}

/* Checks a file in raftd's format. Returns NULL, or the error. */
static const char *check_raftd_file(const char *path, struct backup *backup) {
    if (sqlite_file_is_database(path)) {
        return shell_damage_explain(
            path, "is an SQLite database, which only `raftd --machine sqlite --restore FILE` checks and restores");
    }
    struct stat info;
    FILE *file = fopen(path, "r");
    if (file == NULL) {
        return describe_read_error();
    }
    bool is_pipe = fstat(fileno(file), &info) == 0 && !S_ISREG(info.st_mode) && !S_ISDIR(info.st_mode);
    const char *error = is_pipe ? "is not a file: save the backup to a regular file first" : check_file(file, backup);
    fclose(file);
    error = error != NULL && !is_pipe ? shell_damage_explain(path, error) : error;
    return error != NULL ? error : check_contents(path, backup);
}

int snapshot_verify(struct ctl *ctl, const char *path) {
    struct backup backup = {.bytes = 0};
    char absolute_path[PATH_MAX];
    const char *error = etcd_import_recognizes(path) ? check_etcd_file(path, &backup) : check_raftd_file(path, &backup);
    if (error == NULL && realpath(path, absolute_path) == NULL) {
        error = describe_read_error();
    }
    if (error != NULL) {
        fprintf(stderr, "raftctl: %s %s\n", path, error);
    } else {
        print_report(ctl, &backup, absolute_path);
    }
    etcd_import_destroy(backup.import);
    return error != NULL ? CTL_FAILED : CTL_DONE;
}
