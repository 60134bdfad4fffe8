/* The rule for failing clients, on a clock that the test moves. */
#include "api/metrics/clients.h"

#include "tests/support/check_main.h"

#include <stdlib.h>
#include <string.h>

enum { NEVER = 0 };

static struct clients clients;
static uint64_t now_ms;
static char status[2048];
static unsigned changes;    /* How often the state has begun or ended. */
static uint64_t changed_ms; /* When it last did. */

static void reset(void) {
    clients = (struct clients){0};
    now_ms = changed_ms = changes = 0;
}

static const char *read_status(void) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    clients_write_status(&clients, now_ms, &writer);
    ck_assert_uint_lt(writer.size, sizeof status);
    memcpy(status, writer.data, writer.size);
    status[writer.size] = '\0';
    json_writer_discard(&writer);
    return status;
}

static double read_number(const char *name) {
    return strtod(strstr(status, name) + strlen(name), NULL);
}

static void count(unsigned outcome) {
    clients_count(&clients, outcome, now_ms, NULL);
}

static void check_state(void) {
    const bool is_failing = strstr(read_status(), "\"failing_ms\":null") == NULL;
    if (is_failing != (changes % 2 == 1)) {
        changes++;
        changed_ms = now_ms;
    }
    if (is_failing) {
        ck_assert_double_gt(read_number("\"failed_per_second\":"), 0);
        ck_assert_double_gt(read_number("\"per_second\":"), 0);
    }
}

/* Counts one served and one failed request at these intervals, and polls the status. */
static void run(uint64_t duration_ms, uint64_t served_ms, uint64_t failed_ms) {
    for (uint64_t passed_ms = 0; passed_ms < duration_ms; passed_ms++, now_ms++) {
        if (served_ms != NEVER && passed_ms % served_ms == 0) {
            count(PROBLEM_NONE);
        }
        if (failed_ms != NEVER && passed_ms % failed_ms == 0) {
            count(PROBLEM_UNAUTHORIZED);
        }
        if (now_ms % 250 == 0) {
            check_state();
        }
    }
}

START_TEST(many_failures_show_within_seconds_and_clear_soon) {
    static const uint64_t intervals_ms[] = {1, 10, 100, 300};
    reset();
    run(7900, 10, NEVER);
    run(70000, NEVER, intervals_ms[_i]);
    ck_assert_uint_eq(changes, 1);
    ck_assert_uint_le(changed_ms, 7900 + 3000);
    ck_assert_double_eq_tol(read_number("\"failing_ms\":"), 70000, 1200);
    ck_assert_double_eq_tol(read_number("\"failed_per_second\":") * (double)intervals_ms[_i], 1000, 100);
    ck_assert_double_eq(read_number("\"served_per_second\":"), 0);
    run(70000, 10, NEVER);
    ck_assert_uint_eq(changes, 2);
    ck_assert_uint_le(changed_ms, 77900 + 5250);
}
END_TEST

START_TEST(a_flapping_quota_is_one_state) {
    reset();
    for (unsigned i = 0; i < 30; i++) {
        run(600, 10, NEVER);
        run(2400, NEVER, 10);
    }
    ck_assert_uint_eq(changes, 1);
}
END_TEST

START_TEST(one_failure_a_second_shows_within_twelve_seconds) {
    reset();
    run(30000, NEVER, 1000 + (100 * (uint64_t)_i));
    ck_assert_uint_eq(changes, 1);
    ck_assert_uint_le(changed_ms, 12000);
    ck_assert_double_eq_tol(read_number("\"failing_ms\":"), 30000, 1200);
}
END_TEST

START_TEST(a_slow_client_shows_within_a_minute_and_steadily) {
    static const uint64_t intervals_ms[][2] = {{NEVER, 1000}, {NEVER, 5300}, {NEVER, 10000}, {NEVER, 14500}, {10, 2000}};
    reset();
    run(300000, intervals_ms[_i][0], intervals_ms[_i][1]);
    ck_assert_uint_eq(changes, 1);
    ck_assert_uint_le(changed_ms, 60000);
    run(20000, 10, NEVER);
    ck_assert_uint_eq(changes, 2);
}
END_TEST

START_TEST(one_failure_in_a_thousand_is_no_alarm) {
    static const uint64_t intervals_ms[] = {1, 3, 10, 50};
    reset();
    run(180000, intervals_ms[_i], 1000 * intervals_ms[_i]);
    ck_assert_uint_eq(changes, 0);
}
END_TEST

START_TEST(rare_failures_do_not_prolong_the_state) {
    reset();
    run(60000, NEVER, 3);
    run(60000, 3, 3000);
    ck_assert_uint_eq(changes, 2);
    ck_assert_uint_le(changed_ms, 60000 + 25000);
}
END_TEST

START_TEST(an_ended_outage_is_no_part_of_the_next) {
    reset();
    for (unsigned i = 0; i < 6; i++) {
        run(4000, NEVER, 10);
        ck_assert_double_eq_tol(read_number("\"failing_ms\":"), 4000, 1200);
        ck_assert_double_eq(read_number("\"served_per_second\":"), 0);
        run(3000, NEVER, 10);
        run(8000 + (4000 * (uint64_t)_i), 10, NEVER);
    }
    ck_assert_uint_eq(changes, 12);
}
END_TEST

START_TEST(repeated_bursts_become_one_state) {
    reset();
    run(500, 10, NEVER);
    for (unsigned i = 0; i < 20; i++) {
        run(2000, 10, 10);
        run(6000 + (1000 * (uint64_t)_i), 10, NEVER);
    }
    ck_assert_uint_eq(changes, 3);
}
END_TEST

START_TEST(a_scanner_or_one_burst_is_no_alarm) {
    reset();
    run(7000, NEVER, 1000);
    run(60000, NEVER, NEVER);
    run(900, NEVER, 1);
    run(60000, NEVER, NEVER);
    ck_assert_uint_eq(changes, 0);
    ck_assert_uint_eq(clients.failed, 907);
}
END_TEST

START_TEST(recent_failures_are_listed_before_frequent_ones) {
    reset();
    run(1000, NEVER, 10);
    count(PROBLEM_TOO_LARGE);
    run(10000, NEVER, NEVER);
    count(PROBLEM_KEY_NOT_FOUND);
    count(PROBLEM_CONDITION_FAILED);
    count(CLIENTS_ABANDONED);
    ck_assert_str_eq(
        read_status(),
        "{\"clients\":{\"served\":2,\"failed\":102,\"served_per_second\":0.67,\"failed_per_second\":0.33,"
        "\"failing_ms\":null,\"failures\":["
        "{\"status\":499,\"code\":\"abandoned\",\"reason\":\"client gave up waiting\",\"per_second\":0.33,\"total\":1},"
        "{\"status\":401,\"code\":\"unauthorized\",\"reason\":\"unknown token\",\"per_second\":0.00,\"total\":100},"
        "{\"status\":413,\"code\":\"too_large\",\"reason\":\"too large\",\"per_second\":0.00,\"total\":1}]}");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, many_failures_show_within_seconds_and_clear_soon, 0, 4);
    tcase_add_test(tcase, a_flapping_quota_is_one_state);
    tcase_add_loop_test(tcase, one_failure_a_second_shows_within_twelve_seconds, 0, 3);
    tcase_add_loop_test(tcase, a_slow_client_shows_within_a_minute_and_steadily, 0, 5);
    tcase_add_loop_test(tcase, one_failure_in_a_thousand_is_no_alarm, 0, 4);
    tcase_add_test(tcase, rare_failures_do_not_prolong_the_state);
    tcase_add_loop_test(tcase, an_ended_outage_is_no_part_of_the_next, 0, 4);
    tcase_add_loop_test(tcase, repeated_bursts_become_one_state, 0, 5);
    tcase_add_test(tcase, a_scanner_or_one_burst_is_no_alarm);
    tcase_add_test(tcase, recent_failures_are_listed_before_frequent_ones);
}

CHECK_MAIN(add_tests)
