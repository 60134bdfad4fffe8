/* Tests after which failures the store opens LevelDB again. Only a lack of space allows that. */
#include "storage/check.h"
#include "storage/leveldb/internals/reclaim.h"
#include "tests/crash/inject.h"
#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>

static struct fixture fixture;
static struct storage *storage;
static struct storage_message message;
static int reopen_error;            /* The error of the first write while LevelDB reopens; 0: none. */
static void (*before_reopen)(void); /* Runs before a write reopens LevelDB; may be NULL. */

static void fail_write(uint64_t at, int error) {
    inject_begin(
        &(struct inject){.below = fixture.base, .calls = INJECT_WRITE, .at = at, .error = error, .this_thread = true});
}

static void on_log(void *context, const char *line) {
    (void)context;
    if (reopen_error != 0 && strstr(line, "opened again") != NULL) {
        fail_write(1, reopen_error);
    }
    if (before_reopen != NULL && strstr(line, "opened again") != NULL) {
        before_reopen();
    }
}

static void open_store(void) {
    reopen_error = 0;
    before_reopen = NULL;
    fixture = fixture_create();
    ck_assert_int_eq(storage_open(fixture.data, FIXTURE_NODE, on_log, NULL, &storage, &message), STORAGE_OK);
    fixture_append(storage, 1, 20, 100);
}

static void close_store(void) {
    storage_close(storage);
    fixture_destroy(&fixture);
}

static enum storage_error append_entry(void) {
    return fixture_try_append(storage, 1, 1, 100, &message);
}

static void measure_space(void) {
    struct storage_room room;
    storage_room(storage, &room);
}

/* Returns true if LevelDB was opened since the last call. It renames LOG to LOG.old each time. */
static bool was_reopened(void) {
    char path[FIXTURE_PATH];
    fixture_path(path, &fixture, "log.db/LOG.old");
    return unlink(path) == 0;
}

static void delete_file(const char *name) {
    char path[FIXTURE_PATH];
    fixture_path(path, &fixture, name);
    ck_assert_int_eq(unlink(path), 0);
}

static void fail_compaction(int error) {
    fixture_compact(storage, 10, (struct raft_entry_id){15, 1});
    fail_write(1, error);
    ck_assert(!storage_compact(storage));
    ck_assert(inject_end().hit);
}

START_TEST(reopening_is_not_repeated_after_an_io_error) {
    reopen_error = EIO;
    fail_write(1, ENOSPC);
    ck_assert_int_eq(append_entry(), STORAGE_FAILED);
    ck_assert(inject_end().hit);
    ck_assert_msg(strstr(message.text, strerror(EIO)) != NULL, "%s", message.text);
}
END_TEST

START_TEST(store_that_could_not_reopen_stays_failed_when_space_returns) {
    inject_begin(&(struct inject){.below = fixture.base, .calls = INJECT_WRITE, .at = 1, .error = ENOSPC, .stays = true});
    ck_assert_int_eq(append_entry(), STORAGE_FAILED);
    ck_assert(inject_end().hit);
    measure_space();
    ck_assert_int_eq(append_entry(), STORAGE_FAILED);
}
END_TEST

START_TEST(compaction_that_lacked_space_resumes_when_space_is_measured) {
    fail_compaction(ENOSPC);
    ck_assert(!storage_compact(storage));
    measure_space();
    fail_write(0, 0);
    (void)storage_compact(storage);
    ck_assert_uint_gt(inject_end().count, 0); /* A failed LevelDB writes nothing. */
}
END_TEST

START_TEST(io_error_of_a_compaction_fails_the_next_write) {
    fail_compaction(EIO);
    measure_space();
    ck_assert_int_eq(append_entry(), STORAGE_FAILED);
}
END_TEST

/* Without its file LOG, LevelDB is reopened at the next change of the base. */
START_TEST(routine_reopening_survives_a_lack_of_space) {
    bool is_hit = true;
    for (uint64_t at = 1; is_hit; at++) {
        char path[FIXTURE_PATH];
        fixture_path(path, &fixture, "log.db/LOG");
        ck_assert_int_eq(unlink(path), 0);
        fail_write(at, ENOSPC);
        fixture_compact(storage, 10, (struct raft_entry_id){15, 1});
        is_hit = inject_end().hit;
        ck_assert_int_eq(access(path, F_OK), 0);
        ck_assert_int_eq(append_entry(), STORAGE_OK);
        close_store();
        open_store();
    }
}
END_TEST

/* Reopening frees the disk reserve, and would use it up while the disk is still full. */
START_TEST(compaction_that_lacked_space_reopens_once_after_space_has_returned) {
    fail_compaction(ENOSPC);
    (void)was_reopened();
    inject_space(1 << 30, 0);
    measure_space();
    inject_space(0, 0);
    ck_assert(!was_reopened());
    measure_space();
    ck_assert(was_reopened());
    measure_space();
    ck_assert(!was_reopened());
}
END_TEST

/* Reads and writes wait while LevelDB is closed, so only a drop of tables or a replacement of LOG may close it. */
START_TEST(ordinary_writes_do_not_reopen) {
    (void)was_reopened();
    fixture_compact(storage, 5, (struct raft_entry_id){15, 1});
    ck_assert(!was_reopened());

    delete_file("log.db/LOG");
    fixture_compact(storage, 10, (struct raft_entry_id){15, 1});
    ck_assert_int_eq(append_entry(), STORAGE_OK);
    ck_assert(!was_reopened()); /* The replacement of a deleted LOG leaves no LOG.old, but a second one would. */

    table_drop_bytes_min = 0; /* From here on a drop is always due, but only a new base may start one. */
    ck_assert_int_eq(append_entry(), STORAGE_OK);
    ck_assert(!was_reopened());
    fixture_compact(storage, 15, (struct raft_entry_id){15, 1});
    ck_assert(was_reopened() == database_is_tested());
}
END_TEST

/* A salvage replaces LevelDB, which would forget that a write has failed. */
START_TEST(io_error_of_a_compaction_prevents_a_salvage) {
    fail_compaction(EIO);
    delete_file("log.db/CURRENT");
    const struct storage_check check = storage_check(storage, true);
    ck_assert_str_eq(check.lost, "log.db/CURRENT");
    ck_assert_str_eq(check.repaired, "");
    ck_assert_int_eq(append_entry(), STORAGE_FAILED);
}
END_TEST

static void replace_with_empty_database(void) {
    char path[FIXTURE_PATH];
    char empty[FIXTURE_PATH];
    struct database *database = NULL;
    fixture_path(path, &fixture, "log.db");
    fixture_path(empty, &fixture, "empty.db");
    ck_assert_int_eq(database_open(empty, true, FIXTURE_NODE, &database, NULL), STORAGE_OK);
    database_close(database);
    fixture_remove(path);
    ck_assert_int_eq(rename(empty, path), 0);
}

/* A node that went on without its hard state could vote twice in a term. */
START_TEST(reopening_reports_a_lost_hard_state) {
    before_reopen = replace_with_empty_database;
    fail_write(1, ENOSPC);
    ck_assert_int_eq(append_entry(), STORAGE_FAILED);
    ck_assert(inject_end().hit);
    ck_assert_msg(strstr(message.text, "the log lacks its hard state") != NULL, "%s", message.text);
}
END_TEST

/* On a failing disk the later calls fail, too. Their errors must not replace the cause. */
START_TEST(failed_opening_names_the_first_file_that_failed) {
    storage_close(storage);
    storage = NULL;
    struct inject_report report = {.hit = false};
    for (uint64_t at = 1; strstr(report.what, ".ldb") == NULL; at++) {
        inject_begin(&(struct inject){
            .below = fixture.base, .calls = INJECT_SYNC, .at = at, .error = EIO, .stays = true, .this_thread = true});
        ck_assert_int_ne(fixture_try_open(&fixture, &storage, &message), STORAGE_OK);
        report = inject_end();
    }
    ck_assert_msg(strstr(message.text, strrchr(report.what, '/')) != NULL, "%s: %s", report.what, message.text);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, open_store, close_store);
    tcase_add_test(tcase, reopening_is_not_repeated_after_an_io_error);
    tcase_add_test(tcase, store_that_could_not_reopen_stays_failed_when_space_returns);
    tcase_add_test(tcase, compaction_that_lacked_space_resumes_when_space_is_measured);
    tcase_add_test(tcase, io_error_of_a_compaction_fails_the_next_write);
    tcase_add_test(tcase, routine_reopening_survives_a_lack_of_space);
    tcase_add_test(tcase, compaction_that_lacked_space_reopens_once_after_space_has_returned);
    tcase_add_test(tcase, ordinary_writes_do_not_reopen);
    tcase_add_test(tcase, io_error_of_a_compaction_prevents_a_salvage);
    tcase_add_test(tcase, reopening_reports_a_lost_hard_state);
    tcase_add_test(tcase, failed_opening_names_the_first_file_that_failed);
}

CHECK_MAIN_APART(add_tests)
