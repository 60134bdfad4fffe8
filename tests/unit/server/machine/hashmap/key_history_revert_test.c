/* The commands revert and purge. */
#include "tests/unit/server/machine/hashmap/key_history.h"

#include "tests/support/check_main.h"

static uint64_t estimate_growth(const struct driver *map, const char *command) {
    return map->machine->growth(map->state, command, strlen(command));
}

/* The mistake begins at index 6 and time 2000. */
static struct driver make_mistake(void) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("a/changed", "1"));
    driver_apply(&map, SET("a/deleted", "2"));
    driver_apply(&map, SET("a/same", "3"));
    driver_apply(&map, SET("b/other", "4"));
    stamp(&map, "bob", 2000, LARGE_BUDGET);
    driver_apply(&map, TXN(SET("a/new", "0") "," SET("a/changed", "5") "," SET("a/same", "6") "," SET("b/other", "7")));
    stamp(&map, "bob", 1500, LARGE_BUDGET); /* A new leader's clock is behind. */
    driver_apply(&map, TXN(DELETE(KEY("a/deleted")) "," SET("a/changed", "8") "," SET("a/same", "3")));
    return map;
}

START_TEST(revert_gives_each_key_its_value_before_the_first_undone_change) {
    static const char *const points[] = {"\"before\":6", "\"before_ms\":2000", "\"before_ms\":1001"};
    static const char result[] = "{\"keys\":[\"a/changed\",\"a/deleted\",\"a/new\"],\"restored\":2,\"deleted\":1}";
    struct driver map = make_mistake();
    const uint64_t bytes = hashmap_traits.key_history_bytes(map.state);
    ck_assert_str_eq(driver_apply(&map, format(REVERT(PREFIX("a/"), "%s,\"dry_run\":true"), points[_i])), result);
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(map.state), bytes);
    ck_assert_str_eq(driver_apply(&map, format(REVERT(PREFIX("a/"), "%s"), points[_i])), result);
    check_has(driver_query(&map, LIST), "[{\"key\":\"a/changed\",\"value\":1},{\"key\":\"a/deleted\",\"value\":2},"
                                        "{\"key\":\"a/same\",\"value\":3},{\"key\":\"b/other\",\"value\":7}]");
    /* A revert is recorded like any write. */
    check_has(driver_apply(&map, REVERT(KEY("a/changed"), "\"before\":9")), "\"restored\":1,\"deleted\":0}");
    check_has(driver_query(&map, LIST), "\"a/changed\",\"value\":8}");
    driver_destroy(&map);
}
END_TEST

START_TEST(revert_is_rejected_below_since) {
    struct driver map = make_mistake();
    ck_assert_str_eq(apply_rejected(&map, REVERT(PREFIX("a/"), "\"before\":1")),
                     "nothing was changed: the history is complete only since index 2 (1970-01-01T00:00:01.000Z)");
    check_has(apply_rejected(&map, REVERT(PREFIX("a/"), "\"before_ms\":999")), "since index 2 ");
    check_has(driver_apply(&map, REVERT(ALL_KEYS, "\"before_ms\":1000")), "\"restored\":0,\"deleted\":4}");
    driver_destroy(&map);
}
END_TEST

START_TEST(revert_is_rejected_beyond_the_end_of_the_log) {
    struct driver map = make_mistake();
    check_has(apply_rejected(&map, format(REVERT(PREFIX("a/"), "\"before\":%" PRIu64), map.index + 2)), "the log ends at");
    check_has(driver_apply(&map, format(REVERT(PREFIX("a/"), "\"before\":%" PRIu64), map.index + 1)), "\"keys\":[]");
    driver_destroy(&map);
}
END_TEST

START_TEST(a_later_gap_with_an_earlier_time_blocks_a_revert) {
    struct driver map = make_mistake();
    driver_apply(&map, PURGE(KEY("a/deleted")));
    check_has(apply_rejected(&map, REVERT(PREFIX("a/"), "\"before_ms\":2000")), "since index 8 ");
    driver_destroy(&map);
}
END_TEST

START_TEST(except_leaves_out_keys_with_their_gaps) {
    struct driver map = make_mistake();
    ck_assert_str_eq(driver_apply(&map, PURGE(KEY("a/changed"))), "{\"purged\":3}");
    check_has(apply_rejected(&map, REVERT(PREFIX("a/"), "\"before\":6")), "because of a purge of the key \"a/changed\"");
    ck_assert_str_eq(
        driver_apply(&map, REVERT(PREFIX("a/"), "\"before\":6,\"except\":[\"a/new\",\"a/z\",\"a\\/changed\"]")),
        "{\"keys\":[\"a/deleted\"],\"restored\":1,\"deleted\":0}");
    driver_destroy(&map);
}
END_TEST

START_TEST(an_error_cuts_a_long_key_between_characters) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, format(SET("%099dé%03000d", "1"), 0, 0));
    driver_apply(&map, PURGE(ALL_KEYS));
    const char *error = apply_rejected(&map, REVERT(ALL_KEYS, "\"before\":2"));
    check_has(error, "00\"...");
    ck_assert_uint_lt(strlen(error), 256);
    driver_destroy(&map);
}
END_TEST

START_TEST(revert_names_the_counters_and_expiring_keys_that_it_skips) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, TXN(ADD("old counter") "," LEASE("old lock", "1") "," ADD("counter") "," ADD(
                           "deleted counter") "," SET("expiring", "1") "," SET("number", "1") "," SET("undone", "5")));
    stamp(&map, "bob", 2000, LARGE_BUDGET);
    driver_apply(&map,
                 TXN(ADD("counter") "," LEASE("lock", "1") "," DELETE(KEY("deleted counter")) "," LEASE("expiring", "2")));
    driver_apply(&map,
                 TXN(SET("number", "1") "," SET("undone", "4") "," ADD("undone") "," SET("new", "1") "," TOUCH("new")));
    driver_apply(&map, ADD("excepted"));
    ck_assert_str_eq(driver_apply(&map, format(REVERT(ALL_KEYS, "%s,\"except\":[\"excepted\"]"),
                                               _i == 0 ? "\"before\":3" : "\"before_ms\":1500")),
                     "{\"keys\":[\"deleted counter\",\"expiring\"],\"restored\":2,\"deleted\":0,"
                     "\"skipped\":[\"counter\",\"lock\",\"new\"],\"skipped_count\":3}");
    check_has(driver_apply(&map, REVERT(KEY("lock"), "\"before\":3")), "\"skipped\":[\"lock\"],\"skipped_count\":1}");
    ck_assert_str_eq(driver_apply(&map, REVERT(KEY("loc"), "\"before\":3")), "{\"keys\":[],\"restored\":0,\"deleted\":0}");
    driver_destroy(&map);
}
END_TEST

START_TEST(revert_names_a_counter_whose_earlier_value_includes_a_later_add) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, TXN(ADD("a") "," ADD("b") "," ADD("d") "," ADD("earlier") "," ADD("f")));
    driver_apply(&map, TXN(ADD("a") "," ADD("b") "," ADD("c") "," ADD("d") "," ADD("f")));
    map.index += _i == 0 ? 0 : 2 * KEY_HISTORY_SUM_AGE_MAX;
    driver_apply(&map, TXN(DELETE(KEY("a")) "," SET("b", "7") "," ADD("b") "," TOUCH("d") "," DELETE(KEY("f"))));
    if (_i == 0) {
        driver_apply(&map, DELETE(KEY("earlier")));
    }
    struct bytes snapshot = driver_snapshot(&map);
    struct driver copy = driver_create(map.machine);
    ck_assert(driver_restore(&copy, snapshot.data, snapshot.size, SIZE_MAX));
    copy.index = map.index;
    check_has(driver_apply(&copy, REVERT(ALL_KEYS, "\"before\":3")),
              "\"skipped\":[\"a\",\"b\",\"c\",\"d\",\"f\"],\"skipped_count\":5}");
    bytes_free(&snapshot);
    driver_destroy(&copy);
    driver_destroy(&map);
}
END_TEST

START_TEST(a_write_of_the_same_bytes_does_not_hide_an_add) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, TXN(SET("a", "5") "," SET("b", "5")));
    driver_apply(&map, TXN(ADD("a") "," ADD("b")));
    driver_apply(&map, TXN(SET("a", "6") "," SET("b", "6") "," SET("b", "7")));
    check_has(driver_apply(&map, REVERT(ALL_KEYS, "\"before\":3")), "\"skipped\":[\"a\",\"b\"],");
    driver_destroy(&map);
}
END_TEST

START_TEST(a_result_lists_the_first_hundred_keys) {
    struct driver map = create_map(LARGE_BUDGET);
    for (int i = 149; i >= 0; i--) {
        driver_apply(&map, format(TXN(SET("k%03d", "1") "," ADD("n%03d")), i, i));
    }
    const char *result = driver_apply(&map, REVERT(ALL_KEYS, "\"before\":2"));
    check_has(result, "\"k099\"],\"restored\":0,\"deleted\":150,");
    check_has(result, "\"n099\"],\"skipped_count\":150}");
    driver_destroy(&map);
}
END_TEST

START_TEST(a_revert_may_push_out_the_changes_that_it_undoes) {
    struct driver map = create_map(10000);
    for (int i = 0; i < 40; i++) {
        driver_apply(&map, format(SET("k%02d", "\"%060d\""), i, i));
    }
    char *expected = strdup(driver_query(&map, LIST));
    for (int i = 39; i >= 0; i--) {
        driver_apply(&map, format(SET("k%02d", "0"), i));
    }
    check_has(driver_apply(&map, REVERT(ALL_KEYS, "\"before\":42")), "\"restored\":40");
    ck_assert_str_eq(driver_query(&map, LIST), expected);
    ck_assert_uint_gt(read_number(driver_query(&map, HISTORY(PREFIX(""))), "since"), 42);
    free(expected);
    driver_destroy(&map);
}
END_TEST

START_TEST(a_revert_tells_if_it_may_not_be_revertible) {
    struct driver map = create_map(10000);
    for (int i = 0; i < 100; i++) {
        driver_apply(&map, format(SET("k%02d", "\"%052d\""), i, i)); /* 100 bytes */
    }
    check_has(driver_apply(&map, REVERT(ALL_KEYS, "\"before\":27,\"dry_run\":true")), "\"deleted\":75}");
    check_has(driver_apply(&map, REVERT(ALL_KEYS, "\"before\":26,\"dry_run\":true")), "76,\"revertible\":false}");
    check_has(driver_apply(&map, REVERT(ALL_KEYS, "\"before\":27")), "\"deleted\":75}");
    check_has(driver_apply(&map, format(REVERT(ALL_KEYS, "\"before\":%" PRIu64), map.index)), "\"restored\":75");
    driver_destroy(&map);
}
END_TEST

START_TEST(the_quota_knows_what_a_revert_adds) {
    struct driver map = make_mistake();
    ck_assert_uint_eq(estimate_growth(&map, REVERT(PREFIX("a/"), "\"before\":6")), strlen("deleted") - strlen("new"));
    ck_assert_uint_eq(estimate_growth(&map, REVERT(KEY("a/deleted"), "\"before\":6")), hashmap_key_bytes(9, 1));
    ck_assert_uint_eq(estimate_growth(&map, REVERT(KEY("a/deleted"), "\"before\":6,\"dry_run\":true")), 0);
    ck_assert_uint_eq(estimate_growth(&map, REVERT(KEY("a/deleted"), "\"before\":1")), 0);
    ck_assert_uint_eq(estimate_growth(&map, REVERT(KEY("a/new"), "\"before\":6")), 0);
    ck_assert_uint_eq(estimate_growth(&map, PURGE(KEY("a/new"))), 0);
    ck_assert_uint_eq(hashmap_traits.count_copies(json_span_of("{ \"key\":\"op\", \"\\u006fp\" : \"r\\u0065vert\"}")), 1);
    ck_assert_uint_eq(hashmap_traits.count_copies(json_span_of(SET("revert", "1"))), 0);
    ck_assert_uint_eq(hashmap_traits.count_copies(json_span_of("[]")), 0);
    driver_destroy(&map);
}
END_TEST

START_TEST(purge_erases_only_the_values_of_its_range) {
    struct driver map = make_mistake();
    ck_assert_str_eq(driver_apply(&map, PURGE(PREFIX("a/d"))), "{\"purged\":2}");
    ck_assert_str_eq(driver_apply(&map, PURGE(PREFIX("a"))), "{\"purged\":7}");
    ck_assert_str_eq(driver_query(&map, HISTORY(KEY("a/new"))),
                     "{\"entries\":[{\"key\":\"a/new\",\"index\":6,\"utc_ms\":2000,\"by\":\"bob\",\"purged\":true}],"
                     "\"more\":false,\"since\":7,\"since_ms\":2001}");
    check_has(driver_query(&map, LIST), "\"a/new\",\"value\":0}");
    check_has(driver_apply(&map, REVERT(PREFIX("b/"), "\"before\":6")), "\"restored\":1");
    driver_destroy(&map);
}
END_TEST

START_TEST(an_unclear_command_is_explained) {
    static const char *const cases[][2] = {
        {"{\"op\":\"revert\",\"before\":2}", "\"key\" is missing"},
        {"{\"op\":\"revert\",\"key\":\"k\"}", "either \"before\""},
        {REVERT(KEY("k"), "\"before\":2,\"before_ms\":2"), "either \"before\""},
        {REVERT(KEY("k"), "\"before\":\"2\""), "digits alone"},
        {REVERT(KEY("k"), "\"before_ms\":-1"), "digits alone"},
        {REVERT(KEY("k"), "\"before\":2,\"dry_run\":1"), "true or false"},
        {REVERT(KEY("k"), "\"before\":2,\"dry_run\":null"), "true or false"},
        {REVERT(KEY("k"), "\"before\":2,\"dry_run\":\"true\""), "true or false"},
        {REVERT(KEY("k"), "\"before\":2,\"dryrun\":true"), "revert has no \"dryrun\""},
        {REVERT(KEY("k"), "\"before\":2,\"dry_run\":true,\"dry_run\":false"), "twice"},
        {REVERT(KEY("k") "," PREFIX("k"), "\"before\":2"), "revert has no \"prefix\""},
        {REVERT(PREFIX("k"), "\"before\":2,\"except\":\"k\""), "array of at most 100 keys"},
        {REVERT(PREFIX("k"), "\"before\":2,\"except\":[1]"), "array of at most 100 keys"},
        {REVERT(PREFIX("a/"), "\"before\":2,\"except\":[\"a/1\",\"2\"]"), "give the whole key"},
        {REVERT(PREFIX("a/"), "\"before\":2,\"except\":[\"\",\"a/1\"]"), "give the whole key"},
        {REVERT(KEY("k"), "\"before\":2,\"except\":[\"k2\"]"), "give the whole key"},
        {REVERT(PREFIX(""), "\"before\":2"), "makes revert apply to all keys"},
        {PURGE(PREFIX("")), "makes purge apply to all keys"},
        {PURGE(PREFIX("") ",\"all\":false"), "add \"all\":true"},
        {PURGE(PREFIX("k") ",\"all\":1"), "true or false"},
        {PURGE(KEY("k") ",\"all\":true"), "purge has no \"all\""},
        {PURGE(KEY("k") ",\"dry_run\":true"), "purge has no \"dry_run\""},
        {DELETE(KEY("k") ",\"dry_run\":true"), "delete has no \"dry_run\""},
        {TXN(REVERT(KEY("k"), "\"before\":2")), "cannot hold revert or purge"},
        {TXN(PURGE(KEY("k"))), "cannot hold revert or purge"},
        {HISTORY(KEY("k")), "this is a query"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes why = bytes_empty();
        ck_assert_int_eq(hashmap_check(cases[i][0], strlen(cases[i][0]), bytes_output(&why)), MACHINE_REFUSED);
        check_has(why.data, cases[i][1]);
        ck_assert_uint_lt(why.size, 256);
        bytes_free(&why);
    }
}
END_TEST

START_TEST(except_takes_a_hundred_keys) {
    struct driver map = create_map(LARGE_BUDGET);
    char keys[512] = "";
    for (size_t i = 0; i < 99; i++) {
        memcpy(keys + (4 * i), "\"k\",", 4);
    }
    driver_apply(&map, format(REVERT(ALL_KEYS, "\"before\":2,\"except\":[%s\"\"]"), keys));
    check_has(driver_refusal(&map, format(REVERT(ALL_KEYS, "\"before\":2,\"except\":[%s\"\",\"\"]"), keys)), "at most 100");
    driver_destroy(&map);
}
END_TEST

START_TEST(an_error_has_a_key_of_a_hundred_bytes_in_full) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, format(SET("%0100d", "1"), 7));
    driver_apply(&map, PURGE(PREFIX("0")));
    const char *error = apply_rejected(&map, REVERT(PREFIX("0"), "\"before\":2"));
    ck_assert_str_eq(strchr(error, '"'), format("\"%0100d\"", 7));
    driver_destroy(&map);
}
END_TEST

START_TEST(an_error_names_the_first_purged_key_of_a_txn) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, TXN(SET("a/first", "1") "," SET("a/second", "1")));
    driver_apply(&map, PURGE(PREFIX("a/")));
    check_has(apply_rejected(&map, REVERT(PREFIX("a/"), "\"before\":2")), "\"a/first\"");
    driver_destroy(&map);
}
END_TEST

START_TEST(revert_restores_the_only_key) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("/k", "1"));
    driver_apply(&map, DELETE(KEY("/k")));
    check_has(driver_apply(&map, REVERT(KEY("/k"), "\"before\":3")), "\"restored\":1,\"deleted\":0}");
    driver_destroy(&map);
}
END_TEST

START_TEST(revert_deletes_a_counter_that_began_with_an_undone_write) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("n", "1"));
    driver_apply(&map, ADD("n"));
    ck_assert_str_eq(driver_apply(&map, REVERT(KEY("n"), "\"before\":2")),
                     "{\"keys\":[\"n\"],\"restored\":0,\"deleted\":1}");
    driver_destroy(&map);
}
END_TEST

START_TEST(except_tells_a_former_key_from_a_folder_beside_it) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, TXN(SET("x/a", "1") "," DELETE(KEY("x/a")) "," SET("x/a/k", "1") "," SET("x/b/k", "1")));
    check_has(apply_rejected(&map, REVERT(PREFIX("x/"), "\"before\":2,\"except\":[\"x/a\",\"x/b\"]")),
              "the folder \"x/b\"");
    check_has(driver_apply(&map, REVERT(PREFIX("x/"), "\"before\":2,\"except\":[\"x/a\",\"x/a\",\"x/a\"]")),
              "\"deleted\":2");
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, revert_gives_each_key_its_value_before_the_first_undone_change, 0, 3);
    tcase_add_test(tcase, revert_is_rejected_below_since);
    tcase_add_test(tcase, revert_is_rejected_beyond_the_end_of_the_log);
    tcase_add_test(tcase, a_later_gap_with_an_earlier_time_blocks_a_revert);
    tcase_add_test(tcase, except_leaves_out_keys_with_their_gaps);
    tcase_add_test(tcase, an_error_cuts_a_long_key_between_characters);
    tcase_add_loop_test(tcase, revert_names_the_counters_and_expiring_keys_that_it_skips, 0, 2);
    tcase_add_loop_test(tcase, revert_names_a_counter_whose_earlier_value_includes_a_later_add, 0, 2);
    tcase_add_test(tcase, a_write_of_the_same_bytes_does_not_hide_an_add);
    tcase_add_test(tcase, a_result_lists_the_first_hundred_keys);
    tcase_add_test(tcase, a_revert_may_push_out_the_changes_that_it_undoes);
    tcase_add_test(tcase, a_revert_tells_if_it_may_not_be_revertible);
    tcase_add_test(tcase, the_quota_knows_what_a_revert_adds);
    tcase_add_test(tcase, purge_erases_only_the_values_of_its_range);
    tcase_add_test(tcase, an_unclear_command_is_explained);
    tcase_add_test(tcase, except_takes_a_hundred_keys);
    tcase_add_test(tcase, an_error_has_a_key_of_a_hundred_bytes_in_full);
    tcase_add_test(tcase, an_error_names_the_first_purged_key_of_a_txn);
    tcase_add_test(tcase, revert_restores_the_only_key);
    tcase_add_test(tcase, revert_deletes_a_counter_that_began_with_an_undone_write);
    tcase_add_test(tcase, except_tells_a_former_key_from_a_folder_beside_it);
}

CHECK_MAIN(add_tests)
