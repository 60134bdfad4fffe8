#include "storage/leveldb/internals/log_file.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "storage/bytes.h"
#include "storage/crc32c.h"
#include "storage/start_progress.h"

#include <string.h>

/* Where the block of `offset` ends, the end of the file included. */
static size_t end_of_block(size_t offset, size_t size) {
    return MIN(offset - offset % LOG_FILE_BLOCK_BYTES + LOG_FILE_BLOCK_BYTES, size);
}

static uint32_t masked(uint32_t crc) {
    return ((crc >> 15) | (crc << 17)) + UINT32_C(0xa282ead8);
}

/* Is there an intact fragment whose header is at `offset`? The header must lie inside its block. */
static bool read_fragment(const uint8_t *file, size_t size, size_t offset, struct log_file_fragment *out_fragment) {
    size_t end = end_of_block(offset, size);
    if (end - offset < LOG_FILE_HEADER_BYTES) {
        return false;
    }
    const uint8_t *header = file + offset;
    size_t length = (size_t)header[4] | (size_t)header[5] << 8;
    uint8_t type = header[6];
    if (type < LOG_FILE_FULL || type > LOG_FILE_LAST || length > end - offset - LOG_FILE_HEADER_BYTES) {
        return false;
    }
    if (bytes_get_u32_little(header) != masked(crc32c_extend(0, header + 6, 1 + length))) {
        return false;
    }
    *out_fragment = (struct log_file_fragment){
        .type = (enum log_file_type)type, .bytes = header + LOG_FILE_HEADER_BYTES, .size = length, .offset = offset};
    return true;
}

enum log_file_step log_file_next(const uint8_t *file, size_t size, size_t *offset, struct log_file_fragment *out_fragment) {
    size_t in_block = *offset % LOG_FILE_BLOCK_BYTES;
    if (LOG_FILE_BLOCK_BYTES - in_block < LOG_FILE_HEADER_BYTES) {
        *offset += LOG_FILE_BLOCK_BYTES - in_block;
    }
    if (*offset >= size) {
        return LOG_FILE_END;
    }
    if (!read_fragment(file, size, *offset, out_fragment)) {
        return LOG_FILE_BAD;
    }
    *offset += LOG_FILE_HEADER_BYTES + out_fragment->size;
    start_progress_advance(*offset);
    return LOG_FILE_FRAGMENT;
}

static bool begins(enum log_file_type type) {
    return type == LOG_FILE_FULL || type == LOG_FILE_FIRST;
}

/* Returns the end of the fragment at `offset` according to its header, or `offset` if LevelDB writes no such header. */
static size_t find_declared_end(const uint8_t *file, size_t size, size_t offset) {
    if (end_of_block(offset, size) - offset < LOG_FILE_HEADER_BYTES) {
        return offset;
    }
    size_t end = offset + LOG_FILE_HEADER_BYTES + ((size_t)file[offset + 4] | (size_t)file[offset + 5] << 8);
    size_t block_end = end_of_block(offset, SIZE_MAX);
    uint8_t type = file[offset + 6];
    bool ends_record = type == LOG_FILE_FULL || type == LOG_FILE_LAST;
    bool continues = type == LOG_FILE_FIRST || type == LOG_FILE_MIDDLE;
    return (ends_record && end <= block_end) || (continues && end == block_end) ? end : offset;
}

/* Returns true if the checksum in the header at `offset` is that of a fragment that ends at `end`. */
static bool matches_checksum(const uint8_t *file, size_t offset, size_t end) {
    return end >= offset + LOG_FILE_HEADER_BYTES &&
           bytes_get_u32_little(file + offset) == masked(crc32c_extend(0, file + offset + 6, end - offset - 6));
}

/* Returns true if a record begins in the same block after the bad fragment at `bad`. Its header may be wrong, so every
 * offset is tried. But a packed value can hold any bytes, even a record. So one inside of the declared fragment counts only
 * if the checksum shows that the fragment really ends there. */
static bool block_hides_record(const uint8_t *file, size_t size, size_t bad) {
    size_t declared_end = find_declared_end(file, size, bad);
    for (size_t offset = bad + 1; offset + LOG_FILE_HEADER_BYTES <= end_of_block(bad, size); offset++) {
        struct log_file_fragment fragment;
        if (begins(file[offset + 6]) && find_declared_end(file, size, offset) != offset &&
            read_fragment(file, size, offset, &fragment) &&
            (offset >= declared_end || matches_checksum(file, bad, offset))) {
            return true;
        }
    }
    return false;
}

/* Returns true if a record begins at or after the fragment at `offset`. Every block begins with a header. */
static bool record_begins_from(const uint8_t *file, size_t size, size_t offset) {
    struct log_file_fragment fragment;
    enum log_file_step step;
    while ((step = log_file_next(file, size, &offset, &fragment)) != LOG_FILE_END) {
        if (step == LOG_FILE_FRAGMENT ? begins(fragment.type) : block_hides_record(file, size, offset)) {
            return true;
        }
        offset = step == LOG_FILE_BAD ? end_of_block(offset, size) : offset;
    }
    return false;
}

bool log_file_are_zeros(const uint8_t *bytes, size_t size) {
    return size == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0);
}

struct log_file_verdict log_file_check(const uint8_t *file, size_t size) {
    struct log_file_verdict verdict = {.state = LOG_FILE_WHOLE};
    bool inside = false; /* Between FIRST and LAST. */
    size_t offset = 0;
    struct log_file_fragment fragment;
    start_progress_begin("checking a file of the log", size, 0, size);
    enum log_file_step step = log_file_next(file, size, &offset, &fragment);
    while (step == LOG_FILE_FRAGMENT && begins(fragment.type) != inside) {
        inside = fragment.type == LOG_FILE_FIRST || fragment.type == LOG_FILE_MIDDLE;
        if (!inside) {
            verdict.without_last = verdict.whole_bytes;
            verdict.whole_bytes = offset;
            verdict.records++;
        }
        step = log_file_next(file, size, &offset, &fragment);
    }
    if (step == LOG_FILE_END) {
        verdict.state = inside ? LOG_FILE_TORN : LOG_FILE_WHOLE;
        return verdict;
    }
    verdict.zeros =
        !inside && step == LOG_FILE_BAD && log_file_are_zeros(file + verdict.whole_bytes, size - verdict.whole_bytes);
    if (verdict.zeros) {
        verdict.state = LOG_FILE_TORN;
        return verdict;
    }
    /* A bad header at `offset`, or an intact fragment that does not belong here: one that begins a record proves by itself
     * that the one before it was complete once. */
    size_t bad = step == LOG_FILE_FRAGMENT ? fragment.offset : offset;
    verdict.state = record_begins_from(file, size, bad) ? LOG_FILE_DAMAGED : LOG_FILE_TORN;
    return verdict;
}

/* Where the next header is, after a fragment that ends at `end`. */
static size_t after_trailer(size_t end) {
    size_t left = LOG_FILE_BLOCK_BYTES - end % LOG_FILE_BLOCK_BYTES;
    return left < LOG_FILE_HEADER_BYTES ? end + left : end;
}

bool log_file_find_end(const uint8_t *file, size_t size, size_t *inout_end) {
    size_t end = *inout_end;
    size_t offset = after_trailer(end);
    size_t last = size; /* Its newest fragment; none yet. */
    while (size - MIN(offset, size) >= LOG_FILE_HEADER_BYTES && file[offset + 6] != 0) {
        last = offset;
        end = offset + LOG_FILE_HEADER_BYTES + ((size_t)file[offset + 4] | (size_t)file[offset + 5] << 8);
        offset = after_trailer(end);
    }
    struct log_file_fragment fragment;
    bool is_whole = last == size || (read_fragment(file, size, last, &fragment) &&
                                     (fragment.type == LOG_FILE_FULL || fragment.type == LOG_FILE_LAST));
    if (!is_whole || !log_file_are_zeros(file + end, size - end)) {
        return false;
    }
    *inout_end = end;
    return true;
}

uint8_t *log_file_append(uint8_t *file, size_t *inout_size, const uint8_t *record, size_t record_size) {
    size_t done = 0;
    for (bool is_first = true; is_first || done < record_size; is_first = false) {
        size_t offset = after_trailer(*inout_size);
        size_t length = MIN(record_size - done, end_of_block(offset, SIZE_MAX) - offset - LOG_FILE_HEADER_BYTES);
        bool is_last = done + length == record_size;
        file = memory_realloc(file, offset + LOG_FILE_HEADER_BYTES + length);
        memset(file + *inout_size, 0, offset - *inout_size);
        uint8_t *header = file + offset;
        header[4] = (uint8_t)length;
        header[5] = (uint8_t)(length >> 8);
        header[6] = is_first ? (is_last ? LOG_FILE_FULL : LOG_FILE_FIRST) : (is_last ? LOG_FILE_LAST : LOG_FILE_MIDDLE);
        memcpy(header + LOG_FILE_HEADER_BYTES, record + done, length);
        bytes_put_u32_little(header, masked(crc32c_extend(0, header + 6, 1 + length)));
        *inout_size = offset + LOG_FILE_HEADER_BYTES + length;
        done += length;
    }
    return file;
}
