#include "storage/snapshot/sqlite_file.h"

#include "storage/file.h"

#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static const char magic[] = "SQLite format 3";

/* See https://sqlite.org/fileformat.html. Its numbers are big-endian, and its pages count from 1. */
static constexpr size_t PAGE_BYTES_MAX = 65536; /* The header has 1 for this size. */
static constexpr size_t PAGE_BYTES_AT = 16;
static constexpr size_t FIRST_TRUNK_AT = 32;

/* A free page that lists further free pages. */
struct trunk {
    uint32_t next; /* 0: none. */
    uint32_t leaf_count;
    uint32_t leaves[(PAGE_BYTES_MAX / sizeof(uint32_t)) - 2];
};

/* Fills `out` with the first bytes of a regular file. Returns false if it is empty or missing. Leaves `out` as it is if the
 * file cannot be read. */
static bool read_start(const char *path, char *out, size_t size) {
    struct stat status;
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size == 0) {
        return false;
    }
    FILE *file = fopen(path, "re");
    if (file != NULL) {
        (void)!fread(out, 1, size, file);
        (void)fclose(file);
    }
    return true;
}

bool sqlite_file_is_database(const char *path) {
    char start[sizeof magic] = "";
    return read_start(path, start, sizeof start) && memcmp(start, magic, sizeof magic) == 0;
}

const char *sqlite_file_find_journal(const char *path) {
    static const char *const suffixes[] = {"-wal", "-journal"};
    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        char journal[PATH_MAX + sizeof "-journal"];
        char first = 1; /* SQLite zeroes the header of a journal that it keeps for reuse. An unreadable one counts. */
        (void)snprintf(journal, sizeof journal, "%s%s", path, suffixes[i]);
        if (read_start(journal, &first, 1) && first != 0) {
            return suffixes[i];
        }
    }
    return NULL;
}

static bool clear_page(int descriptor, size_t page_bytes, uint32_t page, size_t kept_bytes) {
    static const char zeros[PAGE_BYTES_MAX];
    return file_write_at(descriptor, zeros, page_bytes - kept_bytes, ((page - 1) * page_bytes) + kept_bytes);
}

static bool is_page(uint32_t page, size_t page_count) {
    return page > 1 && page <= page_count;
}

static bool report_damage(void) {
    errno = EBADMSG;
    return false;
}

bool sqlite_file_clear_free_pages(int descriptor) {
    struct stat status;
    struct trunk trunk;
    uint16_t size;
    if (fstat(descriptor, &status) != 0 || !file_read_at(descriptor, &size, sizeof size, PAGE_BYTES_AT) ||
        !file_read_at(descriptor, &trunk.next, sizeof trunk.next, FIRST_TRUNK_AT)) {
        return false;
    }
    const size_t page_bytes = be16toh(size) > 1 ? be16toh(size) : PAGE_BYTES_MAX;
    const size_t page_count = (size_t)status.st_size / page_bytes;
    for (size_t trunk_count = 0; trunk.next != 0; trunk_count++) {
        const uint32_t page = be32toh(trunk.next);
        if (!is_page(page, page_count) || trunk_count == page_count) {
            return report_damage();
        }
        if (!file_read_at(descriptor, &trunk, page_bytes, (page - 1) * page_bytes)) {
            return false;
        }
        const size_t leaf_count = be32toh(trunk.leaf_count);
        const size_t used_bytes = offsetof(struct trunk, leaves) + (leaf_count * sizeof trunk.leaves[0]);
        if (used_bytes > page_bytes) {
            return report_damage();
        }
        for (size_t i = 0; i < leaf_count; i++) {
            const uint32_t leaf = be32toh(trunk.leaves[i]);
            if (!is_page(leaf, page_count)) {
                return report_damage();
            }
            if (!clear_page(descriptor, page_bytes, leaf, 0)) {
                return false;
            }
        }
        if (!clear_page(descriptor, page_bytes, page, used_bytes)) {
            return false;
        }
    }
    return true;
}
