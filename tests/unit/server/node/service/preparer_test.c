/* The leader of a service, in a cluster of three. The simulator combines these cases with all faults. */
#include "fixture.h"
#include "tests/support/check_main.h"

/* -- The draft -- */

START_TEST(handlers_see_uncommitted_changes_and_queries_do_not) {
    hold_commits(true);
    send_commands(STORE("a", "1"), NULL);
    struct client *reader = send_commands(READ, NULL);
    ck_assert_uint_eq(echo.handlers, 2);
    assert_result(client_await(QUERY(cluster, leader, .text = READ, .consistency = NODE_STALE)), MISSING);
    hold_commits(false);
    assert_result(client_await(reader), FOUND("1"));
}
END_TEST

START_TEST(no_handler_runs_while_a_command_waits_for_the_space_of_an_undo) {
    send_commands(STORE("a", "1"), NULL);
    snapshots_request(cluster_node(cluster, leader), SNAPSHOT_FOR_IDLENESS, SNAPSHOTS_STANDING);
    cluster_run(cluster, HEARTBEAT_MS);
    node_room(cluster_node(cluster, leader), &(struct storage_room){.for_commands = 1});
    struct client *writer = send_commands(STORE("a", "2"), NULL);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    ck_assert_uint_eq(writer->answers, 0);
    ck_assert_uint_eq(echo.handlers, 2);
    node_room(cluster_node(cluster, leader), &STORAGE_ROOM_UNKNOWN);
    assert_problem(client_await(writer), PROBLEM_NONE, false);
    assert_state(FOUND("2"));
}
END_TEST

START_TEST(a_new_leader_applies_its_log_before_it_runs_a_handler) {
    send_commands(STORE("a", "1"), NULL);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.cache_bytes = 0;
        cluster_restart_after_power_loss(cluster, i);
        cluster->members[i].hold_reads = true;
    }
    leader = cluster_await_leader(cluster);
    struct client *reader = send_commands(READ, NULL);
    ck_assert_uint_eq(echo.handlers, 1);
    cluster->members[leader].hold_reads = false;
    assert_result(client_await(reader), FOUND("1"));
}
END_TEST

START_TEST(an_entry_with_a_wrong_base_changes_nothing_and_uses_no_key) {
    send_commands(STORE("a", "1"), NULL);
    cluster_node(cluster, leader)->preparer->draft.changed_index--;
    hold_commits(true);
    struct client *wrong = send_commands(STORE("a", "2"), "key");
    struct client *dependent = send_commands(READ, NULL);
    hold_commits(false);
    assert_problem(client_await(wrong), PROBLEM_LEADERSHIP_LOST, false);
    assert_problem(client_await(dependent), PROBLEM_LEADERSHIP_LOST, false);
    assert_result(send_commands(READ, NULL), FOUND("1"));
    assert_result(send_commands(STORE("a", "2"), "key"), "1");
    assert_state(FOUND("2"));
}
END_TEST

START_TEST(the_deepest_command_and_outcome_pass_through_peers_and_the_disk) {
    assert_problem(client_await(cluster_propose(cluster, follower, expand_text("{\"result\":@}", 511))), PROBLEM_NONE,
                   false);
    assert_problem(
        client_await(cluster_propose(cluster, follower, expand_text("{\"refused\":\"\",\"refusal\":{\"data\":@}}", 510))),
        PROBLEM_INVALID_COMMAND, false);
    send_commands(STORE("a", "1"), NULL);
    cluster_restart(cluster, follower);
    assert_result(client_await(QUERY(cluster, follower, .text = READ)), FOUND("1"));
}
END_TEST

START_TEST(commands_wait_while_the_unapplied_effects_are_large) {
    enum { COMMANDS = 16, RESULT_BYTES = EFFECTS_BYTES_MAX / COMMANDS }; /* An entry has the command and its echo. */
    static char command[RESULT_BYTES + sizeof "{\"result\":\"\"}"];
    snprintf(command, sizeof command, "{\"result\":\"%*s\"}", RESULT_BYTES, "");
    cluster_node(cluster, leader)->options.limits.queued_bytes_max = 2 * (uint64_t)EFFECTS_BYTES_MAX;
    hold_commits(true);
    for (size_t i = 0; i < COMMANDS; i++) {
        send_commands(command, NULL);
    }
    struct client *reader = send_commands(READ, NULL);
    ck_assert_uint_eq(echo.handlers, COMMANDS);
    hold_commits(false);
    assert_result(client_await(reader), MISSING);
}
END_TEST

/* Returns true if the follower's program may serve the next query from its cache. */
static bool is_query_cached(void) {
    assert_result(client_await(QUERY(cluster, follower, .text = READ)), MISSING);
    return strstr(echo.request, "\"cached\":true") != NULL;
}

START_TEST(a_repair_clears_the_cache_for_queries) {
    ck_assert(!is_query_cached());
    ck_assert(is_query_cached());
    cluster_node(cluster, follower)->applier.replaced++; /* A repaired state has the same last change, but other keys. */
    ck_assert(!is_query_cached());
}
END_TEST

/* -- Events during a handler -- */

static void replace_leader(void) {
    cluster_set_around(cluster, cluster->refused, leader, true);
    cluster_run(cluster, 2500);
    assert_result(client_await(cluster_propose(cluster, follower, STORE("a", "2"))), "1");
    cluster_set_around(cluster, cluster->refused, leader, false);
}

START_TEST(a_command_runs_again_on_the_next_leader) {
    echo.in_handler = replace_leader;
    assert_result(client_await(send_commands(READ, NULL)), FOUND("2"));
    ck_assert_uint_eq(echo.handlers, 3);
}
END_TEST

START_TEST(a_command_that_must_not_be_forwarded_is_rejected_after_a_loss_of_leadership) {
    echo.in_handler = replace_leader;
    const struct client *client = client_await(cluster_propose_with(cluster, leader, STORE("a", "1"), 10000, false));
    ck_assert(client->lines[0].problem.code != PROBLEM_NONE && !client->lines[0].problem.outcome_unknown);
    assert_state(FOUND("2"));
}
END_TEST

/* A follower takes the end of a term as proof that the rest of its request will never be appended. */
START_TEST(the_rest_of_a_request_that_must_not_be_forwarded_enters_no_later_term) {
    cluster_set_around(cluster, cluster->refused, leader, true);
    struct client *client = cluster_propose_with(
        cluster, leader, "{\"ms\":30,\"respond\":{\"outcomes\":[" DELETE "]}}\n" STORE("a", "1"), 10000, false);
    cluster_kill(cluster, cluster_other(cluster, follower)); /* Only the longer log can win the election. */
    while (node_is_leader(cluster_node(cluster, leader))) {
        cluster_run(cluster, 1);
    }
    cluster_set_around(cluster, cluster->refused, leader, false);
    assert_line(client_await(client), 0, "1");
    ck_assert(client->lines[1].problem.code == PROBLEM_NOT_LEADER && !client->lines[1].problem.outcome_unknown);
    assert_state(MISSING);
}
END_TEST

static void append_time(void) {
    cluster_time_append(cluster_node(cluster, leader), &(struct cluster_entry){.kind = CLUSTER_ENTRY_TIME});
}

START_TEST(a_batch_is_prepared_again_if_another_entry_takes_its_index) {
    echo.in_handler = append_time;
    const struct client *client = client_await(send_commands(READ "\n" STORE("a", "1"), NULL));
    assert_line(client, 0, MISSING);
    ck_assert_uint_eq(echo.handlers, 4);
    assert_state(FOUND("1"));
}
END_TEST

static void withdraw_pending(void) {
    pending->cancelled = true;
    ck_assert(!node_withdraw(cluster_node(cluster, leader), pending->ticket));
    cluster_run(cluster, HEARTBEAT_MS);
}

START_TEST(a_command_that_is_withdrawn_during_its_handler_still_counts_for_the_next) {
    echo.in_handler = withdraw_pending;
    pending = cluster_propose(cluster, leader, STORE("a", "1"));
    assert_result(client_await(send_commands(READ, NULL)), FOUND("1"));
    assert_state(FOUND("1"));
}
END_TEST

static void sleep_through_election(void) {
    cluster->members[leader].paused = true;
    cluster_run(cluster, 2500);
    assert_result(client_await(cluster_propose(cluster, follower, STORE("a", "2"))), "1");
    cluster->members[leader].paused = false;
    pending = QUERY(cluster, leader, .text = READ, .consistency = NODE_LEASE);
}

/* The read arrives after the last turn that the driver runs during the call. */
START_TEST(a_lease_is_not_judged_by_the_time_before_a_handler) {
    echo.in_handler = sleep_through_election;
    send_commands(READ, NULL);
    assert_result(client_await(pending), FOUND("2"));
}
END_TEST

/* -- Failures of the program -- */

static bool count_result(void *count, const struct node_query_result *result) {
    (void)result;
    ++*(unsigned *)count;
    return true;
}

START_TEST(a_watched_query_of_a_suspect_operation_waits_and_then_runs) {
    static const char text[] = "{\"op\":\"slow\",\"get\":[\"a\"]}";
    struct node *node = cluster_node(cluster, leader);
    struct buffer *body = buffer_copy(text, strlen(text));
    const struct node_query query = {.body = body, .query = {body->data, body->size}, .wait = CLIENT_WAIT};
    unsigned results = 0;
    const uint64_t ticket =
        node_watch_query(node, &query, NULL, &(struct node_query_watcher){.context = &results, .result = count_result});
    cluster_run(cluster, HEARTBEAT_MS);
    client_await(QUERY(cluster, leader, .text = "{\"op\":\"slow\",\"ms\":9000}"));
    assert_result(send_commands(STORE("a", "1"), NULL), "1");
    cluster_run(cluster, node->service_program->runner.quarantine.delay_until_ms - node->now_ms - 1);
    ck_assert_uint_eq(results, 1);
    cluster_run(cluster, NODE_QUERY_WATCH_PAUSE_MS + 1);
    ck_assert_uint_eq(results, 2);
    node_cancel(node, ticket);
    buffer_release(body);
}
END_TEST

static void kill_process(void) {
    echo.is_killed = true;
}

START_TEST(every_node_names_the_cause_if_no_program_starts) {
    break_all_programs();
    for (size_t i = 0; i < cluster->count; i++) {
        const struct problem *problem = &client_await(cluster_propose(cluster, i, DELETE))->lines[0].problem;
        ck_assert_msg(strstr(problem->detail, "has a syntax error") != NULL, "%zu: %s", i, problem->detail);
    }
}
END_TEST

START_TEST(an_outcome_does_not_wait_for_the_next_process) {
    echo.hangs_at_start = true;
    assert_problem(send_commands("{\"ms\":9000}", NULL), PROBLEM_INVALID_COMMAND, false);
    struct client *writer = send_commands(STORE("a", "1"), NULL);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(echo.handlers, 1);
    echo.hangs_at_start = false;
    assert_result(client_await(writer), "1");
}
END_TEST

START_TEST(a_query_and_a_watch_run_again_once_the_next_process_is_ready) {
    struct node *node = cluster_node(cluster, leader);
    struct buffer *body = buffer_copy(READ, strlen(READ));
    const struct node_query query = {.body = body, .query = {body->data, body->size}, .wait = CLIENT_WAIT};
    unsigned results = 0;
    const struct node_query_watcher watcher = {.context = &results, .result = count_result};
    echo.hangs_at_start = true;
    echo.in_handler = kill_process;
    struct client *reader = _i == 0 ? QUERY(cluster, leader, .text = READ) : NULL;
    const uint64_t ticket = node_watch_query(node, &query, NULL, &watcher);
    cluster_run(cluster, ELECTION_MS);
    ck_assert_uint_eq(echo.handlers, 1);
    echo.hangs_at_start = false;
    cluster_run(cluster, ELECTION_MS);
    ck_assert_uint_eq(results, 1);
    if (reader != NULL) {
        assert_result(reader, MISSING);
    }
    node_cancel(node, ticket);
    buffer_release(body);
}
END_TEST

START_TEST(a_node_whose_process_hangs_at_its_start_applies_entries_and_gives_way) {
    struct node *node = cluster_node(cluster, leader);
    echo.hangs_at_start = true;
    runner_clear(&node->service_program->runner);
    const struct client *early = client_await(QUERY(cluster, leader, .text = READ, .timeout_ms = 100));
    ck_assert_ptr_nonnull(strstr(early->lines[0].problem.detail, "is restarting"));
    cluster_run(cluster, 10000);
    ck_assert(service_program_is_down(node) && !node_is_leader(node));
    assert_result(client_await(cluster_propose(cluster, leader, STORE("a", "1"))), "1");
    echo.hangs_at_start = false;
    cluster_run(cluster, HEARTBEAT_MS);
    assert_state(FOUND("1"));
}
END_TEST

START_TEST(a_command_that_ends_a_slowly_starting_program_goes_to_no_other_leader) {
    struct node *node = cluster_node(cluster, leader);
    node->service_program->runner.start_ms = 8000;
    echo.hangs_at_start = true;
    struct client *client = cluster_propose_with(cluster, leader, "{\"exit\":true}", 20000, true);
    cluster_run(cluster, 8000);
    ck_assert(node_is_leader(node));
    echo.hangs_at_start = false;
    assert_problem(client_await(client), PROBLEM_INVALID_COMMAND, false);
    ck_assert_uint_eq(echo.handlers, 2);
}
END_TEST

START_TEST(the_quarantine_does_not_read_the_body_of_a_cancelled_query) {
    struct node *node = cluster_node(cluster, leader);
    struct buffer *body = buffer_copy(READ, strlen(READ));
    const struct node_query query = {
        .body = body, .query = {body->data, body->size}, .consistency = NODE_STALE, .wait = CLIENT_WAIT};
    send_commands("{\"ms\":9000}", NULL);
    node_cancel(node, node_query(node, &query, client_queried, NULL));
    memset(body->data, '?', body->size); /* As if the memory were reused. */
    assert_state(MISSING);
    buffer_release(body);
}
END_TEST

/* -- Retries and refusals -- */

START_TEST(a_retry_reaches_no_handler_while_its_origin_is_pending_or_known) {
    const uint64_t session = _i == 0 ? 0 : client_await(cluster_change_session(cluster, leader, 0))->lines[0].id.index;
    struct client *attempts[4]; /* Two in one batch, one before the commit, and one after it. */
    hold_commits(true);
    for (size_t i = 0; i < 4; i++) {
        attempts[i] =
            cluster_propose_once(cluster, i < 3 ? leader : follower, REFUSE, _i == 0 ? "key" : NULL, session, (uint64_t)_i);
        if (i > 0) {
            cluster_settle(cluster);
            hold_commits(i < 2);
        }
    }
    for (size_t i = 0; i < 4; i++) {
        assert_problem(client_await(attempts[i]), PROBLEM_INVALID_COMMAND, false);
        ck_assert(attempts[i]->lines[0].problem.is_recorded && attempts[i]->lines[0].duplicate == (i > 0));
        ck_assert_str_eq(attempts[i]->lines[0].text, "{\"code\":\"seat\"}");
    }
    ck_assert_uint_eq(echo.handlers, 1);
}
END_TEST

START_TEST(a_retry_whose_key_is_displaced_repeats_no_command_that_was_forwarded_with_it) {
    cluster_node(cluster, leader)->options.limits.retry_bytes = 300; /* One key. */
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    send_commands(DELETE, "old");
    hold_commits(true);
    send_commands(DELETE, "new");
    struct client *retry = cluster_propose_once(cluster, follower, DELETE, "old", 0, 0);
    struct client *other = cluster_propose(cluster, follower, READ "\n" STORE("a", "1"));
    cluster_settle(cluster);
    hold_commits(false);
    assert_line(client_await(other), 0, MISSING);
    assert_problem(client_await(retry), PROBLEM_TIMEOUT, true);
    ck_assert_uint_eq(echo.handlers, 4);
}
END_TEST

/* The attempt waits in the queue behind the other one. With `_i` 1, it follows another request of its forward. */
START_TEST(an_attempt_whose_key_is_dropped_while_it_is_queued_reaches_no_handler) {
    cluster_node(cluster, leader)->options.limits.retry_bytes = 1; /* No key. */
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    hold_commits(true);
    const struct client *first = send_commands(DELETE, "key");
    cluster->held[follower][leader] = _i == 1;
    if (_i == 1) {
        cluster_propose(cluster, follower, READ);
    }
    struct client *late = cluster_propose_once(cluster, _i == 0 ? leader : follower, DELETE, "key", 0, 0);
    cluster_settle(cluster);
    hold_commits(false);
    assert_result(first, "1");
    cluster->held[follower][leader] = false;
    assert_problem(client_await(late), PROBLEM_TIMEOUT, true);
    ck_assert_uint_eq(echo.handlers, 1 + (unsigned)_i);
}
END_TEST

START_TEST(a_stale_read_waits_for_a_refusal_that_its_node_has_returned) {
    cluster->blocked[leader][follower] = true;
    assert_problem(client_await(cluster_propose(cluster, follower, REFUSE)), PROBLEM_INVALID_COMMAND, false);
    ck_assert(node_is_behind(cluster_node(cluster, follower)));
}
END_TEST

START_TEST(a_refusal_or_an_exit_fails_only_its_line) {
    const struct client *client = client_await(send_commands(STORE("a", "1") "\n" REFUSE "\n{\"exit\":true}\n" READ, NULL));
    ck_assert_str_eq(client->lines[1].problem.detail, "taken");
    ck_assert_str_eq(client->lines[2].problem.detail, "the program has exited");
    assert_line(client, 3, FOUND("1"));
}
END_TEST

/* -- The quota -- */

START_TEST(a_full_state_rejects_only_growth_and_no_handler_sees_it) {
    cluster_node(cluster, leader)->options.limits.state_bytes_max = 1;
    struct client *first = cluster_propose_once(cluster, leader, STORE("a", "1"), "first", 0, 0);
    struct client *second = cluster_propose_once(cluster, leader, STORE("a", "22"), "second", 0, 0);
    assert_result(client_await(send_commands(READ, NULL)), FOUND("1"));
    assert_result(first, "1");
    assert_problem(client_await(second), PROBLEM_STORAGE_FULL, false);
    ck_assert(send_commands(STORE("a", "1"), "first")->lines[0].duplicate);
    assert_result(send_commands(STORE("a", "3"), NULL), "1");
    assert_result(send_commands(DELETE, NULL), "1");
    assert_result(send_commands(STORE("a", "22"), "second"), "1");
    assert_state(FOUND("22"));
}
END_TEST

START_TEST(an_isolated_leader_rejects_no_possible_retry_for_the_quota) {
    cluster_node(cluster, leader)->options.limits.state_bytes_max = 1;
    send_commands(STORE("a", "1"), NULL);
    cluster_set_around(cluster, cluster->lost, leader, true);
    ck_assert_int_ne(client_await(send_commands(STORE("b", "1"), "key"))->lines[0].problem.code, PROBLEM_STORAGE_FULL);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, handlers_see_uncommitted_changes_and_queries_do_not);
    tcase_add_test(tcase, no_handler_runs_while_a_command_waits_for_the_space_of_an_undo);
    tcase_add_test(tcase, a_new_leader_applies_its_log_before_it_runs_a_handler);
    tcase_add_test(tcase, an_entry_with_a_wrong_base_changes_nothing_and_uses_no_key);
    tcase_add_test(tcase, the_deepest_command_and_outcome_pass_through_peers_and_the_disk);
    tcase_add_test(tcase, commands_wait_while_the_unapplied_effects_are_large);
    tcase_add_test(tcase, a_repair_clears_the_cache_for_queries);
    tcase_add_test(tcase, a_command_runs_again_on_the_next_leader);
    tcase_add_test(tcase, a_command_that_must_not_be_forwarded_is_rejected_after_a_loss_of_leadership);
    tcase_add_test(tcase, the_rest_of_a_request_that_must_not_be_forwarded_enters_no_later_term);
    tcase_add_test(tcase, a_batch_is_prepared_again_if_another_entry_takes_its_index);
    tcase_add_test(tcase, a_command_that_is_withdrawn_during_its_handler_still_counts_for_the_next);
    tcase_add_test(tcase, a_lease_is_not_judged_by_the_time_before_a_handler);
    tcase_add_loop_test(tcase, a_retry_reaches_no_handler_while_its_origin_is_pending_or_known, 0, 2);
    tcase_add_test(tcase, a_retry_whose_key_is_displaced_repeats_no_command_that_was_forwarded_with_it);
    tcase_add_test(tcase, a_watched_query_of_a_suspect_operation_waits_and_then_runs);
    tcase_add_test(tcase, every_node_names_the_cause_if_no_program_starts);
    tcase_add_test(tcase, an_outcome_does_not_wait_for_the_next_process);
    tcase_add_loop_test(tcase, a_query_and_a_watch_run_again_once_the_next_process_is_ready, 0, 2);
    tcase_add_test(tcase, a_node_whose_process_hangs_at_its_start_applies_entries_and_gives_way);
    tcase_add_test(tcase, a_command_that_ends_a_slowly_starting_program_goes_to_no_other_leader);
    tcase_add_test(tcase, the_quarantine_does_not_read_the_body_of_a_cancelled_query);
    tcase_add_loop_test(tcase, an_attempt_whose_key_is_dropped_while_it_is_queued_reaches_no_handler, 0, 2);
    tcase_add_test(tcase, a_stale_read_waits_for_a_refusal_that_its_node_has_returned);
    tcase_add_test(tcase, a_refusal_or_an_exit_fails_only_its_line);
    tcase_add_test(tcase, a_full_state_rejects_only_growth_and_no_handler_sees_it);
    tcase_add_test(tcase, an_isolated_leader_rejects_no_possible_retry_for_the_quota);
}

CHECK_MAIN(add_tests)
