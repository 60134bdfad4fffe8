/* Tests the parts that all messages share. */
#include "server/peers/message_parts.h"
#include "server/base/memory.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/message_text.h"

#include <stdlib.h>
#include <string.h>

START_TEST(a_kind_has_the_name_of_its_path) {
    static const char *const names[MESSAGE_KIND_COUNT] = {
        "request_vote", "append_entries", "read_index",       "propose", "probe",
        "timeout_now",  "transfer",       "install_snapshot", "members", "waiters"};
    for (int kind = 0; kind < MESSAGE_KIND_COUNT; kind++) {
        ck_assert_str_eq(message_kind_name((enum message_kind)kind), names[kind]);
    }
}
END_TEST

START_TEST(an_empty_text_is_left_out) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "a", RAFT_NUMBER_MAX);
    json_write_optional_text(&writer, "b", "");
    json_write_optional_text(&writer, "c", "x\"y");
    json_write_object_end(&writer);
    size_t size;
    char *text = json_writer_take(&writer, &size);
    ck_assert_str_eq(text, "{\"a\":9007199254740991,\"c\":\"x\\\"y\"}");
    free(text);
}
END_TEST

/* Parses a query string. Returns the number of traced indexes. */
static size_t read_query(const char *query, struct message_request *out_request) {
    /* An exact-size copy, so that a sanitizer detects a read past the end. */
    char *copy = memory_copy(query, strlen(query));
    memset(out_request, 0xA5, sizeof *out_request);
    message_traced_read(copy, strlen(query), out_request);
    free(copy);
    return out_request->traced_count;
}

START_TEST(traced_indexes_round_trip) {
    struct message_request sent = {.traced_count = MESSAGE_TRACED_MAX};
    struct message_request got;
    char query[MESSAGE_TRACED_SIZE];
    for (size_t i = 0; i < MESSAGE_TRACED_MAX; i++) {
        sent.traced[i] = RAFT_NUMBER_MAX - i;
    }
    message_traced_write(&sent, query);
    ck_assert_uint_eq(strlen(query), MESSAGE_TRACED_SIZE - 1);
    ck_assert_uint_eq(read_query(query + 1, &got), MESSAGE_TRACED_MAX);
    ck_assert_mem_eq(got.traced, sent.traced, sizeof sent.traced);
    sent.traced_count = 0;
    message_traced_write(&sent, query);
    ck_assert_str_eq(query, "");
}
END_TEST

START_TEST(malformed_query_traces_nothing) {
    static const char *const queries[] = {
        "", "traced", "traced=", "traced=x", "traced=1,x", "trace=1", "traced=99999999999999999999"};
    struct message_request got;
    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
        ck_assert_msg(read_query(queries[i], &got) == 0, "%s", queries[i]);
    }
    ck_assert_uint_eq(read_query("traced=1,2,3,4,5,6,7,8,9", &got), MESSAGE_TRACED_MAX);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_kind_has_the_name_of_its_path);
    tcase_add_test(tcase, an_empty_text_is_left_out);
    tcase_add_test(tcase, traced_indexes_round_trip);
    tcase_add_test(tcase, malformed_query_traces_nothing);
}

CHECK_MAIN(add_tests)
