/* Tests after which failures the store opens LevelDB again. Only a lack of space allows that. */
#include "tests/crash/inject.h"
#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>

static struct fixture fixture;
static struct storage *storage;
static struct storage_message message;
static int reopen_error; /* The error of the first write while LevelDB reopens; 0: none. */

static void fail_write(uint64_t at, int error) {
    inject_begin(
        &(struct inject){.below = fixture.base, .calls = INJECT_WRITE, .at = at, .error = error, .this_thread = true});
}

static void on_log(void *context, const char *line) {
    (void)context;
    if (reopen_error != 0 && strstr(line, "opened again") != NULL) {
        fail_write(1, reopen_error);
    }
}

static void open_store(void) {
    reopen_error = 0;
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

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, open_store, close_store);
    tcase_add_test(tcase, reopening_is_not_repeated_after_an_io_error);
    tcase_add_test(tcase, store_that_could_not_reopen_stays_failed_when_space_returns);
    tcase_add_test(tcase, compaction_that_lacked_space_resumes_when_space_is_measured);
    tcase_add_test(tcase, io_error_of_a_compaction_fails_the_next_write);
    tcase_add_test(tcase, routine_reopening_survives_a_lack_of_space);
}

CHECK_MAIN_APART(add_tests)
