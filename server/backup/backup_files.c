#include "server/backup/backup_files.h"

#include "server/base/error_text.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "storage/file.h"
#include "storage/inodes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    CLUSTER_DIGITS = 8,
    INDEX_DIGITS = 16,
    TIME_SIZE = 17 /* 20260131T120000Z and NUL */,
    NAME_SIZE = 128,
    BLOCK_SIZE = 65536,
    LEFT_AFTER_S = 3600 /* Without a write to it, a file that another node began is what that node left when it died. */
};

static int open_directory(const char *path, struct storage_message *out_message) {
    int descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    char why[ERROR_TEXT_SIZE];
    if (descriptor < 0) {
        fail(out_message, "cannot open %.300s: %s", path, error_text(errno, why));
    }
    return descriptor;
}

bool backup_files_prepare(const char *directory, struct storage_message *out_message) {
    static const char trial[] = ".raftd-trial";
    char why[ERROR_TEXT_SIZE];
    bool made = mkdir(directory, 0700) == 0;
    if ((!made && errno != EEXIST) || (made && !file_sync_parent(directory))) {
        return fail(out_message, "cannot make %.300s: %s", directory, error_text(errno, why));
    }
    int descriptor = open_directory(directory, out_message);
    if (descriptor < 0) {
        return false;
    }
    int file = openat(descriptor, trial, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    int error = errno;
    if (file >= 0) {
        close(file);
        unlinkat(descriptor, trial, 0);
    }
    close(descriptor);
    return file >= 0 || fail(out_message, "cannot write in %.300s: %s", directory, error_text(error, why));
}

bool backup_files_probe(const char *directory, struct storage_message *out_message) {
    char why[ERROR_TEXT_SIZE];
    struct stat status;
    if (lstat(directory, &status) != 0) {
        return file_can_write(directory) || fail(out_message, "cannot make %.300s: %s", directory, error_text(errno, why));
    }
    const int descriptor = open_directory(directory, out_message);
    if (descriptor < 0) {
        return false;
    }
    close(descriptor);
    return file_can_write_in(directory) ||
           fail(out_message, "cannot write in %.300s: %s", directory, error_text(errno, why));
}

/* -- Names -- */

static void make_name(const struct backup_files *files, raft_index index, char out_name[NAME_SIZE]) {
    char at[TIME_SIZE];
    time_t now = time(NULL);
    struct tm parts;
    gmtime_r(&now, &parts);
    strftime(at, sizeof at, "%Y%m%dT%H%M%SZ", &parts);
    snprintf(out_name, NAME_SIZE, "raftd-%.*s-%0*" PRIu64 "-%s.snapshot", CLUSTER_DIGITS, files->cluster_id, INDEX_DIGITS,
             index, at);
}

/* The index of a backup of this cluster; 0: it is none. */
static raft_index read_name(const struct backup_files *files, const char *name) {
    char head[32];
    int head_size = snprintf(head, sizeof head, "raftd-%.*s-", CLUSTER_DIGITS, files->cluster_id);
    const char *digits = name + head_size;
    if (strncmp(name, head, (size_t)head_size) != 0 || strspn(digits, "0123456789") != INDEX_DIGITS ||
        digits[INDEX_DIGITS] != '-') {
        return 0;
    }
    const char *end = strrchr(name, '.');
    return end == NULL || strcmp(end, ".snapshot") != 0 ? 0 : strtoull(digits, NULL, 10);
}

struct found {
    raft_index index;
    char name[NAME_SIZE];
};

struct listing {
    struct found *list; /* Owned; the newest first. */
    size_t count;
    size_t capacity;
};

static int by_index_downward(const void *left, const void *right) {
    const struct found *a = left;
    const struct found *b = right;
    return a->index < b->index ? 1 : a->index > b->index ? -1 : strcmp(b->name, a->name);
}

static bool list_backups(const struct backup_files *files, struct listing *out_listing,
                         struct storage_message *out_message) {
    *out_listing = (struct listing){0};
    DIR *directory = opendir(files->directory);
    if (directory == NULL) {
        return fail(out_message, "cannot open %.300s: %s", files->directory, strerror(errno));
    }
    const struct dirent *entry;
    while ((errno = 0, entry = readdir(directory)) != NULL) {
        raft_index index = strlen(entry->d_name) < NAME_SIZE ? read_name(files, entry->d_name) : 0;
        if (index == 0) {
            continue;
        }
        out_listing->list =
            memory_grow(out_listing->list, &out_listing->capacity, out_listing->count + 1, sizeof *out_listing->list);
        struct found *found = &out_listing->list[out_listing->count++];
        found->index = index;
        memcpy(found->name, entry->d_name, strlen(entry->d_name) + 1);
    }
    int error = errno;
    closedir(directory);
    if (error != 0) {
        free(out_listing->list);
        return fail(out_message, "cannot read %.300s: %s", files->directory, strerror(error));
    }
    if (out_listing->count > 0) {
        qsort(out_listing->list, out_listing->count, sizeof *out_listing->list, by_index_downward);
    }
    return true;
}

bool backup_files_newest(const struct backup_files *files, raft_index *out_index, uint64_t *out_age_ms,
                         struct storage_message *out_message) {
    struct listing listing;
    if (!list_backups(files, &listing, out_message)) {
        return false;
    }
    *out_index = *out_age_ms = 0;
    if (listing.count > 0) {
        char path[4096];
        struct stat status;
        snprintf(path, sizeof path, "%s/%s", files->directory, listing.list[0].name);
        time_t now = time(NULL);
        *out_index = listing.list[0].index;
        if (stat(path, &status) == 0 && status.st_mtime < now) {
            *out_age_ms = (uint64_t)(now - status.st_mtime) * 1000;
        }
    }
    free(listing.list);
    return true;
}

/* -- Adding one -- */

static bool copy(struct snapshot_file *file, uint64_t length, int descriptor) {
    char *block = memory_alloc(BLOCK_SIZE);
    bool copied = true;
    for (uint64_t at = 0; copied && at < length;) {
        size_t size = length - at < BLOCK_SIZE ? (size_t)(length - at) : BLOCK_SIZE;
        errno = EIO; /* Of a read that ends early. */
        copied = snapshot_file_raw(file, at, block, size) && file_write_at(descriptor, block, size, at);
        at += size;
    }
    int error = errno;
    free(block);
    errno = error;
    return copied && fsync(descriptor) == 0;
}

/* Whole, synced, named; and the name synced. Until then the name has this thread's number in it: one that hangs in the
 * directory may be left behind by its node (server/backup/backups.c), and when it goes on, it must not meet with the
 * file of the next one. */
static bool put(const struct backup_files *files, int directory, struct snapshot_file *file,
                const struct storage_snapshot *snapshot, struct storage_message *out_message) {
    char writing[NAME_SIZE];
    char name[NAME_SIZE];
    snprintf(writing, sizeof writing, ".raftd-%.*s-%" PRIu64 "-%d.writing", CLUSTER_DIGITS, files->cluster_id,
             files->node_id, gettid());
    make_name(files, snapshot->id.index, name);
    int descriptor = openat(directory, writing, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool done = descriptor >= 0 && copy(file, snapshot->length, descriptor);
    int error = errno;
    if (descriptor >= 0 && close(descriptor) != 0 && done) {
        done = false;
        error = errno;
    }
    if (done && (renameat(directory, writing, directory, name) != 0 || fsync(directory) != 0)) {
        done = false;
        error = errno;
    }
    if (!done) {
        unlinkat(directory, writing, 0); /* The likeliest reason is a full disk. */
        fail(out_message, "cannot write %.200s/%s: %s", files->directory, name, strerror(error));
        inodes_explain(out_message, files->directory);
    }
    return done;
}

static bool is_old(int directory, const char *name) {
    struct stat about;
    return fstatat(directory, name, &about, AT_SYMLINK_NOFOLLOW) == 0 && time(NULL) - about.st_mtime > LEFT_AFTER_S;
}

/* What was being written when a node died, or left it behind. This node's is of no use any more; another one's may still be
 * written. */
static void remove_left(const struct backup_files *files, int directory) {
    char head[32];
    char own[64];
    int head_size = snprintf(head, sizeof head, ".raftd-%.*s-", CLUSTER_DIGITS, files->cluster_id);
    int own_size = snprintf(own, sizeof own, "%s%" PRIu64 "-", head, files->node_id);
    DIR *stream = opendir(files->directory);
    const struct dirent *entry;
    while (stream != NULL && (entry = readdir(stream)) != NULL) {
        const char *name = entry->d_name;
        bool is_unfinished = strncmp(name, head, (size_t)head_size) == 0 && strcmp(strrchr(name, '.'), ".writing") == 0;
        if (is_unfinished && (strncmp(name, own, (size_t)own_size) == 0 || is_old(directory, name))) {
            unlinkat(directory, name, 0);
        }
    }
    if (stream != NULL) {
        closedir(stream);
    }
}

/* A file that cannot be removed stays until the next time. */
static void thin_out(const struct backup_files *files, int directory) {
    struct listing listing;
    struct storage_message message;
    if (!list_backups(files, &listing, &message)) {
        return;
    }
    for (uint64_t i = files->keep; i < listing.count; i++) {
        unlinkat(directory, listing.list[i].name, 0);
    }
    free(listing.list);
}

bool backup_files_add(const struct backup_files *files, struct snapshot_file *file, const struct storage_snapshot *snapshot,
                      bool *out_written, struct storage_message *out_message) {
    raft_index newest;
    uint64_t age_ms;
    *out_written = false;
    if (!backup_files_newest(files, &newest, &age_ms, out_message)) {
        return false;
    }
    if (newest >= snapshot->id.index) {
        return true;
    }
    int directory = open_directory(files->directory, out_message);
    if (directory < 0) {
        return false;
    }
    remove_left(files, directory);
    *out_written = put(files, directory, file, snapshot, out_message);
    if (*out_written) {
        thin_out(files, directory);
    }
    close(directory);
    return *out_written;
}
