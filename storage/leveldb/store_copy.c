#include "storage/leveldb/store_copy.h"

#include "server/base/fnv.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "storage/directory.h"
#include "storage/failure.h"
#include "storage/file.h"
#include "storage/floor.h"
#include "storage/identity.h"
#include "storage/leveldb/entries.h"
#include "storage/leveldb/internals/database.h"
#include "storage/leveldb/salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    PIN_ATTEMPTS = 1000,     /* An attempt fails if the node creates or deletes a file during it. */
    COPY_ATTEMPTS = 10,      /* A .log seems damaged if the node overtakes the reader in its preallocated zeros. */
    RELEASE_BYTES = 8 << 20, /* The entries that are read between two releases of mapped pages. */
    BLOCK_BYTES = 64 * 1024
};

static const char *const folders[] = {DIRECTORY_DATABASE, DIRECTORY_SNAPSHOTS};
enum { FOLDER_COUNT = sizeof folders / sizeof *folders };

struct pinned_file {
    char *name; /* Owned; relative to the data directory. */
    int descriptor;
    size_t size; /* Bytes when it was opened. */
    bool is_linked;
};

struct copying {
    struct store_copy *copy;
    const char *original;
    const char *path;
    int source;         /* The descriptor of `original`. */
    int target;         /* The descriptor of `path`. */
    const char *folder; /* The folder that is being listed. */
    uint64_t names_hash;
    bool has_failed;
    struct storage_message *message;
};

static bool has_pattern(const char *name, const char *pattern) {
    return fnmatch(pattern, name, 0) == 0;
}

static bool is_immutable(const char *name) {
    return has_pattern(name, "*.ldb") || has_pattern(name, "*.sst") || has_pattern(name, "*.snapshot");
}

static bool is_needed(const char *name) {
    return is_immutable(name) || has_pattern(name, "*.log") || has_pattern(name, "MANIFEST-*") ||
           has_pattern(name, "CURRENT") || has_pattern(name, "*.undo");
}

/* Records errno as the cause, unless an earlier call has failed. */
static void record_failure(struct copying *copying, const char *action, const char *name) {
    if (!copying->has_failed) {
        const bool is_full = failure_is_full(errno);
        failure_tell(copying->message, STORAGE_FAILED, "cannot %s %.200s/%.100s: %s%s", action, copying->original, name,
                     strerror(errno), is_full ? "; set TMPDIR to a directory with more space" : "");
    }
    copying->has_failed = true;
}

/* -- Opening the original's files -- */

/* Ignores a missing file, and links one that this user can neither read nor write. storage_open reports either if the store
 * needs it. */
static void pin_file(struct copying *copying, const char *name) {
    struct store_copy *copy = copying->copy;
    struct stat status;
    int descriptor = openat(copying->source, name, O_RDONLY | O_CLOEXEC);
    const bool is_denied = descriptor < 0 && errno == EACCES && faccessat(copying->source, name, W_OK, AT_EACCESS) != 0;
    if (is_denied) {
        descriptor = openat(copying->source, name, O_PATH | O_CLOEXEC);
    }
    if (descriptor >= 0 && fstat(descriptor, &status) == 0) {
        copy->files = memory_grow(copy->files, &copy->file_capacity, copy->file_count + 1, sizeof *copy->files);
        copy->files[copy->file_count++] = (struct pinned_file){memory_text(name, strlen(name)), descriptor,
                                                               (size_t)status.st_size, is_denied || is_immutable(name)};
        return;
    }
    if (errno != ENOENT) {
        record_failure(copying, "open", name);
    }
    file_close(descriptor);
}

static void unpin_files(struct store_copy *copy) {
    for (size_t i = 0; i < copy->file_count; i++) {
        close(copy->files[i].descriptor);
        free(copy->files[i].name);
    }
    copy->file_count = 0;
}

static void pin_name(void *context, int directory, const char *name) {
    (void)directory;
    struct copying *copying = context;
    char relative[PATH_MAX];
    if (is_needed(name)) {
        snprintf(relative, sizeof relative, "%s/%s", copying->folder, name);
        pin_file(copying, relative);
    }
}

static void hash_name(void *context, int directory, const char *name) {
    (void)directory;
    struct copying *copying = context;
    if (is_needed(name)) {
        copying->names_hash = fnv_add(copying->names_hash, name, strlen(name));
    }
}

static void list_folders(struct copying *copying, void (*on_name)(void *context, int directory, const char *name)) {
    for (size_t i = 0; i < FOLDER_COUNT; i++) {
        copying->folder = folders[i];
        if (!file_each_name(copying->source, folders[i], on_name, copying) && errno != ENOENT) {
            record_failure(copying, "read", folders[i]);
        }
    }
}

static uint64_t hash_names(struct copying *copying) {
    copying->names_hash = FNV_BASIS;
    list_folders(copying, hash_name);
    return copying->names_hash;
}

/* Opens the files that the folders have at one moment. A file's name is not used again, so equal listings prove that. */
static void pin_folders(struct copying *copying) {
    for (int attempt = 0; attempt < PIN_ATTEMPTS; attempt++) {
        unpin_files(copying->copy);
        const uint64_t before = hash_names(copying);
        list_folders(copying, pin_name);
        if (hash_names(copying) == before || copying->has_failed) {
            return;
        }
    }
    errno = EAGAIN;
    record_failure(copying, "keep up with the changes of", DIRECTORY_DATABASE);
}

/* -- Writing the copy -- */

/* Returns false with errno. The file may have become shorter, because the node truncates preallocated zeros. */
static bool copy_file(const struct pinned_file *file, int directory) {
    char block[BLOCK_BYTES];
    const int target = openat(directory, file->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool is_copied = target >= 0;
    ssize_t size = 1;
    for (size_t offset = 0; is_copied && size > 0; offset += (size_t)size) {
        size = read(file->descriptor, block, MIN(sizeof block, file->size - offset));
        is_copied = size >= 0 && file_write_at(target, block, (size_t)size, offset);
    }
    file_close(target);
    return is_copied;
}

static bool link_file(const struct pinned_file *file, int directory) {
    char path[sizeof "/proc/self/fd/-2147483648"];
    snprintf(path, sizeof path, "/proc/self/fd/%d", file->descriptor);
    /* Without /proc, the file would seem lost. */
    return access(path, F_OK) == 0 && symlinkat(path, directory, file->name) == 0;
}

static void write_pinned(struct copying *copying) {
    for (size_t i = 0; i < copying->copy->file_count && !copying->has_failed; i++) {
        const struct pinned_file *file = &copying->copy->files[i];
        if (!(file->is_linked ? link_file : copy_file)(file, copying->target)) {
            record_failure(copying, "make a temporary copy of", file->name);
        }
    }
}

static void remove_name(void *context, int directory, const char *name) {
    (void)context;
    (void)unlinkat(directory, name, 0);
}

/* Leaves only the empty folders. */
static void reset_target(struct copying *copying) {
    (void)file_each_name(copying->target, ".", remove_name, NULL);
    for (size_t i = 0; i < FOLDER_COUNT; i++) {
        if (!file_each_name(copying->target, folders[i], remove_name, NULL) &&
            mkdirat(copying->target, folders[i], 0700) != 0) {
            record_failure(copying, "make a temporary copy of", folders[i]);
        }
    }
}

/* Fails if the copy lacks its snapshot, which the node may have finished while its .log was copied. */
static enum storage_error find_snapshot(const struct store_copy *copy, struct storage_message *out_message) {
    struct storage_state state;
    char pattern[NAME_MAX];
    storage_state(copy->storage, &state);
    snprintf(pattern, sizeof pattern, DIRECTORY_SNAPSHOTS "/%" PRIu64 "-*", state.snapshot.id.index);
    for (size_t i = 0; i < copy->file_count; i++) {
        if (has_pattern(copy->files[i].name, pattern)) {
            return STORAGE_OK;
        }
    }
    return state.snapshot.length == 0 ? STORAGE_OK
                                      : failure_tell(out_message, STORAGE_DAMAGED, "%s " FAILURE_MISSING, pattern);
}

static enum storage_error try_copy(struct copying *copying, const char *const *extra_names) {
    storage_close(copying->copy->storage);
    copying->copy->storage = NULL;
    unpin_files(copying->copy);
    reset_target(copying);

    /* These files refer to the log, so they must be older than its copy. */
    pin_file(copying, IDENTITY_NAME);
    pin_file(copying, FLOOR_NAME);
    for (const char *const *name = extra_names; *name != NULL; name++) {
        pin_file(copying, *name);
    }
    write_pinned(copying);

    pin_folders(copying);
    write_pinned(copying);

    struct storage_identity identity;
    enum storage_error error =
        copying->has_failed ? STORAGE_FAILED : identity_read(copying->target, &identity, copying->message);
    if (error != STORAGE_OK) {
        return error;
    }
    error = storage_open(copying->path, identity.node_id, NULL, NULL, &copying->copy->storage, copying->message);
    if (error == STORAGE_FAILED && failure_lacks_room(copying->message)) {
        errno = ENOSPC;
        record_failure(copying, "make a temporary copy of", DIRECTORY_DATABASE);
    }
    return error == STORAGE_OK ? find_snapshot(copying->copy, copying->message) : error;
}

/* Returns true if the original has the fault that the last attempt has reported. `previous` is from the attempt before. */
static bool is_original_at_fault(const struct copying *copying, enum storage_error error,
                                 const struct storage_message *previous) {
    if (copying->has_failed || salvage_is_pending(copying->source)) {
        return false;
    }
    if (error == STORAGE_DAMAGED) { /* A race with the node does not occur twice at the same place. */
        return strcmp(copying->message->text, previous->text) == 0;
    }
    /* Any other error may come from the temporary directory, or from the descriptors that the copy takes. */
    return strstr(copying->message->text, ENTRIES_TOO_NEW) != NULL ||
           strstr(copying->message->text, strerror(EACCES)) != NULL;
}

bool store_copy_open(const char *original, const char *path, const char *const *extra_names, struct store_copy *out_copy,
                     struct storage_message *out_message) {
    *out_copy = (struct store_copy){0};
    struct copying copying = {.copy = out_copy, .original = original, .path = path, .message = out_message};
    copying.source = open(original, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    copying.target = copying.source < 0 ? -1 : open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (copying.target < 0) {
        record_failure(&copying, "open", "");
    }
    struct storage_message previous = {.text = ""};
    enum storage_error error = copying.has_failed ? STORAGE_FAILED : try_copy(&copying, extra_names);
    for (int attempt = 1; attempt < COPY_ATTEMPTS && error == STORAGE_DAMAGED; attempt++) {
        previous = *out_message;
        error = try_copy(&copying, extra_names);
    }
    out_copy->error = error;
    out_copy->is_unreliable = error != STORAGE_OK && !is_original_at_fault(&copying, error, &previous);
    file_close(copying.source);
    file_close(copying.target);

    char tables_path[PATH_MAX];
    snprintf(tables_path, sizeof tables_path, "%s/" DIRECTORY_DATABASE, original);
    out_copy->tables_path = realpath(tables_path, NULL);
    return out_copy->storage != NULL;
}

void store_copy_close(struct store_copy *copy) {
    storage_close(copy->storage);
    unpin_files(copy);
    free(copy->files);
    free(copy->tables_path);
    *copy = (struct store_copy){0};
}

/* -- Reading -- */

struct reading {
    const char *tables_path;
    bool (*visit)(void *context, const struct raft_entry *entry);
    void *context;
    size_t bytes; /* Read since the last release. */
};

static bool on_entry(void *context, const struct raft_entry *entry) {
    struct reading *reading = context;
    reading->bytes += entry->size;
    if (reading->bytes >= RELEASE_BYTES && reading->tables_path != NULL) {
        reading->bytes = 0;
        resident_release(reading->tables_path);
    }
    return reading->visit(reading->context, entry);
}

bool store_copy_visit(const struct store_copy *copy, raft_index first,
                      bool (*visit)(void *context, const struct raft_entry *entry), void *context,
                      struct storage_message *out_message) {
    struct reading reading = {.tables_path = copy->tables_path, .visit = visit, .context = context};
    return storage_visit(copy->storage, first, on_entry, &reading, out_message) == STORAGE_OK;
}
