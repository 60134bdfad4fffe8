/* A service's queries beside its commands: the frozen view, and the second process. */
#include "fixture.h"
#include "tests/support/check_main.h"

#define EXIT "{\"exit\":true}"

enum { MIB = 1024 * 1024 };

static int64_t free_bytes;
static unsigned memory_checks;

static int64_t get_free_bytes(void) {
    memory_checks++;
    return free_bytes;
}

static struct service_program *get_program(size_t at) {
    return cluster_node(cluster, at)->service_program;
}

/* Restarts the programs as ones that allow a second process. The nodes have yet to start that. */
static void allow_second(void) {
    echo.features.is_parallel = true;
    for (size_t i = 0; i < cluster->count; i++) {
        struct service_program *program = get_program(i);
        runner_clear(&program->runner);
        ck_assert(runner_start(&program->runner));
        memcpy(program->sources, echo.features.sources, sizeof program->sources);
        program->second = (struct second_process){0};
        cluster_node(cluster, i)->work = true;
    }
}

static void start_second(void) {
    allow_second();
    cluster_settle(cluster);
    ck_assert_uint_eq(echo.processes, 6);
}

/* Checks that the node serves a query at once, and in this process. */
static void assert_served_by(size_t at, const struct runner *runner) {
    const uint64_t begun_ms = cluster->now_ms;
    struct client *query = hold_query(at);
    ck_assert(runner->is_querying && cluster->now_ms == begun_ms);
    release_queries();
    assert_result(query, MISSING);
}

static bool is_ready(size_t at) {
    char why[PROBLEM_DETAIL_SIZE];
    return node_ready(cluster_node(cluster, at), why, sizeof why);
}

static void assert_shared(const char *reason) {
    const struct node_machine_status status = cluster_status(cluster, leader).machine;
    ck_assert_msg(strstr(status.shared_process, reason) != NULL, "the obstacle is \"%s\"", status.shared_process);
    ck_assert(!status.is_service_down && is_ready(leader) && get_program(leader)->query_runner.process == NULL);
}

static void assert_not_shared(void) {
    ck_assert_str_eq(cluster_status(cluster, leader).machine.shared_process, "");
    assert_served_by(leader, &get_program(leader)->query_runner);
}

/* Ends a process of the leader while it is idle. */
static void kill_process(struct runner *runner) {
    echo.is_killed = true;
    runner_poll(runner);
    service_program_report_failure(cluster_node(cluster, leader), runner);
    cluster_settle(cluster);
}

static void assert_timeout(struct client *query, const char *reason) {
    assert_problem(client_await(query), PROBLEM_TIMEOUT, false);
    ck_assert_msg(strstr(query->problem.detail, reason) != NULL, "%s", query->problem.detail);
}

/* -- The view -- */

START_TEST(a_query_keeps_its_view_while_the_node_applies_commands) {
    start_second();
    const raft_index index = client_await(send_commands(STORE("a", "1"), NULL))->lines[0].id.index;
    const size_t at = _i == 0 ? leader : follower;
    struct client *query = hold_query(at);
    assert_result(client_await(cluster_propose(cluster, at, STORE("a", "2"))), "1");
    ck_assert_uint_eq(query->answers, 0);
    release_queries();
    assert_result(query, FOUND("1"));
    ck_assert_uint_eq(query->lines[0].id.index, index);
    assert_state(FOUND("2"));
}
END_TEST

static bool report_ample_memory(void) {
    return false;
}

START_TEST(a_view_that_grows_stops_the_applier_only_if_memory_is_short) {
    bool (*const reports[])(void) = {NULL, report_short_memory, report_ample_memory};
    struct node *node = cluster_node(cluster, follower);
    node->io.is_memory_short = reports[_i];
    client_await(send_commands(expand_text(STORE("a", "\"*\""), 600000), NULL));
    client_await(send_commands(expand_text(STORE("b", "\"*\""), 600000), NULL));
    hold_query(follower);
    client_await(send_commands("{\"result\":1,\"delete\":[\"a\",\"b\"]}", NULL));
    cluster_run(cluster, HEARTBEAT_MS);
    const raft_index index = client_await(send_commands(STORE("c", "1"), NULL))->lines[0].id.index;
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(node->applier.applied.index, _i == 1 ? index - 1 : index);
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

START_TEST(a_query_returns_no_result_from_a_state_that_has_turned_out_to_differ) {
    struct client *query = hold_query(follower);
    cluster_set_around(cluster, cluster->held, follower, true);
    cluster_spoil_trust(cluster_node(cluster, follower), 1);
    release_queries();
    assert_problem(query, PROBLEM_NOT_READY, false);
}
END_TEST

START_TEST(a_running_query_outlasts_its_timeout_and_a_waiting_one_does_not) {
    start_second();
    echo.holds_queries = true;
    struct client *running = QUERY(cluster, leader, .text = HELD_READ, .timeout_ms = HEARTBEAT_MS);
    assert_timeout(QUERY(cluster, leader, .text = READ, .timeout_ms = ELECTION_MS), "busy with a long request");
    release_queries();
    assert_result(running, MISSING);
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

START_TEST(the_end_of_a_quarantine_wakes_the_node_for_a_query) {
    struct quarantine *quarantine = &get_program(leader)->runner.quarantine;
    quarantine_add(quarantine, json_span_of("{\"op\":\"a\"}"), "failed", cluster->now_ms, 7);
    struct client *query = client_await(QUERY(cluster, leader, .text = "{\"op\":\"a\",\"result\":1}"));
    assert_result(query, "1");
    ck_assert_uint_eq(query->answered_ms, quarantine->delay_until_ms);
}
END_TEST

static void release_during_handler(void) {
    const unsigned handlers = echo.handlers;
    ck_assert_int_eq(node_get_query_event(cluster_node(cluster, leader)).fd, ECHO_DESCRIPTOR);
    release_queries();
    ck_assert_int_eq(node_get_query_event(cluster_node(cluster, leader)).fd, -1);
    ck_assert(echo.handlers == handlers + 1 && !get_program(leader)->query_runner.is_querying && pending->answers == 0);
}

START_TEST(a_busy_node_serves_the_reads_of_a_query) {
    start_second();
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
    assert_served_by(leader, &get_program(leader)->runner);
    cluster_run(cluster, 30000);
    echo.cannot_start = false;
    cluster_run(cluster, 9000);
    assert_shared("has a syntax error");
    ck_assert_uint_eq(cluster_status(cluster, leader).machine.failures, 0);
    cluster_run(cluster, 10000);
    assert_not_shared();
}
END_TEST

START_TEST(a_node_starts_no_process_before_it_is_in_a_cluster) {
    for (size_t i = 0; i < cluster->count; i++) {
        cluster_kill(cluster, i);
    }
    cluster_blank_disk(cluster, 0);
    cluster_start(cluster, 0);
    cluster_run(cluster, ELECTION_MS);
    ck_assert_uint_eq(echo.processes, 0);
}
END_TEST

START_TEST(a_second_start_that_hangs_delays_queries_and_readiness_for_a_limited_time) {
    allow_second();
    get_program(leader)->runner.start_ms = 1000;
    echo.hangs_at_start = true;
    struct client *query = client_await(QUERY(cluster, leader, .text = READ, .timeout_ms = 10000));
    assert_result(query, MISSING);
    ck_assert_uint_eq(query->answered_ms - query->asked_ms, 7000);
    assert_shared("has not finished its start");
    echo.hangs_at_start = false;
    cluster_run(cluster, HEARTBEAT_MS);
    assert_not_shared();
}
END_TEST

START_TEST(a_second_process_that_has_had_an_obstacle_does_not_race_the_first) {
    allow_second();
    echo.hangs_at_start = true;
    cluster_run(cluster, 6000);
    ck_assert_ptr_nonnull(get_program(leader)->query_runner.starting);
    kill_process(&get_program(leader)->runner);
    cluster_run(cluster, 2000);
    ck_assert_ptr_null(get_program(leader)->query_runner.starting);
}
END_TEST

START_TEST(a_second_process_does_not_keep_the_lock_of_a_first_one_that_has_died) {
    allow_second();
    for (size_t i = 0; i < cluster->count; i++) {
        get_program(i)->second.retry_ms = i == leader ? 0 : UINT64_MAX;
    }
    echo.hangs_at_start = true;
    cluster_run(cluster, 6000);
    cluster_run(cluster, get_program(leader)->check_ms - cluster->now_ms + 1);
    echo.is_killed = true;
    echo.hangs_at_start = false;
    cluster_run(cluster, 10);
    assert_shared("has not finished its start");
    ck_assert_uint_eq(cluster_status(cluster, leader).machine.failures, 1);
    assert_served_by(leader, &get_program(leader)->runner);
}
END_TEST

/* The node notices the exit at a poll, or by a query that stays unread. */
START_TEST(a_second_process_that_exits_outside_a_query_returns_only_with_a_new_first) {
    start_second();
    echo.exits = true;
    if (_i == 0) {
        kill_process(&get_program(leader)->query_runner);
    } else {
        echo.is_stuck = true;
        assert_result(client_await(QUERY(cluster, leader, .text = READ, .timeout_ms = 10000)), MISSING);
    }
    cluster_run(cluster, 30000);
    assert_shared("a second process of the program");
    assert_served_by(leader, &get_program(leader)->runner);
    ck_assert_uint_eq(cluster_status(cluster, leader).machine.failures, 0);

    kill_process(&get_program(leader)->runner);
    ck_assert_uint_eq(cluster_status(cluster, leader).machine.failures, 1);
    assert_not_shared();
}
END_TEST

START_TEST(a_first_process_that_exits_outside_a_request_ends_the_second_but_a_killed_one_does_not) {
    start_second();
    const unsigned starts = echo.starts;
    echo.exits = _i == 1;
    kill_process(&get_program(leader)->runner);
    cluster_run(cluster, 3000);
    ck_assert_uint_eq(echo.starts - starts, echo.exits ? 2 : 1);
    assert_not_shared();
}
END_TEST

START_TEST(a_second_process_that_a_query_makes_exit_restarts) {
    start_second();
    echo.exits = true;
    assert_problem(client_await(QUERY(cluster, leader, .text = EXIT)), PROBLEM_INVALID_COMMAND, false);
    cluster_run(cluster, 1000);
    ck_assert_str_eq(cluster_status(cluster, leader).machine.shared_process, "");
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
    assert_not_shared();
    free_bytes = 200 * MIB;
    struct client *query = hold_query(leader);
    cluster_run(cluster, 1000);
    ck_assert(get_program(leader)->query_runner.is_querying);
    free_bytes = 190 * MIB;
    cluster_run(cluster, 1000);
    assert_shared("memory");
    release_queries();
    assert_result(query, MISSING);
}
END_TEST

START_TEST(short_memory_is_checked_once_a_second) {
    allow_second();
    cluster_node(cluster, leader)->io.free_memory_bytes = get_free_bytes;
    free_bytes = 0;
    assert_state(MISSING);
    memory_checks = 0;
    cluster_run(cluster, 3000);
    ck_assert_uint_eq(memory_checks, 3);
}
END_TEST

START_TEST(a_second_process_may_use_its_memory_while_it_starts) {
    allow_second();
    cluster_node(cluster, leader)->io.free_memory_bytes = get_free_bytes;
    free_bytes = 200 * MIB;
    echo.hangs_at_start = true;
    cluster_settle(cluster);
    free_bytes = 150 * MIB;
    cluster_run(cluster, 2000);
    ck_assert_ptr_nonnull(get_program(leader)->query_runner.starting);
}
END_TEST

/* -- Two processes -- */

START_TEST(a_node_is_ready_and_runs_queries_once_its_second_process_has_started) {
    const size_t at = _i == 0 ? leader : follower;
    allow_second();
    echo.hangs_at_start = true;
    assert_timeout(QUERY(cluster, at, .text = READ, .timeout_ms = 2000), "is starting its service");
    ck_assert(!is_ready(at) && echo.handlers == 0);
    assert_result(client_await(cluster_propose(cluster, at, DELETE)), "1");
    echo.hangs_at_start = false;
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(is_ready(at));
    assert_served_by(at, &get_program(at)->query_runner);
}
END_TEST

START_TEST(a_change_of_leader_keeps_all_processes) {
    start_second();
    const unsigned starts = echo.starts;
    client_await(cluster_transfer(cluster, leader, follower));
    cluster_run(cluster, 2000);
    for (size_t i = 0; i < cluster->count; i++) {
        assert_served_by(i, &get_program(i)->query_runner);
    }
    ck_assert_uint_eq(echo.starts, starts);
}
END_TEST

START_TEST(a_query_that_crashes_never_reaches_the_first_process) {
    start_second();
    const uint64_t begun_ms = get_program(leader)->runner.begun_ms;
    echo.hangs_at_start = true;
    struct client *query = QUERY(cluster, leader, .text = EXIT);
    cluster_run(cluster, 2000);
    assert_result(send_commands(STORE("a", "1"), NULL), "1");
    ck_assert(is_ready(leader));
    echo.hangs_at_start = false;
    assert_problem(client_await(query), PROBLEM_INVALID_COMMAND, false);
    ck_assert_uint_eq(get_program(leader)->runner.begun_ms, begun_ms);
    ck_assert_uint_eq(cluster_status(cluster, leader).machine.failures, 2);
}
END_TEST

START_TEST(a_timeout_names_the_restart_of_the_second_process) {
    start_second();
    echo.hangs_at_start = true;
    assert_timeout(QUERY(cluster, leader, .text = EXIT, .timeout_ms = ELECTION_MS), "restarting its service");
}
END_TEST

START_TEST(a_timeout_names_the_restart_of_the_first_process_although_the_second_is_starting) {
    allow_second();
    echo.hangs_at_start = true;
    cluster_settle(cluster);
    send_commands(EXIT, NULL);
    assert_timeout(QUERY(cluster, leader, .text = READ, .timeout_ms = ELECTION_MS), "restarting its service");
}
END_TEST

static void time_out_during_handler(void) {
    assert_timeout(pending, "busy with a long request");
}

/* A busy node cannot see whether the second process has become ready. */
START_TEST(a_timeout_during_a_handler_names_the_handler_although_the_second_process_restarts) {
    start_second();
    echo.hangs_at_start = true;
    kill_process(&get_program(leader)->query_runner);
    pending = QUERY(cluster, leader, .text = READ, .timeout_ms = HEARTBEAT_MS);
    echo.in_handler = time_out_during_handler;
    assert_result(client_await(send_commands(STORE("a", "1"), NULL)), "1");
}
END_TEST

static void set_sources(const char *hash) {
    snprintf(echo.features.sources, sizeof echo.features.sources, "%s", hash);
}

START_TEST(a_second_process_serves_with_equal_or_absent_hashes) {
    static const char *const hashes[][2] = {{"old", "old"}, {"old", ""}, {"", "new"}};
    set_sources(hashes[_i][0]);
    allow_second();
    set_sources(hashes[_i][1]);
    assert_not_shared();
}
END_TEST

START_TEST(newer_sources_rule_out_a_second_process_until_the_first_restarts) {
    set_sources("old");
    start_second();
    set_sources("new");
    const unsigned starts = echo.starts;
    kill_process(&get_program(leader)->query_runner);
    cluster_run(cluster, 20000);
    assert_shared("sources have changed");
    assert_served_by(leader, &get_program(leader)->runner);
    ck_assert_uint_eq(echo.starts, starts + 1);
    kill_process(&get_program(leader)->runner);
    assert_not_shared();
}
END_TEST

START_TEST(the_second_process_follows_the_first_to_newer_sources) {
    set_sources("old");
    start_second();
    set_sources("new");
    kill_process(&get_program(leader)->runner);
    assert_not_shared();
    ck_assert_str_eq(get_program(leader)->query_runner.features.sources, "new");
}
END_TEST

START_TEST(queries_go_on_while_the_first_process_restarts) {
    start_second();
    const unsigned starts = echo.starts;
    echo.hangs_at_start = true;
    send_commands(EXIT, NULL);
    assert_not_shared();
    ck_assert_uint_eq(echo.starts, starts + 1);
}
END_TEST

START_TEST(a_command_that_crashes_does_not_interrupt_the_start_of_the_second_process) {
    allow_second();
    echo.hangs_at_start = true;
    cluster_settle(cluster);
    send_commands(EXIT, NULL);
    ck_assert(get_program(leader)->runner.process == NULL && get_program(leader)->query_runner.starting != NULL);
}
END_TEST

/* Otherwise it might take the port or the lock that the first needs. */
START_TEST(the_second_process_restarts_only_once_the_first_is_ready) {
    start_second();
    const unsigned starts = echo.starts;
    echo.hangs_at_start = true;
    kill_process(&get_program(leader)->runner);
    kill_process(&get_program(leader)->query_runner);
    cluster_run(cluster, 2000);
    ck_assert_uint_eq(echo.starts, starts + 1);
    echo.hangs_at_start = false;
    cluster_run(cluster, HEARTBEAT_MS);
    assert_not_shared();
}
END_TEST

START_TEST(the_second_process_ends_if_the_first_cannot_start) {
    start_second();
    struct client *query = hold_query(leader);
    echo.cannot_start = true;
    kill_process(&get_program(leader)->runner);
    ck_assert_uint_eq(echo.processes, 4);
    assert_problem(client_await(query), PROBLEM_NOT_READY, false);
    echo.cannot_start = false;
    cluster_run(cluster, 2000);
    ck_assert(echo.processes == 6 && is_ready(leader));
}
END_TEST

START_TEST(the_second_process_outlasts_a_slow_start_of_the_first_but_not_one_that_hangs) {
    const bool hangs = _i == 1;
    start_second();
    struct service_program *program = get_program(leader);
    const unsigned starts = echo.starts;
    program->runner.start_ms = 6000;
    echo.hangs_at_start = true;
    kill_process(&program->runner);
    cluster_run(cluster, hangs ? 17100 : 16900);
    ck_assert(cluster_status(cluster, leader).machine.is_service_down);
    ck_assert(hangs == (program->query_runner.process == NULL));
    ck_assert(hangs == service_program_is_starting(cluster_node(cluster, leader)));
    echo.hangs_at_start = false;
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(is_ready(leader));
    assert_served_by(leader, &program->query_runner);
    ck_assert_uint_eq(echo.starts, starts + (hangs ? 2 : 1));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, a_query_keeps_its_view_while_the_node_applies_commands, 0, 2);
    tcase_add_loop_test(tcase, a_view_that_grows_stops_the_applier_only_if_memory_is_short, 0, 3);
    tcase_add_test(tcase, a_query_runs_again_on_the_state_of_an_installed_snapshot);
    tcase_add_test(tcase, a_query_returns_no_result_from_a_state_that_has_turned_out_to_differ);
    tcase_add_test(tcase, a_running_query_outlasts_its_timeout_and_a_waiting_one_does_not);
    tcase_add_test(tcase, a_cancelled_query_frees_the_program_for_the_next);
    tcase_add_test(tcase, a_stop_does_not_wait_for_a_query);
    tcase_add_test(tcase, a_query_that_hangs_ends_at_its_deadline);
    tcase_add_test(tcase, the_end_of_a_quarantine_wakes_the_node_for_a_query);
    tcase_add_test(tcase, a_busy_node_serves_the_reads_of_a_query);
    tcase_add_test(tcase, in_one_process_a_command_waits_for_the_running_query_and_goes_before_the_next);
    tcase_add_test(tcase, a_program_serves_with_one_process_until_a_second_starts);
    tcase_add_test(tcase, a_node_starts_no_process_before_it_is_in_a_cluster);
    tcase_add_test(tcase, a_second_start_that_hangs_delays_queries_and_readiness_for_a_limited_time);
    tcase_add_test(tcase, a_second_process_that_has_had_an_obstacle_does_not_race_the_first);
    tcase_add_test(tcase, a_second_process_does_not_keep_the_lock_of_a_first_one_that_has_died);
    tcase_add_loop_test(tcase, a_second_process_that_exits_outside_a_query_returns_only_with_a_new_first, 0, 2);
    tcase_add_loop_test(tcase, a_first_process_that_exits_outside_a_request_ends_the_second_but_a_killed_one_does_not, 0,
                        2);
    tcase_add_test(tcase, a_second_process_that_a_query_makes_exit_restarts);
    tcase_add_test(tcase, the_second_process_follows_the_free_memory);
    tcase_add_test(tcase, short_memory_is_checked_once_a_second);
    tcase_add_test(tcase, a_second_process_may_use_its_memory_while_it_starts);
    tcase_add_loop_test(tcase, a_node_is_ready_and_runs_queries_once_its_second_process_has_started, 0, 2);
    tcase_add_test(tcase, a_change_of_leader_keeps_all_processes);
    tcase_add_test(tcase, a_query_that_crashes_never_reaches_the_first_process);
    tcase_add_test(tcase, a_timeout_names_the_restart_of_the_second_process);
    tcase_add_loop_test(tcase, a_second_process_serves_with_equal_or_absent_hashes, 0, 3);
    tcase_add_test(tcase, newer_sources_rule_out_a_second_process_until_the_first_restarts);
    tcase_add_test(tcase, the_second_process_follows_the_first_to_newer_sources);
    tcase_add_test(tcase, queries_go_on_while_the_first_process_restarts);
    tcase_add_test(tcase, a_command_that_crashes_does_not_interrupt_the_start_of_the_second_process);
    tcase_add_test(tcase, the_second_process_ends_if_the_first_cannot_start);
    tcase_add_loop_test(tcase, the_second_process_outlasts_a_slow_start_of_the_first_but_not_one_that_hangs, 0, 2);
    tcase_add_test(tcase, a_timeout_names_the_restart_of_the_first_process_although_the_second_is_starting);
    tcase_add_test(tcase, a_timeout_during_a_handler_names_the_handler_although_the_second_process_restarts);
    tcase_add_test(tcase, the_second_process_restarts_only_once_the_first_is_ready);
}

CHECK_MAIN(add_tests)
