#include "server/subcommands/inspect_copy.h"

#include "storage/directory.h"
#include "storage/failure.h"
#include "storage/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_SIZE = 4096, BLOCK_SIZE = 65536 };

static bool ends_with(const char *name, const char *end) {
    size_t size = strlen(name);
    return size >= strlen(end) && strcmp(name + size - strlen(end), end) == 0;
}

/* -- One file -- */

static bool copy_bytes(int from, int to) {
    static char block[BLOCK_SIZE];
    ssize_t got;
    while ((got = read(from, block, sizeof block)) > 0) {
        if (write(to, block, (size_t)got) != got) {
            errno = errno == 0 ? ENOSPC : errno;
            return false;
        }
    }
    return got == 0;
}

static bool copy_file(const char *from, const char *to) {
    int source = open(from, O_RDONLY | O_CLOEXEC);
    int target = source < 0 ? -1 : open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    errno = source < 0 || target < 0 ? errno : 0;
    bool copied = target >= 0 && copy_bytes(source, target);
    int error = errno;
    if (target >= 0 && close(target) != 0) {
        copied = false;
        error = errno;
    }
    file_close(source);
    errno = error;
    return copied;
}

/* -- One directory -- */

static bool is_unchanging(const char *name) {
    return ends_with(name, ".ldb") || ends_with(name, ".sst") || ends_with(name, ".snapshot") ||
           ends_with(name, ".incoming");
}

/* What a start does not read: not everybody may (lost+found), and it can be large (a snapshot that was not finished). */
static bool is_left_out(const char *name) {
    return name[0] == '.' || strcmp(name, "lost+found") == 0 || ends_with(name, ".writing") ||
           ends_with(name, DIRECTORY_DROPPED) || strcmp(name, "ballast") == 0 || strcmp(name, "lock") == 0 ||
           strcmp(name, "LOCK") == 0 || strcmp(name, "LOG") == 0 || strcmp(name, "LOG.old") == 0;
}

static bool copy_directory(const char *from, const char *to, unsigned depth, struct storage_message *out_message);

static bool copy_one(const char *from, const char *to, const char *name, unsigned depth,
                     struct storage_message *out_message) {
    char source[PATH_SIZE];
    char target[PATH_SIZE];
    struct stat status;
    int size = snprintf(source, sizeof source, "%s/%s", from, name);
    int target_size = snprintf(target, sizeof target, "%s/%s", to, name);
    if (size >= PATH_SIZE || target_size >= PATH_SIZE || stat(source, &status) != 0) {
        failure_tell(out_message, STORAGE_FAILED, "cannot look at %.200s in %.200s: %s", name, from, strerror(errno));
        return false;
    }
    if (S_ISDIR(status.st_mode)) {
        return depth > 0 || copy_directory(source, target, depth + 1, out_message);
    }
    bool done = is_unchanging(name) ? symlink(source, target) == 0 : copy_file(source, target);
    if (!done) {
        failure_tell(out_message, STORAGE_FAILED, "cannot copy %.300s: %s", source, strerror(errno));
    }
    return done;
}

static bool copy_directory(const char *from, const char *to, unsigned depth, struct storage_message *out_message) {
    DIR *directory = depth > 0 && mkdir(to, 0700) != 0 ? NULL : opendir(from);
    if (directory == NULL) {
        failure_tell(out_message, STORAGE_FAILED, "cannot read %.300s: %s", from, strerror(errno));
        return false;
    }
    bool copied = true;
    const struct dirent *entry;
    while (copied && (errno = 0, entry = readdir(directory)) != NULL) {
        copied = is_left_out(entry->d_name) || copy_one(from, to, entry->d_name, depth, out_message);
    }
    if (copied && errno != 0) {
        failure_tell(out_message, STORAGE_FAILED, "cannot read %.300s: %s", from, strerror(errno));
        copied = false;
    }
    closedir(directory);
    return copied;
}

/* -- All of it -- */

enum storage_error inspect_copy_check(const char *data_dir, struct storage_message *out_message) {
    char path[PATH_SIZE];
    struct stat status;
    snprintf(path, sizeof path, "%s/identity", data_dir);
    if (stat(data_dir, &status) != 0) {
        return failure_tell(out_message, STORAGE_UNUSABLE, "cannot look at %.300s: %s%s", data_dir, strerror(errno),
                            errno == ENOENT ? "; name the node's data directory with --data-dir" : "");
    }
    bool there = S_ISDIR(status.st_mode) && stat(path, &status) == 0;
    if (!there && S_ISDIR(status.st_mode) && errno == EACCES) {
        return failure_tell(out_message, STORAGE_UNUSABLE,
                            "cannot look into %.300s: %s; run this as root, or as the user of the node", data_dir,
                            strerror(errno));
    }
    if (!there) {
        return failure_tell(out_message, STORAGE_UNUSABLE,
                            "%.300s is not a data directory of raftd: it has no file identity", data_dir);
    }
    return STORAGE_OK;
}

static enum storage_error lock(const char *data_dir, int *out_lock, struct storage_message *out_message) {
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/lock", data_dir);
    *out_lock = open(path, O_RDONLY | O_CLOEXEC);
    if (*out_lock < 0 && errno != ENOENT) {
        return failure_tell(out_message, STORAGE_FAILED, "cannot open %.300s: %s", path, strerror(errno));
    }
    if (*out_lock >= 0 && flock(*out_lock, LOCK_SH | LOCK_NB) != 0) {
        close(*out_lock);
        return failure_tell(out_message, STORAGE_LOCKED,
                            "a node uses %.300s: stop it first, or ask it (/v1/status, /v1/log)", data_dir);
    }
    return STORAGE_OK;
}

enum storage_error inspect_copy_make(const char *data_dir, struct inspect_copy *out_copy,
                                     struct storage_message *out_message) {
    char original[PATH_SIZE];
    enum storage_error error = inspect_copy_check(data_dir, out_message);
    if (error == STORAGE_OK) {
        error = lock(data_dir, &out_copy->lock, out_message);
    }
    if (error != STORAGE_OK) {
        return error;
    }
    if (realpath(data_dir, original) == NULL || !scratch_make(&out_copy->scratch)) {
        failure_tell(out_message, STORAGE_FAILED, "no temporary directory for %.200s, in $TMPDIR or /dev/shm: %s", data_dir,
                     strerror(errno));
        file_close(out_copy->lock);
        return STORAGE_FAILED;
    }
    if (!copy_directory(original, out_copy->scratch.path, 0, out_message)) {
        inspect_copy_remove(out_copy);
        return STORAGE_FAILED;
    }
    return STORAGE_OK;
}

void inspect_copy_remove(struct inspect_copy *copy) {
    scratch_remove(&copy->scratch);
    file_close(copy->lock);
}
