#include "api/raftctl/interrupt.h"

#include "tests/support/check_main.h"

#include <signal.h>
#include <string.h>

static struct raftclient *create_held_client(void) {
    struct raftclient *client = raftclient_create("http://127.0.0.1:1", NULL, NULL, 0);
    ck_assert_ptr_nonnull(client);
    interrupt_hold(client);
    return client;
}

START_TEST(signal_stops_client_and_ends_process_on_release) {
    struct raftclient *client = create_held_client();
    ck_assert(!interrupt_is_pending());
    raise(SIGINT);
    ck_assert(interrupt_is_pending());
    ck_assert_str_eq(raftclient_propose(client, "1", 1)->code, "stopped");
    interrupt_release();
}
END_TEST

START_TEST(second_signal_ends_process_at_once) {
    create_held_client();
    raise(SIGINT);
    raise(SIGTERM);
}
END_TEST

START_TEST(signal_after_release_ends_process_at_once) {
    create_held_client();
    interrupt_release();
    raise(SIGHUP);
}
END_TEST

START_TEST(ignored_signal_stays_ignored) {
    signal(SIGHUP, SIG_IGN);
    create_held_client();
    raise(SIGHUP);
    ck_assert(!interrupt_is_pending());
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test_raise_signal(tcase, signal_stops_client_and_ends_process_on_release, SIGINT);
    tcase_add_test_raise_signal(tcase, second_signal_ends_process_at_once, SIGTERM);
    tcase_add_test_raise_signal(tcase, signal_after_release_ends_process_at_once, SIGHUP);
    tcase_add_test(tcase, ignored_signal_stays_ignored);
}

CHECK_MAIN_APART(add_tests)
