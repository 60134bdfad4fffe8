#include "api/raftctl/process.h"

#include "tests/support/check_main.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static void start_child(struct child *child, const char *const *arguments) {
    sigset_t none;
    sigemptyset(&none);
    child_start(child, arguments, getpgrp(), &none);
}

/* Waits until the child ends. Returns its exit code as a shell reports it. */
static int wait_for_exit(struct child *child) {
    while (!child->ended) {
        child_wait(child, 1000);
    }
    return WIFSIGNALED(child->status) ? 128 + WTERMSIG(child->status) : WEXITSTATUS(child->status);
}

static int run_script(const char *script) {
    const char *const arguments[] = {"sh", "-c", script, NULL};
    struct child child;
    start_child(&child, arguments);
    return wait_for_exit(&child);
}

START_TEST(status_reports_exit_code_or_signal) {
    const char *const nowhere[] = {"/nowhere/program", NULL}, *const folder[] = {"/", NULL};
    struct child child;
    ck_assert_int_eq(run_script("exit 0"), 0);
    ck_assert_int_eq(run_script("exit 7"), 7);
    ck_assert_int_eq(run_script("kill -TERM $$"), 128 + SIGTERM);
    start_child(&child, nowhere);
    ck_assert_int_eq(wait_for_exit(&child), 127);
    start_child(&child, folder);
    ck_assert_int_eq(wait_for_exit(&child), 126);
}
END_TEST

START_TEST(signal_reaches_descendants) {
    int pipes[2];
    char byte;
    ck_assert_int_eq(pipe(pipes), 0);
    ck_assert_int_eq(dup2(pipes[1], STDOUT_FILENO), STDOUT_FILENO);
    const char *const arguments[] = {"sh", "-c", "sleep 1000 & echo; wait", NULL};
    struct child child;
    start_child(&child, arguments);
    close(STDOUT_FILENO);
    close(pipes[1]);
    ck_assert_int_eq(read(pipes[0], &byte, 1), 1); /* The shell has started sleep. */
    child_signal(&child, SIGTERM);
    ck_assert_int_eq(wait_for_exit(&child), 128 + SIGTERM);
    ck_assert_int_eq(read(pipes[0], &byte, 1), 0); /* All writers have ended. */
}
END_TEST

START_TEST(descendants_count_as_running_only_after_death_by_signal) {
    const char *const leaves[] = {"sh", "-c", "sleep 1000 &", NULL}, *const dies[] = {"sh", "-c",
                                                                                      "sleep 1000 & kill -KILL $$", NULL};
    struct child child;
    start_child(&child, leaves);
    ck_assert_int_eq(wait_for_exit(&child), 0);
    ck_assert(!child_is_running(&child));
    child_signal(&child, SIGKILL); /* The descendants can still be killed. */
    start_child(&child, dies);
    ck_assert_int_eq(wait_for_exit(&child), 128 + SIGKILL);
    ck_assert(child_is_running(&child));
    child_signal(&child, SIGTERM);
    while (child_is_running(&child)) {
        child_wait(&child, 1000);
    }
}
END_TEST

START_TEST(other_session_gets_no_signal) {
    int pipes[2];
    char byte;
    ck_assert_int_eq(pipe(pipes), 0);
    ck_assert_int_eq(dup2(pipes[1], STDOUT_FILENO), STDOUT_FILENO);
    const char *const arguments[] = {"sh", "-c", "setsid sh -c 'echo; sleep 0.2; echo' & wait", NULL};
    struct child child;
    start_child(&child, arguments);
    close(STDOUT_FILENO);
    close(pipes[1]);
    ck_assert_int_eq(read(pipes[0], &byte, 1), 1);
    child_signal(&child, SIGKILL);
    ck_assert_int_eq(read(pipes[0], &byte, 1), 1);
    ck_assert_int_eq(wait_for_exit(&child), 128 + SIGKILL);
}
END_TEST

START_TEST(received_signals_are_forwarded) {
    const char *const arguments[] = {"sleep", "1000", NULL};
    struct child child;
    start_child(&child, arguments);
    kill(getpid(), SIGHUP);
    ck_assert_int_eq(wait_for_exit(&child), 128 + SIGHUP);
}
END_TEST

START_TEST(the_program_begins_with_no_signal_blocked_or_ignored) {
    signal(SIGPIPE, SIG_IGN);
    /* Uses only builtins, because a shell blocks signals while it forks. */
    ck_assert_int_eq(
        run_script(
            "while read name mask; do [ $name != SigBlk: ] || exit $((0x$mask != 0)); done </proc/$$/status; exit 2"),
        0);
    ck_assert_int_eq(run_script("kill -PIPE $$"), 128 + SIGPIPE);
}
END_TEST

START_TEST(child_wake_ends_wait) {
    const char *const arguments[] = {"sleep", "1000", NULL};
    struct child child;
    start_child(&child, arguments);
    child_wake();
    child_wait(&child, 1000000); /* Without the wake-up, the test times out. */
    ck_assert(!child.ended);
    child_signal(&child, SIGKILL);
    ck_assert_int_eq(wait_for_exit(&child), 128 + SIGKILL);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, status_reports_exit_code_or_signal);
    tcase_add_test(tcase, signal_reaches_descendants);
    tcase_add_test(tcase, descendants_count_as_running_only_after_death_by_signal);
    tcase_add_test(tcase, other_session_gets_no_signal);
    tcase_add_test(tcase, received_signals_are_forwarded);
    tcase_add_test(tcase, the_program_begins_with_no_signal_blocked_or_ignored);
    tcase_add_test(tcase, child_wake_ends_wait);
}

CHECK_MAIN_APART(add_tests)
