/* Tests the cases in which the store must keep LevelDB open instead of dropping tables. */
#include "storage/leveldb/internals/reclaim.h"

#include "tests/support/check_main.h"
#include "tests/support/short_form.h"
#include "tests/crash/inject.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>
#include <glob.h>
#include <pthread.h>

static struct fixture fixture;
static struct storage *storage;
static void (*before_lock)(void);

/* Replaces libc's function, which the store calls only before it drops tables. */
int pthread_rwlock_timedwrlock(pthread_rwlock_t *lock, const struct timespec *until) {
    (void)until;
    if (before_lock != NULL) {
        before_lock();
    }
    return pthread_rwlock_wrlock(lock);
}

static bool is_merge_due(const struct database *database) {
    enum { LEVEL_0_TRIGGER = 4 }; /* LevelDB's kL0_CompactionTrigger. */
    char *count = leveldb_property_value(database->handle, "leveldb.num-files-at-level0");
    const bool is_due = strtoul(count, NULL, 10) >= LEVEL_0_TRIGGER;
    leveldb_free(count);
    return is_due;
}

/* Opening LevelDB writes its logs to tables, which may start a merge. After this, the closed store opens without either. */
static void settle_tables(void) {
    char path[FIXTURE_PATH];
    struct database *database = NULL;
    fixture_path(path, &fixture, "log.db");
    ck_assert_int_eq(database_open(path, false, FIXTURE_NODE, &database, NULL), STORAGE_OK);
    while (is_merge_due(database)) {
        usleep(1000);
    }
    database_close(database);
}

static void open_store_with_tables(void) {
    table_drop_bytes_min = 1;
    before_lock = NULL;
    fixture = fixture_create();
    storage = fixture_open(&fixture);
    ck_assert_int_eq(storage_write(storage, &(struct storage_write){.sequential = true}, NULL), STORAGE_OK);
    for (size_t i = 0; i < 4; i++) {
        fixture_append(storage, 1, 1, 5 << 20);
    }
    fixture_append(storage, 1, 1, 10);
    storage_close(storage);
    settle_tables();
    storage = fixture_open(&fixture);
}

static void close_store(void) {
    storage_close(storage);
    fixture_destroy(&fixture);
}

/* Returns the number of files that matched. */
static size_t delete_files(const char *pattern) {
    char path[FIXTURE_PATH];
    glob_t found;
    fixture_path(path, &fixture, pattern);
    size_t count = glob(path, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    for (size_t i = 0; i < count; i++) {
        fixture_remove(found.gl_pathv[i]);
    }
    globfree(&found);
    return count;
}

/* Fails the test if the write fails. Returns the number of tables that it dropped. */
static size_t move_base(void) {
    fixture_compact(storage, 5, (struct raft_entry_id){5, 1});
    inject_end();
    inject_space(0, 0);
    return delete_files("log.db/*" DIRECTORY_DROPPED);
}

START_TEST(an_intact_store_drops_tables) {
    open_store_with_tables();
    ck_assert_uint_gt(move_base(), 0);
    close_store();
}
END_TEST

START_TEST(lazy_compaction_leaves_tables_for_a_later_drop) {
    open_store_with_tables();
    const uint64_t bytes = storage_size_bytes(storage);
    table_drop_bytes_min = UINT64_MAX;
    fixture_compact(storage, 4, (struct raft_entry_id){4, 1});
    ck_assert(!storage_compact_lazily(storage));
    ck_assert_uint_ge(storage_size_bytes(storage), bytes);
    table_drop_bytes_min = 1;
    ck_assert_uint_gt(move_base(), 0);
    close_store();
}
END_TEST

START_TEST(lazy_compaction_merges_the_tables_that_a_drop_has_left) {
    open_store_with_tables();
    const uint64_t bytes = storage_size_bytes(storage);
    inject_space(1 << 30, 0);
    ck_assert_uint_eq(move_base(), 0);
    ck_assert(storage_compact_lazily(storage));
    ck_assert_uint_lt(storage_size_bytes(storage), bytes / 2);
    close_store();
}
END_TEST

/* The node must stay up, so that the operator can still save the state. */
START_TEST(no_table_is_dropped_if_files_were_deleted) {
    const char *const patterns[] = {"*", "log.db/CURRENT", "log.db/MANIFEST-*", "log.db/*.log", "log.db/*.ldb"};
    open_store_with_tables();
    ck_assert_uint_gt(delete_files(patterns[_i]), 0);
    ck_assert_uint_eq(move_base(), 0);
    close_store();
}
END_TEST

START_TEST(no_table_is_dropped_if_the_log_was_emptied) {
    char path[FIXTURE_PATH];
    glob_t found;
    open_store_with_tables();
    fixture_append(storage, 1, 1, 10);
    fixture_path(path, &fixture, "log.db/*.log");
    ck_assert_int_eq(glob(path, 0, NULL, &found), 0);
    ck_assert_int_eq(truncate(found.gl_pathv[0], 0), 0);
    globfree(&found);
    ck_assert_uint_eq(move_base(), 0);
    close_store();
}
END_TEST

/* The files that an unfinished record names cannot be checked. */
START_TEST(no_table_is_dropped_while_the_manifest_ends_within_a_record) {
    char path[FIXTURE_PATH];
    glob_t found;
    open_store_with_tables();
    fixture_path(path, &fixture, "log.db/MANIFEST-*");
    ck_assert_int_eq(glob(path, 0, NULL, &found), 0);
    FILE *manifest = fopen(found.gl_pathv[0], "ab");
    ck_assert_ptr_nonnull(manifest);
    ck_assert_int_ge(fputs("abc", manifest), 0);
    ck_assert_int_eq(fclose(manifest), 0);
    globfree(&found);
    ck_assert_uint_eq(move_base(), 0);
    close_store();
}
END_TEST

START_TEST(no_table_is_dropped_without_disk_space) {
    open_store_with_tables();
    inject_space(1 << 30, 0);
    ck_assert_uint_eq(move_base(), 0);
    close_store();
}
END_TEST

START_TEST(no_table_is_dropped_if_files_cannot_be_opened) {
    const int errors[] = {ENOSPC, EMFILE};
    open_store_with_tables();
    inject_begin(&(struct inject){
        .below = fixture.base, .calls = INJECT_OPEN, .at = 1, .error = errors[_i], .stays = true, .this_thread = true});
    ck_assert_uint_eq(move_base(), 0);
    close_store();
}
END_TEST

static void fail_compaction(void) {
    inject_begin(
        &(struct inject){.below = fixture.base, .calls = INJECT_WRITE, .at = 1, .error = EIO, .this_thread = true});
    ck_assert(!storage_compact(storage));
    ck_assert(inject_end().hit);
}

START_TEST(a_write_that_failed_just_before_a_drop_still_fails_the_store) {
    struct storage_message message;
    open_store_with_tables();
    before_lock = fail_compaction;
    ck_assert_uint_eq(move_base(), 0);
    ck_assert_int_eq(fixture_try_append(storage, 1, 1, 10, &message), STORAGE_FAILED);
    ck_assert_ptr_nonnull(strstr(message.text, strerror(EIO)));
    close_store();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, an_intact_store_drops_tables);
    tcase_add_test(tcase, no_table_is_dropped_if_the_log_was_emptied);
    tcase_add_test(tcase, no_table_is_dropped_without_disk_space);
    tcase_add_test(tcase, lazy_compaction_merges_the_tables_that_a_drop_has_left);
    tcase_add_test(tcase, a_write_that_failed_just_before_a_drop_still_fails_the_store);
    if (is_short_form()) {
        return;
    }
    tcase_add_test(tcase, lazy_compaction_leaves_tables_for_a_later_drop);
    tcase_add_loop_test(tcase, no_table_is_dropped_if_files_were_deleted, 0, 5);
    tcase_add_test(tcase, no_table_is_dropped_while_the_manifest_ends_within_a_record);
    tcase_add_loop_test(tcase, no_table_is_dropped_if_files_cannot_be_opened, 0, 2);
}

CHECK_MAIN(add_tests)
