#include "storage/leveldb/internals/manifest.h"

#include "storage/leveldb/internals/log_file.h"
#include "storage/record.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

/* LevelDB's names for the changes in a record, from its table of tags. */
enum tag {
    COMPARATOR = 1,
    LOG_NUMBER = 2,
    NEXT_FILE_NUMBER = 3,
    LAST_SEQUENCE = 4,
    COMPACT_POINTER = 5,
    DELETED_FILE = 6,
    NEW_FILE = 7,
    PREVIOUS_LOG_NUMBER = 9
};

enum {
    KEY_TRAILER_BYTES = 8, /* LevelDB's sequence number and type, after each key. */
    NUMBER_BYTES_MAX = 10
};

struct cursor {
    const uint8_t *at;
    const uint8_t *end;
};

/* A number of 7 bits a byte, the lowest first. */
static bool take_number(struct cursor *cursor, uint64_t *out_number) {
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64 && cursor->at < cursor->end; shift += 7) {
        uint8_t byte = *cursor->at++;
        number |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0) {
            *out_number = number;
            return true;
        }
    }
    return false;
}

static bool skip_number(struct cursor *cursor) {
    uint64_t number;
    return take_number(cursor, &number);
}

/* A size, then so many bytes. */
static bool skip_text(struct cursor *cursor) {
    uint64_t size = 0;
    if (!take_number(cursor, &size) || size > (uint64_t)(cursor->end - cursor->at)) {
        return false;
    }
    cursor->at += size;
    return true;
}

/* Reads a table's smallest or largest key. `*out_index` is 0 unless it is a sequential entry's. */
static bool take_key(struct cursor *cursor, raft_index *out_index) {
    struct cursor key = *cursor;
    if (!skip_number(&key) || !skip_text(cursor)) {
        return false;
    }
    size_t size = (size_t)(cursor->at - key.at);
    size = size > KEY_TRAILER_BYTES ? size - KEY_TRAILER_BYTES : 0;
    const char *bytes = (const char *)key.at;
    if (record_key_kind(bytes, size, out_index) != RECORD_ENTRY || !record_key_is_sequential(bytes, size)) {
        *out_index = 0;
    }
    return true;
}

/* Reads a new table: its level, number and size, and its smallest and largest key. */
static bool take_table(struct cursor *cursor, struct manifest *manifest) {
    struct manifest_table table = {.number = 0};
    raft_index first_entry = 0;
    if (!take_number(cursor, &table.level) || !take_number(cursor, &table.number) || !skip_number(cursor) ||
        !take_key(cursor, &first_entry) || !take_key(cursor, &table.last_entry)) {
        return false;
    }
    table.last_entry = first_entry != 0 ? table.last_entry : 0;
    manifest->tables =
        memory_grow(manifest->tables, &manifest->table_capacity, manifest->table_count + 1, sizeof *manifest->tables);
    manifest->tables[manifest->table_count++] = table;
    return true;
}

static void remove_table(struct manifest *manifest, uint64_t number) {
    for (size_t i = 0; i < manifest->table_count; i++) {
        if (manifest->tables[i].number == number) {
            manifest->tables[i] = manifest->tables[--manifest->table_count];
            return;
        }
    }
}

static bool take_change(struct cursor *cursor, struct manifest *manifest) {
    uint64_t tag = 0;
    uint64_t number = 0;
    if (!take_number(cursor, &tag)) {
        return false;
    }
    switch (tag) {
    case COMPARATOR:
        return skip_text(cursor);
    case LOG_NUMBER:
        return take_number(cursor, &manifest->log);
    case PREVIOUS_LOG_NUMBER:
        return take_number(cursor, &manifest->previous_log);
    case NEXT_FILE_NUMBER:
    case LAST_SEQUENCE:
        return skip_number(cursor);
    case COMPACT_POINTER: /* Level, key. */
        return skip_number(cursor) && skip_text(cursor);
    case DELETED_FILE: /* Level, number. */
        if (!skip_number(cursor) || !take_number(cursor, &number)) {
            return false;
        }
        remove_table(manifest, number);
        return true;
    case NEW_FILE:
        return take_table(cursor, manifest);
    default:
        return false;
    }
}

static bool take_record(const uint8_t *bytes, size_t size, struct manifest *manifest) {
    struct cursor cursor = {.at = bytes, .end = bytes + size};
    while (cursor.at < cursor.end) {
        if (!take_change(&cursor, manifest)) {
            return false;
        }
    }
    return true;
}

bool manifest_parse(const uint8_t *file, size_t size, struct manifest *out_manifest) {
    struct manifest manifest = {.log = 0};
    uint8_t *record = memory_alloc(size); /* No record is longer than the file. */
    size_t record_size = 0;
    size_t offset = 0;
    bool ok = true;
    struct log_file_fragment fragment;
    while (ok && log_file_next(file, size, &offset, &fragment) == LOG_FILE_FRAGMENT) {
        if (fragment.type == LOG_FILE_FULL || fragment.type == LOG_FILE_FIRST) {
            record_size = 0;
        }
        memcpy(record + record_size, fragment.bytes, fragment.size);
        record_size += fragment.size;
        if (fragment.type == LOG_FILE_FULL || fragment.type == LOG_FILE_LAST) {
            ok = take_record(record, record_size, &manifest);
        }
    }
    free(record);
    if (ok) {
        *out_manifest = manifest;
    } else {
        manifest_free(&manifest);
    }
    return ok;
}

void manifest_free(struct manifest *manifest) {
    free(manifest->tables);
    *manifest = (struct manifest){.log = 0};
}

static uint8_t *put_number(uint8_t *at, uint64_t number) {
    for (; number >= 0x80; number >>= 7) {
        *at++ = (uint8_t)(number | 0x80);
    }
    *at = (uint8_t)number;
    return at + 1;
}

uint8_t *manifest_encode_deletions(const struct manifest_table *tables, size_t count, size_t *out_size) {
    uint8_t *record = memory_alloc(count * 3 * NUMBER_BYTES_MAX);
    uint8_t *at = record;
    for (size_t i = 0; i < count; i++) {
        at = put_number(at, DELETED_FILE);
        at = put_number(at, tables[i].level);
        at = put_number(at, tables[i].number);
    }
    *out_size = (size_t)(at - record);
    return record;
}
