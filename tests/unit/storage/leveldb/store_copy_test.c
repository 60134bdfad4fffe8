/* A copy that fails must report its cause, and must not pass for an empty or a damaged store. */
#include "storage/leveldb/store_copy.h"

#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

static struct fixture original;
static struct fixture target;

static void set_up(void) {
    original = fixture_create();
    target = fixture_create();
    storage_close(fixture_open(&original));
}

static void tear_down(void) {
    fixture_destroy(&original);
    fixture_destroy(&target);
}

static void expect_failure(const char *cause) {
    struct store_copy copy;
    struct storage_message message = {""};
    ck_assert(!store_copy_open(original.data, target.base, (const char *const[]){NULL}, &copy, &message));
    ck_assert_msg(strstr(message.text, cause) != NULL, "%s", message.text);
    ck_assert_int_eq(copy.error, STORAGE_FAILED);
    ck_assert(copy.is_unreliable);
    store_copy_close(&copy);
}

START_TEST(copy_fails_if_a_file_cannot_be_opened) {
    char path[FIXTURE_PATH];
    fixture_path(path, &original, "log.db/000099.log");
    ck_assert_int_eq(symlink(path, path), 0); /* Even root cannot open a loop. */
    expect_failure("log.db/000099.log: Too many levels of symbolic links");
}
END_TEST

START_TEST(copy_fails_without_the_identity) {
    char path[FIXTURE_PATH];
    fixture_path(path, &original, "identity");
    ck_assert_int_eq(unlink(path), 0);
    expect_failure("cannot read the file identity");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, copy_fails_if_a_file_cannot_be_opened);
    tcase_add_test(tcase, copy_fails_without_the_identity);
}

CHECK_MAIN(add_tests)
