#include "server/replies/response_json.h"

#include "tests/support/check_main.h"

#include <stdlib.h>
#include <string.h>

static cJSON *read_text(const char *text) {
    return response_json_parse(text, strlen(text));
}

START_TEST(body_must_be_exactly_one_object) {
    static const char *const objects[] = {"{}", " {\"a\":[1]}\r\n\t ", "{\"a\":{\"b\":null}}"};
    for (size_t i = 0; i < sizeof objects / sizeof objects[0]; i++) {
        cJSON *value = read_text(objects[i]);
        ck_assert_msg(value != NULL, "%s", objects[i]);
        cJSON_Delete(value);
    }
    static const char *const none[] = {"",      " ",   "[]",    "7",      "null",          "{",         "{}}",
                                       "{} {}", "{}x", "{\"a}", "{\"a\"", "<html></html>", "{\"a\":1,", "{\"a\":truex}",
                                       "\"{}\""};
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++) {
        ck_assert_msg(read_text(none[i]) == NULL, "%s", none[i]);
    }
    ck_assert_ptr_null(response_json_parse(NULL, 0));
    ck_assert_ptr_null(response_json_parse("{}\0", 3));
    ck_assert_ptr_null(response_json_parse("{\"a\":1}", 6)); /* Bytes beyond the size are ignored. */
}
END_TEST

/* A faulty node, or another server, might send these. */
START_TEST(unterminated_or_deeply_nested_body_is_rejected) {
    enum { SIZE = 1 << 20 };
    char *text = malloc(SIZE);
    memset(text, '[', SIZE);
    memcpy(text, "{\"a\":", 5);
    ck_assert_ptr_null(response_json_parse(text, SIZE));
    memset(text + 5, '"', 1);
    ck_assert_ptr_null(response_json_parse(text, SIZE));
    memcpy(text + SIZE - 2, "\"}", 2);
    cJSON *value = response_json_parse(text, SIZE);
    ck_assert_uint_eq(strlen(response_json_text(value, "a")), SIZE - 8);
    cJSON_Delete(value);
    free(text);
}
END_TEST

START_TEST(numbers_are_whole_and_exact) {
    static const struct {
        const char *text;
        uint64_t number;
    } numbers[] = {{"{\"n\":0}", 0},
                   {"{\"n\":2147483648}", 2147483648}, /* More than an int. */
                   {"{\"n\":9007199254740991}", 9007199254740991}};
    static const char *const none[] = {"{\"n\":9007199254740992}",
                                       "{\"n\":9007199254740993}",
                                       "{\"n\":18446744073709551616}",
                                       "{\"n\":1e999}",
                                       "{\"n\":-1e999}",
                                       "{\"n\":-1}",
                                       "{\"n\":1.5}",
                                       "{\"n\":0.1}",
                                       "{\"n\":\"1\"}",
                                       "{\"n\":[1]}",
                                       "{\"n\":true}",
                                       "{\"n\":null}",
                                       "{\"N\":1}",
                                       "{\"o\":{\"n\":1}}",
                                       "[1]"};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        uint64_t number = 7;
        cJSON *value = read_text(numbers[i].text);
        ck_assert(response_json_number(value, "n", &number));
        ck_assert_uint_eq(number, numbers[i].number);
        cJSON_Delete(value);
    }
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++) {
        uint64_t number = 7;
        cJSON *value = read_text(none[i]);
        ck_assert_msg(!response_json_number(value, "n", &number), "%s", none[i]);
        ck_assert_uint_eq(number, 7);
        cJSON_Delete(value);
    }
}
END_TEST

START_TEST(missing_or_mistyped_member_yields_default) {
    cJSON *value = read_text("{\"text\":\"a\\u00e9\",\"true\":true,\"one\":1,\"object\":{},\"array\":[7],\"null\":null}");
    static const char *const names[] = {"text", "true", "one", "object", "array", "null", "missing"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        ck_assert_str_eq(response_json_text(value, names[i]), i == 0 ? "a\xc3\xa9" : "");
        ck_assert_int_eq(response_json_is_true(value, names[i]), i == 1);
        ck_assert_int_eq(response_json_object(value, names[i]) != NULL, i == 3);
        ck_assert_int_eq(response_json_array(value, names[i]) != NULL, i == 4);
        ck_assert_str_eq(response_json_text(NULL, names[i]), "");
        ck_assert(!response_json_is_true(response_json_array(value, "array"), names[i]));
    }
    cJSON_Delete(value);
}
END_TEST

START_TEST(a_terminal_gets_no_control_characters) {
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    response_json_print("a\x1b[2J\r\n\x7f\xc2\x9b|\xc2\xa0\xc3\xa9\xe2\x82\xac\xc2", out);
    fclose(out);
    ck_assert_str_eq(text, "a [2J    |\xc2\xa0\xc3\xa9\xe2\x82\xac\xc2");
    free(text);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, body_must_be_exactly_one_object);
    tcase_add_test(tcase, unterminated_or_deeply_nested_body_is_rejected);
    tcase_add_test(tcase, numbers_are_whole_and_exact);
    tcase_add_test(tcase, missing_or_mistyped_member_yields_default);
    tcase_add_test(tcase, a_terminal_gets_no_control_characters);
}

CHECK_MAIN(add_tests)
