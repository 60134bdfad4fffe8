/* A service's queries beside its commands: the frozen view, and the second process. */
#include "fixture.h"
#include "tests/support/check_main.h"

#define EXIT "{\"exit\":true}"

enum { MIB = 1024 * 1024 };

static int64_t free_bytes;

static int64_t get_free_bytes(void) {
    return free_bytes;
}

static struct service_program *get_program(size_t at) {
    return cluster_node(cluster, at)->service_program;
}

/* Restarts the programs as ones that allow a second process. */
static void allow_second(void) {
    echo.features.is_parallel = true;
    for (size_t i = 0; i < cluster->count; i++) {
        runner_clear(&get_program(i)->runner);
        cluster_node(cluster, i)->work = true;
    }
    cluster_settle(cluster);
}

static void assert_shared(const char *reason) {
    const struct node_machine_status status = cluster_status(cluster, leader).machine;
    ck_assert_msg(strstr(status.shared_process, reason) != NULL, "the obstacle is \"%s\"", status.shared_process);
    ck_assert(!status.is_service_down && status.failures == 0 && echo.processes == 3);
}

/* -- The view -- */

START_TEST(a_query_keeps_its_view_while_the_node_applies_commands) {
    allow_second();
    const raft_index index = client_await(send_commands(STORE("a", "1"), NULL))->lines[0].id.index;
    const size_t at = _i == 0 ? leader : follower;
    struct client *query = hold_query(at);
    assert_result(client_await(cluster_propose(cluster, at, STORE("a", "2"))), "1");
    ck_assert_uint_eq(query->answers, 0);
    release_queries();
    assert_result(query, FOUND("1"));
    ck_assert_uint_eq(query->lines[0].id.index, index);
    ck_assert_uint_eq(echo.processes, at == leader ? 4 : 3);
    assert_state(FOUND("2"));
}
END_TEST

START_TEST(a_view_that_grows_stops_the_applier_only_if_memory_is_short) {
    struct node *node = cluster_node(cluster, follower);
    node->io.is_memory_short = _i == 1 ? report_short_memory : NULL;
    client_await(send_commands(expand_text(STORE("a", "\"*\""), 600000), NULL));
    client_await(send_commands(expand_text(STORE("b", "\"*\""), 600000), NULL));
    hold_query(follower);
    client_await(send_commands("{\"result\":1,\"delete\":[\"a\",\"b\"]}", NULL));
    cluster_run(cluster, HEARTBEAT_MS);
    const raft_index index = client_await(send_commands(STORE("c", "1"), NULL))->lines[0].id.index;
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_int_eq(node->applier.applied.index < index, _i == 1);
    release_queries();
    ck_assert_uint_eq(node->applier.applied.index, index);
}
END_TEST

START_TEST(a_query_runs_again_on_the_state_of_an_installed_snapshot) {
    struct node *node = cluster_node(cluster, follower);
    cluster_node(cluster, leader)->options.snapshot_entries = 4;
    send_commands(STORE("a", "1"), NULL);
    struct client *query = hold_query(follower);
    cluster_set_around(cluster, cluster->lost, follower, true);
    cluster_run(cluster, 2 * ELECTION_MS);
    for (size_t i = 0; i < 30; i++) {
        client_await(send_commands(STORE("a", "2"), NULL));
    }
    cluster_set_around(cluster, cluster->lost, follower, false);
    while (node->applier.replaced == 0) {
        cluster_run(cluster, 1);
    }
    ck_assert(get_program(follower)->runner.is_querying);
    release_queries();
    assert_result(client_await(query), FOUND("2"));
}
END_TEST

START_TEST(a_cancelled_query_frees_the_program_for_the_next) {
    client_cancel(hold_query(follower));
    struct client *next = QUERY(cluster, follower, .text = READ);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(next->answers, 0);
    release_queries();
    assert_result(client_await(next), MISSING);
}
END_TEST

START_TEST(a_stop_does_not_wait_for_a_query) {
    struct client *query = hold_query(follower);
    node_shut_down(cluster_node(cluster, follower));
    cluster_run(cluster, NODE_SHUT_DOWN_GRACE_MS);
    assert_problem(query, PROBLEM_SHUTTING_DOWN, false);
}
END_TEST

START_TEST(a_query_that_hangs_ends_at_its_deadline) {
    struct client *query = hold_query(follower);
    cluster_run(cluster, RUNNER_DEADLINE_MS - 1);
    ck_assert_uint_eq(query->answers, 0);
    cluster_run(cluster, RUNNER_STEP_MS);
    assert_problem(query, PROBLEM_INVALID_COMMAND, false);
    ck_assert_ptr_nonnull(strstr(query->problem.detail, "within 3 s"));
}
END_TEST

static void release_during_handler(void) {
    const unsigned handlers = echo.handlers;
    release_queries();
    ck_assert(echo.handlers == handlers + 1 && !get_program(leader)->query_runner.is_querying && pending->answers == 0);
}

START_TEST(a_busy_node_serves_the_reads_of_a_query) {
    allow_second();
    pending = hold_query(leader);
    echo.in_handler = release_during_handler;
    client_await(send_commands(STORE("a", "1"), NULL));
    assert_result(client_await(pending), MISSING);
}
END_TEST

/* -- One process -- */

START_TEST(in_one_process_a_command_waits_for_the_running_query_and_goes_before_the_next) {
    hold_query(leader);
    struct client *next = QUERY(cluster, leader, .text = "{\"result\":2}");
    cluster_settle(cluster);
    struct client *command = send_commands(STORE("a", "1"), NULL);
    ck_assert_uint_eq(command->answers + next->answers + echo.handlers, 0);
    release_queries();
    assert_result(command, "1");
    assert_result(next, "2");
    ck_assert_ptr_nonnull(strstr(echo.request, "\"query\":{\"result\":2}"));
    ck_assert_uint_eq(echo.processes, 3);
}
END_TEST

START_TEST(a_program_serves_with_one_process_until_a_second_starts) {
    allow_second();
    echo.cannot_start = true;
    assert_state(MISSING);
    cluster_run(cluster, 30000);
    echo.cannot_start = false;
    cluster_run(cluster, 9000);
    assert_state(MISSING);
    assert_shared("has a syntax error");
    cluster_run(cluster, 10000);
    ck_assert_uint_eq(echo.processes, 4);
    ck_assert_str_eq(cluster_status(cluster, leader).machine.shared_process, "");
}
END_TEST

START_TEST(queries_wait_only_a_moment_for_a_slow_second_start) {
    static const uint64_t usual_ms[] = {0, 600, 10000};
    static const uint64_t waited_ms[] = {500, 1700, 2000};
    allow_second();
    get_program(leader)->runner.start_ms = usual_ms[_i];
    echo.hangs_at_start = true;
    struct client *query = client_await(QUERY(cluster, leader, .text = READ));
    assert_result(query, MISSING);
    ck_assert_uint_eq(query->answered_ms - query->asked_ms, waited_ms[_i]);
    echo.hangs_at_start = false;
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_ptr_nonnull(get_program(leader)->query_runner.process);
}
END_TEST

START_TEST(the_second_process_follows_the_free_memory) {
    allow_second();
    cluster_node(cluster, leader)->io.free_memory_bytes = get_free_bytes;
    echo.process_bytes = 50 * MIB;
    free_bytes = 280 * MIB;
    assert_state(MISSING);
    assert_shared("memory");
    free_bytes = 300 * MIB;
    cluster_run(cluster, 1000);
    ck_assert_str_eq(cluster_status(cluster, leader).machine.shared_process, "");
    free_bytes = 200 * MIB;
    struct client *query = hold_query(leader);
    cluster_run(cluster, 1000);
    ck_assert_uint_eq(echo.processes, 4);
    free_bytes = 190 * MIB;
    cluster_run(cluster, 1000);
    assert_shared("memory");
    release_queries();
    assert_result(query, MISSING);
}
END_TEST

/* -- Two processes -- */

START_TEST(a_query_that_crashes_never_reaches_the_first_process) {
    allow_second();
    assert_state(MISSING);
    const uint64_t begun_ms = get_program(leader)->runner.begun_ms;
    echo.hangs_at_start = true;
    struct client *query = QUERY(cluster, leader, .text = EXIT);
    cluster_run(cluster, 2000);
    assert_result(send_commands(STORE("a", "1"), NULL), "1");
    echo.hangs_at_start = false;
    assert_problem(client_await(query), PROBLEM_INVALID_COMMAND, false);
    ck_assert_uint_eq(get_program(leader)->runner.begun_ms, begun_ms);
    ck_assert_uint_eq(cluster_status(cluster, leader).machine.failures, 2);
}
END_TEST

START_TEST(a_query_that_has_ended_the_first_process_waits_for_the_second) {
    allow_second();
    struct service_program *program = get_program(leader);
    const struct json_span query = json_span_of(EXIT);
    suspects_add(&program->runner.suspects, &query, 1, cluster_node(cluster, leader)->now_ms);
    echo.hangs_at_start = true;
    struct client *client = QUERY(cluster, leader, .text = EXIT);
    cluster_run(cluster, 2000);
    ck_assert_uint_eq(echo.handlers, 0);
    echo.hangs_at_start = false;
    assert_problem(client_await(client), PROBLEM_INVALID_COMMAND, false);
}
END_TEST

START_TEST(the_second_process_ends_with_the_first) {
    allow_second();
    struct client *query = hold_query(leader);
    echo.hangs_at_start = true;
    send_commands(EXIT, NULL);
    ck_assert_ptr_null(get_program(leader)->query_runner.process);
    echo.hangs_at_start = false;
    release_queries();
    assert_result(client_await(query), MISSING);
}
END_TEST

START_TEST(the_second_process_ends_with_the_leadership_after_its_query) {
    allow_second();
    struct client *query = hold_query(leader);
    client_await(cluster_transfer(cluster, leader, follower));
    ck_assert_uint_eq(echo.processes, 4);
    release_queries();
    assert_result(query, MISSING);
    ck_assert(echo.processes == 3 && echo.handlers == 1);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, a_query_keeps_its_view_while_the_node_applies_commands, 0, 2);
    tcase_add_loop_test(tcase, a_view_that_grows_stops_the_applier_only_if_memory_is_short, 0, 2);
    tcase_add_test(tcase, a_query_runs_again_on_the_state_of_an_installed_snapshot);
    tcase_add_test(tcase, a_cancelled_query_frees_the_program_for_the_next);
    tcase_add_test(tcase, a_stop_does_not_wait_for_a_query);
    tcase_add_test(tcase, a_query_that_hangs_ends_at_its_deadline);
    tcase_add_test(tcase, a_busy_node_serves_the_reads_of_a_query);
    tcase_add_test(tcase, in_one_process_a_command_waits_for_the_running_query_and_goes_before_the_next);
    tcase_add_test(tcase, a_program_serves_with_one_process_until_a_second_starts);
    tcase_add_loop_test(tcase, queries_wait_only_a_moment_for_a_slow_second_start, 0, 3);
    tcase_add_test(tcase, the_second_process_follows_the_free_memory);
    tcase_add_test(tcase, a_query_that_crashes_never_reaches_the_first_process);
    tcase_add_test(tcase, a_query_that_has_ended_the_first_process_waits_for_the_second);
    tcase_add_test(tcase, the_second_process_ends_with_the_first);
    tcase_add_test(tcase, the_second_process_ends_with_the_leadership_after_its_query);
}

CHECK_MAIN(add_tests)
