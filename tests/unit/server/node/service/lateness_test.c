/* Situations in which a service's timers and watches must not be late. */
#include "fixture.h"
#include "tests/support/check_main.h"

START_TEST(an_applied_timer_does_not_wait_for_the_commit_of_later_commands) {
    char schedule[256];
    cluster_run(cluster, 2 * ELECTION_MS);
    snprintf(schedule, sizeof schedule, "{\"result\":1,\"put\":{\"t\":%s},\"schedule\":{\"t\":%" PRIu64 "}}",
             STORE("a", "1"), member_utc_ms(&cluster->members[leader]) + 1);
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

static bool count_result(void *count, const struct node_query_result *update) {
    (void)update;
    ++*(unsigned *)count;
    return true;
}

START_TEST(a_standstill_during_a_query_does_not_make_the_watches_rest) {
    unsigned results = 0;
    struct node *node = cluster_node(cluster, follower);
    struct buffer *body = buffer_copy(HELD_READ, strlen(HELD_READ));
    const struct node_query query = {.body = body, .query = {body->data, body->size}, .wait = CLIENT_WAIT};
    echo.holds_queries = true;
    const uint64_t ticket =
        node_watch_query(node, &query, NULL, &(struct node_query_watcher){.context = &results, .result = count_result});
    buffer_release(body);
    cluster_run(cluster, HEARTBEAT_MS / 2);
    ck_assert(service_queries_is_running(node->service_queries));
    cluster->members[follower].paused = true;
    cluster_run(cluster, 60000);
    cluster->members[follower].paused = false;
    echo.standstill_ms = 1; /* The driver then reports no wait. */
    release_queries();
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(results, 1);
    client_await(send_commands(STORE("a", "1"), NULL));
    cluster_run(cluster, ELECTION_MS);
    ck_assert_uint_eq(results, 2);
    node_cancel(node, ticket);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, an_applied_timer_does_not_wait_for_the_commit_of_later_commands);
    tcase_add_test(tcase, a_standstill_during_a_query_does_not_make_the_watches_rest);
}

CHECK_MAIN(add_tests)
