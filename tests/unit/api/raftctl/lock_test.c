#include "api/raftctl/ctl.h"

#include "api/client/client.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/client/client_case.h"

START_TEST(zero_timeout_makes_one_attempt_with_the_shortest_wait) {
    struct options options;
    char message[256] = "";
    const char *const arguments[] = {"lock", "job", "--timeout", "0s", "--", "true", nullptr};
    const char *const environment[] = {nullptr};
    ck_assert_int_eq(options_read(arguments, environment, &options, message, sizeof message), OPTIONS_RUN);
    begin_alone((struct raftclient_options){.connect_ms = 5000});
    fake_problem(&fakes[0], 412, "condition_failed", "rejected", LEADS);
    fake_answer(&fakes[0], 200, LEADS,
                "{\"index\":9,\"term\":2,\"result\":{\"found\":true,\"value\":\"other\",\"expires_ms\":1}}");
    struct ctl ctl = {.options = &options, .client = client};
    ck_assert_int_eq(lock_run(&ctl), CTL_UNAVAILABLE);
    ck_assert_str_eq(client->answer.code, ""); /* The query for the holder has succeeded. */
    ck_assert(fake_asked(&fakes[0], 0, "POST /v1/propose?wait=1ms&", ""));
    ck_assert_uint_eq(fake_request_count(&fakes[0]), 2);
    end();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, zero_timeout_makes_one_attempt_with_the_shortest_wait);
}

CHECK_MAIN_APART(add_tests)
