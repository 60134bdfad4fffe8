#include "server/machine/service/quarantine.h"

#include "server/json/utf8.h"
#include "tests/support/check_main.h"

#define FAILED  json_span_of("{\"op\":\"loop\",\"n\":1}")
#define SIMILAR json_span_of("{\"op\":\"loop\",\"n\":2}")
#define OTHER   json_span_of("{\"op\":\"book\"}")

static void fail_twice(struct quarantine *quarantine, struct json_span request, const char *error, uint64_t now_ms,
                       uint64_t cost_ms) {
    quarantine_add(quarantine, request, error, now_ms, cost_ms);
    quarantine_add(quarantine, request, error, now_ms, cost_ms);
}

START_TEST(the_same_request_is_rejected_for_ten_times_its_cost) {
    struct quarantine quarantine = {0};
    fail_twice(&quarantine, FAILED, "slow", 1000, 100);
    fail_twice(&quarantine, OTHER, "quick", 1000, 1);
    ck_assert_str_eq(quarantine_find_error(&quarantine, FAILED, 1999), "not run again so soon after it failed: slow");
    ck_assert_ptr_null(quarantine_find_error(&quarantine, FAILED, 2000));
    ck_assert_ptr_null(quarantine_find_error(&quarantine, OTHER, 1010));
    ck_assert_ptr_null(quarantine_find_error(&quarantine, SIMILAR, 1000));
}
END_TEST

START_TEST(only_other_requests_of_that_operation_wait_and_for_at_most_a_second) {
    struct quarantine quarantine = {0};
    const uint64_t end_ms = _i == 0 ? 1200 : 2000;
    fail_twice(&quarantine, FAILED, "slow", 1000, _i == 0 ? 100 : 3000);
    ck_assert(quarantine_delays(&quarantine, SIMILAR, end_ms - 1));
    ck_assert(!quarantine_delays(&quarantine, SIMILAR, end_ms));
    ck_assert(!quarantine_delays(&quarantine, FAILED, 1000));
    ck_assert(!quarantine_delays(&quarantine, OTHER, 1000));
}
END_TEST

START_TEST(a_full_ring_drops_its_oldest_request) {
    struct quarantine quarantine = {0};
    fail_twice(&quarantine, FAILED, "slow", 0, 1);
    for (size_t i = 0; i < QUARANTINE_REQUESTS; i += 2) {
        ck_assert_ptr_nonnull(quarantine_find_error(&quarantine, FAILED, 0));
        fail_twice(&quarantine, OTHER, "slow", 0, 1);
    }
    ck_assert_ptr_null(quarantine_find_error(&quarantine, FAILED, 0));
}
END_TEST

START_TEST(a_long_error_is_cut_between_characters) {
    struct quarantine quarantine = {0};
    char error[QUARANTINE_ERROR_SIZE + 2] = "x";
    for (size_t i = 1; i < QUARANTINE_ERROR_SIZE; i += 2) {
        memcpy(&error[i], "é", sizeof "é");
    }
    fail_twice(&quarantine, FAILED, error + _i, 0, 1);
    ck_assert(json_is_utf8(json_span_of(quarantine_find_error(&quarantine, FAILED, 0))));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, the_same_request_is_rejected_for_ten_times_its_cost);
    tcase_add_loop_test(tcase, only_other_requests_of_that_operation_wait_and_for_at_most_a_second, 0, 2);
    tcase_add_test(tcase, a_full_ring_drops_its_oldest_request);
    tcase_add_loop_test(tcase, a_long_error_is_cut_between_characters, 0, 2);
}

CHECK_MAIN(add_tests)
