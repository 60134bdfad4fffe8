#include "storage/leveldb/internals/zeros_ahead.h"

#include "server/base/min_max.h"
#include "storage/file.h"
#include "storage/leveldb/internals/database_files.h"
#include "storage/leveldb/internals/log_file.h"

#include "server/base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

enum {
    PAGE_BYTES = 4096,
    WRITES_COUNTED = 16,      /* Number of writes in the moving average of their size. */
    MEMORY_BLOCK_BYTES = 4096 /* The unit in which LevelDB allocates and counts memory. */
};

void zeros_ahead_open(struct zeros_ahead *zeros, const char *directory) {
    *zeros = (struct zeros_ahead){.directory = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC), .log = -1};
}

static void close_log(struct zeros_ahead *zeros) {
    file_close(zeros->log);
    *zeros = (struct zeros_ahead){.directory = zeros->directory, .log = -1, .write_bytes = zeros->write_bytes};
}

void zeros_ahead_close(struct zeros_ahead *zeros) {
    close_log(zeros);
    file_close(zeros->directory);
    zeros->directory = -1;
}

/* Returns false on btrfs and ZFS: they are copy-on-write, so preallocated zeros do not help. */
static bool is_overwritten_in_place(int file) {
    enum { ZFS_MAGIC = 0x2fc12fc1 };
    struct statfs status;
    return fstatfs(file, &status) == 0 && status.f_type != BTRFS_SUPER_MAGIC && status.f_type != ZFS_MAGIC;
}

static void open_log(struct zeros_ahead *zeros) {
    char name[32];
    uint64_t number = zeros->directory < 0 ? 0 : database_files_newest_log(zeros->directory);
    if (number != 0) {
        snprintf(name, sizeof name, "%06" PRIu64 ".log", number);
        zeros->log = openat(zeros->directory, name, O_RDWR | O_CLOEXEC);
    }
    if (zeros->log >= 0 && !is_overwritten_in_place(zeros->log)) {
        zeros->fits_bytes = UINT64_MAX;
    }
}

/* Advances zeros->end to the end of the log's last record. The bytes were just written, so they are in the page cache. Uses
 * read instead of mmap, because 9p without a cache cannot map a file that is open for writing. */
static bool find_end(struct zeros_ahead *zeros, size_t *out_size) {
    struct stat status;
    if (fstat(zeros->log, &status) != 0) {
        return false;
    }
    *out_size = (size_t)status.st_size;
    size_t begin = zeros->end - zeros->end % LOG_FILE_BLOCK_BYTES;
    if (*out_size < zeros->end) {
        errno = EBADMSG;
        return false;
    }
    size_t size = *out_size - begin;
    size_t end = zeros->end - begin;
    uint8_t *bytes = memory_alloc(size);
    bool ok = file_read_at(zeros->log, bytes, size, begin);
    if (ok && !log_file_find_end(bytes, size, &end)) {
        ok = false;
        errno = EBADMSG;
    }
    int error = errno;
    free(bytes);
    errno = error;
    zeros->end = begin + end;
    return ok;
}

/* Writes page by page: Linux caches one large write as a unit, and would count all of it as written at every sync. */
static bool write_zeros(int log, size_t from, size_t end) {
    static const char zeros[PAGE_BYTES];
    bool ok = true;
    while (ok && from < end) {
        size_t next = from - from % PAGE_BYTES + PAGE_BYTES;
        next = MIN(next, end);
        ok = pwrite(log, zeros, next - from, (off_t)from) == (ssize_t)(next - from);
        from = next;
    }
    return ok;
}

void zeros_ahead_extend(struct zeros_ahead *zeros, uint64_t used_bytes) {
    /* `used_bytes` drops when LevelDB has written an earlier buffer to a table. */
    uint64_t grown = used_bytes > zeros->used_bytes ? used_bytes - zeros->used_bytes : 0;
    size_t size = 0;
    zeros->used_bytes = used_bytes;
    zeros->write_bytes += grown / WRITES_COUNTED;
    zeros->write_bytes -= zeros->write_bytes / WRITES_COUNTED;
    if (zeros->write_bytes > ZEROS_AHEAD_WRITE_BYTES || used_bytes + grown <= zeros->fits_bytes) {
        return;
    }
    if (zeros->log < 0) {
        open_log(zeros);
    }
    if (zeros->log < 0 || zeros->fits_bytes == UINT64_MAX) {
        return;
    }
    bool ok = find_end(zeros, &size);
    if (ok && size - zeros->end < ZEROS_AHEAD_LEFT_BYTES) {
        /* Append only; never overwrite existing bytes. */
        ok = write_zeros(zeros->log, size, size + ZEROS_AHEAD_BYTES);
        size += ZEROS_AHEAD_BYTES;
    }
    /* After a failure, as on a full disk, preallocate nothing more in this log. */
    zeros->fits_bytes = ok ? used_bytes + (size - zeros->end) - MEMORY_BLOCK_BYTES : UINT64_MAX;
}

bool zeros_ahead_cut(struct zeros_ahead *zeros) {
    size_t size = 0;
    if (zeros->log < 0) {
        return true;
    }
    bool ok = true;
    if (!find_end(zeros, &size)) {
        ok = errno == EBADMSG;
    } else if (zeros->end != size) {
        ok = ftruncate(zeros->log, (off_t)zeros->end) == 0 && fdatasync(zeros->log) == 0;
    }
    int error = errno;
    close_log(zeros);
    errno = error;
    return ok;
}
