#include "api/raftctl/closed_output.h"

#include "tests/support/check_main.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

/* Redirects standard output to a pipe. Returns the read end. */
static int redirect_stdout(void) {
    int ends[2];
    ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
    ck_assert_int_eq(dup2(ends[1], STDOUT_FILENO), STDOUT_FILENO);
    close(ends[1]);
    return ends[0];
}

START_TEST(detects_closed_reader_but_not_full_device) {
    int reader = redirect_stdout();
    ck_assert(!closed_output_detected());
    close(reader);
    ck_assert(closed_output_detected());
    ck_assert_int_eq(dup2(open("/dev/full", O_WRONLY | O_CLOEXEC), STDOUT_FILENO), STDOUT_FILENO);
    ck_assert(!closed_output_detected());
}
END_TEST

START_TEST(idle_process_ends_when_reader_closes) {
    int reader = redirect_stdout();
    signal(SIGPIPE, SIG_IGN);
    closed_output_start_monitor();
    close(reader);
    for (;;) {
        pause();
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, detects_closed_reader_but_not_full_device);
    tcase_add_test_raise_signal(tcase, idle_process_ends_when_reader_closes, SIGPIPE);
}

CHECK_MAIN_APART(add_tests)
