/* Tests the rule for retrying a forwarded request. */
#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"

static const struct {
    enum problem_code code;
    bool outcome_unknown;
    bool retries_any;
    bool retries_idempotent;
} cases[] = {
    {PROBLEM_NONE, false, false, false},          {PROBLEM_NOT_LEADER, false, true, true},
    {PROBLEM_NO_LEADER, false, true, true},       {PROBLEM_NOT_READY, false, true, true},
    {PROBLEM_WRONG_CLUSTER, false, true, true},   {PROBLEM_SHUTTING_DOWN, false, true, true},
    {PROBLEM_SHUTTING_DOWN, true, false, true},   {PROBLEM_LEADERSHIP_LOST, false, false, true},
    {PROBLEM_LEADERSHIP_LOST, true, false, true}, {PROBLEM_TIMEOUT, true, false, false},
    {PROBLEM_CONFLICT, false, false, false},
};

START_TEST(response_ends_or_retries_a_forwarded_request) {
    struct node node = {0};
    const struct message_answer response = {
        .problem = {.code = cases[_i].code, .outcome_unknown = cases[_i].outcome_unknown}};
    for (int idempotent = 0; idempotent < 2; idempotent++) {
        struct pending pending = {.state = PENDING_FORWARDED};
        const bool succeeded = pending_on_response(&node, &pending, idempotent, TRANSPORT_ANSWERED, &response, "");
        ck_assert(succeeded == (cases[_i].code == PROBLEM_NONE));
        ck_assert((pending.state == PENDING_NEW) == (idempotent ? cases[_i].retries_idempotent : cases[_i].retries_any));
        if (pending.state == PENDING_NEW) {
            pending_fail(&pending, &(struct problem){.code = PROBLEM_CONFLICT});
        }
        ck_assert(pending.problem.outcome_unknown == cases[_i].outcome_unknown);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, response_ends_or_retries_a_forwarded_request, 0, sizeof cases / sizeof *cases);
}

CHECK_MAIN(add_tests)
