/* What the SQLite machine does with commands that want more than a node can give. */
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/sqlite/sqlite_machine.h"

#include <dlfcn.h>
#include <signal.h>

/* One step of each would take seconds, or many of them would. */
static const char *const long_steps[] = {
    "instr(hex(zeroblob(490000)), hex(zeroblob(245000 + n)) || '1')",
    "replace(hex(zeroblob(490000)), hex(zeroblob(245000 + n)) || '1', '')",
    "trim(hex(zeroblob(50000)), replace(hex(zeroblob(25000 + n)), '0', 'a') || '0')",
    "ltrim(hex(zeroblob(50000)), replace(hex(zeroblob(25000 + n)), '0', 'a') || '0')",
    "rtrim(hex(zeroblob(50000)), replace(hex(zeroblob(25000 + n)), '0', 'a') || '0')",
    "n || hex(zeroblob(490000)) LIKE '%0_0_0_0_0_0_0_0_0_0_0_0_0_0_0_0_0_0_0_0_0_0_01'",
    "n || hex(zeroblob(490000)) GLOB '*[0][0][0][0][0][0][0][0][0][0][0][0][0][0][0]1'",
    "printf(replace(hex(zeroblob(50000)), '00', '%.90000g'), n)",
    "format(replace(hex(zeroblob(50000)), '00', '%.*g'), 90000, n)",
    ("json_patch('{' || replace(hex(zeroblob(70000)), '0', '\\\"a\\\":1,') || '\\\"a\\\":1}',"
     "          '{' || replace(hex(zeroblob(70000)), '0', '\\\"b\\\":1,') || '\\\"b\\\":1}')"),
    "hex(zeroblob(490000 + n))",
    "quote(zeroblob(490000 + n))",
};
enum { LONG_STEPS = sizeof long_steps / sizeof long_steps[0] };

START_TEST(what_takes_long_in_one_step_counts_as_many) {
    struct driver driver = sqlite_driver();
    char sql[500];
    snprintf(sql, sizeof sql, COUNTED "SELECT sum(length(%s)) FROM c", "1000", long_steps[_i]);
    contains(sqlite_refused(&driver, plain(sql)), "it takes more than 20000000 steps");
    driver_destroy(&driver);
}
END_TEST

/* 49 views of 27,000 names each: compiled, they would take seconds before the first step. */
START_TEST(names_in_views_count_each_time_they_are_used) {
    static char sql[100000];
    struct driver driver = sqlite_driver();
    sqlite_done(&driver, plain("CREATE TABLE t (a)"));
    char *end = sql + sprintf(sql, "CREATE VIEW v AS SELECT 1");
    for (int column = 0; column < 490; column++) {
        end += sprintf(end, ",0");
        for (int i = 0; i < 28; i++) {
            end += sprintf(end, "+abs(a)");
        }
    }
    sprintf(end, " FROM t");
    sqlite_done(&driver, plain(sql));
    sqlite_done(&driver, plain("SELECT * FROM v"));
    end = sql + sprintf(sql, "SELECT * FROM v");
    for (int i = 1; i < 49; i++) {
        end += sprintf(end, " UNION ALL SELECT * FROM v");
    }
    contains(sqlite_refused(&driver, plain(sql)), "it takes more than 20000000 steps");
    driver_destroy(&driver);
}
END_TEST

/* From here on SQLite gets so many bytes more, and no others. */
static void limit_memory(int64_t more) {
    int64_t (*used)(void) = NULL, (*limit)(int64_t) = NULL;
    void *library = dlopen("libsqlite3.so.0", RTLD_NOW);
    ck_assert_ptr_nonnull(library);
    void *symbols[] = {dlsym(library, "sqlite3_memory_used"), dlsym(library, "sqlite3_hard_heap_limit64")};
    memcpy(&used, &symbols[0], sizeof used);
    memcpy(&limit, &symbols[1], sizeof limit);
    limit(used() + more);
}

static const char *const hungry[] = {
    "INSERT INTO t VALUES (hex(zeroblob(200000)), ?)",
    "INSERT INTO t VALUES (zeroblob(400000) || 'a', ?)",
    "INSERT INTO t VALUES (length(replace(hex(zeroblob(40000)), '0', '12345')), ?)",
    "INSERT INTO t VALUES (1, ?) RETURNING zeroblob(400000)",
    "INSERT INTO t VALUES (1, ? || hex(zeroblob(99)))",
};
enum { HUNGRY = sizeof hungry / sizeof hungry[0] };

/* Refused here, it would be done on the other nodes. */
START_TEST(without_memory_the_process_ends) {
    static char argument[300010];
    struct driver driver = sqlite_driver();
    memset(argument, 'a', 300000);
    memcpy(argument, "[\"", 2);
    memcpy(argument + 300000, "\"]", 3);
    sqlite_done(&driver, plain("CREATE TABLE t (a, b)"));
    sqlite_done(&driver, with(hungry[_i], "[\"\"]"));
    limit_memory(_i == 4 ? 100000 : 250000);
    sqlite_done(&driver, with(hungry[_i], _i == 4 ? argument : "[\"\"]"));
}
END_TEST

static void add_tests(TCase *tcase) {
    if (!sqlite_there()) {
        return;
    }
    tcase_add_loop_test(tcase, what_takes_long_in_one_step_counts_as_many, 0, LONG_STEPS);
    tcase_add_test(tcase, names_in_views_count_each_time_they_are_used);
    tcase_add_loop_test_raise_signal(tcase, without_memory_the_process_ends, SIGABRT, 0, HUNGRY);
}

CHECK_MAIN_APART(add_tests)
