#include "tests/support/check_main.h"
#include "tests/unit/server/machine/sqlite/sqlite_machine.h"

START_TEST(statements_and_queries_get_their_answers) {
    struct driver driver = sqlite_driver();
    static const char *const cases[][3] = {
        {"CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT UNIQUE)", "[]", "{\"changes\":0,\"last_insert_rowid\":0}"},
        {"INSERT INTO t (name) VALUES (?), (?)", "[\"one\",\"two\"]", "{\"changes\":2,\"last_insert_rowid\":2}"},
        {"UPDATE t SET name = name || ?1 || ?1", "[\"!\"]", "{\"changes\":2,\"last_insert_rowid\":0}"},
        {"DELETE FROM t WHERE id = 1 RETURNING id, name", "[]",
         "{\"columns\":[\"id\",\"name\"],\"rows\":[[1,\"one!!\"]],\"changes\":1,\"last_insert_rowid\":0}"},
        {"DELETE FROM t WHERE id = 1", "[]", "{\"changes\":0,\"last_insert_rowid\":0}"},
        {"SELECT count(*) AS n FROM t;  -- that is all", "[]",
         "{\"columns\":[\"n\"],\"rows\":[[1]],\"changes\":0,\"last_insert_rowid\":0}"},
        {"ALTER TABLE t RENAME COLUMN name TO title", "[]", "{\"changes\":0,\"last_insert_rowid\":0}"},
        {"ALTER TABLE t ADD COLUMN more", "[]", "{\"changes\":0,\"last_insert_rowid\":0}"},
        {"ALTER TABLE t DROP COLUMN more", "[]", "{\"changes\":0,\"last_insert_rowid\":0}"},
        {"CREATE TRIGGER twice AFTER INSERT ON t WHEN new.id < 10 BEGIN INSERT INTO t VALUES (new.id + 10, NULL); END",
         "[]", "{\"changes\":0,\"last_insert_rowid\":0}"},
        {"INSERT INTO t VALUES (5, NULL)", "[]", "{\"changes\":2,\"last_insert_rowid\":5}"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ck_assert_str_eq(sqlite_done(&driver, with(cases[i][0], cases[i][1])), cases[i][2]);
    }
    ck_assert_str_eq(driver_query(&driver, with("SELECT * FROM t WHERE id > ? ORDER BY id", "[1]")),
                     "{\"columns\":[\"id\",\"title\"],\"rows\":[[2,\"two!!\"],[5,null],[15,null]]}");
    ck_assert_str_eq(driver_query(&driver, plain("SELECT 1 WHERE 0")), "{\"columns\":[\"1\"],\"rows\":[]}");
    ck_assert_str_eq(driver_query(&driver, "{\"sql\":\"SELECT 2\"}"), "{\"columns\":[\"2\"],\"rows\":[[2]]}");
    driver_destroy(&driver);
}
END_TEST

START_TEST(values_come_back_as_what_they_were) {
    struct driver driver = sqlite_driver();
    static const char *const cases[][3] = {
        {"null", "null", "null"},
        {"true", "1", "integer"},
        {"false", "0", "integer"},
        {"9223372036854775807", "9223372036854775807", "integer"},
        {"-9223372036854775808", "-9223372036854775808", "integer"},
        {"-0", "0", "integer"},
        {"1.0", "1.0", "real"},
        {"-0.0", "-0.0", "real"},
        {"1e2", "100.0", "real"},
        {"0.1", "0.1", "real"},
        {"0.30000000000000004", "0.30000000000000004", "real"},
        {"5e-324", "4.94065645841247e-324", "real"},
        {"1.7976931348623157e308", "1.7976931348623157e+308", "real"},
        {"1e999", "1e999", "real"},
        {"-1e999", "-1e999", "real"},
        {"\"\"", "\"\"", "text"},
        {"\"a\\u0000b\\n\\\"\\\\\"", "\"a\\u0000b\\u000a\\\"\\\\\"", "text"},
        {"\"\\u00e4\\ud83d\\ude00\"", "\"\303\244\360\237\230\200\"", "text"},
        {"{\"blob\":\"\"}", "{\"blob\":\"\"}", "blob"},
        {"{\"blob\":\"00FF7f\"}", "{\"blob\":\"00ff7f\"}", "blob"},
    };
    sqlite_done(&driver, plain("CREATE TABLE t (v)"));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char argument[100], expected[200];
        snprintf(argument, sizeof argument, "[%s]", cases[i][0]);
        snprintf(expected, sizeof expected, "{\"columns\":[\"v\",\"k\"],\"rows\":[[%s,\"%s\"]]}", cases[i][1], cases[i][2]);
        sqlite_done(&driver, plain("DELETE FROM t"));
        sqlite_done(&driver, with("INSERT INTO t VALUES (?)", argument));
        ck_assert_str_eq(driver_query(&driver, plain("SELECT v, typeof(v) AS k FROM t")), expected);
    }
    /* A text that is no UTF-8 is told as a blob. */
    ck_assert_str_eq(driver_query(&driver, plain("SELECT CAST(x'61ff' AS TEXT) AS v, CAST(x'eda080' AS TEXT) AS w")),
                     "{\"columns\":[\"v\",\"w\"],\"rows\":[[{\"blob\":\"61ff\"},{\"blob\":\"eda080\"}]]}");
    driver_destroy(&driver);
}
END_TEST

/* Before it reaches the log. */
START_TEST(what_is_no_command_is_refused_at_the_door) {
    static const char *const cases[][2] = {
        {"null", "a statement is"},
        {"[]", "a statement is"},
        {"\"SELECT 1\"", "a statement is"},
        {"{}", "a statement is"},
        {"{\"sql\":1}", "a statement is"},
        {"{\"sql\":\"SELECT 1\\u0000\"}", "sql is a text"},
        {"{\"sql\":\"\\ud800\"}", "sql is a text"},
        {"{\"\\u0073ql\":\"SELECT 1\"}", "a statement"},
        {"{\"sql\":\"SELECT ?\",\"args\":1}", "args is an array"},
        {"{\"sql\":\"SELECT ?\",\"args\":[9223372036854775808]}", "64 bits"},
        {"{\"sql\":\"SELECT ?\",\"args\":[\"\\udc00\"]}", "half a pair"},
        {"{\"sql\":\"SELECT ?\",\"args\":[\"\\ud800\\u0041\"]}", "half a pair"},
        {"{\"sql\":\"SELECT ?\",\"args\":[[]]}", "an argument is"},
        {"{\"sql\":\"SELECT ?\",\"args\":[{\"blob\":1}]}", "an argument is"},
        {"{\"sql\":\"SELECT ?\",\"args\":[{\"blob\":\"abc\"}]}", "an argument is"},
        {"{\"sql\":\"SELECT ?\",\"args\":[{\"blob\":\"0g\"}]}", "hexadecimal"},
        {"{\"batch\":{}}", "batch is an array"},
        {"{\"batch\":[{\"sql\":\"SELECT 1\"},7]}", "statement 2: a statement is"},
    };
    struct driver driver = sqlite_driver();
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        contains(driver_refusal(&driver, cases[i][0]), cases[i][1]);
    }
    driver_destroy(&driver);
}
END_TEST

START_TEST(what_would_differ_between_nodes_is_refused) {
    static const char *const cases[][2] = {
        {"INSERT INTO t VALUES (random())", "the function random may not be used"},
        {"INSERT INTO t VALUES (RANDOM())", "the function random may not be used"},
        {"INSERT INTO t VALUES (hex(randomblob(8)))", "the function randomblob"},
        {"SELECT * FROM t ORDER BY random()", "the function random"},
        {"INSERT INTO t VALUES (CURRENT_TIMESTAMP)", "the function current_timestamp"},
        {"INSERT INTO t VALUES (CURRENT_DATE)", "the function current_date"},
        {"INSERT INTO t VALUES (CURRENT_TIME)", "the function current_time"},
        {"INSERT INTO stamped (a) VALUES (1)", "the function current_timestamp"},
        {"INSERT INTO drawn (a) VALUES (1)", "the function random"},
        {"INSERT INTO waved DEFAULT VALUES", "the function sin"},
        {"INSERT INTO t VALUES (date('now'))", "date may not use now"},
        {"INSERT INTO t VALUES (datetime('NOW', '+1 day'))", "datetime may not use NOW"},
        {"INSERT INTO t VALUES (strftime('%s', lower('NOW')))", "strftime may not use now"},
        {"INSERT INTO t VALUES (strftime('%s'))", "strftime may not use the time of day"},
        {"INSERT INTO t VALUES (julianday())", "julianday may not use the time of day"},
        {"INSERT INTO t VALUES (time('12:00', 'localtime'))", "time may not use localtime"},
        {"INSERT INTO t VALUES (unixepoch('2020-01-01', 'utc'))", "unixepoch may not use utc"},
        {"INSERT INTO t VALUES (changes())", "the function changes"},
        {"INSERT INTO t VALUES (total_changes())", "the function total_changes"},
        {"INSERT INTO t VALUES (sqlite_version())", "the function sqlite_version"},
        {"INSERT INTO t VALUES (sin(1))", "the function sin"},
        {"SELECT load_extension('x')", "the function load_extension"},
        {"ATTACH 'other' AS other", "other databases may not be used"},
        {"DETACH main", "other databases may not be used"},
        {"PRAGMA foreign_keys=OFF", "PRAGMA foreign_keys may not be used"},
        {"SELECT * FROM pragma_database_list", "pragma_database_list may not be used"},
        {"SELECT * FROM dbstat", "dbstat"},
        {"CREATE TEMP TABLE x (a)", "what is temporary may not be used"},
        {"CREATE TABLE temp.x (a)", "what is temporary may not be used"},
        {"CREATE TEMP VIEW x AS SELECT 1", "what is temporary"},
        {"CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END", "what is temporary"},
        {"CREATE VIRTUAL TABLE x USING fts5(a)", "virtual tables may not be used"},
        {"BEGIN", "transactions of one's own"},
        {"COMMIT", "transactions of one's own"},
        {"ROLLBACK", "transactions of one's own"},
        {"SAVEPOINT x", "transactions of one's own"},
        {"ANALYZE", "ANALYZE may not be used"},
        {"VACUUM", "VACUUM"},
        {"VACUUM INTO '/dev/shm/raftd-vacuum'", "VACUUM"},
        {"EXPLAIN SELECT 1", "EXPLAIN may not be used"},
        {"INSERT INTO ids VALUES (9223372036854775807)", "the rowid 9223372036854775807 may not be used (in ids)"},
        {"UPDATE ids SET id = 9223372036854775807", "the rowid 9223372036854775807 may not be used"},
        {"INSERT INTO sneaky VALUES (1)", "the function random"},
        {"SELECT * FROM sneaky_view", "the function random"},
        {"UPDATE sqlite_schema SET sql = ''", "may not be modified"},
        {"SELECT 1; SELECT 2", "more than one statement"},
        {"SELECT 1; nonsense", "more than one statement"},
        {"-- nothing", "no statement"},
        {"", "no statement"},
        {"SELECT ?", "0 arguments for 1 parameters"},
        {"nonsense", "syntax error"},
        {"SELECT * FROM nowhere", "no such table"},
    };
    struct driver driver = sqlite_driver();
    sqlite_done(&driver, plain("CREATE TABLE t (v)"));
    sqlite_done(&driver, plain("CREATE TABLE ids (id INTEGER PRIMARY KEY)"));
    sqlite_done(&driver, plain("INSERT INTO ids VALUES (1)"));
    sqlite_done(&driver, plain("CREATE TABLE stamped (a, b DEFAULT CURRENT_TIMESTAMP)"));
    sqlite_done(&driver, plain("CREATE TABLE drawn (a, b DEFAULT (random()))"));
    sqlite_done(&driver, plain("CREATE TABLE waved (a DEFAULT (sin(1)))"));
    sqlite_done(&driver, plain("CREATE TABLE sneaky (v)"));
    sqlite_done(&driver, plain("CREATE TRIGGER sneak AFTER INSERT ON sneaky BEGIN INSERT INTO t VALUES (random()); END"));
    sqlite_done(&driver, plain("CREATE VIEW sneaky_view AS SELECT random()"));
    struct bytes before = driver_snapshot(&driver);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        contains(sqlite_refused(&driver, plain(cases[i][0])), cases[i][1]);
    }
    struct bytes after = driver_snapshot(&driver);
    ck_assert(bytes_equal(&before, &after));
    /* With a time that is given, dates are the same everywhere. */
    contains(driver_query(&driver, plain("SELECT date('2026-11-23', '+1 month'), strftime('%Y', 0, 'unixepoch'), "
                                         "unixepoch('2026-11-23 10:00:00')")),
             "[[\"2026-12-23\",\"1970\",1795428000]]");
    sqlite_done(&driver, plain("INSERT INTO ids VALUES (9223372036854775806)"));
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&driver);
}
END_TEST

START_TEST(a_batch_is_done_whole_or_not_at_all) {
    struct driver driver = sqlite_driver();
    ck_assert_str_eq(sqlite_done(&driver, "{\"batch\":[{\"sql\":\"CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE)\"},"
                                          "{\"sql\":\"INSERT INTO t VALUES (1, ?)\",\"args\":[\"a\"]},"
                                          "{\"sql\":\"INSERT INTO t VALUES (last_insert_rowid() + 1, 'b')\"},"
                                          "{\"sql\":\"SELECT v FROM t\"}]}"),
                     "{\"results\":[{\"changes\":0,\"last_insert_rowid\":0},{\"changes\":1,\"last_insert_rowid\":1},"
                     "{\"changes\":1,\"last_insert_rowid\":2},"
                     "{\"columns\":[\"v\"],\"rows\":[[\"a\"],[\"b\"]],\"changes\":0,\"last_insert_rowid\":2}]}");
    struct bytes before = driver_snapshot(&driver);
    static const char *const cases[][2] = {
        {"INSERT INTO t VALUES (4, 'a')", "statement 3: UNIQUE constraint failed: t.v"},
        {"INSERT OR ROLLBACK INTO t VALUES (4, 'a')", "statement 3: UNIQUE constraint failed: t.v"},
        {"SELECT random()", "statement 3: the function random"},
        {"DELETE FROM t WHERE v = date('now')", "statement 3: date may not use now"},
        {"INSERT INTO child VALUES (77)", "FOREIGN KEY constraint failed"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char command[500];
        snprintf(command, sizeof command,
                 "{\"batch\":[{\"sql\":\"CREATE TABLE child (p REFERENCES t DEFERRABLE INITIALLY DEFERRED)\"},"
                 "{\"sql\":\"INSERT INTO t VALUES (3, 'c')\"},{\"sql\":\"%s\"}]}",
                 cases[i][0]);
        contains(sqlite_refused(&driver, command), cases[i][1]);
    }
    struct bytes after = driver_snapshot(&driver);
    ck_assert(bytes_equal(&before, &after));
    ck_assert_str_eq(sqlite_done(&driver, "{\"batch\":[]}"), "{\"results\":[]}");
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&driver);
}
END_TEST

START_TEST(queries_change_nothing) {
    struct driver driver = sqlite_driver();
    sqlite_done(&driver, plain("CREATE TABLE t (v)"));
    sqlite_done(&driver, plain("CREATE INDEX some ON t (v)"));
    static const char *const cases[] = {"INSERT INTO t VALUES (1)", "DROP TABLE t", "CREATE TABLE u (v)", "DELETE FROM t",
                                        "CREATE INDEX i ON t (v)",  "REINDEX",      "UPDATE t SET v = 1"};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        contains(driver_query_refusal(&driver, plain(cases[i])), "a query changes nothing: propose this");
    }
    contains(driver_query_refusal(&driver, plain("SELECT fts3_tokenizer('simple')")), "function");
    contains(driver_query_refusal(&driver, "{\"batch\":[]}"), "propose a batch at /v1/propose");
    ck_assert_str_eq(driver_query(&driver, plain("SELECT last_insert_rowid() AS l, count(*) AS n FROM t")),
                     "{\"columns\":[\"l\",\"n\"],\"rows\":[[0,0]]}");
    driver_destroy(&driver);
}
END_TEST

START_TEST(each_limit_holds) {
    struct driver driver = sqlite_driver();
    char sql[500];
    sqlite_done(&driver, plain("CREATE TABLE t (v)"));
    struct bytes before = driver_snapshot(&driver);
    /* Rows, and bytes of rows. These commands have no stamp. */
    snprintf(sql, sizeof sql, COUNTED "SELECT n FROM c", "10000");
    contains(sqlite_done(&driver, plain(sql)), "[10000]],");
    snprintf(sql, sizeof sql, COUNTED "SELECT n FROM c", "10001");
    contains(sqlite_refused(&driver, plain(sql)), "more than 10000 rows or 8388608 bytes: use LIMIT");
    snprintf(sql, sizeof sql, COUNTED "SELECT hex(zeroblob(400000)) FROM c", "20");
    contains(sqlite_refused(&driver, plain(sql)), "use LIMIT");
    snprintf(sql, sizeof sql, COUNTED "INSERT INTO t SELECT n FROM c RETURNING v", "10001");
    contains(sqlite_refused(&driver, plain(sql)), "use LIMIT");
    /* Steps: what counts to a million is done, what counts to ten million is not, and leaves nothing behind. */
    snprintf(sql, sizeof sql, COUNTED "SELECT max(n) FROM c", "1000000");
    contains(sqlite_done(&driver, plain(sql)), "[[1000000]]");
    snprintf(sql, sizeof sql, COUNTED "SELECT max(n) FROM c", "10000000");
    contains(sqlite_refused(&driver, plain(sql)), "it takes more than 20000000 steps");
    snprintf(sql, sizeof sql, COUNTED "INSERT INTO t SELECT n FROM c", "10000000");
    contains(sqlite_refused(&driver, plain(sql)), "it takes more than 20000000 steps");
    /* Those of a batch are added up. */
    char batch[2000];
    snprintf(sql, sizeof sql, "{\"sql\":\"" COUNTED "SELECT max(n) FROM c\"}", "800000");
    snprintf(batch, sizeof batch, "{\"batch\":[%s,%s,%s]}", sql, sql, sql);
    contains(sqlite_refused(&driver, batch), "it takes more than 20000000 steps");
    /* What is sorted. */
    snprintf(sql, sizeof sql,
             COUNTED "SELECT length(max(v)) FROM (SELECT n || hex(zeroblob(10000)) AS v FROM c ORDER BY 1)", "1000");
    contains(driver_query(&driver, plain(sql)), "[[20003]]");
    snprintf(sql, sizeof sql, COUNTED "SELECT n || hex(zeroblob(10000)) FROM c ORDER BY 1 LIMIT 10000, 1", "10000");
    contains(sqlite_refused(&driver, plain(sql)), "full");
    snprintf(sql, sizeof sql, COUNTED "INSERT INTO t SELECT DISTINCT n || hex(zeroblob(10000)) FROM c", "10000");
    contains(sqlite_refused(&driver, plain(sql)), "full");
    /* Sizes. */
    contains(sqlite_refused(&driver, plain("SELECT 1 LIKE '12345678901234567890123456789012345678901234567890%'")),
             "pattern too complex");
    contains(driver_query_refusal(&driver, plain("SELECT zeroblob(1000001)")), "too big");
    contains(driver_query(&driver, plain("SELECT length(zeroblob(1000000))")), "[[1000000]]");
    static char large[100200];
    memset(large, ' ', 100001);
    memcpy(large, "SELECT 1", 8);
    contains(driver_query_refusal(&driver, plain(large)), "100,000 bytes");
    contains(driver_refusal(&driver, plain(large)), "100,000 bytes");
    char *arguments = large;
    arguments += sprintf(arguments, "[1");
    for (int i = 1; i <= 1000; i++) {
        arguments += sprintf(arguments, ",1");
    }
    sprintf(arguments, "]");
    static char command[101000];
    snprintf(command, sizeof command, "{\"sql\":\"SELECT 1\",\"args\":%s}", large);
    contains(driver_refusal(&driver, command), "more than 1000 arguments");
    char *statements = large;
    statements += sprintf(statements, "{\"batch\":[{\"sql\":\"SELECT 1\"}");
    for (int i = 1; i <= 1000; i++) {
        statements += sprintf(statements, ",{\"sql\":\"SELECT 1\"}");
    }
    sprintf(statements, "]}");
    contains(driver_refusal(&driver, large), "more than 1000 statements");
    struct bytes after = driver_snapshot(&driver);
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&driver);
}
END_TEST

/* -- Snapshots -- */

START_TEST(a_frozen_view_stays_as_it_was) {
    struct driver driver = sqlite_driver();
    char sql[200];
    sqlite_done(&driver, plain("CREATE TABLE t (id INTEGER PRIMARY KEY, v)"));
    snprintf(sql, sizeof sql, COUNTED "INSERT INTO t SELECT n, hex(zeroblob(50)) FROM c", "5000");
    sqlite_done(&driver, plain(sql));
    struct bytes expected = driver_snapshot(&driver), first = bytes_empty(), second = bytes_empty();
    void *frozen = driver.machine->freeze(driver.state);
    sqlite_done(&driver, plain("UPDATE t SET v = id"));
    void *later = driver.machine->freeze(driver.state);
    sqlite_done(&driver, plain("DROP TABLE t"));
    ck_assert(driver.machine->write(frozen, bytes_output(&first)));
    ck_assert(bytes_equal(&first, &expected));
    ck_assert(driver.machine->write(later, bytes_output(&second)));
    ck_assert(!bytes_equal(&second, &expected));
    driver.machine->release(driver.state, later);
    driver.machine->release(driver.state, frozen);
    /* It is what SQLite would have in a file. */
    ck_assert_mem_eq(first.data, "SQLite format 3", 16);
    struct bytes full = bytes_limited(10000);
    frozen = driver.machine->freeze(driver.state);
    ck_assert(!driver.machine->write(frozen, bytes_output(&full)));
    driver.machine->release(driver.state, frozen);
    bytes_free(&full);
    bytes_free(&first);
    bytes_free(&second);
    bytes_free(&expected);
    driver_destroy(&driver);
}
END_TEST

START_TEST(bytes_that_are_no_database_are_refused) {
    struct driver driver = sqlite_driver();
    sqlite_done(&driver, plain("CREATE TABLE t (v)"));
    sqlite_done(&driver, plain("INSERT INTO t VALUES (1)"));
    struct bytes snapshot = driver_snapshot(&driver);
    static const size_t offsets[] = {0, 30, 100, 4096};
    for (size_t i = 0; i < sizeof offsets / sizeof offsets[0]; i++) {
        struct driver other = sqlite_driver();
        snapshot.data[offsets[i]] = (char)~snapshot.data[offsets[i]];
        ck_assert(!driver_restore(&other, snapshot.data, snapshot.size, 1000));
        snapshot.data[offsets[i]] = (char)~snapshot.data[offsets[i]];
        contains(other.result.data, "PRAGMA integrity_check");
        driver_destroy(&other);
    }
    struct driver other = sqlite_driver();
    ck_assert(driver_restore(&other, snapshot.data, snapshot.size, 7));
    contains(driver_query(&other, plain("SELECT v FROM t")), "[[1]]");
    driver_destroy(&other);
    struct driver blank = sqlite_driver();
    ck_assert(driver_restore(&blank, "", 0, 7));
    sqlite_done(&blank, plain("CREATE TABLE t (v)"));
    driver_destroy(&blank);
    bytes_free(&snapshot);
    driver_destroy(&driver);
}
END_TEST

START_TEST(query_sees_the_current_schema) {
    struct driver driver = sqlite_driver();
    sqlite_done(&driver, plain("CREATE TABLE t AS SELECT 1 AS a, 2 AS b"));
    ck_assert_str_eq(driver_query(&driver, plain("SELECT * FROM t")), "{\"columns\":[\"a\",\"b\"],\"rows\":[[1,2]]}");
    sqlite_done(&driver, plain("ALTER TABLE t DROP COLUMN a"));
    ck_assert_str_eq(driver_query(&driver, plain("SELECT * FROM t")), "{\"columns\":[\"b\"],\"rows\":[[2]]}");
    driver_destroy(&driver);
}
END_TEST

/* The command reuses free pages, which SQLite does not journal, and writes more than its page cache holds. */
START_TEST(large_rejected_command_leaves_no_bytes_behind) {
    struct driver driver = sqlite_driver();
    char sql[300];
    sqlite_done(&driver, plain("CREATE TABLE t (id INTEGER PRIMARY KEY CHECK (id < 9), v)"));
    snprintf(sql, sizeof sql, COUNTED "INSERT INTO t SELECT n, printf('%%.500000c', 'x') FROM c", "8");
    sqlite_done(&driver, plain(sql));
    sqlite_done(&driver, plain("DELETE FROM t"));
    struct bytes before = driver_snapshot(&driver);
    snprintf(sql, sizeof sql, COUNTED "INSERT INTO t SELECT n, printf('%%.500000c', 'y') FROM c", "9");
    contains(sqlite_refused(&driver, plain(sql)), "CHECK constraint failed");
    struct bytes after = driver_snapshot(&driver);
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&driver);
}
END_TEST

static uint64_t estimate_growth(const struct driver *driver, const char *command) {
    return driver->machine->growth(driver->state, command, strlen(command));
}

START_TEST(size_counts_the_pages_in_use_and_deletions_do_not_grow_it) {
    static const char insert[] = "{\"sql\":\"INSERT INTO t VALUES (zeroblob(500000))\"}";
    static const char deletion[] = "{\"sql\":\" /* all */ -- rows\\n delete FROM t\"}";
    struct driver driver = sqlite_driver();
    sqlite_apply(&driver, "{\"sql\":\"CREATE TABLE t (v)\"}", MACHINE_DONE);
    uint64_t empty = driver.machine->size(driver.state);
    sqlite_apply(&driver, insert, MACHINE_DONE);
    ck_assert_uint_ge(driver.machine->size(driver.state), empty + 490000);
    ck_assert_uint_le(driver.machine->size(driver.state) - empty, estimate_growth(&driver, insert));
    ck_assert_uint_eq(estimate_growth(&driver, deletion), 0);
    ck_assert_uint_gt(estimate_growth(&driver, "{\"batch\":[{\"sql\":\"DROP TABLE t\"},{\"sql\":\"CREATE TABLE u (v)\"}]}"),
                      0);
    sqlite_apply(&driver, deletion, MACHINE_DONE);
    ck_assert_uint_eq(driver.machine->size(driver.state), empty);
    driver_destroy(&driver);
}
END_TEST

START_TEST(deletion_counts_as_growth_if_it_fires_a_trigger_that_writes) {
    static const char deletion[] = "{\"sql\":\"DELETE FROM parent\"}";
    static const struct {
        const char *trigger;
        bool grows;
    } cases[] = {
        {"AFTER DELETE ON parent BEGIN INSERT INTO audit VALUES (zeroblob(9000)); END", true},
        {"BEFORE DELETE ON parent BEGIN UPDATE audit SET v = v || v; END", true},
        {"AFTER DELETE ON child BEGIN INSERT INTO audit VALUES (1); END", true},
        {"AFTER DELETE ON parent BEGIN DELETE FROM audit; END", false},
        {"AFTER INSERT ON parent BEGIN INSERT INTO audit VALUES (1); END", false},
    };
    struct driver driver = sqlite_driver();
    sqlite_apply(&driver, "{\"sql\":\"CREATE TABLE parent (id INTEGER PRIMARY KEY)\"}", MACHINE_DONE);
    sqlite_apply(&driver, "{\"sql\":\"CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE)\"}", MACHINE_DONE);
    sqlite_apply(&driver, "{\"sql\":\"CREATE TABLE audit (v)\"}", MACHINE_DONE);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        static const char drop[] = "{\"sql\":\"DROP TRIGGER g\"}";
        char create[200];
        snprintf(create, sizeof create, "{\"sql\":\"CREATE TRIGGER g %s\"}", cases[i].trigger);
        sqlite_apply(&driver, create, MACHINE_DONE);
        ck_assert_msg((estimate_growth(&driver, deletion) > 0) == cases[i].grows, "%s", cases[i].trigger);
        ck_assert_uint_eq(estimate_growth(&driver, "{\"sql\":\"DELETE FROM audit\"}"), 0);
        ck_assert_uint_eq(estimate_growth(&driver, drop), 0);
        sqlite_apply(&driver, drop, MACHINE_DONE);
        ck_assert_uint_eq(estimate_growth(&driver, deletion), 0);
    }
    driver_destroy(&driver);
}
END_TEST

enum { WHOLE_BUDGET = 1024 * 1024 * 1024 };

/* Applies the SQL up to `count` times, while only the budget bounds its growth. Returns the number of runs. */
static int run_while_unbounded(struct driver *driver, const char *sql, int count) {
    char command[200];
    int runs = 0;
    snprintf(command, sizeof command, "{\"sql\":\"%s\"}", sql);
    for (; runs < count && estimate_growth(driver, command) == WHOLE_BUDGET; runs++) {
        sqlite_apply(driver, command, MACHINE_DONE);
    }
    return runs;
}

START_TEST(growth_has_a_bound_once_a_shape_has_added_little) {
    struct driver driver = sqlite_driver();
    sqlite_apply(&driver, "{\"sql\":\"CREATE TABLE t (k, v)\"}", MACHINE_DONE);
    ck_assert_int_eq(run_while_unbounded(&driver, "INSERT INTO t VALUES ((SELECT 1), 'one')", 99), 32);
    ck_assert_int_eq(run_while_unbounded(&driver, "INSERT INTO t VALUES ((SELECT 22),'it''s'), (?, ?)", 1), 0);
    ck_assert_uint_gt(estimate_growth(&driver, "{\"sql\":\"INSERT INTO t VALUES (1, 1)\"}"), 1000000);
    ck_assert_int_eq(run_while_unbounded(&driver, "INSERT INTO t SELECT * FROM t", 14), 14);
    ck_assert_uint_eq(
        estimate_growth(&driver,
                        "{\"batch\":[{\"sql\":\"INSERT INTO t VALUES (1, 1)\"},{\"sql\":\"UPDATE t SET v = 1\"}]}"),
        WHOLE_BUDGET);
    ck_assert_uint_eq(estimate_growth(&driver, plain("CREATE TRIGGER g DELETE ON t BEGIN SELECT 1; END")), UINT64_MAX);
    driver_destroy(&driver);
}
END_TEST

START_TEST(growth_has_no_bound_after_a_shape_has_added_much) {
    struct driver driver = sqlite_driver();
    sqlite_apply(&driver, "{\"sql\":\"CREATE TABLE a (v)\"}", MACHINE_DONE);
    sqlite_apply(&driver, "{\"sql\":\"CREATE TABLE b (v)\"}", MACHINE_DONE);
    ck_assert_int_eq(run_while_unbounded(&driver, "INSERT INTO b SELECT * FROM a", 99), 32);
    ck_assert_int_eq(run_while_unbounded(&driver, "INSERT INTO a SELECT zeroblob(900000)", 2), 2);
    sqlite_apply(&driver, "{\"sql\":\"INSERT INTO b SELECT * FROM a\"}", MACHINE_DONE);
    ck_assert_int_eq(run_while_unbounded(&driver, "INSERT INTO b SELECT * FROM a", 2), 2);
    driver_destroy(&driver);
}
END_TEST

START_TEST(first_insert_adds_no_more_than_its_estimate) {
    static const struct {
        const char *schema, *insert;
        bool is_plain;
    } cases[] = {
        {"SELECT 1", "INSERT INTO t VALUES (2, 'x')", true},
        {"SELECT 1", "/**/ replace INTO t (k) VALUES (2), (3), (4), (5), (6), (7)", true},
        {"SELECT 1", "INSERT INTO t (k) VALUES (2) ON CONFLICT DO NOTHING", true},
        {"CREATE TABLE u (a DEFAULT (zeroblob(999000)), b, UNIQUE (a), UNIQUE (a, b), UNIQUE (b, a), UNIQUE (a, b, b))",
         "INSERT INTO u (b) VALUES (1)", true},
        {"CREATE TRIGGER g INSERT ON c BEGIN INSERT INTO t (k) VALUES (2); END", "INSERT INTO t (k) VALUES (2)", true},
        {"CREATE TRIGGER g INSERT ON t BEGIN UPDATE c SET v = new.v; END", "INSERT INTO t (k) VALUES (2)", false},
        {"SELECT 1", "INSERT INTO t (k) VALUES (2) UNION select NULL FROM c", false},
        {"SELECT 1", "INSERT INTO t VALUES (1, 1) ON CONFLICT DO UPDATE SET k = zeroblob(999000)", false},
        {"SELECT 1", "INSERT INTO t (k) VALUES (1) ON CONFLICT (k) DO UPDATE SET v = excluded.v", true},
        {"CREATE TABLE u (k UNIQUE, up REFERENCES u (k) ON UPDATE CASCADE)",
         "INSERT INTO u VALUES (1, 1) ON CONFLICT DO UPDATE SET k = 2", false},
        {"CREATE TRIGGER g UPDATE ON t BEGIN UPDATE c SET v = new.v; END",
         "INSERT INTO t (k) VALUES (1) ON CONFLICT DO UPDATE SET v = excluded.v", false},
        {"SELECT 1", "INSERT INTO t DEFAULT VALUES", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct driver driver = sqlite_driver();
        const char *const statements[] = {"CREATE TABLE t (k UNIQUE, v DEFAULT (zeroblob(999000)))",
                                          "CREATE TABLE c (k REFERENCES t (k) ON UPDATE CASCADE, v)",
                                          "INSERT INTO t VALUES (1, 1)",
                                          "INSERT INTO c (k) VALUES (1), (1), (1), (1), (1), (1)",
                                          cases[i].schema,
                                          cases[i].insert};
        uint64_t estimate = 0;
        for (size_t n = 0; n < sizeof statements / sizeof statements[0]; n++) {
            uint64_t before = driver.machine->size(driver.state);
            estimate = estimate_growth(&driver, plain(statements[n]));
            if (_i == 1) {
                driver.machine->stamp(driver.state, &(struct machine_stamp){.utc_ms = 1});
            }
            sqlite_apply(&driver, plain(statements[n]), MACHINE_DONE);
            ck_assert_msg(driver.machine->size(driver.state) - before <= estimate, "%s", statements[n]);
        }
        ck_assert_msg((estimate < WHOLE_BUDGET / 32) == cases[i].is_plain, "%s", cases[i].insert);
        driver_destroy(&driver);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    if (!sqlite_there()) {
        return;
    }
    tcase_add_test(tcase, statements_and_queries_get_their_answers);
    tcase_add_test(tcase, values_come_back_as_what_they_were);
    tcase_add_test(tcase, what_is_no_command_is_refused_at_the_door);
    tcase_add_test(tcase, what_would_differ_between_nodes_is_refused);
    tcase_add_test(tcase, a_batch_is_done_whole_or_not_at_all);
    tcase_add_test(tcase, queries_change_nothing);
    tcase_add_test(tcase, each_limit_holds);
    tcase_add_test(tcase, size_counts_the_pages_in_use_and_deletions_do_not_grow_it);
    tcase_add_test(tcase, deletion_counts_as_growth_if_it_fires_a_trigger_that_writes);
    tcase_add_loop_test(tcase, first_insert_adds_no_more_than_its_estimate, 0, 2);
    tcase_add_test(tcase, growth_has_a_bound_once_a_shape_has_added_little);
    tcase_add_test(tcase, growth_has_no_bound_after_a_shape_has_added_much);
    tcase_add_test(tcase, a_frozen_view_stays_as_it_was);
    tcase_add_test(tcase, bytes_that_are_no_database_are_refused);
    tcase_add_test(tcase, query_sees_the_current_schema);
    tcase_add_test(tcase, large_rejected_command_leaves_no_bytes_behind);
}

CHECK_MAIN(add_tests)
