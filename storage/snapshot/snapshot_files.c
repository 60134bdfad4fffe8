/* Snapshot files on a disk that the log is on as well. What is written goes to the disk in small steps as it comes: with
 * all of it left to one sync at the end, every sync of the log beside it would wait for seconds. */
#include "storage/file.h"
#include "storage/inodes.h"
#include "storage/snapshot/snapshot_medium.h"
#include "storage/space.h"

#include "server/base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { STEP_BYTES = 1 << 20 /* Written to the disk at a time, and waited for after the next one. */ };

struct files {
    struct snapshot_medium medium;
    int descriptor;
    const char *name;   /* Of the directory, borrowed, in */
    int data_directory; /* the log's file system, with its reserve. */
};

struct file_blob {
    struct snapshot_blob blob;
    int descriptor;
    int data_directory; /* Borrowed of the medium; only of use where something is written. */
    uint64_t begun;     /* Up to here the system was told to write it to the disk. */
};

static const struct snapshot_medium_operations operations;

static int descriptor_of(const struct snapshot_medium *medium) {
    return ((const struct files *)medium)->descriptor;
}

static void files_close(struct snapshot_medium *medium) {
    close(descriptor_of(medium));
    close(((struct files *)medium)->data_directory);
    free(medium);
}

/* Takes the descriptor, which may be -1. */
static struct snapshot_blob *make_blob(int descriptor, int data_directory) {
    struct stat status;
    if (descriptor < 0) {
        return NULL;
    }
    if (fstat(descriptor, &status) != 0 || !S_ISREG(status.st_mode)) {
        errno = S_ISREG(status.st_mode) ? errno : EINVAL;
        file_close(descriptor);
        return NULL;
    }
    struct file_blob *made = memory_zalloc(sizeof *made);
    made->blob = (struct snapshot_blob){.operations = &operations, .size = (uint64_t)status.st_size};
    made->descriptor = descriptor;
    made->data_directory = data_directory;
    made->begun = made->blob.size;
    return &made->blob;
}

/* Opens the directory, made when absent; -1: failed. Whoever made one that is there may have ended before its name was on
 * disk. */
static int open_directory(int parent, const char *name) {
    bool is_there = mkdirat(parent, name, 0700) == 0 || errno == EEXIST;
    return is_there && fsync(parent) == 0 ? openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
}

/* Of a deleted data directory: nothing can be made in it any more. */
static int open_elsewhere(void) {
    char name[] = "/tmp/raftd-XXXXXX";
    return mkdtemp(name) != NULL ? open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
}

/* Takes the descriptor, which may be -1. */
static bool adopt_directory(const struct files *files, int descriptor) {
    bool ok = descriptor >= 0 && dup3(descriptor, files->descriptor, O_CLOEXEC) >= 0;
    file_close(descriptor);
    return ok;
}

/* Somebody has deleted the directory: another one takes its place, under the same descriptor, which other threads use. */
static bool make_anew(const struct files *files) {
    int descriptor = open_directory(files->data_directory, files->name);
    if (descriptor < 0 && errno == ENOENT) {
        descriptor = open_elsewhere();
    }
    return adopt_directory(files, descriptor);
}

static struct snapshot_blob *files_create(struct snapshot_medium *medium, const char *name) {
    const struct files *files = (const struct files *)medium;
    const int flags = O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC;
    int descriptor = openat(files->descriptor, name, flags, 0600);
    if (descriptor < 0 && errno == ENOENT && make_anew(files)) {
        descriptor = openat(files->descriptor, name, flags, 0600);
    }
    while (descriptor < 0 && inodes_release_one(files->data_directory)) {
        descriptor = openat(files->descriptor, name, flags, 0600);
    }
    return make_blob(descriptor, files->data_directory);
}

static struct snapshot_blob *files_open(struct snapshot_medium *medium, const char *name, bool is_writable) {
    const struct files *files = (const struct files *)medium;
    return make_blob(openat(files->descriptor, name, (is_writable ? O_RDWR : O_RDONLY) | O_NOFOLLOW | O_CLOEXEC),
                     files->data_directory);
}

static bool files_sync_names(struct snapshot_medium *medium) {
    return fsync(descriptor_of(medium)) == 0;
}

static bool files_rename(struct snapshot_medium *medium, const char *from, const char *to) {
    int descriptor = descriptor_of(medium);
    return renameat(descriptor, from, descriptor, to) == 0 && files_sync_names(medium);
}

static bool files_remove(struct snapshot_medium *medium, const char *name) {
    return unlinkat(descriptor_of(medium), name, 0) == 0 || errno == ENOENT;
}

struct visit {
    void (*each)(void *context, const char *name, uint64_t size);
    void *context;
};

static void visit_file(void *context, int directory, const char *name) {
    const struct visit *visit = context;
    struct stat status;
    if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(status.st_mode)) {
        visit->each(visit->context, name, (uint64_t)status.st_size);
    }
}

static bool files_for_each(struct snapshot_medium *medium, void (*each)(void *context, const char *name, uint64_t size),
                           void *context) {
    return file_each_name(descriptor_of(medium), ".", visit_file, &(struct visit){each, context});
}

/* Begins to write the newest step and waits for the one before. */
static bool write_step(struct file_blob *file) {
    off_t begun = (off_t)file->begun;
    off_t size = (off_t)(file->blob.size - file->begun);
    bool ok = sync_file_range(file->descriptor, begun, size, SYNC_FILE_RANGE_WRITE) == 0;
    if (ok && begun > 0) {
        ok = sync_file_range(file->descriptor, begun < STEP_BYTES ? 0 : begun - STEP_BYTES,
                             begun < STEP_BYTES ? begun : STEP_BYTES,
                             SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) == 0;
    }
    if (!ok && (errno == ENOSYS || errno == EINVAL || errno == ESPIPE)) {
        ok = fdatasync(file->descriptor) == 0; /* A file system without it. */
    }
    file->begun = file->blob.size;
    return ok;
}

static bool files_has_room(struct snapshot_medium *medium, uint64_t bytes) {
    return space_take_for_file(((const struct files *)medium)->data_directory, space_measure_directory, bytes);
}

static bool files_is_covered(struct snapshot_medium *medium) {
    const struct files *files = (const struct files *)medium;
    struct stat named;
    struct stat opened;
    return fstatat(files->data_directory, files->name, &named, 0) == 0 && fstat(files->descriptor, &opened) == 0 &&
           named.st_dev != opened.st_dev;
}

/* If the directory was moved away, this also replaces it, so that a start finds the next snapshot. */
static bool files_has_lost(struct snapshot_medium *medium, const char *name, uint64_t size) {
    const struct files *files = (const struct files *)medium;
    if (file_is_detached(files->data_directory, files->name, files->descriptor) && !files_is_covered(medium) &&
        !adopt_directory(files, open_directory(files->data_directory, files->name))) {
        return true;
    }
    return file_is_lost(files->descriptor, name, size);
}

static bool files_append(struct snapshot_blob *blob, const void *bytes, size_t size) {
    struct file_blob *file = (struct file_blob *)blob;
    const char *at = bytes;
    while (size > 0) {
        /* Before each step: stops while the log has room left for its own writes. */
        if (blob->size == file->begun && !space_take_for_file(file->data_directory, space_measure_directory, STEP_BYTES)) {
            errno = ENOSPC;
            return false;
        }
        uint64_t room = STEP_BYTES - (blob->size - file->begun);
        size_t here = size < room ? size : (size_t)room;
        if (!file_write_at(file->descriptor, at, here, (size_t)blob->size)) {
            return false;
        }
        blob->size += here;
        at += here;
        size -= here;
        if (blob->size - file->begun == STEP_BYTES && !write_step(file)) {
            return false;
        }
    }
    return true;
}

static bool files_read(struct snapshot_blob *blob, uint64_t offset, void *bytes, size_t size) {
    bool ok = file_read_at(((struct file_blob *)blob)->descriptor, bytes, size, (size_t)offset);
    errno = !ok && errno == EBADMSG ? EIO : errno; /* The file has become shorter. */
    return ok;
}

static bool files_sync(struct snapshot_blob *blob) {
    return fsync(((struct file_blob *)blob)->descriptor) == 0;
}

static void files_close_blob(struct snapshot_blob *blob) {
    close(((struct file_blob *)blob)->descriptor);
    free(blob);
}

static const struct snapshot_medium_operations operations = {.close = files_close,
                                                             .create = files_create,
                                                             .open = files_open,
                                                             .rename = files_rename,
                                                             .sync_names = files_sync_names,
                                                             .remove = files_remove,
                                                             .for_each = files_for_each,
                                                             .has_room = files_has_room,
                                                             .has_lost = files_has_lost,
                                                             .is_covered = files_is_covered,
                                                             .append = files_append,
                                                             .read = files_read,
                                                             .sync = files_sync,
                                                             .close_blob = files_close_blob};

struct snapshot_medium *snapshot_files_open(const char *parent, const char *name) {
    int data_directory = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (data_directory < 0) {
        return NULL;
    }
    int descriptor = open_directory(data_directory, name);
    if (descriptor < 0) {
        file_close(data_directory);
        return NULL;
    }
    struct files *files = memory_zalloc(sizeof *files);
    files->medium.operations = &operations;
    files->descriptor = descriptor;
    files->name = name;
    files->data_directory = data_directory;
    return &files->medium;
}

struct snapshot_blob *snapshot_files_open_path(const char *path) {
    return make_blob(open(path, O_RDONLY | O_CLOEXEC), -1);
}
