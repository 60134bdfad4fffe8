/* A batch compiles a repeated statement once. That changes neither its results nor its limits. */
#include "server/base/level.h"
#include "server/base/text.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/sqlite/sqlite_stamped.h"

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))
#define FOUND(rows)     "{\"columns\":[\"name\"],\"rows\":[" rows "],\"changes\":0,\"last_insert_rowid\":0}"
#define INSERT(args)    "{\"sql\":\"INSERT INTO t VALUES (?, ?)\",\"args\":" args "}"
#define SEARCH(args)    "{\"sql\":\"SELECT name FROM t WHERE name LIKE ?\",\"args\":" args "}"

static struct driver open_table() {
    struct driver driver = sqlite_driver();
    driver.machine->raise(driver.state, LEVEL_NEWEST, 0);
    run_sql(&driver, "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE UNIQUE)");
    return driver;
}

START_TEST(repeated_statement_has_its_own_arguments_and_result) {
    static const char *const statements[][2] = {
        {INSERT("[-9223372036854775808,\"xb\"]"), "{\"changes\":1,\"last_insert_rowid\":-9223372036854775808}"},
        {INSERT("[9223372036854775806,null]"), "{\"changes\":1,\"last_insert_rowid\":9223372036854775806}"},
        {INSERT("[-1,\"x\\u0061\"]"), "{\"changes\":1,\"last_insert_rowid\":-1}"},
        {INSERT("[0,\"\"]"), "{\"changes\":1,\"last_insert_rowid\":0}"},
        {SEARCH("[\"x%\"]"), FOUND("[\"xa\"],[\"xb\"]")},
        {SEARCH("[\"xb%\"]"), FOUND("[\"xb\"]")},
        {SEARCH("[\"\"]"), FOUND("[\"\"]")},
    };
    char batch[1000] = "{\"batch\":[", results[1000] = "{\"results\":[";
    for (size_t i = 0; i < COUNT_OF(statements); i++) {
        const char *end = i + 1 < COUNT_OF(statements) ? "," : "]}";
        text_append(batch, sizeof batch, "%s%s", statements[i][0], end);
        text_append(results, sizeof results, "%s%s", statements[i][1], end);
    }
    struct driver driver = open_table();
    ck_assert_str_eq(sqlite_done(stamp_with(&driver, 1), batch), results);
    driver_destroy(&driver);
}
END_TEST

static const char *const failures[][2] = {
    {INSERT("[2,\"A\"]"), "statement 2: UNIQUE constraint failed: t.name"},
    {INSERT("[2]"), "statement 2: there are 1 arguments for 2 parameters"},
    {INSERT("[2,\"\\ud800\"]"), "statement 2: a text has half a pair of surrogates"},
    {INSERT("[9223372036854775808,\"b\"]"), "statement 2: an argument does not fit into 64 bits"},
    {"{\"args\":[2,\"b\"]}", "statement 2: a statement is"},
};

START_TEST(failed_repetition_reverts_the_batch) {
    char batch[300];
    (void)snprintf(batch, sizeof batch, "{\"batch\":[%s,%s]}", INSERT("[1,\"a\"]"), failures[_i][0]);
    struct driver driver = open_table();
    contains(replay(stamp_with(&driver, 1), batch, MACHINE_REFUSED), failures[_i][1]);
    contains(run_sql(&driver, "SELECT count(*) FROM t"), "[[0]]");
    driver_destroy(&driver);
}
END_TEST

/* The parameter is the number of different statements, which take turns. */
START_TEST(alternating_statements_keep_their_sql) {
    struct driver driver = open_table();
    char batch[10000] = "{\"batch\":[";
    for (int id = 0; id < 100; id++) {
        text_append(batch, sizeof batch, "{\"sql\":\"INSERT INTO t VALUES (?1, ?1 || ' %d')\",\"args\":[%d]}%s", id % _i,
                    id, id < 99 ? "," : "]}");
    }
    sqlite_done(stamp_with(&driver, 1), batch);
    char count[100];
    (void)snprintf(count, sizeof count, "SELECT count(*) FROM t WHERE name = id || ' ' || (id %% %d)", _i);
    contains(driver_query(&driver, plain(count)), "[[100]]");
    driver_destroy(&driver);
}
END_TEST

/* Deletes a large row in a batch that is costly to compile, and returns the database file. */
static struct bytes delete_in_costly_batch(bool repeats_sql) {
    struct driver driver = open_table();
    run_script(&driver, "INSERT INTO t VALUES (1, hex(zeroblob(50000))); CREATE VIEW v0 AS SELECT 1");
    for (int i = 0; i < 8; i++) {
        char view[100];
        (void)snprintf(view, sizeof view, "CREATE VIEW v%d AS SELECT 1 FROM v%d, v%d LIMIT 0", i + 1, i, i);
        run_sql(&driver, view);
    }
    char batch[10000] = "{\"batch\":[";
    for (int i = 0; i < 200; i++) {
        text_append(batch, sizeof batch, "{\"sql\":\"SELECT %d FROM v8\"},", repeats_sql ? 0 : i);
    }
    text_append(batch, sizeof batch, "{\"sql\":\"DELETE FROM t\"}]}");
    sqlite_done(stamp_with(&driver, 1), batch);
    struct bytes file = driver_snapshot(&driver);
    driver_destroy(&driver);
    return file;
}

/* Otherwise a node would accept a batch that the previous release rejects. Reaching that limit takes many seconds, so
 * this test exceeds the budget of the trial. The file shows that, since only the trial overwrites freed pages. */
START_TEST(each_repetition_pays_for_compiling) {
    struct bytes repeated = delete_in_costly_batch(true), different = delete_in_costly_batch(false);
    ck_assert(bytes_equal(&repeated, &different));
    bytes_free(&repeated);
    bytes_free(&different);
}
END_TEST

static void add_tests(TCase *tcase) {
    if (!sqlite_there()) {
        return;
    }
    tcase_add_test(tcase, repeated_statement_has_its_own_arguments_and_result);
    tcase_add_loop_test(tcase, failed_repetition_reverts_the_batch, 0, COUNT_OF(failures));
    tcase_add_loop_test(tcase, alternating_statements_keep_their_sql, 7, 11);
    tcase_add_test(tcase, each_repetition_pays_for_compiling);
}

CHECK_MAIN_APART(add_tests)
