/* Fails each system call of storage_check, on an intact store and during a salvage. */
#include "storage/check.h"

#include "tests/support/check_main.h"
#include "tests/crash/inject.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>
#include <sys/file.h>

static struct fixture fixture;
static struct storage *storage;

/* Opens a store with a table and a .log. */
static void open_store(void) {
    fixture = fixture_create();
    storage = fixture_open(&fixture);
    fixture_append(storage, 1, 3, 100);
    storage_close(storage);
    storage = fixture_open(&fixture);
    fixture_append(storage, 1, 3, 100);
}

/* Appends bytes that a start would cut off as a torn record. */
static void append_garbage(bool is_manifest) {
    char path[FIXTURE_PATH];
    struct image image = image_take(&fixture);
    fixture_path(path, &fixture, (is_manifest ? image_find_manifest(&image) : image_find(&image, ".log"))->name);
    FILE *file = fopen(path, "ab");
    ck_assert_ptr_nonnull(file);
    ck_assert_int_ge(fputs("not a record", file), 0);
    ck_assert_int_eq(fclose(file), 0);
    image_destroy(&image);
}

START_TEST(failed_calls_and_a_torn_manifest_raise_no_alarm) {
    const int errors[] = {EIO, EMFILE, ENOSPC, EINTR, INJECT_SHORT};
    open_store();
    append_garbage(true);
    struct inject_report report = {.hit = true};
    for (uint64_t at = 1; report.hit; at++) {
        fixture_append(storage, 1, 1, 100);
        inject_begin(&(struct inject){.below = fixture.base, .at = at, .error = errors[_i], .this_thread = true});
        const struct storage_check check = storage_check(storage, true);
        report = inject_end();
        ck_assert_msg(check.lost[0] == '\0' && check.repaired[0] == '\0', "%s", report.what);
    }
    ck_assert_uint_gt(report.count, 10);
    storage_close(storage);
    fixture_destroy(&fixture);
}
END_TEST

/* If all later calls fail, too, the files are those that a killed process leaves. */
START_TEST(interrupted_salvage_loses_nothing) {
    const bool is_killed = _i == 1;
    struct inject_report report = {.hit = true};
    for (uint64_t at = 1; report.hit; at++) {
        open_store();
        struct contents before = contents_of(storage);
        append_garbage(false);
        inject_begin(&(struct inject){.below = fixture.base,
                                      .calls = INJECT_WRITING,
                                      .at = at,
                                      .error = EIO,
                                      .stays = is_killed,
                                      .this_thread = true});
        const struct storage_check check = storage_check(storage, true);
        report = inject_end();
        ck_assert(report.hit || check.repaired[0] != '\0');
        char copy[FIXTURE_PATH];
        fixture_path(copy, &fixture, "log.db/salvage");
        ck_assert(report.hit || access(copy, F_OK) != 0); /* Without waiting for the next start. */
        storage_close(storage);

        struct contents after;
        enum storage_error error;
        struct storage_message message;
        ck_assert_msg(contents_read(&fixture, &after, &error, &message), "%s: %s", report.what, message.text);
        ck_assert_msg(contents_equal(&before, &after), "%s", report.what);
        ck_assert_msg(access(copy, F_OK) != 0, "%s leaves the copy", report.what);
        free(before.text);
        free(after.text);
        fixture_destroy(&fixture);
    }
}
END_TEST

/* A start needs `identity`, and would accept a truncated log without `floor`. */
START_TEST(deleted_floor_or_identity_is_written_again) {
    const char *const name = _i == 0 ? "floor" : "identity";
    char path[FIXTURE_PATH];
    open_store();
    struct image before = image_take(&fixture);
    fixture_path(path, &fixture, name);
    ck_assert_int_eq(unlink(path), 0);
    const struct storage_check check = storage_check(storage, false);
    ck_assert_str_eq(check.repaired, name);
    ck_assert_str_eq(check.lost, "");
    struct image after = image_take(&fixture);
    ck_assert_uint_eq(image_find(&after, name)->size, image_find(&before, name)->size);
    ck_assert_mem_eq(image_find(&after, name)->bytes, image_find(&before, name)->bytes, image_find(&before, name)->size);
    image_destroy(&before);
    image_destroy(&after);
    storage_close(storage);
    fixture_destroy(&fixture);
}
END_TEST

/* Two nodes may now write to one directory, and the operator must learn why this one repairs nothing. */
START_TEST(lock_that_another_node_has_taken_is_reported) {
    char path[FIXTURE_PATH];
    open_store();
    fixture_path(path, &fixture, "lock");
    ck_assert_int_eq(unlink(path), 0);
    const int lock = open(path, O_RDWR | O_CREAT, 0600);
    ck_assert_int_eq(flock(lock, LOCK_EX | LOCK_NB), 0);
    const struct storage_check check = storage_check(storage, true);
    ck_assert(check.is_detached);
    ck_assert_str_eq(check.lost, "lock");
    close(lock);
    storage_close(storage);
    fixture_destroy(&fixture);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, failed_calls_and_a_torn_manifest_raise_no_alarm, 0, 5);
    tcase_add_loop_test(tcase, interrupted_salvage_loses_nothing, 0, 2);
    tcase_add_loop_test(tcase, deleted_floor_or_identity_is_written_again, 0, 2);
    tcase_add_test(tcase, lock_that_another_node_has_taken_is_reported);
}

CHECK_MAIN(add_tests)
