#include "server/access/log_limit.h"
#include "tests/support/check_main.h"

START_TEST(window_allows_few_distinct_lines) {
    struct log_limit limit = {0};
    for (int i = 0; i < LOG_LIMIT_LINES; i++) {
        const char line[] = {(char)('a' + i), '\0'};
        ck_assert(log_limit_allow(&limit, line, 0));
        ck_assert(!log_limit_allow(&limit, line, 1));
    }
    ck_assert(!log_limit_allow(&limit, "other", LOG_LIMIT_WINDOW_MS - 1));
    ck_assert(log_limit_allow(&limit, "a", LOG_LIMIT_WINDOW_MS));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, window_allows_few_distinct_lines);
}

CHECK_MAIN(add_tests)
