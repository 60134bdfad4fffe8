/* Finding where values end in text that a scan has accepted; shared by the files of this room. */
#ifndef RAFTD_JSON_SPAN_H
#define RAFTD_JSON_SPAN_H

#include "server/json/json.h"
#include "server/json/word.h"

/* Returns the end of a string, or of an array or object. For a string, `at` is inside it, but not inside an escape. */
const char *json_skip_long_string(const char *at, const char *end);
const char *json_skip_container(const char *at, const char *end);

/* Returns the end of the string whose opening quote is at `at`. */
static inline const char *json_skip_string(const char *at, const char *end) {
    at++;
    at += end - at > JSON_STEP ? json_count_step(at, INT8_MIN) : 0;
    return *at == '"' ? at + 1 : json_skip_long_string(at, end);
}

/* The end of the string, number or word that begins at `at`. */
static inline const char *json_skip_scalar(const char *at, const char *end) {
    if (*at == '"')
        return json_skip_string(at, end);
    at = json_skip_digits(at, end);
    while (at < end && *at != ',' && *at != ']' && *at != '}' && *at > ' ')
        at++;
    return at;
}

/* Returns the end of any value. Linear in its size; no stack per level. */
static inline const char *json_skip_value(const char *at, const char *end) {
    return *at == '[' || *at == '{' ? json_skip_container(at, end) : json_skip_scalar(at, end);
}

/* Goes past one byte that a scan has proved to be there, and the white space around it. */
static inline const char *json_skip_mark(const char *at, const char *end, char mark) {
    while (at < end && (*at == mark || *at <= ' '))
        at++;
    return at;
}

/* Reads the next member's name, and returns the start of its value, or NULL after the last member. */
static inline const char *json_find_next_value(struct json_cursor cursor, struct json_span *out_name) {
    const char *name = json_skip_mark(cursor.at, cursor.end, ',');
    if (name == cursor.end)
        return NULL;
    *out_name = (struct json_span){name, (size_t)(json_skip_string(name, cursor.end) - name)};
    return json_skip_mark(name + out_name->size + 1, cursor.end, ':');
}

/* Returns false if the first byte shows that a string is not `name`, which is not empty. Saves most calls in a search. */
static inline bool json_string_may_be(struct json_span string, const char *name) {
    return string.data[1] == name[0] || string.data[1] == '\\';
}

/* Like json_open, but an empty span, which stands for an absent member, has no elements. */
static inline struct json_cursor json_open_optional(struct json_span array) {
    return json_open(array.size > 0 ? array : (struct json_span){"[]", 2});
}

/* What stands between the quotes. */
static inline struct json_span json_string_inside(struct json_span string) {
    return (struct json_span){string.data + 1, string.size - 2};
}

#endif
