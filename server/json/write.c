/* The writer: what an answer is put together from. */
#include "server/json/json.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/memory.h"
#include "server/json/word.h"
#include "server/json/write.h"

enum {
    DECIMALS_MAX = 17,          /* More say nothing about a double. */
    DOUBLE_SIZE_MAX = 309 + 32, /* Digits before the point of the largest double; sign, point, decimals, NUL. */
    TAKEN_SPARE_MAX = 8192,
    FIRST_CAPACITY = 256,    /* Most answers fit. */
    LARGE_CAPACITY = 1 << 20 /* From here on half as much is spare: malloc keeps no more than 32 MiB at hand. */
};

__attribute__((noinline)) void json_writer_grow(struct json_writer *writer, size_t needed) {
    size_t capacity = needed + (needed < LARGE_CAPACITY ? needed : needed / 2);
    writer->capacity = capacity > FIRST_CAPACITY ? capacity : FIRST_CAPACITY;
    writer->data = writer->data == NULL ? memory_alloc(writer->capacity) : memory_realloc(writer->data, writer->capacity);
}

void json_writer_reserve(struct json_writer *writer, size_t size) {
    (void)json_write_room(writer, size);
}

void json_write_bytes(struct json_writer *writer, const char *bytes, size_t size) {
    if (size == 0)
        return;
    char *at = json_write_room(writer, size);
    writer->size += size;
    memcpy(at, bytes, size);
}

static void write_begin(struct json_writer *writer, char opener) {
    json_write_comma(writer);
    json_write_byte(writer, opener);
    writer->depth++;
    writer->need_comma = false;
}

static void write_end(struct json_writer *writer, char closer) {
    assert(writer->depth > 0);
    json_write_byte(writer, closer);
    writer->depth--;
    writer->need_comma = writer->depth > 0;
}

void json_write_object_begin(struct json_writer *writer) {
    write_begin(writer, '{');
}

void json_write_object_end(struct json_writer *writer) {
    write_end(writer, '}');
}

void json_write_array_begin(struct json_writer *writer) {
    write_begin(writer, '[');
}

void json_write_array_end(struct json_writer *writer) {
    write_end(writer, ']');
}

void json_write_name(struct json_writer *writer, const char *name) {
    assert(writer->depth > 0);
    size_t size = strlen(name);
#ifdef __SANITIZE_ADDRESS__ /* Names never come from clients, and the check costs more than the rest. */
    assert(json_skip_plain(name, name + size) == name + size);
#endif
    char *at = json_write_room(writer, size + strlen(",\"\":"));
    if (writer->need_comma)
        *at++ = ',';
    writer->need_comma = false;
    writer->size = (size_t)(at - writer->data) + size + strlen("\"\":");
    at[0] = at[size + 1] = '"';
    at[size + 2] = ':';
    memcpy(at + 1, name, size);
}

void json_write_uint64(struct json_writer *writer, uint64_t number) {
    size_t size = 1;
    for (uint64_t power = 1; power <= number / 10; power *= 10)
        size++;
    json_write_comma(writer);
    char *digits = json_write_room(writer, size);
    for (writer->size += size; size > 0; number /= 10)
        digits[--size] = (char)('0' + number % 10);
}

void json_write_double(struct json_writer *writer, double number, int decimals) {
    assert(decimals >= 0 && decimals <= DECIMALS_MAX);
    if (!isfinite(number)) {
        json_write_null(writer);
        return;
    }
    /* The point is a point: see plain_locale.h. */
    char text[DOUBLE_SIZE_MAX];
    int size = snprintf(text, sizeof text, "%.*f", decimals, number);
    assert(size > 0 && size < (int)sizeof text);
    json_write_comma(writer);
    json_write_bytes(writer, text, (size_t)size);
}

void json_write_bool(struct json_writer *writer, bool truth) {
    json_write_comma(writer);
    if (truth)
        json_write_bytes(writer, "true", 4);
    else
        json_write_bytes(writer, "false", 5);
}

void json_write_null(struct json_writer *writer) {
    json_write_comma(writer);
    json_write_bytes(writer, "null", 4);
}

void json_write_value(struct json_writer *writer, struct json_span value) {
    assert(value.size > 0);
    json_write_comma(writer);
    json_write_bytes(writer, value.data, value.size);
}

static void replace_with_spaces(char *text, size_t size, char byte) {
    for (char *at = memchr(text, byte, size); at != NULL; at = memchr(at, byte, size - (size_t)(at - text)))
        *at++ = ' ';
}

void json_write_value_one_line(struct json_writer *writer, struct json_span value) {
    json_write_value(writer, value);
    /* Strings have no raw control bytes: every CR and LF stands between tokens, where a space means the same. */
    char *copy = writer->data + writer->size - value.size;
    replace_with_spaces(copy, value.size, '\n');
    replace_with_spaces(copy, value.size, '\r');
}

__attribute__((flatten)) void json_write_member_uint64(struct json_writer *writer, const char *name, uint64_t number) {
    json_write_name(writer, name);
    json_write_uint64(writer, number);
}

void json_write_member_text(struct json_writer *writer, const char *name, const char *text) {
    json_write_name(writer, name);
    json_write_text(writer, text);
}

void json_write_member_bool(struct json_writer *writer, const char *name, bool truth) {
    json_write_name(writer, name);
    json_write_bool(writer, truth);
}

void json_write_member_string(struct json_writer *writer, const char *name, const char *bytes, size_t size) {
    json_write_name(writer, name);
    json_write_string(writer, bytes, size);
}

void json_write_optional_uint64(struct json_writer *writer, const char *name, uint64_t number) {
    if (number != 0) {
        json_write_member_uint64(writer, name, number);
    }
}

void json_write_optional_text(struct json_writer *writer, const char *name, const char *text) {
    if (text[0] != '\0') {
        json_write_member_text(writer, name, text);
    }
}

void json_write_optional_bool(struct json_writer *writer, const char *name, bool truth) {
    if (truth) {
        json_write_member_bool(writer, name, true);
    }
}

char *json_writer_take(struct json_writer *writer, size_t *out_size) {
    assert(writer->depth == 0);
    *json_write_room(writer, 1) = '\0';
    bool is_wasteful = writer->capacity - writer->size > TAKEN_SPARE_MAX; /* Callers account for the size only. */
    char *text = is_wasteful ? memory_realloc(writer->data, writer->size + 1) : writer->data;
    *out_size = writer->size;
    *writer = (struct json_writer){0};
    return text;
}

void json_writer_discard(struct json_writer *writer) {
    free(writer->data);
    *writer = (struct json_writer){0};
}
