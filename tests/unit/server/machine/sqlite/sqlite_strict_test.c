/* The SQLite state machine does what a request says, or rejects it. Below MACHINE_LEVEL_STRICT, commands apply as before.
 */
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/sqlite/sqlite_stamped.h"

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))
#define ORPHANS         "would leave rows of "

static const char shop[] = "CREATE TABLE customer (id INTEGER PRIMARY KEY, name UNIQUE);"
                           "INSERT INTO customer VALUES (1, 'A'), (2, 'B');"
                           "CREATE TABLE invoice (customer REFERENCES customer ON DELETE CASCADE ON UPDATE SET NULL);"
                           "INSERT INTO invoice VALUES (1), (1);"
                           "CREATE TABLE tag (name PRIMARY KEY, customer REFERENCES CUSTOMER) WITHOUT ROWID;";

static struct driver open_shop(uint32_t level) {
    struct driver driver = sqlite_driver();
    driver.machine->raise(driver.state, level, 0);
    run_script(&driver, shop);
    return driver;
}

/* Applies a command that begins with a brace as it is, and any other text as a script. */
static const char *apply_case(struct driver *driver, const char *text, enum machine_verdict wanted) {
    return text[0] == '{' ? sqlite_apply(stamp_with(driver, 1), text, wanted) : apply_text(driver, "script", text, wanted);
}

static void assert_rejected(struct driver *driver, const char *text, const char *error) {
    struct bytes before = driver_snapshot(driver);
    contains(apply_case(driver, text, MACHINE_REFUSED), error);
    struct bytes after = driver_snapshot(driver);
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
}

static const char *const rejected[][2] = {
    {"DELETE FROM customer WHERE id = 1", ORPHANS "invoice without their row in customer"},
    {"DELETE FROM customer", ORPHANS},
    {"UPDATE customer SET id = 7 WHERE id = 1", ORPHANS},
    {"REPLACE INTO customer VALUES (7, 'A')", ORPHANS},
    {"INSERT INTO invoice VALUES (7)", ORPHANS},
    {"INSERT INTO tag VALUES ('x', 7)", ORPHANS "tag"},
    {"DROP TABLE customer", ORPHANS},
    {"ALTER TABLE invoice ADD payer REFERENCES customer DEFAULT 7", ORPHANS},
    {"PRAGMA legacy_alter_table = ON; ALTER TABLE customer RENAME TO old", ORPHANS},
    {"CREATE TABLE t (a REFERENCES customer); INSERT INTO t VALUES (7); ALTER TABLE t RENAME TO \"a\"\"b\"",
     ORPHANS "a\"b"},
    {"CREATE TABLE t (id PRIMARY KEY); INSERT INTO t VALUES (2); DROP TABLE customer; ALTER TABLE t RENAME TO customer",
     ORPHANS},
    {"CREATE TABLE t (a); CREATE TRIGGER g AFTER INSERT ON t BEGIN DELETE FROM customer; END; INSERT INTO t VALUES (1)",
     ORPHANS},
    {"BEGIN; PRAGMA foreign_keys = ON; DELETE FROM customer; COMMIT", "before any BEGIN"},
    {"PRAGMA foreign_keys = enabled; DELETE FROM customer", ORPHANS},
    {"DELETE FROM customer; PRAGMA foreign_keys = OFF", ORPHANS},
    {"PRAGMA foreign_keys = OFF; BEGIN; PRAGMA foreign_keys = ON; DELETE FROM customer; COMMIT", ORPHANS},
    {"BEGIN; PRAGMA defer_foreign_keys = 1; INSERT INTO invoice VALUES (7); PRAGMA defer_foreign_keys = 0; END", ORPHANS},

    {"{\"sql\":\"INSERT INTO invoice VALUES (nullif(last_insert_rowid(), 0))\"}",
     "last_insert_rowid() lasts for one proposal"},
    {"UPDATE customer SET name = id; SELECT last_insert_rowid()", "has inserted no row"},
    {"INSERT OR IGNORE INTO customer VALUES (1, 'C'); SELECT last_insert_rowid()", "has inserted no row"},
    {"{\"sql\":\"SELECT CHANGES()\"}", "changes() and total_changes() last for one proposal"},
    {"SELECT 1; SELECT total_changes()", "has not written"},

    {"{\"sql\":\"/* a */ pragma main.recursive_triggers (1);\"}", "lasts for one proposal"},
    {"{\"batch\":[{\"sql\":\"DELETE FROM invoice\"},{\"sql\":\"PRAGMA foreign_keys = OFF\"}]}", "lasts for one proposal"},
    {"PRAGMA foreign_keys = OFF;\n", "lasts for one proposal"},
    {"PRAGMA ignore_check_constraints = ON; PRAGMA journal_mode = WAL", "lasts for one proposal"},
    {"{\"sql\":\"CREATE TEMP TABLE invoice (a)\"}", "anything temporary"},
    {"{\"sql\":\"CREATE TABLE temp.invoice (a)\"}", "anything temporary"},
    {"CREATE TEMP TRIGGER g AFTER DELETE ON invoice BEGIN SELECT 1; END", "anything temporary"},
    {"{\"sql\":\"PRAGMA max_page_count = 100\"}", "--max-state-bytes"},
    {"{\"sql\":\"PRAGMA secure_delete = ON\"}", "PRAGMA secure_delete would have no effect"},
    {"PRAGMA encoding = 'UTF-16'; SELECT 1", "line 1: PRAGMA encoding"},
};

START_TEST(rejection_begins_at_level_8) {
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT);
    assert_rejected(&driver, rejected[_i][0], rejected[_i][1]);
    driver_destroy(&driver);
    driver = open_shop(MACHINE_LEVEL_STRICT - 1);
    apply_case(&driver, rejected[_i][0], MACHINE_DONE);
    driver_destroy(&driver);
}
END_TEST

static const char *const accepted[] = {
    "INSERT INTO invoice VALUES (7); INSERT INTO customer VALUES (7, 'C')",
    "DELETE FROM customer; DELETE FROM invoice",
    "REPLACE INTO customer VALUES (1, 'C')",
    "DELETE FROM customer WHERE id = 2; INSERT INTO invoice VALUES (1), (NULL)",
    "CREATE TABLE t (id PRIMARY KEY); INSERT INTO t VALUES (1); DROP TABLE customer; ALTER TABLE t RENAME TO customer",
    "DROP TABLE customer; DROP TABLE invoice",
    "CREATE TABLE t (a REFERENCES later); CREATE TABLE u (a REFERENCES invoice (customer)); INSERT INTO u VALUES (1)",
    "PRAGMA foreign_keys = ON; DELETE FROM customer",
    "PRAGMA foreign_keys = OFF; BEGIN; INSERT INTO invoice VALUES (7); COMMIT; PRAGMA foreign_keys = ON",
    "INSERT INTO customer VALUES (0, 'C'); INSERT INTO invoice VALUES (last_insert_rowid())",
    "{\"sql\":\"INSERT INTO customer (name) VALUES ('C') RETURNING last_insert_rowid()\"}",
    "{\"batch\":[{\"sql\":\"DELETE FROM tag\"},{\"sql\":\"SELECT changes(), total_changes()\"}]}",
    "{\"sql\":\"CREATE VIEW v AS SELECT changes(), last_insert_rowid()\"}",
    "{\"sql\":\"PRAGMA foreign_keys = ON\"}",
    "{\"sql\":\"PRAGMA recursive_triggers = OFF\"}",
    "{\"batch\":[{\"sql\":\"PRAGMA foreign_keys=0\"},{\"sql\":\"DROP TABLE tag\"},{\"sql\":\"PRAGMA foreign_keys=1\"}]}",
    "PRAGMA foreign_keys = ON; DELETE FROM tag; PRAGMA foreign_keys = OFF",
    "CREATE TEMP TABLE t (a); INSERT INTO t VALUES (1)",
    "PRAGMA journal_mode = WAL; PRAGMA cache_size = 9; PRAGMA encoding = 'UTF-8'; PRAGMA count_changes = 0; PRAGMA optimize",
};

START_TEST(command_with_its_effect_has_the_result_of_level_7) {
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT);
    struct driver old = open_shop(MACHINE_LEVEL_STRICT - 1);
    ck_assert_str_eq(apply_case(&driver, accepted[_i], MACHINE_DONE), apply_case(&old, accepted[_i], MACHINE_DONE));
    struct bytes file = driver_snapshot(&driver);
    struct bytes old_file = driver_snapshot(&old);
    ck_assert(bytes_equal(&file, &old_file));
    bytes_free(&file);
    bytes_free(&old_file);
    driver_destroy(&driver);
    driver_destroy(&old);
}
END_TEST

START_TEST(older_orphans_block_no_script_and_excuse_no_new_one) {
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT);
    run_script(&driver, "PRAGMA foreign_keys = OFF; INSERT INTO invoice VALUES (8), (9); INSERT INTO tag VALUES ('x', 8)");
    run_script(&driver, "INSERT INTO invoice VALUES (7); INSERT INTO customer VALUES (7, 'C')");
    run_script(&driver, "ALTER TABLE invoice RENAME TO bill");
    run_script(&driver, "CREATE TABLE t (customer REFERENCES customer); INSERT INTO t SELECT * FROM bill ORDER BY 1 DESC;"
                        "DROP TABLE bill; ALTER TABLE t RENAME TO bill");
    assert_rejected(&driver, "INSERT INTO bill VALUES (6); DELETE FROM bill WHERE customer = 9", ORPHANS "bill");
    assert_rejected(&driver, "INSERT INTO tag VALUES ('y', 8)", ORPHANS "tag");
    driver_destroy(&driver);
}
END_TEST

/* Each row has 400 foreign keys, so no budget suffices to scan the table. */
START_TEST(small_script_scans_no_table) {
    struct bytes script = bytes_empty();
    static const char begin[] = "PRAGMA foreign_keys = OFF; CREATE TABLE item (a INTEGER";
    static const char key[] = ", FOREIGN KEY (a) REFERENCES customer";
    static const char end[] = "); WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 200000) "
                              "INSERT INTO item SELECT 1 FROM c; CREATE INDEX by_customer ON item (a)";
    bytes_append(&script, begin, strlen(begin));
    for (int i = 0; i < 400; i++) {
        bytes_append(&script, key, strlen(key));
    }
    bytes_append(&script, end, strlen(end));
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT);
    run_script(&driver, script.data);
    run_script(&driver, "INSERT INTO item VALUES (1); DELETE FROM customer WHERE id = 2; ALTER TABLE item ADD b");
    run_script(&driver, "CREATE TABLE t (a); DROP TABLE t; INSERT INTO invoice VALUES (1)");
    assert_rejected(&driver, "INSERT INTO item (a) VALUES (7)", "the tables are too large");
    bytes_free(&script);
    driver_destroy(&driver);
}
END_TEST

START_TEST(trigger_reads_its_own_counters) {
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT);
    run_script(&driver, "CREATE TRIGGER g AFTER UPDATE ON invoice BEGIN INSERT INTO customer (name) VALUES (NULL);"
                        "INSERT INTO tag VALUES (changes(), last_insert_rowid()); END");
    run_sql(&driver, "UPDATE invoice SET customer = 2 WHERE rowid = 1");
    contains(driver_query(&driver, plain("SELECT * FROM tag")), "[[1,3]]");
    driver_destroy(&driver);
}
END_TEST

START_TEST(query_has_no_counters) {
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT);
    run_sql(&driver, "CREATE VIEW v AS SELECT total_changes()");
    contains(driver_query_refusal(&driver, plain("SELECT last_insert_rowid()")), "has inserted no row");
    contains(driver_query_refusal(&driver, plain("SELECT changes()")), "has not written");
    contains(driver_query_refusal(&driver, plain("SELECT * FROM v")), "has not written");
    driver_destroy(&driver);
}
END_TEST

static const char *const unknown_members[][2] = {
    {"{\"sql\":\"SELECT 1\",\"params\":[1]}", "the member \"params\" would have no effect"},
    {"{\"sql\":\"SELECT 1\",\"dry_run\":null}", "\"dry_run\""},
    {"{\"sql\":\"SELECT 2\",\"sql\":\"SELECT 1\"}", "\"sql\" appears twice"},
    {"{\"sql\":\"SELECT ?\",\"args\":[{\"blob\":\"00\",\"encoding\":\"base64\"}]}", "\"encoding\""},
    {"{\"batch\":[{\"sql\":\"SELECT 1\"},{\"sql\":\"SELECT 1\",\"if\":0}]}", "statement 2: the member \"if\""},
    {"{\"batch\":[{\"sql\":\"SELECT 1\"}],\"args\":[1]}", "\"args\""},
    {"{\"script\":\"SELECT 1\",\"rollback\":true}", "\"rollback\""},
};

START_TEST(unknown_member_stays_out_of_the_log) {
    const char *request = unknown_members[_i][0];
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT - 1);
    ck_assert_int_eq(driver.machine->check(request, strlen(request), bytes_output(&driver.why)), MACHINE_REFUSED);
    contains(driver.why.data, unknown_members[_i][1]);
    if (strncmp(request, "{\"sql\"", strlen("{\"sql\"")) == 0) {
        contains(driver_query_refusal(&driver, request), unknown_members[_i][1]);
    }
    replay(stamp_with(&driver, 1), request, MACHINE_DONE);
    driver_destroy(&driver);
}
END_TEST

START_TEST(comments_and_empty_members_are_accepted) {
    static const char statement[] = "{\"sql\":\"SELECT 1\",\"script\":\"\",\"comment\":\"a\",\"note\":{\"id\":1}}";
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT);
    contains(apply_case(&driver, statement, MACHINE_DONE), "[[1]]");
    contains(driver_query(&driver, statement), "[[1]]");
    contains(apply_case(&driver, "{\"batch\":[{\"sql\":\"SELECT 1\",\"note\":1}],\"sql\":null,\"args\":[ ]}", MACHINE_DONE),
             "[[1]]");
    driver_destroy(&driver);
}
END_TEST

static const char *const dumped[][2] = {
    {"SELECT hex(unistr('a\\u000a\\\\\\00e4\\+0020ac\\U0001F600')), unistr(NULL)", "[[\"610A5CC3A4E282ACF09F9880\",null]]"},
    {"CREATE TABLE t (a, b, c); INSERT INTO t VALUES(Inf,-Inf,'Inf'); SELECT * FROM t", "[[1e999,-1e999,\"Inf\"]]"},
    {"CREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq); INSERT INTO sqlite_sequence VALUES ('t', 8);"
     "CREATE TABLE t (a INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t DEFAULT VALUES RETURNING a",
     "[[9]]"},
    {"DELETE FROM sqlite_sequence; SELECT count(*) FROM sqlite_sequence", "[[0]]"},
    {"CREATE TABLE sqlite_stat1(other); CREATE TABLE sqlite_stat4(a); INSERT OR IGNORE INTO 'sqlite_stat4'(a) VALUES (';');"
     "SELECT sql FROM sqlite_schema WHERE name GLOB 'sqlite_s*'",
     "[[\"CREATE TABLE sqlite_stat1(tbl,idx,stat)\"]]"},
    {".dbconfig defensive off\nSELECT 1", "[[1]]"},
};

START_TEST(sql_of_the_shell_loads_from_level_8) {
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT - 1);
    if (strstr(dumped[_i][0], "unistr") == nullptr) { /* That depends on the library. */
        assert_rejected(&driver, dumped[_i][0], "line 1: ");
    }
    driver.machine->raise(driver.state, MACHINE_LEVEL_STRICT, 0);
    contains(run_script(&driver, dumped[_i][0]), dumped[_i][1]);
    struct driver copy = copy_driver(&driver);
    driver_destroy(&copy);
    driver_destroy(&driver);
}
END_TEST

START_TEST(mistakes_in_a_dump_are_rejected) {
    struct driver driver = open_shop(MACHINE_LEVEL_STRICT);
    assert_rejected(&driver, "SELECT unistr('\\u00')", "invalid Unicode escape");
    assert_rejected(&driver, "SELECT unistr('\\')", "invalid Unicode escape");
    assert_rejected(&driver, "INSERT INTO sqlite_stat4 VALUES (1)\nDELETE FROM tag;", "line 1: ");
    assert_rejected(&driver, "INSERT INTO sqlite_stat4 VALUES ('1", "line 1: ");
    assert_rejected(&driver, "CREATE TABLE sqlite_sequence(name,seq)\nDELETE FROM tag;", "line 1: ");
    assert_rejected(&driver, "CREATE TABLE sqlite_sequence(name,seq); DELETE FROM sqlite_schema", "may not be modified");
    assert_rejected(&driver, "INSERT INTO sqlite_schema(type,name)VALUES('table','f');",
                    "Virtual tables are not supported");
    driver_destroy(&driver);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, rejection_begins_at_level_8, 0, COUNT_OF(rejected));
    tcase_add_loop_test(tcase, command_with_its_effect_has_the_result_of_level_7, 0, COUNT_OF(accepted));
    tcase_add_test(tcase, older_orphans_block_no_script_and_excuse_no_new_one);
    tcase_add_test(tcase, small_script_scans_no_table);
    tcase_add_test(tcase, trigger_reads_its_own_counters);
    tcase_add_test(tcase, query_has_no_counters);
    tcase_add_loop_test(tcase, unknown_member_stays_out_of_the_log, 0, COUNT_OF(unknown_members));
    tcase_add_test(tcase, comments_and_empty_members_are_accepted);
    tcase_add_loop_test(tcase, sql_of_the_shell_loads_from_level_8, 0, COUNT_OF(dumped));
    tcase_add_test(tcase, mistakes_in_a_dump_are_rejected);
}

CHECK_MAIN_APART(add_tests)
