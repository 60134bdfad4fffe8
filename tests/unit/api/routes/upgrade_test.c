#include "api/routes/handlers.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

START_TEST(response_has_level_and_downgrade_warning) {
    struct harness *harness = harness_begin();
    harness->node->status.level = 1;
    struct reply reply = post(harness, "/v1/upgrade?timeout=250ms&forward=false", NULL);
    check_reply(&reply, 200,
                "{\"level\":1,\"note\":\"no node of this cluster can go back to a raftd that does not know this level\"}");
    const struct fake_call *call = fake_node_last(harness->node);
    ck_assert_int_eq(call->kind, FAKE_AWAIT_LEVEL);
    ck_assert_uint_eq(call->timeout_ms, 250);
    harness_end(harness);
}
END_TEST

START_TEST(older_node_causes_409_rejected) {
    struct harness *harness = harness_begin();
    problem_set(&harness->node->problem, PROBLEM_LEVEL_TOO_LOW, false, "node 3 runs an older raftd");
    struct reply reply = post(harness, "/v1/upgrade", NULL);
    check_problem(&reply, 409, "level_too_low", "rejected");
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, response_has_level_and_downgrade_warning);
    tcase_add_test(tcase, older_node_causes_409_rejected);
}

CHECK_MAIN(add_tests)
