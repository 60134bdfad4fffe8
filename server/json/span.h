/* Finding where values end in text that a scan has accepted; shared by the files of this room. */
#ifndef RAFTD_JSON_SPAN_H
#define RAFTD_JSON_SPAN_H

#include "server/json/json.h"
#include "server/json/word.h"

/* The end of the string, number or word that begins at `at`. */
const char *json_skip_scalar(const char *at, const char *end);

/* Returns the end of any value. Linear in its size; no stack per level. */
const char *json_skip_value(const char *at, const char *end);

/* Goes past one byte that a scan has proved to be there, and the white space around it. */
static inline const char *json_skip_mark(const char *at, const char *end, char mark) {
    at = json_skip_white(at, end);
    if (at < end && *at == mark)
        at = json_skip_white(at + 1, end);
    return at;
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
