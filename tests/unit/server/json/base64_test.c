#include "server/json/base64.h"

#include "tests/support/check_main.h"

#include <string.h>

static const struct {
    const char *text;
    const char *bytes;
} good[] = {
    {"", ""},
    {"YQ==", "a"},
    {"YWI=", "ab"},
    {"YWJj", "abc"},
    {"YWJjZA==", "abcd"},
    {"YW\nJj\r", "abc"},
    {"YQ=\n=\n", "a"},
    {"+/+/", "\xfb\xff\xbf"},
    {"YR==", "a"}, /* Unused trailing bits are ignored. */
};

START_TEST(decoding_and_encoding_round_trip) {
    char bytes[16];
    size_t size;
    size_t error;
    ck_assert(base64_decode((struct json_span){good[_i].text, strlen(good[_i].text)}, bytes, &size, &error));
    ck_assert_uint_eq(size, strlen(good[_i].bytes));
    ck_assert_mem_eq(bytes, good[_i].bytes, size);
    struct json_writer writer = {0};
    base64_write(&writer, (struct json_span){bytes, size});
    char again[16];
    ck_assert(base64_decode((struct json_span){writer.data + 1, writer.size - 2}, again, &size, &error));
    ck_assert_uint_eq(size, strlen(good[_i].bytes));
    ck_assert_mem_eq(again, good[_i].bytes, size);
    json_writer_discard(&writer);
}
END_TEST

/* The offsets are those that Go's encoding/base64 reports. */
static const struct {
    const char *text;
    size_t error;
} bad[] = {
    {"***", 0}, {"_-8=", 0}, {"Y", 0},    {"YQ", 0},       {"YQ=", 3},       {"YQ==x", 4},   {"YWJjY", 4},
    {"=", 0},   {"Y===", 1}, {"YQ=x", 2}, {"YWI=YWI=", 4}, {"YWJj YWJj", 4}, {"YWJjYWI", 4},
};

START_TEST(invalid_base64_reports_the_offset) {
    char bytes[16];
    size_t size;
    size_t error;
    ck_assert(!base64_decode((struct json_span){bad[_i].text, strlen(bad[_i].text)}, bytes, &size, &error));
    ck_assert_uint_eq(error, bad[_i].error);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, decoding_and_encoding_round_trip, 0, (int)(sizeof good / sizeof good[0]));
    tcase_add_loop_test(tcase, invalid_base64_reports_the_offset, 0, (int)(sizeof bad / sizeof bad[0]));
}

CHECK_MAIN(add_tests)
