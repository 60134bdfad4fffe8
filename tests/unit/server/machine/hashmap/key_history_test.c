/* What the history of keys records, and its query. */
#include "tests/unit/server/machine/hashmap/key_history.h"

#include "tests/support/check_main.h"

START_TEST(a_key_has_its_changes_newest_first) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("a", "null"));
    driver_apply(&map, SET("ab", "0"));
    stamp(&map, "", 2000, LARGE_BUDGET);
    driver_apply(&map, SET("a", "[ 1.0 ]"));
    stamp(&map, "b\"ob", 1500, LARGE_BUDGET);
    driver_apply(&map, DELETE(KEY("a")));
    ck_assert_str_eq(driver_query(&map, HISTORY(KEY("a"))),
                     "{\"entries\":["
                     "{\"key\":\"a\",\"index\":5,\"utc_ms\":1500,\"by\":\"b\\\"ob\",\"previous\":[ 1.0 ],\"deleted\":true},"
                     "{\"key\":\"a\",\"index\":4,\"utc_ms\":2000,\"previous\":null,\"value\":[ 1.0 ]},"
                     "{\"key\":\"a\",\"index\":2,\"utc_ms\":1000,\"by\":\"ann\",\"value\":null}],"
                     "\"more\":false,\"since\":2,\"since_ms\":1000}");
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(map.state), (4 * 40) + 5 + 10 + 23);
    ck_assert_uint_eq(map.machine->size(map.state), hashmap_key_bytes(2, 1));
    driver_destroy(&map);
}
END_TEST

START_TEST(a_key_with_a_ttl_counts_as_absent) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, LEASE("lock", "1"));
    driver_apply(&map, LEASE("lock", "2"));
    driver_apply(&map, TOUCH("lock"));
    driver_advance(&map, 1000);
    check_has(driver_expire(&map), "lock");
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(map.state), 0);
    driver_apply(&map, LEASE("k", "1"));
    driver_apply(&map, SET("k", "1"));
    driver_apply(&map, TOUCH("k"));
    driver_apply(&map, DELETE(PREFIX("k")));
    check_has(driver_query(&map, HISTORY(PREFIX(""))),
              "[{\"key\":\"k\",\"index\":8,\"utc_ms\":1000,\"by\":\"ann\",\"previous\":1,\"expires\":true},"
              "{\"key\":\"k\",\"index\":7,\"utc_ms\":1000,\"by\":\"ann\",\"value\":1}]");
    driver_destroy(&map);
}
END_TEST

START_TEST(add_and_the_same_bytes_are_not_recorded) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, ADD("n"));
    driver_apply(&map, TXN(ADD("n")));
    check_has(driver_query(&map, "{\"op\":\"get\",\"key\":\"n\",\"meta\":true}"), "\"modified\":3,");
    driver_apply(&map, SET("n", "2"));
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(map.state), 0);
    driver_apply(&map, SET("n", "2.0"));
    check_has(driver_query(&map, HISTORY(KEY("n"))), "\"previous\":2,\"value\":2.0}]");
    driver_destroy(&map);
}
END_TEST

START_TEST(add_is_recorded_if_it_gives_a_permanent_key_a_ttl) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, ADD("n"));
    for (int i = 0; i < 2; i++) {
        driver_apply(&map, "{\"op\":\"add\",\"key\":\"n\",\"by\":1,\"ttl_ms\":1000}");
    }
    check_has(driver_query(&map, HISTORY(KEY("n"))),
              "[{\"key\":\"n\",\"index\":3,\"utc_ms\":1000,\"by\":\"ann\",\"previous\":1,\"expires\":true}]");
    driver_destroy(&map);
}
END_TEST

START_TEST(a_txn_records_each_step_once_it_has_succeeded) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("text", "\"\""));
    check_has(apply_rejected(&map, TXN(SET("a", "1") "," DELETE(PREFIX("a")) "," ADD("text"))), "nothing was changed");
    driver_apply(&map, TXN(SET("a", "1") "," DELETE(PREFIX("a")) "," SET("a", "2")));
    check_has(driver_query(&map, HISTORY(KEY("a"))),
              "[{\"key\":\"a\",\"index\":4,\"utc_ms\":1000,\"by\":\"ann\",\"value\":2},"
              "{\"key\":\"a\",\"index\":4,\"utc_ms\":1000,\"by\":\"ann\",\"previous\":1,\"deleted\":true},"
              "{\"key\":\"a\",\"index\":4,\"utc_ms\":1000,\"by\":\"ann\",\"value\":1}]");
    driver_destroy(&map);
}
END_TEST

START_TEST(pages_have_each_change_of_all_shares_once) {
    static const unsigned limits[] = {1, 7, 100, 300};
    struct driver map = create_map(LARGE_BUDGET);
    uint64_t random = 1;
    for (unsigned i = 0; i < 300; i++) {
        driver_apply(&map, format(SET("f%u/%u", "%u"), (unsigned)(draw(&random) % 3), i % 5, i));
    }
    uint64_t expected = map.index;
    char after[32] = "null";
    for (bool more = true; more;) {
        const struct json_span page =
            json_span_of(driver_query(&map, format(HISTORY(PREFIX("f") ",\"limit\":%u,\"after\":%s"), limits[_i], after)));
        struct json_span entries;
        struct json_span next = json_span_of("null");
        ck_assert(json_member(page, "entries", &entries));
        ck_assert_uint_eq(count_parts(page.data, "\"index\""), MIN(limits[_i], expected - 1));
        struct json_cursor cursor = json_open(entries);
        for (struct json_span entry; json_next_element(&cursor, &entry); expected--) {
            ck_assert_uint_eq(read_number(format("%.*s", (int)entry.size, entry.data), "index"), expected);
        }
        more = json_member_true(page, "more");
        ck_assert(more == (expected > 1) && more == json_member(page, "after", &next));
        (void)snprintf(after, sizeof after, "%.*s", (int)next.size, next.data);
    }
    driver_destroy(&map);
}
END_TEST

START_TEST(a_page_ends_at_its_size) {
    struct driver map = create_map(64 * LARGE_BUDGET);
    for (unsigned i = 0; i < 100; i++) {
        driver_apply(&map, format(SET("k", "\"%0100000u\""), i));
    }
    const char *page = driver_query(&map, HISTORY(KEY("k")));
    ck_assert_uint_eq(count_parts(page, "\"index\""), 84);
    check_has(page, "\"more\":true,\"after\":\"17\"");
    driver_destroy(&map);
}
END_TEST

START_TEST(the_first_stamp_dates_the_beginning) {
    struct driver map = driver_create(machine_hashmap());
    map.machine->raise(map.state, MACHINE_LEVEL_EVENTS, ++map.index);
    driver_advance(&map, 500);
    driver_apply(&map, SET("k", "1"));
    check_has(driver_query_refusal(&map, HISTORY(KEY("k"))), "raftctl upgrade");
    check_has(apply_rejected(&map, PURGE(KEY("k"))), "raftctl upgrade");
    ck_assert_str_eq(driver_query(&map, REVERTIBLE(KEY("k"))), "{\"revertible\":false}");
    map.machine->raise(map.state, MACHINE_LEVEL_HISTORY, ++map.index);
    ck_assert_str_eq(driver_query(&map, HISTORY(KEY("k"))), "{\"entries\":[],\"more\":false,\"since\":5}");
    driver_advance(&map, 3500);
    stamp(&map, "ann", 10000, LARGE_BUDGET);
    stamp(&map, "ann", 20000, LARGE_BUDGET);
    check_has(driver_query(&map, HISTORY(KEY("k"))), "\"since\":5,\"since_ms\":7001}");
    driver_destroy(&map);
}
END_TEST

START_TEST(an_unclear_query_is_explained) {
    static const char *const cases[][2] = {
        {"{\"op\":\"history\"}", "either \"key\" or \"prefix\""},
        {HISTORY(KEY("k") "," PREFIX("k")), "either \"key\" or \"prefix\""},
        {REVERTIBLE(KEY("k") "," PREFIX("k")), "either \"key\" or \"prefix\""},
        {HISTORY("\"key\":1"), "must be a string"},
        {HISTORY(KEY("k") ",\"after\":123"), "of the previous page"},
        {HISTORY(KEY("k") ",\"after\":\"k\""), "of the previous page"},
        {HISTORY(KEY("k") ",\"limit\":1001"), "from 1 to 1000"},
        {HISTORY(KEY("k") ",\"before\":3"), "history has no \"before\""},
        {REVERT(KEY("k"), "\"before\":3"), "this is a command"},
    };
    struct driver map = create_map(LARGE_BUDGET);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        check_has(driver_query_refusal(&map, cases[i][0]), cases[i][1]);
    }
    driver_destroy(&map);
}
END_TEST

START_TEST(the_digest_follows_stamps_and_changes) {
    struct driver map = create_map(LARGE_BUDGET);
    uint64_t digests[5] = {hashmap_traits.digest_key_history(map.state)};
    stamp(&map, "bob", 1000, LARGE_BUDGET);
    digests[1] = hashmap_traits.digest_key_history(map.state);
    stamp(&map, "bob", 1001, LARGE_BUDGET);
    digests[2] = hashmap_traits.digest_key_history(map.state);
    driver_apply(&map, SET("k", "1"));
    digests[3] = hashmap_traits.digest_key_history(map.state);
    driver_apply(&map, PURGE(KEY("k")));
    digests[4] = hashmap_traits.digest_key_history(map.state);
    for (size_t i = 1; i < 5; i++) {
        ck_assert_uint_ne(digests[i], digests[i - 1]);
    }
    driver_destroy(&map);
}
END_TEST

/* The nodes compare their digests, also during an upgrade. */
START_TEST(the_digest_is_fixed) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("k", "1"));
    ck_assert_uint_eq(hashmap_traits.digest_key_history(map.state), UINT64_C(8402770019971101384));
    driver_destroy(&map);
}
END_TEST

START_TEST(a_history_is_complete_since_its_first_stamp_if_no_time_has_passed) {
    struct driver map = driver_create(machine_hashmap());
    driver_raise(&map);
    driver_advance(&map, 500);
    map.machine->raise(map.state, MACHINE_LEVEL_HISTORY, ++map.index);
    stamp(&map, "ann", 10000, LARGE_BUDGET);
    check_has(driver_query(&map, HISTORY(KEY("k"))), "\"since_ms\":10000}");
    driver_destroy(&map);
}
END_TEST

/* A change stores its author directly behind its key. */
START_TEST(a_prefix_matches_no_shorter_key) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("k", "1"));
    check_has(driver_query(&map, HISTORY(PREFIX("kann"))), "\"entries\":[]");
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_key_has_its_changes_newest_first);
    tcase_add_test(tcase, a_key_with_a_ttl_counts_as_absent);
    tcase_add_test(tcase, add_and_the_same_bytes_are_not_recorded);
    tcase_add_test(tcase, add_is_recorded_if_it_gives_a_permanent_key_a_ttl);
    tcase_add_test(tcase, a_txn_records_each_step_once_it_has_succeeded);
    tcase_add_loop_test(tcase, pages_have_each_change_of_all_shares_once, 0, 4);
    tcase_add_test(tcase, a_page_ends_at_its_size);
    tcase_add_test(tcase, the_first_stamp_dates_the_beginning);
    tcase_add_test(tcase, an_unclear_query_is_explained);
    tcase_add_test(tcase, the_digest_follows_stamps_and_changes);
    tcase_add_test(tcase, the_digest_is_fixed);
    tcase_add_test(tcase, a_history_is_complete_since_its_first_stamp_if_no_time_has_passed);
    tcase_add_test(tcase, a_prefix_matches_no_shorter_key);
}

CHECK_MAIN(add_tests)
