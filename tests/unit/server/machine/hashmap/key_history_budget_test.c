/* What the history of keys drops, and what it promises to keep. */
#include "tests/unit/server/machine/hashmap/key_history.h"

#include "tests/support/check_main.h"

static uint64_t find_since(struct driver *map, const char *range) {
    return read_number(driver_query(map, format(HISTORY("%s"), range)), "since");
}

/* Creates keys whose changes take 100 bytes each. The folder has one letter. */
static void create_keys(struct driver *map, char folder, unsigned first, unsigned end) {
    for (unsigned i = first; i < end; i++) {
        driver_apply(map, format(SET("%c/%05u", "\"%048u\""), folder, i, i));
    }
}

START_TEST(the_hash_of_folders_is_fixed) {
    ck_assert_uint_eq(key_history_find_place(json_span_of("key")).share, 193);
    ck_assert_uint_eq(key_history_find_place(json_span_of("/key")).share, 193);
    ck_assert_uint_eq(key_history_find_place(json_span_of("app/a/b")).share, 149);
    ck_assert_uint_eq(key_history_find_place(json_span_of("/registry/a")).share, 6);
}
END_TEST

START_TEST(the_largest_share_loses_its_oldest_quarter) {
    struct driver map = create_map(10000);
    create_keys(&map, 'a', 0, 21);
    create_keys(&map, 'b', 0, 79);
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(map.state), 10000);
    create_keys(&map, 'b', 79, 80);
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(map.state), 8100);
    ck_assert_uint_eq(find_since(&map, PREFIX("a/")), 2);
    ck_assert_uint_eq(find_since(&map, PREFIX("b/")), 43);
    ck_assert_uint_eq(find_since(&map, PREFIX("a")), 43); /* It reads all shares. */
    ck_assert_str_eq(apply_rejected(&map, REVERT(PREFIX("b/"), "\"before\":42")),
                     "nothing was changed: the history is complete only since index 43 (1970-01-01T00:00:01.001Z)");
    check_has(driver_apply(&map, REVERT(PREFIX("b/"), "\"before\":43,\"dry_run\":true")), "\"deleted\":60");
    create_keys(&map, 'b', 80, 2000);
    ck_assert_uint_eq(find_since(&map, PREFIX("a/")), 2);
    driver_destroy(&map);
}
END_TEST

START_TEST(a_hot_key_loses_only_its_own_changes) {
    const int width = _i == 0 ? 20 : 10000;
    struct driver map = create_map(300 * (uint64_t)width);
    create_keys(&map, 'a', 0, 10);
    for (unsigned i = 0; i < 1000; i++) {
        driver_apply(&map, format(SET("a/hot", "\"%0*u\""), width, i));
        ck_assert_uint_le(hashmap_traits.key_history_bytes(map.state), 300 * (uint64_t)width);
    }
    ck_assert_uint_eq(find_since(&map, KEY("a/00000")), 2);
    const uint64_t since = find_since(&map, KEY("a/hot"));
    ck_assert_uint_eq(count_parts(driver_query(&map, HISTORY(KEY("a/hot") ",\"limit\":1000")), "\"index\""),
                      map.index + 1 - since);
    ck_assert_uint_eq(find_since(&map, PREFIX("a/")), since);
    check_has(apply_rejected(&map, REVERT(PREFIX("a/"), "\"before\":2")), "because of many changes of the key \"a/hot\"");
    check_has(driver_apply(&map, REVERT(PREFIX("a/"), "\"before\":2,\"except\":[\"a/hot\"]")), "\"deleted\":10}");
    driver_destroy(&map);
}
END_TEST

START_TEST(a_hot_key_loses_half_and_a_gap_has_the_latest_time) {
    struct driver map = create_map(LARGE_BUDGET);
    for (unsigned i = 0; i < 9; i++) {
        stamp(&map, "ann", 5000 - i, LARGE_BUDGET);
        driver_apply(&map, format(SET("k", "\"%0100u\""), i));
    }
    stamp(&map, "ann", 1, hashmap_traits.key_history_bytes(map.state) - 1);
    check_has(driver_query(&map, HISTORY(KEY("k"))), "\"since\":6,\"since_ms\":5001}");
    stamp(&map, "ann", 1, hashmap_traits.key_history_bytes(map.state) - 1);
    check_has(driver_query(&map, HISTORY(KEY("k"))), "\"since\":8,\"since_ms\":5001}");
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(map.state), 44 + (3 * 248));
    driver_destroy(&map);
}
END_TEST

START_TEST(a_budget_of_zero_keeps_nothing) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("k", "1"));
    stamp(&map, "ann", 2000, 0);
    ck_assert_uint_eq(find_since(&map, KEY("k")), 3);
    driver_apply(&map, SET("k", "2"));
    ck_assert_str_eq(driver_query(&map, REVERTIBLE(KEY("k"))), "{\"revertible\":false}");
    driver_apply(&map, DELETE(PREFIX("k")));
    ck_assert_str_eq(driver_query(&map, HISTORY(KEY("k"))),
                     "{\"entries\":[],\"more\":false,\"since\":5,\"since_ms\":2001}");
    driver_destroy(&map);
}
END_TEST

START_TEST(a_deletion_of_over_half_the_budget_is_one_change) {
    struct driver map = create_map(0);
    create_keys(&map, 'a', 0, 50 + (unsigned)_i);
    driver_apply(&map, LEASE("a/lock", "1"));
    stamp(&map, "ann", 2000, 10000);
    driver_apply(&map, DELETE(PREFIX("a/")));
    const uint64_t index = map.index;
    if (_i == 0) {
        check_has(driver_apply(&map, format(REVERT(PREFIX("a/"), "\"before\":%" PRIu64), index)), "\"restored\":50");
    } else {
        static const char entry[] = "[{\"prefix\":\"a/\",\"index\":54,\"utc_ms\":2000,\"by\":\"ann\",\"deleted\":true}]";
        check_has(driver_query(&map, HISTORY(KEY("a/00001"))), entry);
        check_has(driver_query(&map, HISTORY(PREFIX("a"))), entry);
        check_has(driver_query(&map, HISTORY(KEY("a"))), "[]");
        check_has(driver_query(&map, HISTORY(PREFIX("b/"))), "[],\"more\":false,\"since\":2,");
        check_has(apply_rejected(&map, REVERT(KEY("a/00001"), "\"before\":54")), "a large deletion of the prefix \"a/\"");
        driver_apply(&map, SET("a/00001", "1"));
        check_has(driver_apply(&map, REVERT(PREFIX("a/"), "\"before\":55")), "\"deleted\":1");
    }
    driver_destroy(&map);
}
END_TEST

START_TEST(revertible_counts_the_keys_that_would_not_come_back) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, TXN(SET("a/key", "1") "," LEASE("a/lock", "1") "," LEASE("b", "1")));
    ck_assert_str_eq(driver_query(&map, REVERTIBLE(PREFIX("a/"))), "{\"revertible\":true,\"expiring\":1}");
    ck_assert_str_eq(driver_query(&map, REVERTIBLE(KEY("a/"))), "{\"revertible\":true,\"expiring\":0}");
    ck_assert_str_eq(driver_query(&map, REVERTIBLE(KEY("b"))), "{\"revertible\":true,\"expiring\":1}");
    driver_destroy(&map);
}
END_TEST

/* In a full history, a deletion of much less than half the budget can lose its first keys at once. */
START_TEST(a_deletion_that_is_called_revertible_is) {
    static const char author[] = "0123456789012345678901234567890123456789012345678901234567890123";
    uint64_t random = 1;
    unsigned promised = 0;
    unsigned lost = 0;
    for (unsigned round = 0; round < 200; round++) {
        struct driver map = create_map(20000);
        const unsigned count = 1 + (unsigned)(draw(&random) % 60);
        create_keys(&map, 'z', 0, count);
        for (uint64_t folders = draw(&random) % 12; folders > 0; folders--) {
            create_keys(&map, (char)('a' + folders), 0, (unsigned)(draw(&random) % 100));
        }
        stamp(&map, author, 1000, 20000);
        const bool is_promised = strstr(driver_query(&map, REVERTIBLE(PREFIX("z/"))), "true") != nullptr;
        driver_apply(&map, DELETE(PREFIX("z/")));
        const bool is_kept = find_since(&map, PREFIX("z/")) <= map.index;
        ck_assert_msg(is_kept || !is_promised, "round %u", round);
        promised += is_promised ? 1 : 0;
        lost += is_kept ? 0 : 1;
        driver_destroy(&map);
    }
    ck_assert_uint_gt(lost, 20);
    ck_assert_uint_gt(promised, (200 - lost) * 2 / 3);
}
END_TEST

START_TEST(the_place_of_a_key_depends_on_all_its_bytes_and_on_no_others) {
    for (size_t size = 1; size <= 26; size++) {
        for (size_t changed = 0; changed < size + 2; changed++) {
            char text[] = "-abcdefghijklmnopqrstuvwxyz-";
            const struct json_span key = {text + 1, size};
            const struct key_history_place first = key_history_find_place(key);
            bool has_moved = false;
            for (text[changed] = '/'; text[changed] <= '9'; text[changed]++) {
                const struct key_history_place place = key_history_find_place(key);
                has_moved = has_moved || place.slot != first.slot || (changed > size && place.share != first.share);
            }
            ck_assert_msg(has_moved == (changed >= 1 && changed <= size), "byte %zu of %zu", changed, size);
        }
    }
}
END_TEST

START_TEST(a_key_does_not_see_the_losses_of_other_shares) {
    struct driver map = create_map(0);
    const uint32_t share = key_history_find_place(json_span_of("k")).share;
    for (unsigned i = 0; i < 2000; i++) {
        if (key_history_find_place(json_span_of(format("%u/k", i))).share != share) {
            driver_apply(&map, format(SET("%u/k", "1"), i));
        }
    }
    ck_assert_uint_eq(find_since(&map, KEY("k")), 2);
    driver_destroy(&map);
}
END_TEST

START_TEST(the_first_of_equal_shares_loses) {
    struct driver map = create_map(10000);
    create_keys(&map, 'a', 0, 50);
    create_keys(&map, 'b', 0, 50);
    stamp(&map, "ann", 1000, 9999);
    const bool is_a_first =
        key_history_find_place(json_span_of("a/")).share < key_history_find_place(json_span_of("b/")).share;
    ck_assert((find_since(&map, PREFIX("a/")) > 2) == is_a_first && (find_since(&map, PREFIX("b/")) > 2) != is_a_first);
    driver_destroy(&map);
}
END_TEST

START_TEST(all_hot_keys_lose_before_a_large_change_does) {
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, format(SET("a/once", "\"%0300u\""), 0U));
    for (unsigned i = 0; i < 8; i++) {
        driver_apply(&map, format(TXN(SET("a/x", "\"%0100u\"") "," SET("a/y", "\"%0100u\"")), i, i));
    }
    stamp(&map, "ann", 1000, hashmap_traits.key_history_bytes(map.state) - 1);
    ck_assert_uint_eq(find_since(&map, KEY("a/once")), 2);
    ck_assert_uint_eq(find_since(&map, KEY("a/x")), 7);
    ck_assert_uint_eq(find_since(&map, KEY("a/y")), 7);
    driver_destroy(&map);
}
END_TEST

/* The key has 200 of 6,400 bytes, or one more. Another key in its slot must not make it hot. */
START_TEST(a_key_is_hot_above_a_32nd_of_its_share) {
    struct driver map = create_map(LARGE_BUDGET);
    const uint8_t slot = key_history_find_place(json_span_of("a/twice")).slot;
    unsigned neighbor = 100;
    while (key_history_find_place(json_span_of(format("a/%05u", neighbor))).slot != slot) {
        neighbor++;
    }
    create_keys(&map, 'a', 0, 61);
    create_keys(&map, 'a', neighbor, neighbor + 1);
    driver_apply(&map, format(SET("a/twice", "\"%023u\""), 0U));
    driver_apply(&map, format(SET("a/twice", "\"%0*u\""), 48 + _i, 0U));
    stamp(&map, "ann", 1000, 6399);
    ck_assert_uint_eq(count_parts(driver_query(&map, HISTORY(KEY("a/twice"))), "\"index\""), _i == 0 ? 2 : 1);
    driver_destroy(&map);
}
END_TEST

/* A gap would name a key, and so hide the loss from the other keys of the prefix. */
START_TEST(large_deletions_lose_their_oldest_and_leave_no_gap) {
    struct driver map = create_map(600);
    for (unsigned i = 0; i < 14; i++) { /* Each deletion takes 45 bytes. */
        driver_apply(&map, format(SET("a/k", "\"%0700u\""), i));
        driver_apply(&map, DELETE(PREFIX("a/")));
    }
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(map.state), 10 * 45);
    ck_assert_uint_eq(count_parts(driver_query(&map, HISTORY(KEY("a/k"))), "\"prefix\""), 10);
    driver_destroy(&map);
}
END_TEST

START_TEST(a_deletion_of_over_half_the_budget_is_not_called_revertible) {
    struct driver map = create_map(0);
    create_keys(&map, 'a', 0, 31 + (unsigned)_i); /* With the longest author, each takes 161 bytes. */
    stamp(&map, "ann", 1000, 10000);
    check_has(driver_query(&map, REVERTIBLE(PREFIX("a/"))), _i == 0 ? "true" : "false");
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, the_hash_of_folders_is_fixed);
    tcase_add_test(tcase, the_largest_share_loses_its_oldest_quarter);
    tcase_add_loop_test(tcase, a_hot_key_loses_only_its_own_changes, 0, 2);
    tcase_add_test(tcase, a_hot_key_loses_half_and_a_gap_has_the_latest_time);
    tcase_add_test(tcase, a_budget_of_zero_keeps_nothing);
    tcase_add_loop_test(tcase, a_deletion_of_over_half_the_budget_is_one_change, 0, 2);
    tcase_add_test(tcase, revertible_counts_the_keys_that_would_not_come_back);
    tcase_add_test(tcase, a_deletion_that_is_called_revertible_is);
    tcase_add_test(tcase, the_place_of_a_key_depends_on_all_its_bytes_and_on_no_others);
    tcase_add_test(tcase, a_key_does_not_see_the_losses_of_other_shares);
    tcase_add_test(tcase, the_first_of_equal_shares_loses);
    tcase_add_test(tcase, all_hot_keys_lose_before_a_large_change_does);
    tcase_add_loop_test(tcase, a_key_is_hot_above_a_32nd_of_its_share, 0, 2);
    tcase_add_test(tcase, large_deletions_lose_their_oldest_and_leave_no_gap);
    tcase_add_loop_test(tcase, a_deletion_of_over_half_the_budget_is_not_called_revertible, 0, 2);
}

CHECK_MAIN(add_tests)
