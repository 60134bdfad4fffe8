#include "server/subcommands/inspect_report.h"

#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

static const struct {
    const char *file;
    const char *why;
} damages[] = {{"identity", "the file identity is damaged"}, {"log.db", "log.db"}, {"raftd-service", "raftd-service"}};

START_TEST(damaged_file_makes_the_directory_unsound_and_is_named) {
    struct fixture fixture = fixture_create();
    struct storage *storage = fixture_open(&fixture);
    fixture_append(storage, 1, 3, 10);
    storage_close(storage);
    struct inspect_report *report = inspect_report_make(fixture.data);
    ck_assert_msg(report->sound, "%s", report->why.text);
    ck_assert_uint_eq(report->commands, 3);
    free(report);

    char path[FIXTURE_PATH];
    fixture_path(path, &fixture, damages[_i].file);
    fixture_remove(path);
    fixture_put_file(path, "?", 1);
    report = inspect_report_make(fixture.data);
    ck_assert(!report->sound);
    ck_assert_msg(strstr(report->why.text, damages[_i].why) != NULL, "%s", report->why.text);
    free(report);
    fixture_destroy(&fixture);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, damaged_file_makes_the_directory_unsound_and_is_named, 0, sizeof damages / sizeof *damages);
}

CHECK_MAIN(add_tests)
