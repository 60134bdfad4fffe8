#include "api/raftctl/keys/undo.h"

#include "api/client/client.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/client/client_case.h"

#include <pty.h>
#include <unistd.h>

START_TEST(failed_dry_run_prevents_the_revert) {
    int terminal, device;
    ck_assert_int_eq(openpty(&terminal, &device, nullptr, nullptr, nullptr), 0);
    dup2(device, STDIN_FILENO);
    dup2(device, STDERR_FILENO);
    begin_alone((struct raftclient_options){.connect_ms = 5000});
    fake_answer(&fakes[0], 200, LEADS, "<html>"); /* The outcome is unknown. */
    const struct ctl ctl = {.options = &(struct options){}, .client = client};
    ck_assert_int_eq(undo_confirm_revert(&ctl, json_span_of("{}")), CTL_UNAVAILABLE);
    end();
}
END_TEST

static const struct { uint32_t given_ms, used_ms; } timeouts[] = {{0, 5000}, {4000, 4000}, {600000, 5000}};

START_TEST(hint_delays_the_exit_by_a_short_timeout_at_most) {
    begin_alone((struct raftclient_options){.connect_ms = 5000});
    fake_problem(&fakes[0], 403, "forbidden", "rejected", LEADS);
    const struct ctl ctl = {.options = &(struct options){.timeout_ms = timeouts[_i].given_ms}, .client = client};
    ck_assert_int_eq(undo_print_command(&ctl, (struct range){.text = "a"}, 5), UNDO_UNKNOWN);
    ck_assert_uint_eq(client->timeout_ms, timeouts[_i].used_ms);
    ck_assert_uint_eq(fake_request_count(&fakes[0]), 1);
    end();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, failed_dry_run_prevents_the_revert);
    tcase_add_loop_test(tcase, hint_delays_the_exit_by_a_short_timeout_at_most, 0, sizeof timeouts / sizeof timeouts[0]);
}

CHECK_MAIN_APART(add_tests)
