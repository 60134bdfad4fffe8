#include "api/etcd/internal.h"

#include "tests/support/check_main.h"

#include <string.h>

/* etcd's error messages for the same texts. */
static const struct {
    const char *text;
    const char *why;
} bad[] = {
    {"{\"key\":", "unexpected EOF"},
    {"{\"key\":\"a", "unexpected EOF"},
    {"x", "invalid character 'x' looking for beginning of value"},
    {"{key:1}", "invalid character 'k' looking for beginning of object key string"},
    {"{\"a\":1,}", "invalid character '}' looking for beginning of object key string"},
    {"{\"a\" \"b\"}", "invalid character '\"' after object key"},
    {"{\"a\":\"b\"]", "invalid character ']' after object key:value pair"},
    {"{\"a\":01}", "invalid character '1' after object key:value pair"},
    {"[1 2]", "invalid character '2' after array element"},
    {"[1,]", "invalid character ']' looking for beginning of value"},
    {"{\"a\":tru}", "invalid character '}' in literal true (expecting 'e')"},
    {"[nall]", "invalid character 'a' in literal null (expecting 'u')"},
    {"{\"a\":\"\\q\"}", "invalid character 'q' in string escape code"},
    {"[\"\\u12x4\"]", "invalid character 'x' in \\u hexadecimal character escape"},
    {"[\"a\nb\"]", "invalid character '\\n' in string literal"},
    {"{\"a\":-}", "invalid character '}' in numeric literal"},
    {"[1.x]", "invalid character 'x' after decimal point in numeric literal"},
    {"[1e]", "invalid character ']' in exponent of numeric literal"},
    {"[1e+]", "invalid character ']' in exponent of numeric literal"},
    {"[true,false,null x]", "invalid character 'x' after array element"},
    {"['a']", "invalid character '\\'' looking for beginning of value"},
    {"[\"a\tb\"]", "invalid character '\\t' in string literal"},
    {"[\001]", "invalid character '\\x01' looking for beginning of value"},
    {"[{\"a\":[{}]} 1]", "invalid character '1' after array element"},
};

START_TEST(syntax_errors_match_go_messages) {
    struct json_span value;
    size_t size;
    char why[PROBLEM_DETAIL_SIZE];
    ck_assert(!gateway_scan_json(bad[_i].text, strlen(bad[_i].text), &value, &size, why));
    ck_assert_str_eq(why, bad[_i].why);
}
END_TEST

static const struct {
    const char *text;
    const char *value;
    size_t size;
} good[] = {
    {"{\"a\":1}", "{\"a\":1}", 7}, {" {} {}", "{}", 4}, {"{} x", "{}", 3}, {"", "{}", 0}, {" \n", "{}", 0},
    {"null", "null", 4},
};

START_TEST(only_the_first_value_is_parsed) {
    struct json_span value;
    size_t size;
    char why[PROBLEM_DETAIL_SIZE];
    ck_assert(gateway_scan_json(good[_i].text, strlen(good[_i].text), &value, &size, why));
    ck_assert_uint_eq(value.size, strlen(good[_i].value));
    ck_assert_mem_eq(value.data, good[_i].value, value.size);
    ck_assert_uint_eq(size, good[_i].size);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, syntax_errors_match_go_messages, 0, (int)(sizeof bad / sizeof bad[0]));
    tcase_add_loop_test(tcase, only_the_first_value_is_parsed, 0, (int)(sizeof good / sizeof good[0]));
}

CHECK_MAIN(add_tests)
