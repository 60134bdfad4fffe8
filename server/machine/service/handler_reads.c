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

static void write_range(const struct draft *draft, struct draft_cursor *cursor, uint64_t limit,
                        struct json_writer *writer) {
    begin_page(draft, "entries", writer);
    const struct pair *pair = draft_next(cursor);
    for (uint64_t i = 0; i < limit && writer->size < PAGE_BYTES && pair != NULL; i++) {
        json_write_array_begin(writer);
        json_write_string(writer, pair->bytes, pair->key_size);
        write_text(pair->value_size <= SCANNED_VALUE_BYTES_MAX ? pair : NULL, writer);
        json_write_array_end(writer);
        pair = draft_next(cursor);
    }
    json_write_array_end(writer);
    json_write_member_bool(writer, "more", pair != NULL);
    json_write_object_end(writer);
}

/* Finds "start" or "before". Returns false unless the range has exactly one of them, and that is valid. */
static bool find_bound(struct json_span range, struct json_span *out_bound, bool *out_is_descending) {
    struct json_span start;
    const bool has_start = json_member(range, "start", &start);
    *out_is_descending = json_member(range, "before", out_bound);
    if (has_start == *out_is_descending) {
        return false;
    }
    if (has_start) {
        *out_bound = start;
    }
    return json_type(*out_bound) == JSON_STRING || (*out_is_descending && json_type(*out_bound) == JSON_NULL);
}

/* Decodes a string into `bytes`. Returns a span without data for null. */
static struct json_span decode_string(struct json_span literal, char *bytes) {
    return json_type(literal) == JSON_NULL ? (struct json_span){0}
                                           : (struct json_span){bytes, json_string_decode(literal, bytes)};
}

bool handler_reads_scan(const struct draft *draft, struct json_span range, struct json_writer *writer) {
    struct json_span prefix;
    struct json_span bound;
    bool is_descending;
    uint64_t limit;
    if (!json_member(range, "prefix", &prefix) || json_type(prefix) != JSON_STRING ||
        !find_bound(range, &bound, &is_descending) || !json_member_uint64(range, "limit", UINT64_MAX, &limit)) {
        return false;
    }
    char *bytes = memory_alloc(prefix.size + bound.size); /* Both may be longer than any key. */
    prefix = decode_string(prefix, bytes);
    bound = decode_string(bound, bytes + prefix.size);
    struct draft_cursor cursor;
    if (is_descending) {
        draft_seek_before(draft, prefix, bound, &cursor);
    } else {
        draft_seek(draft, prefix, bound, &cursor);
    }
    write_range(draft, &cursor, limit, writer);
    free(bytes);
    return true;
}
