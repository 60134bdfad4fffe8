#include "storage/inodes.h"

#include "server/base/text.h"
#include "storage/failure.h"
#include "storage/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PROBE_NAME ".raftd-inode"

/* ZFS and XFS derive their free inodes from their free space. With less than this, it is space that they lack. */
enum { SOME_SPACE_BYTES = 1 << 20 };

static uint64_t get_free_count(const struct statvfs *status) {
    const bool has_space = (uint64_t)status->f_bavail * status->f_frsize >= SOME_SPACE_BYTES;
    return status->f_files != 0 && has_space ? status->f_favail : UINT64_MAX; /* btrfs reports no inodes at all. */
}

static uint64_t read_free_count(int directory) {
    struct statvfs status;
    return fstatvfs(directory, &status) == 0 ? get_free_count(&status) : UINT64_MAX;
}

static bool create_empty_file(int directory, const char *name) {
    const int file = openat(directory, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    file_close(file);
    return file >= 0;
}

/* Some network file systems always report 0, so that counts only if the creation of a file fails. */
uint64_t inodes_count_free(int directory) {
    uint64_t count = read_free_count(directory);
    if (count > 0) {
        return count;
    }
    if (!create_empty_file(directory, PROBE_NAME)) {
        return failure_is_full(errno) ? 0 : UINT64_MAX;
    }
    (void)unlinkat(directory, PROBE_NAME, 0);
    count = read_free_count(directory);
    return count > 0 ? count : UINT64_MAX;
}

/* -- The reserve. Its files are created in ascending order, and removed in descending order. -- */

struct spare_name {
    char text[sizeof INODES_RESERVE_NAME "/4294967295"];
};

static struct spare_name format_spare_name(unsigned number) {
    struct spare_name name;
    snprintf(name.text, sizeof name.text, INODES_RESERVE_NAME "/%u", number);
    return name;
}

unsigned inodes_hold(int data_directory) {
    if (faccessat(data_directory, format_spare_name(INODES_RESERVE).text, F_OK, 0) == 0) {
        return INODES_RESERVE;
    }
    (void)mkdirat(data_directory, INODES_RESERVE_NAME, 0700);
    for (unsigned number = 1; number <= INODES_RESERVE; number++) {
        if (!create_empty_file(data_directory, format_spare_name(number).text)) {
            return number - 1;
        }
    }
    return INODES_RESERVE;
}

void inodes_release_all(int data_directory) {
    if (faccessat(data_directory, INODES_RESERVE_NAME, F_OK, 0) != 0) {
        return;
    }
    for (unsigned number = INODES_RESERVE; number > 0; number--) {
        (void)unlinkat(data_directory, format_spare_name(number).text, 0);
    }
}

bool inodes_release_one(int data_directory) {
    const int error = errno;
    if (!failure_is_full(error)) {
        return false;
    }
    bool has_released = false;
    for (unsigned number = INODES_RESERVE; number > INODES_SLACK && !has_released; number--) {
        has_released = unlinkat(data_directory, format_spare_name(number).text, 0) == 0;
    }
    errno = error;
    return has_released;
}

/* -- Messages -- */

/* Measures the nearest directory that exists. */
static uint64_t read_free_count_at(const char *path) {
    char copy[PATH_MAX];
    struct statvfs status;
    snprintf(copy, sizeof copy, "%s", path);
    for (char *part = copy; statvfs(part, &status) != 0; part = dirname(part)) {
        if (part[strspn(part, "./")] == '\0') { /* It has no parent. */
            return UINT64_MAX;
        }
    }
    return get_free_count(&status);
}

void inodes_explain(struct storage_message *message, const char *path) {
    if (message == NULL || path == NULL || !failure_lacks_room(message) || strstr(message->text, INODES_CAUSE) != NULL) {
        return;
    }
    if (read_free_count_at(path) < INODES_KEPT) { /* The failure may have freed some. */
        text_append(message->text, sizeof message->text, "; " INODES_CAUSE);
    }
}
