#include "server/node/pipeline.h"
#include "tests/support/check_main.h"

START_TEST(window_grows_only_as_far_as_it_was_used) {
    ck_assert_uint_eq(pipeline_adapt_window(0, 1, 0), 2);
    ck_assert_uint_eq(pipeline_adapt_window(64, 64, 1000), 128);
    ck_assert_uint_eq(pipeline_adapt_window(64, 1, 100), 64);
}
END_TEST

START_TEST(slow_commands_shrink_the_window_at_once) {
    ck_assert_uint_eq(pipeline_adapt_window(128, 1, PIPELINE_TARGET_US / 5), 5);
    ck_assert_uint_lt(pipeline_adapt_window(128, 128, UINT64_C(128) * PIPELINE_TARGET_US), 2);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, window_grows_only_as_far_as_it_was_used);
    tcase_add_test(tcase, slow_commands_shrink_the_window_at_once);
}

CHECK_MAIN(add_tests)
