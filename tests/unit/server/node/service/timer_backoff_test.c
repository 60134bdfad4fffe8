#include "server/node/service/timer_backoff.h"

#include "tests/support/check_main.h"

static const struct {
    struct timer_failure failure;
    unsigned count; /* The number of such failures after which other timers may pass. */
} series[] = {
    {{.cost_us = 1000000}, 3},
    {{.cost_us = 3000000}, 3},
    {{.cost_us = 300000}, 10},
    {{.cost_us = 1, .has_ended_process = true}, 3},
    {{.cost_us = 1, .was_quarantined = true}, 1},
};

START_TEST(operation_may_be_passed_after_costly_failures_and_until_its_next_success) {
    struct timer_backoff backoff = {0};
    struct timer_failure failure = series[_i].failure;
    failure.command = json_span_of("{\"op\":\"remind\"}");
    const uint32_t usual = timer_backoff_find_passable(&backoff);
    for (unsigned i = 0; i < series[_i].count; i++) {
        ck_assert_uint_eq(timer_backoff_find_passable(&backoff), usual);
        timer_backoff_record_failure(&backoff, &failure, 0);
    }
    const unsigned lane = timer_backoff_find_lane(&backoff, failure.command);
    ck_assert_uint_eq(timer_backoff_find_passable(&backoff) ^ usual, 1U << lane);
    timer_backoff_record_success(&backoff, failure.command);
    ck_assert_uint_eq(timer_backoff_find_passable(&backoff), usual);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, operation_may_be_passed_after_costly_failures_and_until_its_next_success, 0,
                        sizeof series / sizeof *series);
}

CHECK_MAIN(add_tests)
