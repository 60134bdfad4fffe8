/* Runs the store with a tested version of LevelDB, and with the same library under an unknown version number. */
#include "storage/check.h"
#include "storage/leveldb/internals/database_files.h"
#include "storage/leveldb/internals/reclaim.h"

#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <glob.h>

enum { TESTED = 23, UNTESTED = 999 };
enum { ENTRIES = 10, ENTRY_BYTES = 20000 }; /* A block each, or LevelDB would compress equal entries. */

static int minor_version;
static size_t warnings;
static struct fixture fixture;
static struct storage *storage;

/* Replaces LevelDB's function. */
int leveldb_minor_version(void) {
    return minor_version;
}

static void on_line(void *context, const char *line) {
    (void)context;
    warnings += strstr(line, "LevelDB 1.999 is untested") != NULL;
}

static void open_store(int version) {
    minor_version = version;
    warnings = 0;
    ck_assert_int_eq(storage_open(fixture.data, FIXTURE_NODE, on_line, NULL, &storage, NULL), STORAGE_OK);
}

static void create_store(int version) {
    fixture = fixture_create();
    open_store(version);
}

static void destroy_store(void) {
    storage_close(storage);
    fixture_destroy(&fixture);
}

static uint64_t sum_file_bytes(const char *pattern) {
    char path[FIXTURE_PATH];
    glob_t found;
    fixture_path(path, &fixture, pattern);
    size_t count = glob(path, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        struct stat status;
        bytes += stat(found.gl_pathv[i], &status) == 0 ? (uint64_t)status.st_size : 0;
    }
    globfree(&found);
    return bytes;
}

/* Compacts all entries but the last. */
static void move_base(void) {
    struct storage_state state;
    storage_state(storage, &state);
    fixture_compact(storage, state.last.index - 1, state.last);
}

static void free_space(void) {
    for (size_t tries = 1; !storage_compact(storage); tries++) { /* On a busy machine, one call may not suffice. */
        ck_assert_uint_lt(tries, 10);
    }
}

/* Opens the files that a killed process would leave. */
static void kill_and_open(int version) {
    struct contents before = contents_of(storage);
    struct image image = image_take(&fixture);
    storage_close(storage);
    image_put_back(&image, &fixture);
    image_destroy(&image);
    open_store(version);
    struct contents after = contents_of(storage);
    ck_assert(contents_equal(&before, &after));
    free(before.text);
    free(after.text);
}

START_TEST(an_untested_version_is_logged_once_and_gets_no_zeros) {
    struct storage_room room;
    create_store(_i == 0 ? TESTED : UNTESTED);
    storage_room(storage, &room);
    fixture_append(storage, 1, 1, 10);
    fixture_append(storage, 1, 1, 10);
    ck_assert_uint_eq(warnings, _i == 0 ? 0 : 1);
    ck_assert(_i == 0 || sum_file_bytes("log.db/*.log") < ZEROS_AHEAD_LEFT_BYTES);
    destroy_store();
}
END_TEST

/* The entries are in the write buffer or in a table, in either layout. */
START_TEST(an_untested_version_frees_space_without_dropping_tables) {
    table_drop_bytes_min = 1;
    create_store(UNTESTED);
    ck_assert_int_eq(storage_write(storage, &(struct storage_write){.sequential = _i == 1}, NULL), STORAGE_OK);
    for (int round = 0; round < 3; round++) {
        fixture_append(storage, 1, ENTRIES, ENTRY_BYTES);
        if (round == 1) {
            storage_close(storage);
            open_store(UNTESTED);
        }
        move_base();
        ck_assert_uint_eq(sum_file_bytes("log.db/*" DIRECTORY_DROPPED), 0);
        free_space();
        ck_assert_uint_lt(sum_file_bytes("log.db/0*"), ENTRIES * ENTRY_BYTES / 4);
    }
    destroy_store();
}
END_TEST

START_TEST(either_mode_opens_what_the_other_left) {
    struct storage_room room;
    table_drop_bytes_min = 1;
    create_store(TESTED);
    ck_assert_int_eq(storage_write(storage, &(struct storage_write){.sequential = true}, NULL), STORAGE_OK);
    for (int round = 0; round < 4; round++) {
        storage_room(storage, &room);
        fixture_append(storage, 1, 3, 100);
        move_base();
        fixture_append(storage, 1, 1, 10);
        kill_and_open(round % 2 == 0 ? UNTESTED : TESTED);
    }
    destroy_store();
}
END_TEST

/* Makes LevelDB write a few records to LOG and the MANIFEST. */
static void write_and_free(void) {
    fixture_append(storage, 1, ENTRIES, ENTRY_BYTES);
    move_base();
    free_space();
}

START_TEST(a_long_or_deleted_info_log_replaces_it_and_the_manifest) {
    char path[FIXTURE_PATH];
    create_store(_i == 0 ? TESTED : UNTESTED);
    fixture_path(path, &fixture, "log.db/LOG");
    for (int round = 0; round < 2; round++) {
        write_and_free();
        write_and_free();
        uint64_t manifest_bytes = sum_file_bytes("log.db/MANIFEST-*");
        ck_assert_uint_lt(manifest_bytes, sum_file_bytes("log.db/LOG"));
        ck_assert_int_eq(round == 0 ? truncate(path, DATABASE_FILES_INFO_LOG_BYTES) : unlink(path), 0);
        fixture_append(storage, 1, 2, 10);
        move_base();
        ck_assert_uint_lt(sum_file_bytes("log.db/MANIFEST-*"), manifest_bytes);
        ck_assert_uint_lt(sum_file_bytes("log.db/LOG"), 1000);
    }
    destroy_store();
}
END_TEST

/* LevelDB would not open again, and the node could not serve a last backup. */
START_TEST(an_info_log_that_was_deleted_with_the_log_causes_no_reopen) {
    char path[FIXTURE_PATH];
    glob_t found;
    struct storage_room room;
    create_store(TESTED);
    fixture_append(storage, 1, 2, 10);
    fixture_path(path, &fixture, "log.db/*[Ll][Oo][Gg]");
    ck_assert_int_eq(glob(path, 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        ck_assert_int_eq(unlink(found.gl_pathv[i]), 0);
    }
    globfree(&found);
    move_base();
    (void)storage_check(storage, false);
    storage_room(storage, &room);
    ck_assert(room.files_deleted);
    ck_assert_int_eq(storage_visit(storage, 0, NULL, NULL, NULL), STORAGE_OK);
    destroy_store();
}
END_TEST

static bool write_while_reading(void *context, const struct raft_entry *entry) {
    (void)context;
    (void)entry;
    move_base();
    return false;
}

START_TEST(a_reopen_that_finds_a_reader_follows_the_next_write) {
    char path[FIXTURE_PATH];
    create_store(TESTED);
    fixture_append(storage, 1, 2, 10);
    fixture_path(path, &fixture, "log.db/LOG");
    ck_assert_int_eq(truncate(path, DATABASE_FILES_INFO_LOG_BYTES), 0);
    ck_assert_int_eq(storage_visit(storage, 0, write_while_reading, NULL, NULL), STORAGE_OK);
    ck_assert_uint_ge(sum_file_bytes("log.db/LOG"), DATABASE_FILES_INFO_LOG_BYTES);
    fixture_append(storage, 1, 1, 10);
    ck_assert_uint_lt(sum_file_bytes("log.db/LOG"), 1000);
    destroy_store();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, an_untested_version_is_logged_once_and_gets_no_zeros, 0, 2);
    tcase_add_loop_test(tcase, an_untested_version_frees_space_without_dropping_tables, 0, 2);
    tcase_add_test(tcase, either_mode_opens_what_the_other_left);
    tcase_add_loop_test(tcase, a_long_or_deleted_info_log_replaces_it_and_the_manifest, 0, 2);
    tcase_add_test(tcase, an_info_log_that_was_deleted_with_the_log_causes_no_reopen);
    tcase_add_test(tcase, a_reopen_that_finds_a_reader_follows_the_next_write);
}

CHECK_MAIN(add_tests)
