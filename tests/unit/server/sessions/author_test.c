#include "server/sessions/author.h"

#include "tests/support/check_main.h"

#define SIXTY "012345678901234567890123456789012345678901234567890123456789"

static void assert_name(const struct author *author, const char *expected) {
    ck_assert_msg(json_span_is(author_get_name(author), expected), "%.*s is not %s", author->size, author->name, expected);
}

/* The followers reject a longer name, or one that is not UTF-8, and with it all later entries. */
START_TEST(any_name_becomes_at_most_64_bytes_of_utf8) {
    static const struct {
        const char *name;
        const char *expected;
    } rows[] = {
        {"", ""},
        {SIXTY "abcd", SIXTY "abcd"},
        {SIXTY "abcde", SIXTY "abcd"},
        {SIXTY "a€b", SIXTY "a€"},
        {SIXTY "ab€", SIXTY "ab"},
        {"J\xf6rg", "J\ufffdrg"},
        {SIXTY "ab\xf6", SIXTY "ab"},
        {"x\xed\xa0\x80y", "x\ufffdy"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct author author = author_from_name(rows[i].name);
        assert_name(&author, rows[i].expected);
    }
}
END_TEST

START_TEST(only_a_short_string_of_utf8_is_read) {
    struct author author;
    ck_assert(author_read(json_span_of("\"" SIXTY "\\\"\\u20ac\""), &author));
    assert_name(&author, SIXTY "\"€");
    static const char *const texts[] = {"7", "null", "\"" SIXTY "abcde\"", "\"\\ud800\"",
                                        "\"" SIXTY SIXTY SIXTY SIXTY SIXTY SIXTY SIXTY "\""};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        ck_assert_msg(!author_read(json_span_of(texts[i]), &author), "%s", texts[i]);
    }
}
END_TEST

START_TEST(longest_name_may_consist_of_escapes) {
    char text[512] = "\"";
    char *end = text + 1;
    for (size_t i = 0; i < MACHINE_AUTHOR_SIZE_MAX; i++) {
        end = stpcpy(end, "\\u0001");
    }
    strcpy(end, "\"");
    struct author author;
    ck_assert(author_read(json_span_of(text), &author) && author.size == MACHINE_AUTHOR_SIZE_MAX);
}
END_TEST

START_TEST(each_request_among_the_commands_has_one_author) {
    static const bool starts[] = {true, false, true, true};
    ck_assert_uint_eq(author_count_requests(starts, 3), 2);
    ck_assert_uint_eq(author_count_requests(nullptr, 3), 1);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, any_name_becomes_at_most_64_bytes_of_utf8);
    tcase_add_test(tcase, only_a_short_string_of_utf8_is_read);
    tcase_add_test(tcase, longest_name_may_consist_of_escapes);
    tcase_add_test(tcase, each_request_among_the_commands_has_one_author);
}

CHECK_MAIN(add_tests)
