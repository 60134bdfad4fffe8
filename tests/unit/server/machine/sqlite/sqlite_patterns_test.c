/* LIKE and GLOB in queries: they use indexes, and keep the limits on time. */
#include "server/base/level.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/sqlite/sqlite_stamped.h"

#include <sqlite3.h>
#include <sys/syscall.h>
#include <time.h>

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))
#define TEN_TIMES(name) name "+" name "+" name "+" name "+" name "+" name "+" name "+" name "+" name "+" name

static time_t seconds_per_reading;

/* Replaces the clock of a query's deadline, also in the state machine's library. */
__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *out_time) {
    static time_t seconds;
    if (clock != CLOCK_MONOTONIC_COARSE || seconds_per_reading == 0) {
        return (int)syscall(SYS_clock_gettime, clock, out_time);
    }
    seconds += seconds_per_reading;
    *out_time = (struct timespec){.tv_sec = seconds};
    return 0;
}

/* A scan of the table returns the rows in the order 1, 2, and an index in the order 2, 1. */
static const char names[] = "CREATE TABLE t (nocase TEXT COLLATE NOCASE UNIQUE, exact TEXT UNIQUE, n);"
                            "INSERT INTO t VALUES ('X_b', 'ÿb', 1), ('x_a', 'ÿa', 2), ('y', 'y', 3);"
                            "CREATE VIEW v AS SELECT n FROM t WHERE nocase LIKE 'x%';";

static struct driver open_with(const char *script) {
    struct driver driver = sqlite_driver();
    driver.machine->raise(driver.state, LEVEL_NEWEST, 0);
    run_script(&driver, script);
    return driver;
}

static const char *const prefixes[][2] = {
    {"SELECT n FROM t WHERE nocase LIKE 'x%'", "[]"},
    {"SELECT n FROM t WHERE nocase like ?", "[\"X%\"]"},
    {"SELECT n FROM t WHERE nocase LIKE ? ESCAPE '!'", "[\"x!_%\"]"},
    {"SELECT n FROM t WHERE exact GLOB ?", "[\"ÿ*\"]"},
    {"SELECT n FROM v", "[]"},
};

START_TEST(prefix_uses_an_index) {
    char explain[100];
    (void)snprintf(explain, sizeof explain, "EXPLAIN QUERY PLAN %s", prefixes[_i][0]);
    struct driver driver = open_with(names);
    contains(driver_query(&driver, with(prefixes[_i][0], prefixes[_i][1])), "[[2],[1]]");
    contains(driver_query(&driver, with(explain, prefixes[_i][1])), "SEARCH t USING INDEX");
    driver_destroy(&driver);
}
END_TEST

START_TEST(patterns_follow_rows_schema_and_statistics) {
    static const char sql[] = "SELECT n FROM t WHERE nocase LIKE 'x%'";
    struct driver driver = open_with(names);
    contains(driver_query(&driver, plain(sql)), "[[2],[1]]");
    run_sql(&driver, "INSERT INTO t VALUES ('x_c', 'c', 4)");
    contains(driver_query(&driver, plain(sql)), "[[2],[1],[4]]");
    sqlite_done(&driver, plain("ALTER TABLE t ADD COLUMN added DEFAULT 7"));
    contains(driver_query(&driver, plain("SELECT * FROM t WHERE nocase LIKE 'y%'")), "[[\"y\",\"y\",3,7]]");
    run_sql(&driver, "ANALYZE sqlite_schema");
    contains(driver_query(&driver, plain(sql)), "[[2],[1],[4]]");
    run_sql(&driver, "INSERT INTO sqlite_stat1 VALUES ('t', 'sqlite_autoindex_t_1', '4 1 unordered')");
    contains(driver_query(&driver, plain(sql)), "[[1],[2],[4]]");
    driver_destroy(&driver);
}
END_TEST

START_TEST(query_with_a_pattern_keeps_the_rules) {
    struct driver driver = open_with(names);
    contains(driver_query_refusal(&driver, plain("SELECT 'a' LIKE 'a'; DELETE FROM t")), "more than one statement");
    contains(driver_query_refusal(&driver, plain("DELETE FROM t WHERE exact LIKE 'y'")), "a query changes nothing");
    contains(driver_query_refusal(&driver, plain("EXPLAIN SELECT 'a' LIKE 'a'")), "EXPLAIN may not be used");
    contains(driver_query_refusal(&driver, plain("SELECT 'a' LIKE 'a', load_extension('a')")), "may not be used");
    contains(driver_query_refusal(&driver, plain("SELECT 'a' LIKE ?")), "0 arguments for 1 parameters");
    contains(driver_query(&driver, plain("; SELECT hex(zeroblob(500)) LIKE hex(zeroblob(500))")), "[[1]]");
    contains(driver_query(&driver, plain("SELECT hex(zeroblob(500)) LIKE hex(zeroblob(500))")), "[[1]]");
    contains(driver_query_refusal(&driver, plain("SELECT 'a' LIKE '%' || hex(zeroblob(500))")), "too complex");
    driver_destroy(&driver);
}
END_TEST

/* Each has one hundred calls, though its SQL names one. They return at once, but their worst case exceeds the budget. */
static const char *const repeated_calls[] = {
    "SELECT " TEN_TIMES("y") " FROM (SELECT " TEN_TIMES("x") " AS y FROM (SELECT value LIKE pattern AS x FROM t))",
    "SELECT " TEN_TIMES("y") " FROM (SELECT " TEN_TIMES("x") " AS y FROM (SELECT value GLOB pattern AS x FROM t))",
    "SELECT 'a' LIKE 'a', " TEN_TIMES("y") " FROM (SELECT " TEN_TIMES("computed") " AS y FROM t)",
    "SELECT " TEN_TIMES("y") " FROM (SELECT " TEN_TIMES("computed") " AS y FROM t)",
};

START_TEST(many_calls_in_one_row_are_charged) {
    struct driver driver = open_with("CREATE TABLE t (value, pattern, computed AS (value LIKE pattern));"
                                     "INSERT INTO t VALUES (hex(zeroblob(400000)), 'x' || hex(zeroblob(150)))");
    contains(driver_query(&driver, plain("SELECT value LIKE pattern FROM t")), "[[0]]");
    contains(driver_query_refusal(&driver, plain(repeated_calls[_i])), "200000000 steps");
    driver_destroy(&driver);
}
END_TEST

/* The argument decides whether the index replaces the call, and with it whether the rows come in its order. */
START_TEST(plan_follows_each_argument) {
    static const char sql[] = "SELECT n FROM t WHERE nocase LIKE ?; ";
    struct driver driver = open_with(names);
    for (int round = 0; round < 2; round++) {
        contains(driver_query(&driver, with(sql, "[\"x%\"]")), "[[2],[1]]");
        contains(driver_query(&driver, with(sql, "[\"x%\"]")), "[[2],[1]]");
        contains(driver_query(&driver, with(sql, "[\"x%_\"]")), "[[2],[1]]");
        contains(driver_query(&driver, with(sql, "[\"%x%\"]")), "[[1],[2]]");
    }
    driver_destroy(&driver);
}
END_TEST

START_TEST(query_that_had_no_calls_is_charged_for_new_ones) {
    struct driver driver = open_with("CREATE TABLE t (value, pattern); CREATE VIEW v AS SELECT 1 AS x;"
                                     "INSERT INTO t VALUES (hex(zeroblob(400000)), 'x' || hex(zeroblob(150)))");
    static const char sql[] = "SELECT ' LIKE ', " TEN_TIMES("y") " FROM (SELECT " TEN_TIMES("x") " AS y FROM v)";
    contains(driver_query(&driver, plain(sql)), "100]]");
    run_script(&driver, "DROP VIEW v; CREATE VIEW v AS SELECT value LIKE pattern AS x FROM t");
    contains(driver_query_refusal(&driver, plain(sql)), "200000000 steps");
    driver_destroy(&driver);
}
END_TEST

/* Twenty rows take far fewer steps than lie between two checks of another query's deadline. */
START_TEST(deadline_is_checked_every_few_rows) {
    char script[200];
    (void)snprintf(script, sizeof script, "CREATE TABLE t AS " COUNTED "SELECT 'a' || n AS a FROM c", "20");
    struct driver driver = open_with(script);
    seconds_per_reading = 3;
    contains(driver_query(&driver, plain("SELECT count(*) FROM t WHERE a > 'a'")), "[[20]]");
    contains(driver_query_refusal(&driver, plain("SELECT count(*) FROM t WHERE a LIKE '%b%'")), "more than 20 seconds");
    seconds_per_reading = 0;
    contains(driver_query(&driver, plain("SELECT count(*) FROM t WHERE a LIKE '%2%'")), "[[3]]");
    driver_destroy(&driver);
}
END_TEST

START_TEST(steps_of_a_query_with_a_pattern_are_charged) {
    char sql[300]; /* printf leaves about 400,000 steps. */
    (void)snprintf(sql, sizeof sql, COUNTED "SELECT count(*) FROM c WHERE n NOT LIKE %s", "100000",
                   "printf('%.*s%.*s%.*s', 1996e6, '', 1996e6, '', 1996e6, '')");
    struct driver driver = open_with(names);
    contains(driver_query_refusal(&driver, plain(sql)), "200000000 steps");
    driver_destroy(&driver);
}
END_TEST

START_TEST(prefix_finds_its_rows_in_utf16) {
    struct driver driver = sqlite_driver();
    sqlite3 *db;
    sqlite3_int64 size;
    ck_assert_int_eq(sqlite3_open(":memory:", &db), SQLITE_OK);
    ck_assert_int_eq(sqlite3_exec(db, "PRAGMA encoding=UTF16le", nullptr, nullptr, nullptr), SQLITE_OK);
    ck_assert_int_eq(sqlite3_exec(db, names, nullptr, nullptr, nullptr), SQLITE_OK);
    char *file = (char *)sqlite3_serialize(db, "main", &size, 0);
    ck_assert(driver_restore(&driver, file, (size_t)size, SIZE_MAX));
    driver.machine->raise(driver.state, LEVEL_NEWEST, 0);
    contains(driver_query(&driver, plain("SELECT n FROM t WHERE exact GLOB 'ÿ*' ORDER BY n")), "[[1],[2]]");
    sqlite3_free(file);
    sqlite3_close(db);
    driver_destroy(&driver);
}
END_TEST

static void add_tests(TCase *tcase) {
    if (!sqlite_there()) {
        return;
    }
    tcase_add_loop_test(tcase, prefix_uses_an_index, 0, COUNT_OF(prefixes));
    tcase_add_test(tcase, patterns_follow_rows_schema_and_statistics);
    tcase_add_test(tcase, query_with_a_pattern_keeps_the_rules);
    tcase_add_loop_test(tcase, many_calls_in_one_row_are_charged, 0, COUNT_OF(repeated_calls));
    tcase_add_test(tcase, plan_follows_each_argument);
    tcase_add_test(tcase, query_that_had_no_calls_is_charged_for_new_ones);
    tcase_add_test(tcase, deadline_is_checked_every_few_rows);
    tcase_add_test(tcase, steps_of_a_query_with_a_pattern_are_charged);
    tcase_add_test(tcase, prefix_finds_its_rows_in_utf16);
}

CHECK_MAIN_APART(add_tests)
