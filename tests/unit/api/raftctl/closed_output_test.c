#include "api/raftctl/closed_output.h"

#include "tests/support/check_main.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

/* Standard output is a pipe; answers its other end. */
static int read_from(void) {
    int ends[2];
    ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
    ck_assert_int_eq(dup2(ends[1], STDOUT_FILENO), STDOUT_FILENO);
    close(ends[1]);
    return ends[0];
}

START_TEST(it_is_unread_once_the_reader_has_gone) {
    int reader = read_from();
    ck_assert(!unread_is());
    close(reader);
    ck_assert(unread_is());
    ck_assert_int_eq(dup2(open("/dev/full", O_WRONLY | O_CLOEXEC), STDOUT_FILENO), STDOUT_FILENO);
    ck_assert(!unread_is());
}
END_TEST

START_TEST(who_has_nothing_to_write_ends_all_the_same) {
    int reader = read_from();
    signal(SIGPIPE, SIG_IGN);
    unread_ends();
    close(reader);
    for (;;) {
        pause();
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, it_is_unread_once_the_reader_has_gone);
    tcase_add_test_raise_signal(tcase, who_has_nothing_to_write_ends_all_the_same, SIGPIPE);
}

CHECK_MAIN_APART(add_tests)
