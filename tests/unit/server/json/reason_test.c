#include "server/json/json.h"

#include "tests/support/check_main.h"

#include <string.h>

static void assert_reason(const char *text, const char *expected) {
    struct json_span value;
    size_t offset;
    ck_assert(!json_scan(text, strlen(text), &value, &offset));
    ck_assert_msg(strstr(json_reason(text, strlen(text), offset), expected) != NULL, "%s: %s", text,
                  json_reason(text, strlen(text), offset));
    ck_assert(expected[0] != '\0' || json_reason(text, strlen(text), offset)[0] == '\0');
}

START_TEST(reason_explains_hard_to_see_errors) {
    assert_reason("\"K\xF6ln\"", "not UTF-8"); /* Windows-1252. */
    assert_reason("\"st\xE4"
                  "dte\"",
                  "not UTF-8");                     /* A byte that could start a character. */
    assert_reason("\"\xC3\xA4\xE4\"", "not UTF-8"); /* After a valid character. */
    assert_reason("\"\xE2\x82", "not UTF-8");       /* A truncated character. */
    assert_reason("{\"a\":1", "");
    assert_reason("", "");
    assert_reason("{'a':1}", "single quote");
    assert_reason("{\xE2\x80\x9C"
                  "a\xE2\x80\x9D:1}",
                  "typographic quote");
    assert_reason("{a:1}", "");
    assert_reason("SELECT 1", "{\"sql\":\"...\"}");
    assert_reason("\ninsert\tinto a VALUES (1)", "where SQL begins");
    assert_reason("selected", "");
    assert_reason("select", "");
    assert_reason("{\"a\":select 1}", "");
    assert_reason("\"\xC3\xA4\n\"", "");
    assert_reason("\"\xC3\xA4\" x", "");
    assert_reason("{}{}", "second value");
    assert_reason("1 -2", "second value");
    assert_reason("[]null", "second value");
    assert_reason("[1 2]", "");
    assert_reason("01", "");
    assert_reason("{} trash", "");
    ck_assert_ptr_nonnull(strstr(json_reason("{\0}\0", 4, 1), "it must be UTF-8"));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, reason_explains_hard_to_see_errors);
}

CHECK_MAIN(add_tests)
