/* Queries and reverts in a history of many blocks, most of which they skip. */
#include "tests/unit/server/machine/hashmap/key_history.h"

#include "server/base/work.h"
#include "tests/support/check_main.h"

enum { CHANGES = 4000, VALUE_BYTES = 1000, BUDGET = 16 * LARGE_BUDGET };

/* A fifth of the work of reading all those changes. */
constexpr uint64_t WORK_MAX = CHANGES * VALUE_BYTES / WORK_UNIT_BYTES / 5;

static void write_other_keys(struct driver *map, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        driver_apply(map, format(SET("a/other/%" PRIu64, "\"%0*u\""), map->index, VALUE_BYTES, i));
    }
}

START_TEST(a_page_reads_little_more_than_its_changes) {
    static const unsigned cursors[] = {CHANGES + 1, CHANGES / 2, 11};
    struct driver map = create_map(BUDGET);
    write_other_keys(&map, CHANGES);
    const uint64_t begun = work_done;
    const char *page = driver_query(&map, format(HISTORY(PREFIX("a/") ",\"limit\":10,\"after\":\"%u\""), cursors[_i]));
    ck_assert_uint_lt(work_done - begun, WORK_MAX);
    ck_assert_uint_eq(count_parts(page, "\"index\""), 10);
    check_has(page, format("{\"entries\":[{\"key\":\"a/other/%u\"", cursors[_i] - 1));
    driver_destroy(&map);
}
END_TEST

START_TEST(a_revert_reads_little_more_than_the_changes_that_it_undoes) {
    struct driver map = create_map(BUDGET);
    write_other_keys(&map, CHANGES);
    stamp(&map, "ann", 2000, BUDGET);
    const uint64_t first = map.index + 1;
    write_other_keys(&map, 40);
    const uint64_t begun = work_done;
    check_has(driver_apply(&map, _i == 0 ? format(REVERT(PREFIX("a/other/4"), "\"before\":%" PRIu64), first)
                                         : REVERT(PREFIX("a/other/4"), "\"before_ms\":2000")),
              "\"restored\":0,\"deleted\":40}");
    ck_assert_uint_lt(work_done - begun, WORK_MAX);
    driver_destroy(&map);
}
END_TEST

START_TEST(a_purge_in_a_skipped_block_limits_the_history) {
    struct driver map = create_map(BUDGET);
    write_other_keys(&map, 50);
    driver_apply(&map, SET("a/secret", "1"));
    write_other_keys(&map, 50);
    driver_apply(&map, PURGE(KEY("a/secret")));
    check_has(driver_query(&map, HISTORY(PREFIX("a/") ",\"limit\":1")), "\"since\":53,");
    check_has(apply_rejected(&map, REVERT(PREFIX("a/"), "\"before\":52")), "a purge of the key \"a/secret\"");
    driver_destroy(&map);
}
END_TEST

START_TEST(a_revert_finds_a_time_that_later_changes_fall_behind) {
    struct driver map = create_map(BUDGET);
    write_other_keys(&map, 50);
    stamp(&map, "ann", 3000, BUDGET);
    driver_apply(&map, SET("a/mistake", "1"));
    stamp(&map, "ann", 2000, BUDGET);
    write_other_keys(&map, 50);
    check_has(driver_apply(&map, REVERT(PREFIX("a/"), "\"before_ms\":3000")), "\"restored\":0,\"deleted\":51}");
    driver_destroy(&map);
}
END_TEST

START_TEST(a_revert_by_time_finds_the_last_kept_change_in_an_old_block) {
    struct driver map = create_map(BUDGET);
    driver_apply(&map, ADD("a/mine/earlier"));
    driver_apply(&map, SET("a/mine/kept", "1"));
    driver_apply(&map, ADD("a/mine/later"));
    write_other_keys(&map, 50);
    ck_assert_str_eq(driver_apply(&map, REVERT(PREFIX("a/mine/"), "\"before_ms\":2000")),
                     "{\"keys\":[],\"restored\":0,\"deleted\":0,\"skipped\":[\"a/mine/later\"],\"skipped_count\":1}");
    driver_destroy(&map);
}
END_TEST

/* Returns the work since the previous call. */
static uint64_t take_work() {
    static uint64_t counted;
    const uint64_t work = work_done - counted;
    counted = work_done;
    return work;
}

/* The event loop yields by this count. */
START_TEST(each_byte_that_is_read_or_moved_counts_as_work) {
    struct driver map = create_map(BUDGET);
    struct key_history *history = ((struct hashmap *)map.state)->history;
    static char value[64 * WORK_UNIT_BYTES];
    memset(value, '1', sizeof value);
    struct key_history_write write = {.index = 2, .key = json_span_of("a/k"), .value = {value, sizeof value - 46}};
    (void)take_work();
    for (unsigned i = 0; i < 100; i++) {
        key_history_record(history, &write); /* It fills a block. */
    }
    ck_assert_uint_eq(take_work(), 6400);
    driver_query(&map, HISTORY(KEY("a/other")));
    ck_assert_uint_ge(take_work(), 6400 + 200); /* It visits each block twice. */
    stamp(&map, "ann", 1000, history->bytes - 1);
    ck_assert_uint_ge(take_work(), 6400);
    driver_apply(&map, PURGE(KEY("a/other")));
    ck_assert_uint_ge(take_work(), 3200);
    driver_destroy(&map);
}
END_TEST

START_TEST(each_change_that_a_revert_sorts_counts_as_work) {
    struct driver map = create_map(BUDGET);
    for (unsigned i = 0; i < CHANGES; i++) {
        driver_apply(&map, format(SET("k", "%u"), i));
    }
    (void)take_work();
    driver_apply(&map, REVERT(KEY("k"), "\"before\":2"));
    ck_assert_uint_ge(take_work(), CHANGES);
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, a_page_reads_little_more_than_its_changes, 0, 3);
    tcase_add_loop_test(tcase, a_revert_reads_little_more_than_the_changes_that_it_undoes, 0, 2);
    tcase_add_test(tcase, a_purge_in_a_skipped_block_limits_the_history);
    tcase_add_test(tcase, a_revert_finds_a_time_that_later_changes_fall_behind);
    tcase_add_test(tcase, a_revert_by_time_finds_the_last_kept_change_in_an_old_block);
    tcase_add_test(tcase, each_byte_that_is_read_or_moved_counts_as_work);
    tcase_add_test(tcase, each_change_that_a_revert_sorts_counts_as_work);
}

CHECK_MAIN(add_tests)
