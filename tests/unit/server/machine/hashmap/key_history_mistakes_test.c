/* Reverts with an argument that cannot mean what its author has intended. */
#include "tests/unit/server/machine/hashmap/key_history.h"

#include "server/base/work.h"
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

START_TEST(an_earlier_large_deletion_makes_no_key_of_a_folder) {
    struct driver map = create_map(10000);
    for (unsigned i = 0; i < 500; i++) {
        driver_apply(&map, format(SET("a/b/%u", "1"), i));
    }
    driver_apply(&map, DELETE(PREFIX("a/b/")));
    check_has(driver_query(&map, HISTORY(PREFIX("a/"))), PREFIX("a/b/"));
    driver_apply(&map, SET("a/b/c", "1"));
    check_has(apply_rejected(&map, format(REVERT(PREFIX("a/"), "\"before\":%" PRIu64 ",\"except\":[\"a/b/\"]"), map.index)),
              "the folder \"a/b/\"");
    driver_destroy(&map);
}
END_TEST

START_TEST(many_former_keys_in_except_cost_no_more_than_one) {
    struct driver map = create_map(LARGE_BUDGET);
    char names[1024] = "\"a/0\"";
    for (unsigned i = 0; i < 99; i++) {
        driver_apply(&map, format(TXN(SET("a/%u", "1") "," DELETE(KEY("a/%u")) "," SET("a/%u/x", "1")), i, i, i));
        strcat(names, format(",\"a/%u\"", i));
    }
    uint64_t work[2];
    for (size_t i = 0; i < 2; i++) {
        const uint64_t begun = work_done;
        driver_apply(&map, format(REVERT(PREFIX("a/"), "\"before\":2,\"dry_run\":true,\"except\":[%s]"),
                                  i == 0 ? "\"a/0\"" : names));
        work[i] = work_done - begun;
    }
    ck_assert_uint_lt(work[1], 3 * work[0]);
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_time_far_in_the_future_is_rejected);
    tcase_add_test(tcase, except_rejects_a_folder_that_is_no_key);
    tcase_add_test(tcase, an_earlier_large_deletion_makes_no_key_of_a_folder);
    tcase_add_test(tcase, many_former_keys_in_except_cost_no_more_than_one);
}

CHECK_MAIN(add_tests)
