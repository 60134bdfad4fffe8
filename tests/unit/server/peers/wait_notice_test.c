#include "server/peers/wait_notice.h"

#include "server/base/memory.h"
#include "server/json/span.h"
#include "server/raft/raft.h"
#include "tests/support/check_main.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define JOIN_HEAD  "{\"type\":\"join\",\"waiter\":1,\"command_hash\":2,\"wait_ms\":3,"
#define JOIN(rest) JOIN_HEAD "\"key_base64\":\"aw==\"," rest "}"

static struct json_span scan(const char *text) {
    struct json_span value;
    ck_assert_msg(json_scan_message(text, strlen(text), &value, nullptr), "not JSON: %.200s", text);
    return value;
}

/* The caller frees the text. */
static char *write_notice(const struct wait_notice *notice) {
    struct json_writer writer = {};
    size_t size;
    wait_notice_write(notice, &writer);
    return json_writer_take(&writer, &size);
}

static struct wait_notice read_good(const char *text) {
    struct wait_notice notice;
    struct problem problem = {};
    ck_assert_msg(wait_notice_read(scan(text), 0, &notice, &problem), "%s", problem.detail);
    return notice;
}

static void assert_rejected(const char *text, const char *part) {
    struct wait_notice notice;
    struct problem problem = {};
    ck_assert_msg(!wait_notice_read(scan(text), 4, &notice, &problem), "accepted: %.200s", text);
    ck_assert_int_eq(problem.code, PROBLEM_BAD_REQUEST);
    ck_assert_msg(strstr(problem.detail, "notices[4]") != nullptr && strstr(problem.detail, part) != nullptr, "%.200s: %s",
                  text, problem.detail);
    ck_assert(!wait_notice_read(scan(text), 4, &notice, nullptr));
}

static const struct {
    enum wait_notice_type type;
    enum key_condition_kind kind;
    const char *text;
} good[] = {
    {WAIT_NOTICE_DONE, KEY_CONDITION_ABSENT, "{\"type\":\"done\",\"waiter\":1}"},
    {WAIT_NOTICE_LEAVE, KEY_CONDITION_ABSENT, "{\"type\":\"leave\",\"waiter\":0}"},
    {WAIT_NOTICE_GRANT, KEY_CONDITION_ABSENT, "{\"type\":\"grant\",\"waiter\":9007199254740991}"},
    {WAIT_NOTICE_OVER, KEY_CONDITION_ABSENT, "{\"type\":\"over\",\"waiter\":1}"},
    {WAIT_NOTICE_JOIN, KEY_CONDITION_ABSENT, JOIN("\"until\":\"absent\"")},
    {WAIT_NOTICE_JOIN, KEY_CONDITION_PRESENT, JOIN("\"until\":\"present\"")},
    {WAIT_NOTICE_JOIN, KEY_CONDITION_MODIFIED, JOIN("\"until\":\"modified\",\"modified\":7")},
    {WAIT_NOTICE_JOIN, KEY_CONDITION_NOT_MODIFIED, JOIN("\"until\":\"not_modified\",\"modified\":7")},
    {WAIT_NOTICE_JOIN, KEY_CONDITION_EQUALS, JOIN("\"until\":\"equals\",\"value\":{ \"a\" :[1e2]}")},
    {WAIT_NOTICE_JOIN, KEY_CONDITION_EQUALS, JOIN("\"until\":\"equals\",\"value\":null")},
};

START_TEST(notice_survives_a_round_trip) {
    const struct wait_notice notice = read_good(good[_i].text);
    ck_assert_int_eq(notice.type, good[_i].type);
    ck_assert_int_eq(notice.condition.kind, good[_i].kind);
    char *again = write_notice(&notice);
    ck_assert_str_eq(again, good[_i].text);
    free(again);
    free(notice.key_bytes);
}
END_TEST

START_TEST(key_may_have_any_bytes) {
    char key[256];
    for (size_t i = 0; i < sizeof key; i++) {
        key[i] = (char)i;
    }
    for (size_t size = 0; size <= sizeof key; size++) {
        char *text = write_notice(&(struct wait_notice){.type = WAIT_NOTICE_JOIN, .condition.key = {key, size}});
        const struct wait_notice notice = read_good(text);
        ck_assert_uint_eq(notice.condition.key.size, size);
        ck_assert_mem_eq(notice.condition.key.data, key, size);
        free(notice.key_bytes);
        free(text);
    }
}
END_TEST

START_TEST(huge_version_becomes_one_that_a_message_can_carry) {
    const struct key_condition condition = {.key = {"k", 1}, .kind = KEY_CONDITION_MODIFIED, .modified = UINT64_MAX};
    char *text = write_notice(&(struct wait_notice){.type = WAIT_NOTICE_JOIN, .condition = condition});
    const struct wait_notice notice = read_good(text);
    ck_assert_uint_eq(notice.condition.modified, RAFT_NUMBER_MAX);
    free(notice.key_bytes);
    free(text);
}
END_TEST

START_TEST(only_equals_keeps_a_value) {
    const struct wait_notice notice = read_good(JOIN("\"until\":\"absent\",\"value\":1"));
    ck_assert_uint_eq(notice.condition.value.size, 0);
    free(notice.key_bytes);
}
END_TEST

static const struct {
    const char *text;
    const char *part;
} malformed[] = {
    {"{\"waiter\":1}", "type"},
    {"{\"type\":1,\"waiter\":1}", "type"},
    {"{\"type\":\"take\",\"waiter\":1}", "join, done, leave, grant or over"},
    {"{\"type\":\"done\"}", "waiter"},
    {"{\"type\":\"done\",\"waiter\":-1}", "waiter"},
    {"{\"type\":\"done\",\"waiter\":9007199254740992}", "waiter"},
    {"{\"type\":\"join\",\"waiter\":1}", "command_hash"},
    {JOIN_HEAD "\"until\":\"absent\"}", "key_base64"},
    {JOIN_HEAD "\"key_base64\":\"a*==\",\"until\":\"absent\"}", "is not base64"},
    {JOIN("\"modified\":1"), "until"},
    {JOIN("\"until\":\"never\""), "no kind of condition"},
    {JOIN("\"until\":\"modified\",\"modified\":18446744073709551615"), "modified"},
    {JOIN("\"until\":\"equals\""), "value"},
};

START_TEST(malformed_notice_names_its_field) {
    assert_rejected(malformed[_i].text, malformed[_i].part);
}
END_TEST

START_TEST(value_has_a_largest_size) {
    char text[KEY_CONDITION_VALUE_BYTES_MAX + 200];
    const int digits = (int)KEY_CONDITION_VALUE_BYTES_MAX - 2;
    snprintf(text, sizeof text, JOIN("\"until\":\"equals\",\"value\":\"%0*d\""), digits, 0);
    free(read_good(text).key_bytes);
    snprintf(text, sizeof text, JOIN("\"until\":\"equals\",\"value\":\"%0*d\""), digits + 1, 0);
    assert_rejected(text, "too large");
}
END_TEST

START_TEST(array_is_checked_to_its_end) {
    struct problem problem = {};
    ck_assert(wait_notice_check_all(scan("[]"), &problem));
    ck_assert(wait_notice_check_all(scan("[" JOIN("\"until\":\"absent\"") "]"), &problem));
    ck_assert(!wait_notice_check_all(scan("[" JOIN("\"until\":\"absent\"") ",{}]"), &problem));
    ck_assert_ptr_nonnull(strstr(problem.detail, "notices[1]"));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, notice_survives_a_round_trip, 0, sizeof good / sizeof good[0]);
    tcase_add_test(tcase, key_may_have_any_bytes);
    tcase_add_test(tcase, huge_version_becomes_one_that_a_message_can_carry);
    tcase_add_test(tcase, only_equals_keeps_a_value);
    tcase_add_loop_test(tcase, malformed_notice_names_its_field, 0, sizeof malformed / sizeof malformed[0]);
    tcase_add_test(tcase, value_has_a_largest_size);
    tcase_add_test(tcase, array_is_checked_to_its_end);
}

CHECK_MAIN(add_tests)
