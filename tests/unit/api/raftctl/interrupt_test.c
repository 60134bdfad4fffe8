#include "api/raftctl/interrupt.h"

#include "tests/support/check_main.h"

#include <signal.h>
#include <string.h>

static struct raftclient *held(void) {
    struct raftclient *client = raftclient_create("http://127.0.0.1:1", NULL, NULL, 0);
    ck_assert_ptr_nonnull(client);
    interrupt_hold(client);
    return client;
}

START_TEST(a_signal_stops_the_client_and_ends_the_process_when_all_is_told) {
    struct raftclient *client = held();
    ck_assert(!interrupt_came());
    raise(SIGINT);
    ck_assert(interrupt_came());
    ck_assert_str_eq(raftclient_propose(client, "1", 1)->code, "stopped");
    interrupt_release();
}
END_TEST

START_TEST(a_second_one_ends_it_at_once) {
    held();
    raise(SIGINT);
    raise(SIGTERM);
}
END_TEST

START_TEST(so_does_one_that_comes_when_all_is_told) {
    held();
    interrupt_release();
    raise(SIGHUP);
}
END_TEST

START_TEST(what_the_process_was_started_to_ignore_is_ignored) {
    signal(SIGHUP, SIG_IGN);
    held();
    raise(SIGHUP);
    ck_assert(!interrupt_came());
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test_raise_signal(tcase, a_signal_stops_the_client_and_ends_the_process_when_all_is_told, SIGINT);
    tcase_add_test_raise_signal(tcase, a_second_one_ends_it_at_once, SIGTERM);
    tcase_add_test_raise_signal(tcase, so_does_one_that_comes_when_all_is_told, SIGHUP);
    tcase_add_test(tcase, what_the_process_was_started_to_ignore_is_ignored);
}

CHECK_MAIN_APART(add_tests)
