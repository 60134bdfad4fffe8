/* An index of the large values in a JSON text, for a reader that descends through several levels. Without it, each level
 * reads all bytes below it again to find where its members end.
 *
 * The index borrows the text, which json_scan must have accepted. It never changes a result. */
#ifndef RAFTD_JSON_INDEX_H
#define RAFTD_JSON_INDEX_H

#include "server/json/json.h"

enum {
    JSON_INDEX_TEXT_MIN = 1024, /* Bytes. The index of a shorter text is empty. */
    JSON_INDEX_VALUE_MIN = 64,  /* Bytes. A shorter value is skipped faster than it is found. */
    JSON_INDEX_LEVELS_MAX = 8
};

struct json_index {
    struct json_span *values; /* Strings, arrays and objects, sorted by address. Owned. */
    size_t count;
    size_t capacity;
};

/* Reads the text once, and returns the index of its values down to `levels` levels, at most JSON_INDEX_LEVELS_MAX. The
 * members of the text are on level 1. The caller frees the index with json_index_clear. */
struct json_index json_index_build(struct json_span text, unsigned levels);
void json_index_clear(struct json_index *index);

/* Same as json_next_member and json_next_element. `index` may be NULL. */
bool json_index_next_member(const struct json_index *index, struct json_cursor *cursor, struct json_span *out_name,
                            struct json_span *out_value);
bool json_index_next_element(const struct json_index *index, struct json_cursor *cursor, struct json_span *out_value);

#endif
