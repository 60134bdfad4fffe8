#include "api/raftctl/backup_file.h"

#include "api/raftctl/progress.h"
#include "server/machine/registry.h"
#include "server/machine/service/service_state.h"
#include "server/sessions/sessions.h"
#include "storage/bytes.h"
#include "storage/crc32c.h"
#include "storage/failure.h"
#include "storage/snapshot/snapshot_envelope.h"
#include "storage/snapshot/snapshot_format.h"
#include "storage/snapshot/sqlite_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CHUNK_BYTES = 64 << 10 };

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
    size_t held = 0;
    uint64_t left = backup_length(file);
    *out_crc = 0;
    while (left > 0 && !feof(file) && !ferror(file)) {
        const size_t got = fread(chunk + held, 1, left < CHUNK_BYTES ? (size_t)left : CHUNK_BYTES, file);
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
    return unpacker != NULL ? why : "is not a backup. " FAILURE_SHELL;
}

/* Checks the header and the checksum. Returns NULL, or the error. */
static const char *check_file(FILE *file, struct backup *backup) {
    char head[SNAPSHOT_FORMAT_HEAD] = "", end[SNAPSHOT_FORMAT_END];
    uint32_t crc;
    if (fread(head, 1, sizeof head, file) != sizeof head && snapshot_format_unpacker(head) == NULL) {
        return ferror(file) ? describe_read_error() : "is not a backup: it is too short. " FAILURE_SHELL;
    }
    switch (snapshot_format_parse_head(head, &backup->head)) {
    case SNAPSHOT_FORMAT_OK:
        break;
    case SNAPSHOT_FORMAT_VERSION:
        return "was written by a newer raftd, whose backups this one cannot read";
    case SNAPSHOT_FORMAT_MAGIC:
        return describe_unknown_format(head);
    case SNAPSHOT_FORMAT_VALUE:
        return "has a damaged header. " FAILURE_SHELL;
    }
    if (fseek(file, 0, SEEK_SET) != 0 || !compute_checksum(file, backup, &crc, end)) {
        return describe_read_error();
    }
    if (backup->bytes < SNAPSHOT_FORMAT_MIN || crc != bytes_get_u32(end)) {
        return "is cut off or damaged; use another one. " FAILURE_SHELL;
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

/* Loads the state into memory as a restore does. Returns NULL, or the error. */
static const char *load_state(struct snapshot_file *file, const struct machine *machine, void *state) {
    static char error[512];
    struct json_writer reason = {0};
    char extra;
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
    return loaded ? NULL : error;
}

/* Opens the file at any feature level, and loads the state of a built-in state machine. Returns NULL, or the error. */
static const char *check_contents(const char *path, struct backup *backup) {
    static char error[sizeof(struct storage_message) + 32];
    struct storage_message message;
    if (snapshot_file_open_any_version(path, &backup->file, &message) != STORAGE_OK) {
        snprintf(error, sizeof error, "cannot be restored: %s", message.text);
        return error;
    }
    const char *name = backup->head.machine;
    backup->machine = machine_has_service_prefix(name)
                          ? service_state_open(machine_skip_service_prefix(name), NULL, (struct json_span){0})
                          : machine_by_name(name);
    if (backup->machine == NULL) {
        return NULL;
    }
    backup->state = backup->machine->create();
    return load_state(backup->file, backup->machine, backup->state);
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
    backup->machine = etcd_traits.machine;
    backup->state = backup->import->store;
    return NULL;
}

/* Checks a file in raftd's format. Returns NULL, or the error. */
static const char *check_raftd_file(const char *path, struct backup *backup) {
    if (sqlite_file_is_database(path)) {
        return "is an SQLite database, which only `raftd --machine sqlite --restore FILE` checks and restores";
    }
    struct stat info;
    if (stat(path, &info) == 0 && !S_ISREG(info.st_mode) && !S_ISDIR(info.st_mode)) { /* Opening a pipe would block. */
        return "is not a file: save the backup to a regular file first";
    }
    FILE *file = fopen(path, "r");
    if (file == NULL) {
        return describe_read_error();
    }
    const char *error = check_file(file, backup);
    fclose(file);
    return error != NULL ? error : check_contents(path, backup);
}

const char *backup_file_open(const char *path, struct backup *out_backup) {
    *out_backup = (struct backup){.bytes = 0};
    return etcd_import_recognizes(path) ? check_etcd_file(path, out_backup) : check_raftd_file(path, out_backup);
}

static size_t read_sessions(void *file, void *bytes, size_t capacity) {
    return snapshot_file_read(file, SNAPSHOT_SESSIONS, bytes, capacity);
}

const char *backup_file_restore_time(struct backup *backup) {
    struct etcd_import *import = backup->import;
    if (import != NULL && !import->is_from_raftd) {
        return NULL; /* Its leases count from 0. */
    }
    struct json_span rest;
    const struct machine_input input =
        import != NULL ? etcd_import_open_sessions(import, &rest) : (struct machine_input){read_sessions, backup->file};
    struct sessions *sessions = sessions_create();
    struct json_writer reason = {0};
    const bool is_valid = sessions_restore(sessions, input, (struct machine_output){append_reason, &reason});
    if (is_valid) {
        backup->machine->advance(backup->state, sessions_time_ms(sessions));
    }
    json_writer_discard(&reason);
    sessions_destroy(sessions);
    return is_valid ? NULL : "has a correct checksum, but this version cannot read its table of sessions";
}

void backup_file_close(struct backup *backup) {
    if (backup->import == NULL && backup->state != NULL) {
        backup->machine->destroy(backup->state);
    }
    etcd_import_destroy(backup->import);
    snapshot_file_close(backup->file);
}
