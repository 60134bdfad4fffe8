#include "server/json/json.h"

#include "server/json/utf8.h"
#include "server/json/word.h"

#include <string.h>
#include <strings.h>

/* Returns true if a truncated or invalid UTF-8 sequence ends at `offset`. It may begin up to three bytes earlier. */
static bool is_invalid_utf8(const char *data, size_t size, size_t offset) {
    for (size_t begin = offset < 3 ? 0 : offset - 3; begin <= offset && begin < size; begin++) {
        if (((unsigned char)data[begin] & 0x80) == 0) {
            continue;
        }
        struct json_utf8 found = json_utf8_look(data + begin, data + size);
        if (found.good == 0 || found.good < found.needed) {
            return begin + found.good == offset;
        }
        begin += found.good - 1;
    }
    return false;
}

static bool has_text_at(const char *data, size_t size, size_t offset, const char *text) {
    return size - offset >= strlen(text) && memcmp(data + offset, text, strlen(text)) == 0;
}

/* Returns true if the text is an SQL statement that begins at `offset`. */
static bool is_sql(const char *data, size_t size, size_t offset) {
    static const char *const words[] = {"select", "insert", "update", "delete",  "create", "replace", "drop",
                                        "alter",  "with",   "values", "explain", "begin",  "pragma"};
    if (json_skip_white(data, data + offset) != data + offset) {
        return false;
    }
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        size_t length = strlen(words[i]);
        if (size - offset > length && strncasecmp(data + offset, words[i], length) == 0 &&
            strchr(" \t\r\n(", data[offset + length]) != NULL) {
            return true;
        }
    }
    return false;
}

bool json_has_second_value(const char *data, size_t size, size_t offset) {
    if (offset == 0 || offset == size) {
        return false;
    }
    char first = data[offset];
    bool is_number =
        (json_is_digit(first) || first == '-') && !json_is_digit(data[offset - 1]); /* 01 is one malformed number. */
    bool begins_value = first == '{' || first == '[' || first == '"' || is_number ||
                        has_text_at(data, size, offset, "true") || has_text_at(data, size, offset, "false") ||
                        has_text_at(data, size, offset, "null");
    struct json_span value;
    return begins_value && json_scan(data, offset, &value, NULL);
}

bool json_is_too_deep(const char *data, size_t size, size_t offset) {
    size_t depth = 0;
    bool in_string = false;
    for (size_t at = 0; at < offset; at++) {
        if (in_string) {
            in_string = data[at] != '"';
            at += data[at] == '\\';
        } else {
            in_string = data[at] == '"';
            depth += data[at] == '[' || data[at] == '{';
            depth -= data[at] == ']' || data[at] == '}';
        }
    }
    return offset < size && depth == JSON_DEPTH_MAX && (data[offset] == '[' || data[offset] == '{');
}

const char *json_reason(const char *data, size_t size, size_t offset) {
    if (is_invalid_utf8(data, size, offset)) {
        return ", where it is not UTF-8";
    }
    if (offset == size) {
        return "";
    }
    if (data[offset] == '\0') {
        return ", a zero byte: it must be UTF-8 text";
    }
    if (data[offset] == '\'') {
        return ", a single quote where a double one must be";
    }
    _Static_assert(JSON_DEPTH_MAX == 512, "the text below names the limit");
    if (json_is_too_deep(data, size, offset)) {
        return ", where arrays and objects nest deeper than 512 levels";
    }
    if (json_has_second_value(data, size, offset)) {
        return ", where a second value begins";
    }
    if (is_sql(data, size, offset)) {
        return ", where SQL begins; a state machine that takes SQL expects it as {\"sql\":\"...\"}";
    }
    bool typographic = has_text_at(data, size, offset, "\xE2\x80\x9C") || has_text_at(data, size, offset, "\xE2\x80\x9D");
    return typographic ? ", a typographic quote where a plain one must be" : "";
}
