#include "api/metrics/http_metrics.h"

#include "api/route_table.h"

#include "tests/support/check_main.h"

#include <string.h>

static enum http_metrics_outcome outcome_of(enum problem_code code, bool unknown) {
    struct problem problem;
    problem_set(&problem, code, unknown, "for a test");
    return http_metrics_outcome(&problem, false);
}

START_TEST(outcome_separates_client_errors_from_server_errors) {
    ck_assert_int_eq(outcome_of(PROBLEM_NONE, false), HTTP_METRICS_DONE);
    ck_assert_int_eq(outcome_of(PROBLEM_INVALID_COMMAND, false), HTTP_METRICS_INVALID);
    ck_assert_int_eq(outcome_of(PROBLEM_STALE_SEQUENCE, false), HTTP_METRICS_INVALID);
    ck_assert_int_eq(outcome_of(PROBLEM_SESSION_EXPIRED, false), HTTP_METRICS_INVALID);
    ck_assert_int_eq(outcome_of(PROBLEM_OVERLOADED, false), HTTP_METRICS_REJECTED);
    ck_assert_int_eq(outcome_of(PROBLEM_NO_LEADER, false), HTTP_METRICS_REJECTED);
    ck_assert_int_eq(outcome_of(PROBLEM_STORAGE_FULL, false), HTTP_METRICS_REJECTED);
    ck_assert_int_eq(outcome_of(PROBLEM_TIMEOUT, true), HTTP_METRICS_UNKNOWN);
    ck_assert_int_eq(outcome_of(PROBLEM_TIMEOUT, false), HTTP_METRICS_REJECTED);
    struct problem none = {.code = PROBLEM_NONE};
    ck_assert_int_eq(http_metrics_outcome(&none, true), HTTP_METRICS_DUPLICATE);
}
END_TEST

START_TEST(outcome_and_route_class_names_are_unique) {
    for (int i = 0; i < HTTP_METRICS_OUTCOME_COUNT; i++) {
        for (int j = 0; j < i; j++) {
            ck_assert_str_ne(http_metrics_outcome_name((enum http_metrics_outcome)i),
                             http_metrics_outcome_name((enum http_metrics_outcome)j));
        }
    }
    for (int i = 0; i < ROUTE_CLASS_COUNT; i++) {
        for (int j = 0; j < i; j++) {
            ck_assert_str_ne(route_class_name((enum route_class)i), route_class_name((enum route_class)j));
        }
    }
}
END_TEST

START_TEST(every_route_has_a_class) {
    for (size_t i = 0; i < route_count; i++) {
        ck_assert_msg(route_table[i].class != ROUTE_CLASS_NONE, "%s", route_table[i].path);
        bool peers = strncmp(route_table[i].path, "/raft/", 6) == 0;
        ck_assert_int_eq(peers, route_table[i].class == ROUTE_CLASS_PEER);
    }
}
END_TEST

START_TEST(responses_are_counted_by_route_class_and_status) {
    static struct http_metrics metrics;
    http_metrics_count_response(&metrics, ROUTE_CLASS_NONE, 404, 5);
    http_metrics_count_response(&metrics, ROUTE_CLASS_PROPOSE, 200, 100);
    http_metrics_count_response(&metrics, ROUTE_CLASS_PROPOSE, 201, 200);
    http_metrics_count_response(&metrics, ROUTE_CLASS_PROPOSE, 307, 0);
    http_metrics_count_response(&metrics, ROUTE_CLASS_PROPOSE, 507, 0);
    ck_assert_uint_eq(metrics.overloaded, 0);
    http_metrics_count_response(&metrics, ROUTE_CLASS_PROPOSE, 429, 0);
    ck_assert_uint_eq(metrics.overloaded, 1);
    ck_assert_uint_eq(histogram_count(&metrics.http[ROUTE_CLASS_NONE][2]), 1);
    ck_assert_uint_eq(histogram_count(&metrics.http[ROUTE_CLASS_PROPOSE][0]), 2);
    ck_assert_uint_eq(metrics.http[ROUTE_CLASS_PROPOSE][0].sum_us, 300);
    ck_assert_uint_eq(histogram_count(&metrics.http[ROUTE_CLASS_PROPOSE][1]), 1);
    ck_assert_uint_eq(histogram_count(&metrics.http[ROUTE_CLASS_PROPOSE][3]), 1);
}
END_TEST

static double p50;
static double p99;

START_TEST(latency_is_absent_without_proposals) {
    static struct propose_latency latency;
    ck_assert(!propose_latency_read(&latency, 5, &p50, &p99));
}
END_TEST

START_TEST(latency_reports_p50_and_p99) {
    static struct propose_latency latency;
    for (uint64_t i = 1; i <= 100; i++) {
        propose_latency_add(&latency, 7, 1000 * (101 - i));
    }
    ck_assert(propose_latency_read(&latency, 7, &p50, &p99));
    ck_assert_double_eq(p50, 50.0);
    ck_assert_double_eq(p99, 99.0);
}
END_TEST

START_TEST(latency_ignores_old_samples) {
    static struct propose_latency latency;
    propose_latency_add(&latency, 100, 9000000);
    propose_latency_add(&latency, 101, 1000);
    ck_assert(propose_latency_read(&latency, 100 + LATENCY_KEPT_MS, &p50, &p99));
    ck_assert_double_eq(p99, 1.0);
    ck_assert(!propose_latency_read(&latency, 101 + LATENCY_KEPT_MS, &p50, &p99));
}
END_TEST

START_TEST(latency_keeps_only_the_newest_samples) {
    static struct propose_latency latency;
    propose_latency_add(&latency, 0, 9000000);
    for (int i = 0; i < LATENCY_KEPT; i++) {
        propose_latency_add(&latency, 0, 2000);
    }
    ck_assert(propose_latency_read(&latency, 0, &p50, &p99));
    ck_assert_double_eq(p50, 2.0);
    ck_assert_double_eq(p99, 2.0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, outcome_separates_client_errors_from_server_errors);
    tcase_add_test(tcase, outcome_and_route_class_names_are_unique);
    tcase_add_test(tcase, every_route_has_a_class);
    tcase_add_test(tcase, responses_are_counted_by_route_class_and_status);
    tcase_add_test(tcase, latency_is_absent_without_proposals);
    tcase_add_test(tcase, latency_reports_p50_and_p99);
    tcase_add_test(tcase, latency_ignores_old_samples);
    tcase_add_test(tcase, latency_keeps_only_the_newest_samples);
}

CHECK_MAIN(add_tests)
