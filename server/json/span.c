/* Types and walks: everything here reads text that a scan has accepted. */
#include "server/json/span.h"

#include <assert.h>

#include "server/json/vector.h"
#include "server/json/word.h"

enum json_type json_type(struct json_span value) {
    assert(value.size > 0);
    switch (value.data[0]) {
    case 'n':
        return JSON_NULL;
    case 'f':
        return JSON_FALSE;
    case 't':
        return JSON_TRUE;
    case '"':
        return JSON_STRING;
    case '[':
        return JSON_ARRAY;
    case '{':
        return JSON_OBJECT;
    default:
        assert(value.data[0] == '-' || json_is_digit(value.data[0]));
        return JSON_NUMBER;
    }
}

/* Returns the end of a string. `at` is not inside of an escape. */
static const char *skip_characters(const char *at, const char *end) {
    for (;;) {
        at = json_find_stop(at, end, INT8_MIN);
        assert(at < end);
        if (*at == '"')
            return at + 1;
        at += 2; /* Whatever the backslash escapes is no end of the string; of \u the digits are plain characters. */
    }
}

/* Same as skip_characters, but faster for a long string. Usually the first quote ends it. */
__attribute__((noinline)) const char *json_skip_long_string(const char *at, const char *end) {
    const char *quote = memchr(at, '"', (size_t)(end - at));
    assert(quote != NULL);
    const char *backslashes = quote;
    while (backslashes > at && backslashes[-1] == '\\')
        backslashes--;
    if (backslashes == quote)
        return quote + 1;
    return skip_characters(VECTOR_ENABLED ? vector_skip_string(backslashes, end) : backslashes, end);
}

const char *json_skip_container(const char *at, const char *end) {
    /* Scanned text is balanced: which kind of bracket closes need not be looked at. */
    for (size_t depth = 0;;) {
        assert(at < end);
        char byte = *at;
        at = byte == '"' ? json_skip_string(at, end) : at + 1;
        if (byte < '[')
            continue;
        if (byte == '[' || byte == '{')
            depth++;
        else if ((byte == ']' || byte == '}') && --depth == 0)
            return at;
    }
}

struct json_cursor json_open(struct json_span array_or_object) {
    assert(array_or_object.size >= 2);
    assert(array_or_object.data[0] == '[' || array_or_object.data[0] == '{');
    /* The closing bracket is the cursor's end, so that an end is told without looking at a byte. */
    return (struct json_cursor){array_or_object.data + 1, array_or_object.data + array_or_object.size - 1};
}

bool json_next_element(struct json_cursor *cursor, struct json_span *out_value) {
    const char *at = json_skip_mark(cursor->at, cursor->end, ',');
    cursor->at = at;
    if (at == cursor->end)
        return false;
    cursor->at = json_skip_value(at, cursor->end);
    *out_value = (struct json_span){at, (size_t)(cursor->at - at)};
    return true;
}

__attribute__((flatten)) bool json_next_member(struct json_cursor *cursor, struct json_span *out_name,
                                               struct json_span *out_value) {
    const char *value = json_find_next_value(*cursor, out_name);
    if (value == NULL)
        return false;
    cursor->at = json_skip_value(value, cursor->end);
    *out_value = (struct json_span){value, (size_t)(cursor->at - value)};
    return true;
}

bool json_member(struct json_span object, const char *name, struct json_span *out_value) {
    if (json_type(object) != JSON_OBJECT)
        return false;
    bool found = false;
    struct json_cursor cursor = json_open(object);
    struct json_span member_name;
    struct json_span member;
    while (json_next_member(&cursor, &member_name, &member)) {
        if (json_string_is(member_name, name)) {
            *out_value = member;
            found = true;
        }
    }
    return found;
}

bool json_member_uint64(struct json_span object, const char *name, uint64_t maximum, uint64_t *out_number) {
    struct json_span value;
    return json_member(object, name, &value) && json_number_uint64(value, maximum, out_number);
}

uint64_t json_member_quoted_uint64(struct json_span object, const char *name, uint64_t maximum) {
    struct json_span string;
    uint64_t number = 0;
    if (json_member(object, name, &string)) {
        (void)json_number_uint64(json_string_inside(string), maximum, &number);
    }
    return number;
}

bool json_member_true(struct json_span object, const char *name) {
    struct json_span value;
    return json_member(object, name, &value) && json_type(value) == JSON_TRUE;
}
