/* Situations in which a service's timers and watches must not be late. */
#include "fixture.h"
#include "tests/support/check_main.h"

START_TEST(an_applied_timer_does_not_wait_for_the_commit_of_later_commands) {
    char schedule[256];
    snprintf(schedule, sizeof schedule, "{\"result\":1,\"put\":{\"t\":%s},\"schedule\":{\"t\":1}}", STORE("a", "1"));
    cluster_run(cluster, 2 * ELECTION_MS);
    struct node *node = cluster_node(cluster, leader);
    node->service_program->runner.features.runs_timers = true;
    const raft_index index = raft_last_index(node->core);
    hold_commits(true);
    send_commands(STORE("x", "1"), NULL);
    send_commands(schedule, NULL);
    send_commands(STORE("y", "1"), NULL);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].write_limit = i != leader ? cluster->members[i].writes_done + 2 : UINT64_MAX;
    }
    hold_commits(false);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(node->applier.applied.index, index + 2);
    ck_assert_ptr_nonnull(strstr(echo.request, "\"timers\""));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, an_applied_timer_does_not_wait_for_the_commit_of_later_commands);
}

CHECK_MAIN(add_tests)
