#include "api/raftctl/process/child.h"

#include "tests/support/check_main.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static void start(struct child *child, const char *const *arguments) {
    sigset_t none;
    sigemptyset(&none);
    child_start(child, arguments, getpgrp(), &none);
}

/* Waits for its end; answers as a shell does. */
static int ended(struct child *child) {
    while (!child->ended) {
        child_wait(child, 1000);
    }
    return WIFSIGNALED(child->status) ? 128 + WTERMSIG(child->status) : WEXITSTATUS(child->status);
}

static int run(const char *script) {
    const char *const arguments[] = {"sh", "-c", script, NULL};
    struct child child;
    start(&child, arguments);
    return ended(&child);
}

START_TEST(the_code_is_the_programs_or_its_signals) {
    const char *const nowhere[] = {"/nowhere/program", NULL}, *const folder[] = {"/", NULL};
    struct child child;
    ck_assert_int_eq(run("exit 0"), 0);
    ck_assert_int_eq(run("exit 7"), 7);
    ck_assert_int_eq(run("kill -TERM $$"), 128 + SIGTERM);
    start(&child, nowhere);
    ck_assert_int_eq(ended(&child), 127);
    start(&child, folder);
    ck_assert_int_eq(ended(&child), 126);
}
END_TEST

START_TEST(a_signal_reaches_what_the_program_has_started) {
    int pipes[2];
    char byte;
    ck_assert_int_eq(pipe(pipes), 0);
    ck_assert_int_eq(dup2(pipes[1], STDOUT_FILENO), STDOUT_FILENO);
    const char *const arguments[] = {"sh", "-c", "sleep 1000 & echo; wait", NULL};
    struct child child;
    start(&child, arguments);
    close(STDOUT_FILENO);
    close(pipes[1]);
    ck_assert_int_eq(read(pipes[0], &byte, 1), 1); /* It sleeps. */
    child_signal(&child, SIGTERM);
    ck_assert_int_eq(ended(&child), 128 + SIGTERM);
    ck_assert_int_eq(read(pipes[0], &byte, 1), 0); /* Nobody has the other end any more. */
}
END_TEST

START_TEST(what_a_program_left_lives_when_it_ended_by_itself_and_ends_when_a_signal_ended_it) {
    const char *const leaves[] = {"sh", "-c", "sleep 1000 &", NULL}, *const dies[] = {"sh", "-c",
                                                                                      "sleep 1000 & kill -KILL $$", NULL};
    struct child child;
    start(&child, leaves);
    ck_assert_int_eq(ended(&child), 0);
    ck_assert(!child_lives(&child));
    child_signal(&child, SIGKILL); /* All the same it can be ended. */
    start(&child, dies);
    ck_assert_int_eq(ended(&child), 128 + SIGKILL);
    ck_assert(child_lives(&child));
    child_signal(&child, SIGTERM);
    while (child_lives(&child)) {
        child_wait(&child, 1000);
    }
}
END_TEST

START_TEST(another_session_is_left_alone) {
    int pipes[2];
    char byte;
    ck_assert_int_eq(pipe(pipes), 0);
    ck_assert_int_eq(dup2(pipes[1], STDOUT_FILENO), STDOUT_FILENO);
    const char *const arguments[] = {"sh", "-c", "setsid sh -c 'echo; sleep 0.2; echo' & wait", NULL};
    struct child child;
    start(&child, arguments);
    close(STDOUT_FILENO);
    close(pipes[1]);
    ck_assert_int_eq(read(pipes[0], &byte, 1), 1);
    child_signal(&child, SIGKILL);
    ck_assert_int_eq(read(pipes[0], &byte, 1), 1);
    ck_assert_int_eq(ended(&child), 128 + SIGKILL);
}
END_TEST

START_TEST(signals_for_us_are_passed_on) {
    const char *const arguments[] = {"sleep", "1000", NULL};
    struct child child;
    start(&child, arguments);
    kill(getpid(), SIGHUP);
    ck_assert_int_eq(ended(&child), 128 + SIGHUP);
}
END_TEST

START_TEST(the_program_begins_with_no_signal_blocked_or_ignored) {
    signal(SIGPIPE, SIG_IGN);
    /* Without a process in between, for which a shell blocks them. */
    ck_assert_int_eq(
        run("while read name mask; do [ $name != SigBlk: ] || exit $((0x$mask != 0)); done </proc/$$/status; exit 2"), 0);
    ck_assert_int_eq(run("kill -PIPE $$"), 128 + SIGPIPE);
}
END_TEST

START_TEST(a_wait_ends_when_somebody_wakes_it) {
    const char *const arguments[] = {"sleep", "1000", NULL};
    struct child child;
    start(&child, arguments);
    child_wake();
    child_wait(&child, 1000000); /* Else the test's time is over. */
    ck_assert(!child.ended);
    child_signal(&child, SIGKILL);
    ck_assert_int_eq(ended(&child), 128 + SIGKILL);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, the_code_is_the_programs_or_its_signals);
    tcase_add_test(tcase, a_signal_reaches_what_the_program_has_started);
    tcase_add_test(tcase, what_a_program_left_lives_when_it_ended_by_itself_and_ends_when_a_signal_ended_it);
    tcase_add_test(tcase, another_session_is_left_alone);
    tcase_add_test(tcase, signals_for_us_are_passed_on);
    tcase_add_test(tcase, the_program_begins_with_no_signal_blocked_or_ignored);
    tcase_add_test(tcase, a_wait_ends_when_somebody_wakes_it);
}

CHECK_MAIN_APART(add_tests)
