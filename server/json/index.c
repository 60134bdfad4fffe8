#include "server/json/index.h"

#include "server/base/memory.h"
#include "server/json/span.h"

#include <assert.h>
#include <stdlib.h>

static void add_value(struct json_index *index, const char *begin, const char *end) {
    if (index->count == index->capacity) {
        index->values = memory_grow(index->values, &index->capacity, index->count + 1, sizeof *index->values);
    }
    index->values[index->count++] = (struct json_span){begin, (size_t)(end - begin)};
}

/* Sets the end of the array or object at `position`. Removes it if it is short; it then has no values in the index. */
static void end_value(struct json_index *index, size_t position, const char *end) {
    assert(position < index->count);
    struct json_span *value = &index->values[position];
    value->size = (size_t)(end - value->data);
    if (value->size < JSON_INDEX_VALUE_MIN) {
        index->count = position;
    }
}

__attribute__((flatten)) struct json_index json_index_build(struct json_span text, unsigned levels) {
    assert(levels <= JSON_INDEX_LEVELS_MAX);
    struct json_index index = {0};
    if (text.size < JSON_INDEX_TEXT_MIN) {
        return index;
    }
    size_t open[JSON_INDEX_LEVELS_MAX]; /* Positions in the index of the arrays and objects around `at`. */
    unsigned depth = 0;
    const char *end = text.data + text.size;
    for (const char *at = text.data; at < end;) {
        const char *begin = at++;
        if (*begin < '[' && *begin != '"') {
            continue;
        }
        bool opens = *begin == '[' || *begin == '{';
        if (opens && depth < levels) {
            open[depth++] = index.count;
            add_value(&index, begin, begin);
        } else if (opens || *begin == '"') {
            at = json_skip_value(begin, end);
            if (at - begin >= JSON_INDEX_VALUE_MIN) {
                add_value(&index, begin, at);
            }
        } else if (*begin == ']' || *begin == '}') {
            assert(depth > 0);
            end_value(&index, open[--depth], at);
        }
    }
    return index;
}

void json_index_clear(struct json_index *index) {
    free(index->values);
    *index = (struct json_index){0};
}

/* Returns the value that begins at `at`, or NULL. The index must not be empty. The loop has no unpredictable branch. */
static const struct json_span *find_value(const struct json_index *index, const char *at) {
    const struct json_span *first = index->values;
    for (size_t count = index->count; count > 1; count -= count / 2) {
        first = first[count / 2].data <= at ? first + (count / 2) : first;
    }
    return first->data == at ? first : NULL;
}

/* Returns the value that begins at `at`, and moves the cursor behind it. */
static struct json_span take_value(const struct json_index *index, struct json_cursor *cursor, const char *at) {
    bool may_be_long = *at == '"' ? cursor->end - at > JSON_STEP + 1 && at[1 + json_count_step(at + 1, INT8_MIN)] != '"'
                                  : *at == '[' || *at == '{';
    const struct json_span *found = may_be_long ? find_value(index, at) : NULL;
    cursor->at = found != NULL ? at + found->size : json_skip_value(at, cursor->end);
    return (struct json_span){at, (size_t)(cursor->at - at)};
}

__attribute__((flatten)) bool json_index_next_member(const struct json_index *index, struct json_cursor *cursor,
                                                     struct json_span *out_name, struct json_span *out_value) {
    if (index == NULL || index->count == 0) {
        return json_next_member(cursor, out_name, out_value);
    }
    const char *value = json_find_next_value(*cursor, out_name);
    if (value == NULL) {
        return false;
    }
    *out_value = take_value(index, cursor, value);
    return true;
}

bool json_index_next_element(const struct json_index *index, struct json_cursor *cursor, struct json_span *out_value) {
    if (index == NULL || index->count == 0) {
        return json_next_element(cursor, out_value);
    }
    cursor->at = json_skip_mark(cursor->at, cursor->end, ',');
    if (cursor->at == cursor->end) {
        return false;
    }
    *out_value = take_value(index, cursor, cursor->at);
    return true;
}
