/* Reverts with an argument that cannot mean what its author has intended. */
#include "tests/unit/server/machine/hashmap/key_history.h"

#include "tests/support/check_main.h"

#define REVERT_AT(ms)       REVERT(PREFIX("a/"), "\"before_ms\":" #ms)
#define REVERT_EXCEPT(keys) REVERT(PREFIX("a/"), "\"before\":3,\"except\":[" keys "]")

START_TEST(a_time_far_in_the_future_is_rejected) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("a/early", "1"));
    check_has(apply_rejected(&map, REVERT_AT(61001)),
              "in the future; the leader's time is 1000 (1970-01-01T00:00:01.000Z)");
    check_has(driver_apply(&map, REVERT_AT(61000)), "\"keys\":[]");
    stamp(&map, "bob", 100000, LARGE_BUDGET); /* This leader's clock is ahead. */
    driver_apply(&map, SET("a/late", "1"));
    stamp(&map, "bob", 2000, LARGE_BUDGET);
    check_has(driver_apply(&map, REVERT_AT(100000)), "\"keys\":[\"a/late\"]");
    driver_destroy(&map);
}
END_TEST

START_TEST(except_rejects_a_folder_that_is_no_key) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, TXN(LEASE("a/lock", "1") "," SET("a/gone/", "1") "," DELETE(KEY("a/gone/"))));
    driver_apply(&map, TXN(SET("a/b-", "1") "," SET("a/b/c/d", "1") "," SET("a/b0", "1") "," SET("a/bé", "1")));
    driver_apply(&map, TXN(SET("a/lock/1", "1") "," SET("a/gone/1", "1")));
    check_has(apply_rejected(&map, REVERT_EXCEPT("\"a/b/\"")), "takes whole keys, but has the folder \"a/b/\"");
    check_has(apply_rejected(&map, REVERT_EXCEPT("\"a/b0\",\"a/b\"")), "the folder \"a/b\"");
    check_has(apply_rejected(&map, REVERT_EXCEPT("\"a/absent\",\"a/b/c\"")), "the folder \"a/b/c\"");
    check_has(driver_apply(&map, REVERT_EXCEPT("\"a/lock\",\"a/gone/\",\"a/go\",\"a/empty/\"")), "\"deleted\":6");
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_time_far_in_the_future_is_rejected);
    tcase_add_test(tcase, except_rejects_a_folder_that_is_no_key);
}

CHECK_MAIN(add_tests)
