#include "api/http/indent.h"

#include "tests/support/check_main.h"

#include <string.h>

static void check_indented(const char *text, const char *expected) {
    struct json_writer writer = {0};
    json_write_raw(&writer, text);
    indent_json(&writer);
    ck_assert_uint_eq(writer.size, strlen(expected));
    ck_assert_mem_eq(writer.data, expected, writer.size);
    json_writer_discard(&writer);
}

START_TEST(spaces_and_line_breaks_between_tokens_are_replaced) {
    check_indented("{\"a b\" :\r\n[1,\t{\n}\n]}", "{\n  \"a b\": [\n    1,\n    {}\n  ]\n}");
}
END_TEST

START_TEST(member_named_value_keeps_its_bytes) {
    check_indented("{\"value\" : {\"a\" :[1,\t\"]\"]},\"b\":[\"value\",[1]]}",
                   "{\n  \"value\": {\"a\" :[1,\t\"]\"]},\n  \"b\": [\n    \"value\",\n    [\n      1\n    ]\n  ]\n}");
    check_indented("{\"value\":1.10}", "{\n  \"value\": 1.10\n}");
}
END_TEST

START_TEST(text_that_would_grow_too_much_stays_as_it_is) {
    enum { DEPTH = 50, ELEMENTS = 20000 }; /* 40 KB would become 2 MB. */
    struct json_writer text = {0};
    for (size_t i = 0; i < DEPTH; i++) {
        json_write_raw(&text, "[");
    }
    for (size_t i = 0; i < ELEMENTS; i++) {
        json_write_raw(&text, i == 0 ? "1" : ",1");
    }
    for (size_t i = 0; i < DEPTH; i++) {
        json_write_raw(&text, "]");
    }
    json_write_bytes(&text, "", 1);
    check_indented(text.data, text.data);
    json_writer_discard(&text);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, spaces_and_line_breaks_between_tokens_are_replaced);
    tcase_add_test(tcase, member_named_value_keeps_its_bytes);
    tcase_add_test(tcase, text_that_would_grow_too_much_stays_as_it_is);
}

CHECK_MAIN(add_tests)
