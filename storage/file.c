#include "storage/file.h"

#include "server/base/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool file_write_at(int descriptor, const void *bytes, size_t size, size_t offset) {
    const char *at = bytes;
    while (size > 0) {
        ssize_t written = pwrite(descriptor, at, size, (off_t)offset);
        if (written < 0 && errno == EINTR) {
            continue;
        }
        if (written <= 0) {
            errno = written == 0 ? ENOSPC : errno;
            return false;
        }
        at += written;
        size -= (size_t)written;
        offset += (size_t)written;
    }
    return true;
}

bool file_read_at(int descriptor, void *bytes, size_t size, size_t offset) {
    char *at = bytes;
    while (size > 0) {
        ssize_t count = pread(descriptor, at, size, (off_t)offset);
        if (count < 0 && errno == EINTR) {
            continue;
        }
        if (count <= 0) {
            errno = count == 0 ? EBADMSG : errno;
            return false;
        }
        at += count;
        size -= (size_t)count;
        offset += (size_t)count;
    }
    return true;
}

void file_close(int descriptor) {
    int error = errno;
    if (descriptor >= 0) {
        close(descriptor);
    }
    errno = error;
}

bool file_exists(const char *directory, const char *name) {
    char path[PATH_MAX];
    struct stat status;
    return snprintf(path, sizeof path, "%s/%s", directory, name) < (int)sizeof path && stat(path, &status) == 0;
}

bool file_can_write_in(const char *path) {
    char directory[PATH_MAX + 1];
    snprintf(directory, sizeof directory, "%s/", path); /* The slash makes anything but a directory fail. */
    return faccessat(AT_FDCWD, directory, W_OK | X_OK, AT_EACCESS) == 0;
}

bool file_can_write(const char *path) {
    char copy[PATH_MAX];
    struct stat status;
    if (stat(path, &status) == 0) {
        errno = EISDIR;
        return !S_ISDIR(status.st_mode) && faccessat(AT_FDCWD, path, W_OK, AT_EACCESS) == 0;
    }
    const char *slash = strrchr(path, '/');
    if (slash != NULL && slash[1] == '\0') {
        errno = EISDIR;
        return false;
    }
    snprintf(copy, sizeof copy, "%s", path);
    /* The target of a dangling link is created in another directory, which is not checked. */
    return errno == ENOENT && (lstat(path, &status) == 0 || file_can_write_in(dirname(copy)));
}

bool file_is_lost(int directory, const char *name, uint64_t size) {
    struct stat status;
    return fstatat(directory, name, &status, 0) == 0 ? (uint64_t)status.st_size < size
                                                     : errno == ENOENT || errno == ENOTDIR;
}

bool file_is_detached(int directory, const char *name, int descriptor) {
    struct stat named;
    struct stat opened;
    if (fstatat(directory, name, &named, 0) != 0) {
        return errno == ENOENT || errno == ENOTDIR;
    }
    return fstat(descriptor, &opened) == 0 && (named.st_dev != opened.st_dev || named.st_ino != opened.st_ino);
}

bool file_sync(int directory, const char *name, int flags) {
    int descriptor = openat(directory, name, flags | O_CLOEXEC, 0600);
    bool synced = descriptor >= 0 && fsync(descriptor) == 0;
    file_close(descriptor);
    return synced;
}

bool file_sync_parent(const char *path) {
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    return file_sync(AT_FDCWD, dirname(copy), O_RDONLY | O_DIRECTORY);
}

bool file_each_name(int directory, const char *folder, void (*each)(void *context, int directory, const char *name),
                    void *context) {
    int descriptor = openat(directory, folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = descriptor < 0 ? NULL : fdopendir(descriptor);
    if (stream == NULL) {
        file_close(descriptor);
        return false;
    }
    errno = 0;
    for (struct dirent *entry = readdir(stream); entry != NULL; entry = readdir(stream)) {
        each(context, descriptor, entry->d_name);
        errno = 0;
    }
    int error = errno;
    closedir(stream);
    errno = error;
    return error == 0;
}

bool file_read(int directory, const char *name, size_t max_bytes, char **out_bytes, size_t *out_size) {
    int descriptor = openat(directory, name, O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) {
        return false;
    }
    struct stat status;
    bool ok = fstat(descriptor, &status) == 0;
    if (ok && (!S_ISREG(status.st_mode) || (uintmax_t)status.st_size > max_bytes)) {
        errno = S_ISREG(status.st_mode) ? EFBIG : EINVAL;
        ok = false;
    }
    if (ok) {
        char *bytes = memory_alloc((size_t)status.st_size);
        ok = file_read_at(descriptor, bytes, (size_t)status.st_size, 0);
        if (ok) {
            *out_bytes = bytes;
            *out_size = (size_t)status.st_size;
        } else {
            free(bytes);
        }
    }
    file_close(descriptor);
    return ok;
}

bool file_replace(int directory, const char *name, const char *temporary, const void *bytes, size_t size) {
    int descriptor = openat(directory, temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (descriptor < 0) {
        return false;
    }
    bool ok = file_write_at(descriptor, bytes, size, 0) && fsync(descriptor) == 0;
    file_close(descriptor);
    return ok && renameat(directory, temporary, directory, name) == 0 && fsync(directory) == 0;
}

bool new_names_open(struct new_names *names, int parent, const char *directory) {
    *names = (struct new_names){.descriptor = openat(parent, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    return names->descriptor >= 0 && new_names_sync(names);
}

void new_names_close(struct new_names *names) {
    file_close(names->descriptor);
    names->descriptor = -1;
}

static bool is_later(struct timespec a, struct timespec b) {
    return a.tv_sec != b.tv_sec ? a.tv_sec > b.tv_sec : a.tv_nsec > b.tv_nsec;
}

bool new_names_sync(struct new_names *names) {
    struct stat status;
    struct timespec now;
    if (fstat(names->descriptor, &status) != 0 || clock_gettime(CLOCK_REALTIME_COARSE, &now) != 0) {
        return false;
    }
    struct timespec change = status.st_mtim;
    if (change.tv_sec == names->synced_change.tv_sec && change.tv_nsec == names->synced_change.tv_nsec) {
        return true;
    }
    if (fsync(names->descriptor) != 0) {
        return false;
    }
    /* Times of change advance with the coarse clock. In the same tick another change could follow that bears the same time,
     * so that one is not taken for known yet. */
    if (is_later(now, change)) {
        names->synced_change = change;
    }
    return true;
}
