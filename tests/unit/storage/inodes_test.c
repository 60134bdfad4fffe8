/* tests/cluster/full_disk_test.py has the file systems that really run out of inodes. */
#include "storage/inodes.h"

#include "storage/directory.h"
#include "storage/space.h"
#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

static struct statvfs reported;

static void set_up(void) {
    reported = (struct statvfs){.f_frsize = 4096, .f_blocks = 4096, .f_bavail = 4096, .f_files = 1000000};
}

int fstatvfs(int descriptor, struct statvfs *status) {
    (void)descriptor;
    *status = reported;
    return 0;
}

int statvfs(const char *restrict path, struct statvfs *restrict status) {
    *status = reported;
    return access(path, F_OK);
}

START_TEST(disk_with_few_inodes_is_full_until_it_has_some_to_spare) {
    enum { LIMIT = INODES_KEPT - INODES_RESERVE }; /* The reserve counts as free. */
    const struct {
        unsigned count;
        bool is_full, has_slack;
    } steps[] = {{INODES_SCARCE, false, true},    {LIMIT, false, true}, {LIMIT - 1, true, true},
                 {INODES_SLACK - 1, true, false}, {LIMIT, true, true},  {LIMIT + INODES_SLACK, false, true}};
    struct fixture fixture = fixture_create();
    struct space space;
    space_open(&space, open(fixture.base, O_RDONLY | O_DIRECTORY), space_measure_directory);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct storage_room room;
        reported.f_favail = steps[i].count;
        space_look(&space, &room);
        ck_assert_int_eq(room.lacks_inodes, steps[i].is_full);
        ck_assert_uint_gt(room.for_commands, 0);
        ck_assert_int_eq(room.for_entries == 0, steps[i].is_full);
        ck_assert_int_eq(space_has_slack(space.directory, space_measure_directory), steps[i].has_slack);
        ck_assert_int_eq(faccessat(space.directory, INODES_RESERVE_NAME, F_OK, 0) == 0, i > 0);
    }
    close(space.directory);
    fixture_destroy(&fixture);
}
END_TEST

static struct storage_room measure_with_inodes(struct space *space, unsigned count) {
    struct storage_room room;
    reported.f_favail = count - INODES_RESERVE;
    space_look(space, &room);
    return room;
}

/* In run 0 the log takes the last inodes. In run 1 it has grown earlier, and another program takes them. */
START_TEST(shortage_that_a_cut_would_end_counts_as_a_lack_of_space) {
    struct fixture fixture = fixture_create();
    struct space space;
    space_open(&space, open(fixture.base, O_RDONLY | O_DIRECTORY), space_measure_directory);
    ck_assert_int_eq(mkdirat(space.directory, DIRECTORY_DATABASE, 0700), 0);
    ck_assert(!measure_with_inodes(&space, INODES_KEPT).lacks_inodes);
    close(openat(space.directory, DIRECTORY_DATABASE "/000001.ldb", O_WRONLY | O_CREAT, 0600));
    close(openat(space.directory, DIRECTORY_DATABASE "/000002.log", O_WRONLY | O_CREAT, 0600));
    if (_i == 1) {
        ck_assert(!measure_with_inodes(&space, INODES_FEW).lacks_inodes);
        ck_assert_uint_gt(measure_with_inodes(&space, INODES_KEPT - 1).for_commands, 0);
        space.spare_log_until_us = 1; /* The shortage lasts. */
    }
    ck_assert_uint_eq(measure_with_inodes(&space, INODES_KEPT - 1).for_commands, 0);
    ck_assert_uint_gt(measure_with_inodes(&space, INODES_KEPT - 2).for_commands, 0);
    ck_assert(!measure_with_inodes(&space, INODES_KEPT).lacks_inodes);
    close(space.directory);
    fixture_destroy(&fixture);
}
END_TEST

/* The file system has no inodes, reports none as free although it creates files, or derives them from its space. */
START_TEST(meaningless_count_is_ignored) {
    struct fixture fixture = fixture_create();
    const int directory = open(fixture.base, O_RDONLY | O_DIRECTORY);
    reported.f_files = _i == 0 ? 0 : 1000;
    reported.f_favail = _i == 1 ? 0 : 1;
    reported.f_bavail = _i == 2 ? 1 : 4096;
    ck_assert_uint_eq(inodes_count_free(directory), UINT64_MAX);
    close(directory);
    fixture_destroy(&fixture);
}
END_TEST

START_TEST(other_files_leave_the_log_its_part_of_the_reserve) {
    struct fixture fixture = fixture_create();
    const int directory = open(fixture.base, O_RDONLY | O_DIRECTORY);
    for (int round = 0; round < 2; round++) {
        inodes_hold(directory);
        errno = EACCES;
        ck_assert(!inodes_release_one(directory));
        unsigned count = 0;
        const int error = round == 0 ? ENOSPC : EDQUOT;
        errno = error;
        while (inodes_release_one(directory)) {
            count++;
        }
        ck_assert_int_eq(errno, error);
        ck_assert_uint_eq(count, INODES_RESERVE - INODES_SLACK);
    }
    inodes_release_all(directory);
    ck_assert_int_eq(unlinkat(directory, INODES_RESERVE_NAME, AT_REMOVEDIR), 0);
    close(directory);
    fixture_destroy(&fixture);
}
END_TEST

/* In run 1 the error is another, and in run 2 inodes are free. */
START_TEST(message_names_inodes_once_if_they_are_the_cause) {
    struct storage_message message;
    const int length = snprintf(message.text, sizeof message.text, "%s", strerror(_i == 1 ? EIO : ENOSPC));
    reported.f_favail = _i == 2 ? INODES_KEPT : 0;
    inodes_explain(NULL, ".");
    inodes_explain(&message, NULL);
    inodes_explain(&message, "missing/folder");
    inodes_explain(&message, "missing/folder");
    ck_assert_str_eq(message.text + length, _i == 0 ? "; " INODES_CAUSE : "");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, NULL);
    tcase_add_test(tcase, disk_with_few_inodes_is_full_until_it_has_some_to_spare);
    tcase_add_loop_test(tcase, shortage_that_a_cut_would_end_counts_as_a_lack_of_space, 0, 2);
    tcase_add_loop_test(tcase, meaningless_count_is_ignored, 0, 3);
    tcase_add_test(tcase, other_files_leave_the_log_its_part_of_the_reserve);
    tcase_add_loop_test(tcase, message_names_inodes_once_if_they_are_the_cause, 0, 3);
}

CHECK_MAIN(add_tests)
