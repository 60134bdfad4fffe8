/* The writer's strings: any bytes in, a JSON string out. */
#include "server/json/json.h"

#include <assert.h>
#include <string.h>

#include "server/json/escape.h"
#include "server/json/utf8.h"
#include "server/json/vector.h"
#include "server/json/word.h"
#include "server/json/write.h"

static const char hex_digits[] = "0123456789abcdef";

char *json_encode_number_escape(unsigned code, char out[JSON_ESCAPE_MAX]) {
    assert(code <= 0xFFFF);
    *out++ = '\\';
    *out++ = 'u';
    for (int shift = 12; shift >= 0; shift -= 4)
        *out++ = hex_digits[code >> shift & 0xF];
    return out;
}

static void write_number_escape(struct json_writer *writer, unsigned code) {
    char *end = json_encode_number_escape(code, json_write_room(writer, JSON_ESCAPE_MAX));
    writer->size = (size_t)(end - writer->data);
}

/* A quote, a backslash or a control character. */
static void write_escape(struct json_writer *writer, char byte) {
    char *end = json_encode_escape(byte, json_write_room(writer, JSON_ESCAPE_MAX));
    writer->size = (size_t)(end - writer->data);
}

/* The three bytes that json_string_decode writes for U+D800 to U+DFFF. */
static bool is_surrogate(const char *at, const char *end) {
    return end - at >= 3 && (unsigned char)at[0] == 0xED && (unsigned char)at[1] >= 0xA0 && (unsigned char)at[1] <= 0xBF &&
           (unsigned char)at[2] >= 0x80 && (unsigned char)at[2] <= 0xBF;
}

/* Writes what begins at a byte of 0x80 or above; answers where it ends. */
static const char *write_wide(struct json_writer *writer, const char *at, const char *end) {
    struct json_utf8 found = json_utf8_look(at, end);
    if (found.good > 0 && found.good == found.needed) {
        json_write_bytes(writer, at, found.needed);
        return at + found.needed;
    }
    if (is_surrogate(at, end)) {
        write_number_escape(writer, 0xD000 | ((unsigned)at[1] & 0x3F) << 6 | ((unsigned)at[2] & 0x3F));
        return at + 3;
    }
    /* One U+FFFD for as many bytes as could have begun a character, as browsers do. */
    json_write_bytes(writer, "\xEF\xBF\xBD", 3);
    return at + (found.good > 0 ? found.good : 1);
}

/* Writes most of the valid UTF-8 before `valid_end` with vector instructions. Returns the first character that is left. */
static const char *write_blocks(struct json_writer *writer, const char *at, const char *valid_end, const char *end) {
    while (VECTOR_ENABLED && valid_end - at >= VECTOR_COPY_MIN) {
        char *out = json_write_room(writer, (size_t)(end - at) + VECTOR_ESCAPE_SPACE);
        at = vector_escape_string(at, valid_end, &out, writer->data + writer->capacity);
        writer->size = (size_t)(out - writer->data);
    }
    while (at < valid_end && json_utf8_is_continuation(*at))
        json_write_bytes(writer, at++, 1);
    return at;
}

static void write_string(struct json_writer *writer, const char *bytes, size_t size, bool is_utf8) {
    json_write_comma(writer);
    json_write_byte(writer, '"');
    const char *at = bytes;
    const char *end = size > 0 ? bytes + size : bytes;
    if (VECTOR_ENABLED && size >= VECTOR_COPY_MIN + VECTOR_BLOCK)
        at = write_blocks(writer, at, is_utf8 ? end : vector_skip_utf8(at, end), end);
    while (at < end) {
        const char *plain = at;
        at = json_skip_plain(at, end);
        json_write_bytes(writer, plain, (size_t)(at - plain));
        if (at == end)
            break;
        if (((unsigned char)*at & 0x80) != 0)
            at = write_wide(writer, at, end);
        else
            write_escape(writer, *at++);
    }
    json_write_byte(writer, '"');
}

void json_write_string(struct json_writer *writer, const char *bytes, size_t size) {
    write_string(writer, bytes, size, false);
}

void json_write_utf8(struct json_writer *writer, struct json_span text) {
    write_string(writer, text.data, text.size, true);
}

void json_write_text(struct json_writer *writer, const char *text) {
    json_write_string(writer, text, strlen(text));
}
