/* A walk with an index finds the same values as one without. */
#include "server/json/index.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/json/text.h"

static unsigned pick(uint64_t *seed, unsigned count) {
    *seed = (*seed * 6364136223846793005U) + 1442695040888963407U;
    return (unsigned)(*seed >> 33) % count;
}

static void append(struct json_writer *writer, const char *text) {
    json_write_bytes(writer, text, strlen(text));
}

static void append_string(struct json_writer *writer, uint64_t *seed) {
    static const char *const chunks[] = {"abcdefgh", "\\\"", "\\\\", "[", "]", "{", "}", ",", ":"};
    append(writer, "\"");
    for (unsigned left = pick(seed, 2) * pick(seed, 60); left > 0; left--) {
        append(writer, chunks[pick(seed, sizeof chunks / sizeof *chunks)]);
    }
    append(writer, "\"");
}

static void append_value(struct json_writer *writer, uint64_t *seed, unsigned depth) {
    unsigned kind = depth == 0 ? 2 + pick(seed, 2) : pick(seed, depth > JSON_INDEX_LEVELS_MAX + 1 ? 2 : 4);
    if (kind == 0) {
        append(writer, pick(seed, 2) == 0 ? "-1.5e3" : "null");
        return;
    }
    if (kind == 1) {
        append_string(writer, seed);
        return;
    }
    append(writer, kind == 2 ? "[" : "{ ");
    for (unsigned left = pick(seed, 6); left > 0; left--) {
        if (kind == 3) {
            append_string(writer, seed);
            append(writer, pick(seed, 2) == 0 ? ":" : " :\n");
        }
        append_value(writer, seed, depth + 1);
        append(writer, left > 1 ? " , " : "\t");
    }
    append(writer, kind == 2 ? "]" : "}");
}

static bool is_same(struct json_span left, struct json_span right) {
    return left.data == right.data && left.size == right.size;
}

/* Returns the number of values that the index must have for `value`, which has `levels` indexed levels below it. */
static size_t compare_walks(const struct json_index *index, struct json_span value, int levels) {
    size_t count = levels >= 0 && value.size >= JSON_INDEX_VALUE_MIN;
    bool is_object = json_type(value) == JSON_OBJECT;
    if (!is_object && json_type(value) != JSON_ARRAY) {
        return count;
    }
    struct json_cursor plain = json_open(value);
    struct json_cursor indexed = plain;
    for (;;) {
        struct json_span names[2] = {0};
        struct json_span values[2] = {0};
        bool found = is_object ? json_next_member(&plain, &names[0], &values[0]) : json_next_element(&plain, &values[0]);
        bool also = is_object ? json_index_next_member(index, &indexed, &names[1], &values[1])
                              : json_index_next_element(index, &indexed, &values[1]);
        if (found != also || !is_same(names[0], names[1]) || !is_same(values[0], values[1])) {
            ck_abort_msg("the walks differ in %.*s", (int)value.size, value.data);
        }
        if (!found) {
            return count;
        }
        count += (levels > 0 && names[0].size >= JSON_INDEX_VALUE_MIN) + compare_walks(index, values[0], levels - 1);
    }
}

START_TEST(index_has_the_large_values_and_changes_no_walk) {
    size_t indexed = 0;
    for (uint64_t round = 0; round < 300; round++) {
        uint64_t seed = round;
        struct json_writer writer = {0};
        append_value(&writer, &seed, 0);
        size_t size;
        char *text = json_writer_take(&writer, &size);
        struct json_span value;
        size_t offset;
        ck_assert(json_scan(text, size, &value, &offset));
        unsigned levels = pick(&seed, JSON_INDEX_LEVELS_MAX + 1);
        struct json_index index = json_index_build(value, levels);
        size_t expected = compare_walks(&index, value, (int)levels);
        ck_assert_uint_eq(index.count, size < JSON_INDEX_TEXT_MIN ? 0 : expected);
        indexed += index.count;
        json_index_clear(&index);
        free(text);
    }
    ck_assert_uint_gt(indexed, 1000);
}
END_TEST

START_TEST(indexed_value_is_not_read_again) {
    char text[JSON_INDEX_TEXT_MIN];
    memset(text, 'a', sizeof text);
    text[0] = '[';
    text[1] = text[sizeof text - 2] = '"';
    text[sizeof text - 1] = ']';
    struct json_index index = json_index_build((struct json_span){text, sizeof text}, 1);
    text[sizeof text / 2] = '"'; /* A walk that read the string would end it here. */
    struct json_cursor cursor = json_open((struct json_span){text, sizeof text});
    struct json_span element;
    ck_assert(json_index_next_element(&index, &cursor, &element));
    ck_assert_uint_eq(element.size, sizeof text - 2);
    json_index_clear(&index);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, index_has_the_large_values_and_changes_no_walk);
    tcase_add_test(tcase, indexed_value_is_not_read_again);
}

CHECK_MAIN(add_tests)
