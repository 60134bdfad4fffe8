#include "storage/leveldb/internals/live_check.h"

#include "server/base/min_max.h"
#include "storage/file.h"
#include "storage/leveldb/internals/log_file.h"
#include "storage/leveldb/internals/manifest_choice.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

bool live_check_find_short_table(const struct database *database, int directory, char out_name[DATABASE_FILES_NAME_MAX]) {
    char *tables = leveldb_property_value(database->handle, "leveldb.sstables");
    char *rest = tables;
    bool is_short = false;
    while (rest != NULL && !is_short) {
        uint64_t number = 0;
        uint64_t bytes = 0;
        struct stat status;
        if (sscanf(strsep(&rest, "\n"), " %20" SCNu64 ":%20" SCNu64, &number, &bytes) == 2) {
            snprintf(out_name, DATABASE_FILES_NAME_MAX, "%06" PRIu64 ".ldb", number);
            is_short = fstatat(directory, out_name, &status, 0) == 0 && (uint64_t)status.st_size < bytes;
        }
    }
    leveldb_free(tables);
    return is_short;
}

/* Advances `scan` over the fragments of the block at `begin`. Returns false unless only zeros follow them, and they follow
 * the earlier ones without a gap: LevelDB writes at its own offset, so a write after a truncation leaves a hole. */
static bool scan_block(const uint8_t *block, size_t size, size_t begin, struct log_scan *scan) {
    struct log_file_fragment fragment;
    size_t offset = 0;
    while (log_file_next(block, size, &offset, &fragment) == LOG_FILE_FRAGMENT) {
        if (begin + fragment.offset >= scan->end + LOG_FILE_HEADER_BYTES) {
            return false;
        }
        if (begin + offset > scan->end) {
            scan->end = begin + offset;
            scan->is_in_record = fragment.type == LOG_FILE_FIRST || fragment.type == LOG_FILE_MIDDLE;
            scan->records += scan->is_in_record ? 0 : 1;
        }
    }
    return begin + offset >= scan->end && (offset >= size || log_file_are_zeros(block + offset, size - offset));
}

/* Begins with the last block of the previous scan, since a truncation anywhere before that destroys it, too. */
static enum storage_error scan_log(int log, struct log_scan *scan) {
    struct stat status;
    if (fstat(log, &status) != 0) {
        return STORAGE_FAILED;
    }
    const size_t size = (size_t)status.st_size;
    const size_t first_block = scan->end == 0 ? 0 : (scan->end - 1) / LOG_FILE_BLOCK_BYTES;
    for (size_t begin = first_block * LOG_FILE_BLOCK_BYTES; begin < size; begin += LOG_FILE_BLOCK_BYTES) {
        uint8_t block[LOG_FILE_BLOCK_BYTES];
        const size_t block_size = MIN(sizeof block, size - begin);
        if (!file_read_at(log, block, block_size, begin)) {
            return STORAGE_FAILED;
        }
        if (!scan_block(block, block_size, begin, scan)) {
            return STORAGE_DAMAGED;
        }
    }
    return size < scan->end || scan->is_in_record ? STORAGE_DAMAGED : STORAGE_OK;
}

/* An older .log needs no check, because LevelDB is replacing it with a table from memory. */
static enum storage_error check_newest_log(struct database *database, int directory,
                                           char out_name[DATABASE_FILES_NAME_MAX]) {
    const uint64_t number = database_files_newest_log(directory);
    struct log_scan scan = database->scan;
    uint64_t records_min = scan.records + database->unscanned_writes;
    if (number != scan.number) { /* Only the last write is known to be in the new .log. */
        scan = (struct log_scan){.number = number};
        records_min = MIN(database->unscanned_writes, 1);
    }
    snprintf(out_name, DATABASE_FILES_NAME_MAX, "%06" PRIu64 ".log", number);
    const int log = openat(directory, out_name, O_RDONLY | O_CLOEXEC);
    const enum storage_error error = log < 0 ? STORAGE_FAILED : scan_log(log, &scan);
    file_close(log);
    if (error != STORAGE_OK) {
        return error;
    }
    if (scan.records < records_min) {
        return STORAGE_DAMAGED;
    }
    database->scan = scan;
    database->unscanned_writes = 0;
    return STORAGE_OK;
}

enum storage_error live_check_run(struct database *database, const struct database_files *files,
                                  char out_name[DATABASE_FILES_NAME_MAX]) {
    if (live_check_find_short_table(database, files->descriptor, out_name)) {
        return STORAGE_DAMAGED;
    }
    enum storage_error error = manifest_find_missing(files, out_name);
    if (error != STORAGE_OK) {
        return error;
    }
    pthread_mutex_lock(&database->writing);
    const bool is_settled = !database->flushing && database->failure == NULL;
    error = is_settled ? check_newest_log(database, files->descriptor, out_name) : STORAGE_FAILED;
    pthread_mutex_unlock(&database->writing);
    return error;
}
