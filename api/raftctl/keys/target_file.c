#include "api/raftctl/keys/target_file.h"

#include "server/base/fail.h"
#include "storage/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* The name begins with a dot, so that a pattern such as `*.conf` or `*` does not match it. */
static constexpr char TEMPORARY_NAME[] = ".raftctl-XXXXXX";
static constexpr char ACL_NAME[] = "system.posix_acl_access";
constexpr int LINKS_MAX = 40;

struct target {
    char path[PATH_MAX]; /* Its last part is no symbolic link. */
    bool exists;
    struct stat status; /* Valid if the file exists. */
    char *error;        /* Borrowed. Has TARGET_FILE_ERROR_SIZE bytes. */
};

static bool fail_step(const struct target *target, const char *step) {
    return fail_text(target->error, TARGET_FILE_ERROR_SIZE, "%s%s", step, strerror(errno));
}

/* Replaces the last part of `path` with `name`, or all of it if `name` is absolute. Returns false, and sets errno, if the
 * result is too long. */
static bool replace_name(char path[PATH_MAX], const char *name) {
    const char *slash = name[0] == '/' ? nullptr : strrchr(path, '/');
    const size_t kept = slash != nullptr ? (size_t)(slash + 1 - path) : 0;
    errno = ENAMETOOLONG;
    return (size_t)snprintf(path + kept, PATH_MAX - kept, "%s", name) < PATH_MAX - kept;
}

/* Follows links by hand, because realpath fails for a link to a file that does not exist yet. */
static bool find_target(const char *path, struct target *target) {
    target->exists = stat(path, &target->status) == 0;
    if ((!target->exists && errno != ENOENT) || !replace_name(target->path, path)) {
        return fail_step(target, "");
    }
    if (target->exists && !S_ISREG(target->status.st_mode)) {
        return fail_text(target->error, TARGET_FILE_ERROR_SIZE, "it is not a regular file");
    }
    char link[PATH_MAX];
    ssize_t size;
    for (int i = 0; i < LINKS_MAX && (size = readlink(target->path, link, sizeof link - 1)) >= 0; i++) {
        link[size] = '\0';
        if (!replace_name(target->path, link)) {
            return fail_step(target, "");
        }
    }
    return true;
}

static bool has_bytes(const struct target *target, struct json_span bytes) {
    char *present = nullptr;
    size_t size = 0;
    const bool is_equal = target->exists && file_read(AT_FDCWD, target->path, bytes.size, &present, &size) &&
                          size == bytes.size && memcmp(present, bytes.data, size) == 0;
    free(present);
    return is_equal;
}

/* The mode alone could admit more users: with a list its group bits are only a mask, and a new file inherits the list of
 * its folder. */
static bool copy_acl(const struct target *target, int file) {
    char acl[XATTR_SIZE_MAX];
    const ssize_t size = getxattr(target->path, ACL_NAME, acl, sizeof acl);
    if (size >= 0) {
        return fsetxattr(file, ACL_NAME, acl, (size_t)size, 0) == 0;
    }
    return errno == ENOTSUP || (errno == ENODATA && (fremovexattr(file, ACL_NAME) == 0 || errno == ENODATA));
}

/* Sets the owner before the mode, because a change of the owner clears the set-ID bits. */
static bool set_permissions(const struct target *target, int file) {
    const struct stat *status = &target->status;
    if (target->exists && fchown(file, status->st_uid, status->st_gid) != 0) {
        return fail_step(target, "its owner and group cannot be kept: ");
    }
    if (target->exists && !copy_acl(target, file)) {
        return fail_step(target, "its access control list cannot be kept: ");
    }
    return fchmod(file, target->exists ? status->st_mode & ALLPERMS : S_IRUSR | S_IWUSR) == 0 ||
           fail_step(target, "its mode cannot be set: ");
}

static bool replace_file(const struct target *target, struct json_span bytes) {
    char temporary[PATH_MAX];
    memcpy(temporary, target->path, sizeof temporary);
    const int file = replace_name(temporary, TEMPORARY_NAME) ? mkostemp(temporary, O_CLOEXEC) : -1;
    if (file < 0) {
        return fail_step(target, "no file can be created in its folder: ");
    }
    const bool is_done = (file_write_at(file, bytes.data, bytes.size, 0) || fail_step(target, "")) &&
                         set_permissions(target, file) &&
                         ((fsync(file) == 0 && rename(temporary, target->path) == 0) || fail_step(target, ""));
    file_close(file);
    if (is_done) {
        (void)file_sync_parent(target->path); /* The file is replaced in any case, and the next start checks it. */
    } else {
        unlink(temporary);
    }
    return is_done;
}

enum target_file_result target_file_write(const char *path, struct json_span bytes,
                                          char out_error[TARGET_FILE_ERROR_SIZE]) {
    struct target target = {.error = out_error};
    out_error[0] = '\0';
    if (!find_target(path, &target)) {
        return TARGET_FILE_FAILED;
    }
    if (has_bytes(&target, bytes)) {
        return TARGET_FILE_EQUAL;
    }
    return replace_file(&target, bytes) ? TARGET_FILE_REPLACED : TARGET_FILE_FAILED;
}
