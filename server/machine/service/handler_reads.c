#include "server/machine/service/handler_reads.h"

#include "server/base/memory.h"

#include <stdlib.h>

enum { PAGE_BYTES = 1024 * 1024, SCANNED_VALUE_BYTES_MAX = 4096 };

static void begin_page(const struct draft *draft, const char *list, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "do", "continue");
    json_write_member_uint64(writer, "count", draft->count);
    json_write_member_array_begin(writer, list);
}

/* Writes the value's JSON as a string, or null if `pair` is NULL. */
static void write_text(const struct pair *pair, struct json_writer *writer) {
    if (pair != NULL) {
        json_write_string(writer, pair_value(pair).data, pair->value_size);
    } else {
        json_write_null(writer);
    }
}

bool handler_reads_get(const struct draft *draft, struct json_span keys, struct json_writer *writer) {
    if (json_type(keys) != JSON_ARRAY) {
        return false;
    }
    begin_page(draft, "values", writer);
    struct json_span literal;
    for (struct json_cursor cursor = json_open(keys); writer->size < PAGE_BYTES && json_next_element(&cursor, &literal);) {
        struct operation_text key;
        const bool is_key = effects_decode_key(literal, &key);
        write_text(is_key ? draft_get(draft, (struct json_span){key.bytes, key.size}) : NULL, writer);
    }
    json_write_array_end(writer);
    json_write_object_end(writer);
    return true;
}

static void write_range(const struct draft *draft, struct json_span prefix, struct json_span start, uint64_t limit,
                        struct json_writer *writer) {
    struct draft_cursor cursor;
    draft_seek(draft, prefix, start, &cursor);
    begin_page(draft, "entries", writer);
    const struct pair *pair = draft_next(&cursor);
    for (uint64_t i = 0; i < limit && writer->size < PAGE_BYTES && pair != NULL; i++) {
        json_write_array_begin(writer);
        json_write_string(writer, pair->bytes, pair->key_size);
        write_text(pair->value_size <= SCANNED_VALUE_BYTES_MAX ? pair : NULL, writer);
        json_write_array_end(writer);
        pair = draft_next(&cursor);
    }
    json_write_array_end(writer);
    json_write_member_bool(writer, "more", pair != NULL);
    json_write_object_end(writer);
}

bool handler_reads_scan(const struct draft *draft, struct json_span range, struct json_writer *writer) {
    struct json_span prefix;
    struct json_span start;
    uint64_t limit;
    if (!json_member(range, "prefix", &prefix) || json_type(prefix) != JSON_STRING ||
        !json_member(range, "start", &start) || json_type(start) != JSON_STRING ||
        !json_member_uint64(range, "limit", UINT64_MAX, &limit)) {
        return false;
    }
    char *bytes = memory_alloc(prefix.size + start.size); /* Both may be longer than any key. */
    prefix = (struct json_span){bytes, json_string_decode(prefix, bytes)};
    start = (struct json_span){bytes + prefix.size, json_string_decode(start, bytes + prefix.size)};
    write_range(draft, prefix, start, limit, writer);
    free(bytes);
    return true;
}
