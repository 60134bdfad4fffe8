#include "storage/leveldb/table_list.h"

#include "server/base/memory.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

enum {
    SINGLE_BYTES_MIN = 48 << 10, /* Snappy does not shrink a record that fills the write buffer below this size. */
    HUGE_BYTES_MIN = 16 << 20    /* Somewhat below LevelDB's MaxGrandParentOverlapBytes. */
};

static bool is_escape(const char *text) {
    return text[0] == '\\' && text[1] == 'x' && isxdigit((unsigned char)text[2]) && isxdigit((unsigned char)text[3]);
}

/* Parses the last `count` bytes of an index whose first bytes are `prefix`. Returns the end of the key, or NULL.
 * LevelDB prints an unprintable byte as \xNN but does not escape a backslash, so this tries both readings. */
static const char *parse_index(const char *text, size_t count, raft_index prefix, raft_index *out_index) {
    if (count == 0) {
        *out_index = prefix;
        return strncmp(text, "' @ ", 4) == 0 ? text : NULL;
    }
    if (is_escape(text)) {
        const char digits[] = {text[2], text[3], '\0'};
        const char *end = parse_index(text + 4, count - 1, prefix << 8 | strtoul(digits, NULL, 16), out_index);
        if (end != NULL) {
            return end;
        }
    }
    return *text == '\0' ? NULL : parse_index(text + 1, count - 1, prefix << 8 | (unsigned char)*text, out_index);
}

/* Parses the key after the next `opening` in `text`. Leaves `*inout_position` unchanged if it is not an entry's. Returns a
 * pointer behind the opening, or NULL. */
static const char *parse_key(const char *text, const char *opening, uint64_t *inout_position) {
    const char *key = text == NULL ? NULL : strstr(text, opening);
    if (key == NULL) {
        return NULL;
    }
    key += strlen(opening);
    if (*key != 'e' && *key != 'x') {
        return key;
    }
    const char *end = parse_index(key + 1, sizeof(raft_index), 0, inout_position);
    *inout_position += *key == 'x' ? TABLE_SEQUENTIAL : 0;
    return end;
}

/* A table's line is: NUMBER:BYTES['KEY' @ SEQUENCE : TYPE .. 'KEY' @ SEQUENCE : TYPE] */
static bool parse_table(const char *line, struct table_span *out_table) {
    const char *colon = strchr(line, ':');
    if (colon == NULL) {
        return false;
    }
    *out_table =
        (struct table_span){.bytes = strtoull(colon + 1, NULL, 10), .first = TABLE_SEQUENTIAL, .last = TABLE_AFTER_ENTRIES};
    return parse_key(parse_key(colon, "['", &out_table->first), " .. '", &out_table->last) != NULL;
}

struct record_key table_key_at(uint64_t position) {
    return position < TABLE_SEQUENTIAL ? record_entry_key(position) : record_sequential_key(position - TABLE_SEQUENTIAL);
}

/* A table that spans the other records also spans the first sequential key, wherever it begins. */
static bool reaches_base(const struct table_span *table, raft_index base) {
    return table->first % TABLE_SEQUENTIAL <= base || (table->first < TABLE_SEQUENTIAL && table->last > TABLE_SEQUENTIAL);
}

struct table_list table_list_parse(const char *text, raft_index base) {
    struct table_list list = {.tables = NULL};
    size_t capacity = 0;
    char *lines = memory_text(text, strlen(text));
    char *rest = NULL;
    for (char *line = strtok_r(lines, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        struct table_span table;
        if (parse_table(line, &table) && table.first <= table.last && reaches_base(&table, base)) {
            list.tables = memory_grow(list.tables, &capacity, list.count + 1, sizeof *list.tables);
            list.tables[list.count++] = table;
        }
    }
    free(lines);
    return list;
}

bool table_list_find_overlap(const struct table_list *list, uint64_t *out_position) {
    for (size_t i = 0; i < list->count; i++) {
        const struct table_span *upper = &list->tables[i];
        for (size_t j = i + 1; j < list->count; j++) {
            const struct table_span *lower = &list->tables[j];
            uint64_t first = upper->first > lower->first ? upper->first : lower->first;
            if (first < upper->last && first < lower->last) {
                *out_position = first;
                return true;
            }
        }
    }
    return false;
}

bool table_list_find_single(const struct table_list *list, uint64_t *out_position) {
    *out_position = 0;
    for (size_t j = 0; j < list->count; j++) {
        const struct table_span *lower = &list->tables[j];
        bool is_single = lower->first == lower->last && lower->bytes >= SINGLE_BYTES_MIN;
        for (size_t i = 0; is_single && i < j && lower->first > *out_position; i++) {
            if (list->tables[i].first <= lower->first && lower->first < list->tables[i].last) {
                *out_position = lower->first;
            }
        }
    }
    return *out_position != 0;
}

bool table_list_find_huge(const struct table_list *list, uint64_t *out_position) {
    for (size_t j = 0; j < list->count; j++) {
        const struct table_span *lower = &list->tables[j];
        for (size_t i = 0; i < j && lower->first == lower->last && lower->bytes >= HUGE_BYTES_MIN; i++) {
            if (list->tables[i].first <= lower->first && lower->first <= list->tables[i].last) {
                *out_position = lower->first;
                return true;
            }
        }
    }
    return false;
}
