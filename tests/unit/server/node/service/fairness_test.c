/* The order in which a service's leader prepares commands and expires keys, and the time that it counts. */
#include "fixture.h"
#include "server/node/clients/arrivals.h"
#include "tests/support/check_main.h"

#define SLOW  "{\"ms\":30,\"respond\":{\"outcomes\":[{\"result\":1}]}}" /* Ends its batch. */
#define RENEW READ "\n" LEASE("60000")

static void set_up_settled(void) {
    set_up();
    cluster_run(cluster, ELECTION_MS);
}

static raft_index await_index(struct client *client) {
    const struct client_line *last = &client_await(client)->lines[client->count - 1];
    ck_assert_int_eq(last->problem.code, PROBLEM_NONE);
    return last->id.index;
}

/* -- The order of commands -- */

static void send_later_commands(void) {
    cluster_run(cluster, HEARTBEAT_MS);
    for (size_t i = 0; i < 10; i++) {
        pending = cluster_propose(cluster, leader, SLOW);
    }
}

START_TEST(requests_that_were_forwarded_together_run_before_later_ones_and_wait_for_no_commit) {
    enum { REQUESTS = 20 };
    struct client *last = NULL;
    const raft_index before = raft_last_index(cluster_node(cluster, leader)->core);
    hold_commits(true);
    for (size_t i = 0; i < REQUESTS; i++) {
        last = cluster_propose(cluster, follower, SLOW);
    }
    echo.in_handler = send_later_commands;
    cluster_settle(cluster);
    ck_assert_uint_eq(echo.handlers, REQUESTS + 10);
    hold_commits(false);
    ck_assert_uint_eq(await_index(last), before + REQUESTS);
}
END_TEST

START_TEST(a_forward_that_has_waited_for_a_commit_returns_to_its_place) {
    cluster_propose_once(cluster, follower, SLOW, "key", 0, 0);
    struct client *retry = cluster_propose_once(cluster, follower, SLOW, "key", 0, 0);
    echo.in_handler = send_later_commands;
    const raft_index index = await_index(cluster_propose(cluster, follower, SLOW));
    ck_assert_uint_lt(index, await_index(pending));
    ck_assert(retry->lines[0].duplicate);
}
END_TEST

static void take_100_ms_in_each_handler(void) {
    echo.in_handler = pending->answers == 0 ? take_100_ms_in_each_handler : NULL;
    cluster_run(cluster, 100);
}

START_TEST(the_first_clients_of_a_forward_get_their_results_if_the_last_ones_time_out) {
    struct client *first = cluster_propose(cluster, follower, SLOW);
    for (size_t i = 0; i < NODE_TIMEOUT_DEFAULT_MS / 100; i++) {
        pending = cluster_propose(cluster, follower, SLOW);
    }
    echo.in_handler = take_100_ms_in_each_handler;
    assert_result(client_await(first), "1");
    assert_problem(client_await(pending), PROBLEM_TIMEOUT, false);
}
END_TEST

START_TEST(a_batch_yields_to_a_later_request) {
    const size_t at = _i == 0 ? leader : follower;
    struct client *batch = cluster_propose(cluster, at, SLOW "\n" SLOW "\n" SLOW "\n" SLOW);
    const raft_index index = await_index(cluster_propose(cluster, at, SLOW));
    ck_assert_uint_lt(index, await_index(batch));
}
END_TEST

START_TEST(a_batch_continues_behind_all_queued_requests) {
    echo.in_handler = send_later_commands;
    const raft_index index = await_index(cluster_propose(cluster, leader, SLOW "\n" SLOW));
    ck_assert_uint_gt(index, await_index(pending));
}
END_TEST

START_TEST(a_batch_that_has_yielded_stays_behind_the_requests_that_are_put_back) {
    struct node *node = cluster_node(cluster, leader);
    struct proposal batch = {.arrived_ms = 1, .count = 2, .resolved = 1};
    struct proposal request = {.arrived_ms = 2, .count = 1};
    arrivals_requeue(node, &batch);
    arrivals_put_back(node, &(struct proposal_list){&request, &request});
    ck_assert_ptr_eq(proposal_list_pop(&node->proposals->queued), &request);
    ck_assert_ptr_eq(proposal_list_pop(&node->proposals->queued), &batch);
}
END_TEST

static void count_outcomes(void *total, const struct json_span *commands, const struct message_outcome *outcomes,
                           size_t count) {
    (void)commands;
    (void)outcomes;
    *(size_t *)total += count;
}

static void time_out_with_observer(void) {
    size_t observed = 0;
    struct buffer *body = buffer_copy(READ, strlen(READ));
    const struct node_proposal proposal = {.body = body,
                                           .commands = &(struct json_span){body->data, body->size},
                                           .count = 1,
                                           .observer = {count_outcomes, &observed}};
    pending = client_new(cluster, leader);
    node_propose(cluster_node(cluster, leader), &proposal, (struct node_wait){100, true}, client_proposed, pending);
    buffer_release(body);
    cluster_run(cluster, 100);
    ck_assert_uint_eq(observed, 1);
}

START_TEST(the_timeout_of_an_observed_request_waits_for_no_handler) {
    echo.in_handler = time_out_with_observer;
    send_commands(READ, NULL);
    assert_problem(pending, PROBLEM_TIMEOUT, false);
}
END_TEST

static void block_follower(void) {
    for (size_t i = 0; i < FORWARDS_AT_ONCE; i++) {
        cluster_propose(cluster, follower, SLOW);
        cluster_settle(cluster);
    }
}

static struct client *kept; /* A request that waits at the blocked follower. */

static void linger_in_each_handler(void) {
    echo.in_handler = pending->answers == 0 ? linger_in_each_handler : NULL;
    cluster_run(cluster, 1);
}

static void overtake_blocked_follower(void) {
    block_follower();
    kept = cluster_propose(cluster, follower, SLOW);
    cluster_run(cluster, 200);
    send_later_commands();
}

static void overtake_and_linger(void) {
    overtake_blocked_follower();
    echo.in_handler = linger_in_each_handler;
}

/* It reaches the leader between two handlers, or during one. */
START_TEST(a_request_that_a_blocked_follower_has_kept_runs_before_later_ones) {
    echo.in_handler = _i == 0 ? overtake_blocked_follower : overtake_and_linger;
    send_commands(READ, NULL);
    ck_assert_uint_eq(await_index(kept), await_index(pending) - 10);
}
END_TEST

static void overtake_and_join(void) {
    overtake_blocked_follower();
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_propose(cluster, follower, SLOW);
    cluster_settle(cluster);
}

START_TEST(a_kept_request_keeps_its_place_if_a_new_one_is_forwarded_with_it) {
    echo.in_handler = overtake_and_join;
    send_commands(READ, NULL);
    ck_assert_uint_le(await_index(kept), await_index(pending) - 10);
}
END_TEST

/* -- Expiry -- */

static void renew_and_linger(void) {
    pending = cluster_propose(cluster, leader, READ "\n" LEASE("1000"));
    cluster_run(cluster, 200);
}

START_TEST(a_key_expires_only_after_the_commands_that_arrived_in_time) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = renew_and_linger;
    send_commands(READ, NULL);
    assert_line(client_await(pending), 0, FOUND("1"));
    cluster_run(cluster, 999);
    assert_state(FOUND("1"));
    cluster_run(cluster, 1);
    assert_state(MISSING);
}
END_TEST

static void linger_and_read(void) {
    cluster_run(cluster, 200);
    pending = cluster_propose(cluster, leader, READ);
}

START_TEST(an_expiry_waits_for_no_later_command) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = linger_and_read;
    send_commands(READ, NULL);
    assert_result(client_await(pending), MISSING);
}
END_TEST

START_TEST(an_uncommitted_renewal_prevents_the_expiry) {
    send_commands(LEASE("100"), NULL);
    hold_commits(true);
    send_commands(LEASE("1000"), NULL);
    cluster_run(cluster, 200);
    hold_commits(false);
    assert_state(FOUND("1"));
}
END_TEST

START_TEST(no_key_expires_while_no_program_can_renew_it) {
    send_commands(LEASE("500"), NULL);
    break_all_programs();
    cluster_run(cluster, 900);
    echo.cannot_start = false;
    cluster_run(cluster, 200); /* The nodes try again after a second. */
    assert_state(FOUND("1"));
    cluster_run(cluster, 500);
    assert_state(MISSING);
}
END_TEST

static void renew_at_blocked_follower(void) {
    block_follower();
    cluster_propose(cluster, follower, READ);
    pending = cluster_propose(cluster, follower, RENEW);
    cluster_run(cluster, 200);
    hold_commits(true); /* The follower stays blocked after all its requests are prepared. */
}

START_TEST(a_renewal_holds_while_a_blocked_follower_keeps_it) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = renew_at_blocked_follower;
    send_commands(READ, NULL);
    cluster_run(cluster, 10);
    hold_commits(false);
    assert_line(client_await(pending), 0, FOUND("1"));
}
END_TEST

static struct cluster_fate delay_forwards(void *context, size_t from, size_t to, enum message_kind kind, bool is_answer) {
    (void)context;
    (void)from;
    (void)to;
    return (struct cluster_fate){.delay_ms = kind == MESSAGE_PROPOSE && !is_answer ? 50 : 0};
}

/* In the second run, two later forwards overtake it. */
START_TEST(a_renewal_holds_on_its_way_from_a_follower_that_was_blocked) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = renew_at_blocked_follower;
    send_commands(READ, NULL);
    cluster->fate = delay_forwards;
    hold_commits(false);
    cluster->fate = NULL;
    for (int i = 0; i < 2 * _i; i++) {
        await_index(cluster_propose(cluster, follower, SLOW));
    }
    ck_assert_uint_eq(pending->answers, 0);
    assert_line(client_await(pending), 0, FOUND("1"));
}
END_TEST

START_TEST(a_response_on_a_broken_connection_unblocks_no_follower) {
    send_commands(LEASE("100"), NULL);
    hold_commits(true);
    cluster->breaking[follower][leader] = true;
    assert_problem(client_await(cluster_propose_with(cluster, follower, SLOW, 50, true)), PROBLEM_LEADERSHIP_LOST, true);
    cluster->breaking[follower][leader] = false;
    block_follower();
    pending = cluster_propose(cluster, follower, RENEW);
    cluster_run(cluster, 100 + (ELECTION_MS / 2));
    hold_commits(false);
    assert_line(client_await(pending), 0, FOUND("1"));
}
END_TEST

START_TEST(a_follower_that_was_blocked_delays_an_expiry_only_until_its_next_forward) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = block_follower;
    send_commands(READ, NULL);
    cluster_run(cluster, 200);
    assert_state(FOUND("1"));
    await_index(cluster_propose(cluster, follower, SLOW));
    cluster_run(cluster, 1);
    assert_state(MISSING);
}
END_TEST

START_TEST(a_lost_forward_delays_an_expiry_briefly_and_only_if_its_sender_was_blocked) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = _i == 0 ? block_follower : NULL;
    send_commands(READ, NULL);
    cluster_run(cluster, 99);
    cluster_node(cluster, follower)->forwards->next_sequence++;
    await_index(cluster_propose(cluster, follower, SLOW));
    cluster_run(cluster, (ELECTION_MS / 2) - 1);
    assert_state(_i == 0 ? FOUND("1") : MISSING);
    cluster_run(cluster, 1);
    assert_state(MISSING);
}
END_TEST

START_TEST(a_blocked_follower_that_falls_silent_delays_an_expiry_only_briefly) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = block_follower;
    send_commands(READ, NULL);
    cluster_kill(cluster, follower);
    cluster_run(cluster, ELECTION_MS);
    assert_state(MISSING);
}
END_TEST

static struct client *send_keyed_read(size_t at) {
    return cluster_propose_once(cluster, at, READ, "key", 0, 0);
}

static void time_out_and_retry(void) {
    assert_problem(client_await(send_keyed_read(leader)), PROBLEM_TIMEOUT, false);
    pending = send_commands(READ, NULL);
    kept = send_keyed_read(follower);
    cluster_settle(cluster);
}

START_TEST(a_retry_keeps_the_place_of_the_attempt_that_has_timed_out) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = time_out_and_retry;
    cluster_propose_with(cluster, leader, SLOW, 60000, true);
    cluster_settle(cluster);
    assert_result(client_await(kept), FOUND("1"));
    ck_assert_uint_lt(await_index(kept), await_index(pending));
    cluster_run(cluster, 1);
    assert_state(MISSING);
}
END_TEST

/* Reports the timeout of a command in a session. */
static void report_timeout(uint64_t session, uint64_t arrived_ms) {
    struct origin origin = {.type = RAFT_COMMAND, .session = session, .sequence = 1};
    const struct proposal proposal = {.count = 1, .origins = &origin, .arrived_ms = arrived_ms};
    arrivals_on_timeout(cluster_node(cluster, leader), &proposal);
}

/* That happens during a handler, when no retry moves. */
START_TEST(a_retry_that_times_out_before_it_has_taken_its_place_keeps_it) {
    report_timeout(1, 10);
    cluster_run(cluster, KEPT_PLACES_MS - 1);
    report_timeout(1, 20);
    cluster_run(cluster, KEPT_PLACES_MS - 1);
    const struct node *node = cluster_node(cluster, leader);
    ck_assert_uint_eq(arrivals_find_longest_wait_ms(node), node->now_ms - 10);
}
END_TEST

START_TEST(a_command_loses_its_place_if_too_many_are_kept) {
    const struct node *node = cluster_node(cluster, leader);
    for (uint64_t session = 1; session <= KEPT_PLACES_MAX; session++) {
        report_timeout(session, 20);
    }
    report_timeout(KEPT_PLACES_MAX + 1, 10);
    ck_assert_uint_eq(node->arrivals->place_count, KEPT_PLACES_MAX);
    ck_assert_uint_eq(arrivals_find_longest_wait_ms(node), node->now_ms - 20);
}
END_TEST

START_TEST(an_expiry_waits_only_briefly_for_a_retry) {
    struct node *node = cluster_node(cluster, leader);
    send_commands(LEASE("100"), NULL);
    node->preparer->unapplied_bytes = UINT64_MAX; /* No handler runs. */
    assert_problem(client_await(send_keyed_read(leader)), PROBLEM_TIMEOUT, false);
    cluster_run(cluster, KEPT_PLACES_MS - 1);
    assert_state(FOUND("1"));
    cluster_run(cluster, 1);
    assert_state(MISSING);
}
END_TEST

START_TEST(a_command_that_is_forwarded_with_a_retry_does_not_keep_its_place) {
    struct node *node = cluster_node(cluster, leader);
    node->preparer->unapplied_bytes = UINT64_MAX;
    client_await(send_keyed_read(leader));
    const uint64_t first_ms = node->arrivals->places[0].arrived_ms;
    send_keyed_read(follower);
    client_await(cluster_propose_once(cluster, follower, READ, "other", 0, 0));
    send_keyed_read(leader);
    cluster_settle(cluster);
    ck_assert_uint_eq(node->proposals->queued.head->arrived_ms, first_ms);
    ck_assert_uint_eq(node->arrivals->place_count, 1);
    ck_assert_uint_gt(node->arrivals->places[0].arrived_ms, first_ms);
}
END_TEST

static struct client *transfer;

static void transfer_and_linger(void) {
    pending = cluster_propose(cluster, leader, RENEW);
    transfer = cluster_transfer(cluster, leader, follower);
    cluster_run(cluster, 2900);
}

START_TEST(a_renewal_that_has_waited_at_the_previous_leader_holds) {
    send_commands(LEASE("100"), NULL);
    echo.in_handler = transfer_and_linger;
    const struct client *running = send_commands(READ, NULL);
    assert_problem(client_await(transfer), PROBLEM_NONE, false);
    assert_line(client_await(pending), 0, FOUND("1"));
    ck_assert_uint_lt(running->lines[0].id.term, pending->lines[0].id.term);
}
END_TEST

/* A renewal may still be on its way from the previous leader. */
START_TEST(a_new_leader_expires_no_key_during_its_first_election_timeout) {
    send_commands(LEASE("100"), NULL);
    assert_problem(client_await(cluster_transfer(cluster, leader, follower)), PROBLEM_NONE, false);
    leader = follower;
    cluster_run(cluster, ELECTION_MS - 1);
    assert_state(FOUND("1"));
    cluster_run(cluster, 1);
    assert_state(MISSING);
}
END_TEST

/* The follower may become the leader, and the request may have waited at the previous one. */
START_TEST(a_request_that_arrives_at_a_follower_precedes_all_expiries) {
    struct proposal_list list = {0};
    struct proposal proposal = {0};
    cluster_run(cluster, 2 * ELECTION_MS);
    arrivals_add(cluster_node(cluster, follower), &list, &proposal, 0);
    ck_assert_uint_eq(proposal.arrived_ms, 0);
}
END_TEST

/* The follower reports only its wait for this leader, but the previous one may have returned the request. */
START_TEST(a_request_that_was_kept_since_the_leader_was_new_precedes_all_expiries) {
    struct node *node = cluster_node(cluster, leader);
    struct proposal_list list = {0};
    struct proposal early = {0};
    struct proposal late = {0};
    cluster_run(cluster, 200);
    arrivals_add(node, &list, &early, 201);
    arrivals_add(node, &list, &late, 200);
    ck_assert_uint_eq(early.arrived_ms, 0);
    ck_assert_uint_eq(late.arrived_ms, node->now_ms - 200);
}
END_TEST

static void transfer_with_short_timeout(void) {
    assert_problem(client_await(cluster_transfer_with(cluster, leader, follower, 2 * ELECTION_MS, true)), PROBLEM_NONE,
                   false);
}

START_TEST(a_transfer_does_not_time_out_for_a_handler) {
    echo.in_handler = transfer_with_short_timeout;
    assert_result(client_await(send_commands(READ, NULL)), MISSING);
}
END_TEST

START_TEST(a_leader_that_has_stood_still_first_runs_the_renewals_of_that_time) {
    send_commands(LEASE("500"), NULL);
    cluster->members[leader].paused = true;
    cluster_run(cluster, 600);
    cluster->members[leader].paused = false;
    node_tick(cluster_node(cluster, leader), member_now_ms(&cluster->members[leader]));
    assert_line(client_await(send_commands(RENEW, NULL)), 0, FOUND("1"));
}
END_TEST

/* -- Cluster time -- */

static void linger(void) {
    cluster_run(cluster, 2900);
}

START_TEST(the_clock_runs_during_a_handler) {
    send_commands(LEASE("3000"), NULL);
    echo.in_handler = linger;
    assert_result(client_await(send_commands(READ, NULL)), FOUND("1"));
    cluster_run(cluster, 100);
    assert_state(MISSING);
}
END_TEST

START_TEST(a_transfer_loses_no_time_and_waits_for_no_query) {
    send_commands(LEASE("5000"), NULL);
    if (_i == 1) {
        hold_query(leader);
    }
    linger();
    assert_problem(client_await(cluster_transfer(cluster, leader, follower)), PROBLEM_NONE, false);
    release_queries();
    cluster_run(cluster, 2099);
    assert_state(FOUND("1"));
    cluster_run(cluster, 1);
    assert_state(MISSING);
}
END_TEST

START_TEST(the_clock_runs_during_a_start_until_renewals_time_out) {
    struct node *node = cluster_node(cluster, leader);
    send_commands(LEASE("6000"), NULL);
    node->service_program->runner.start_ms = 8000; /* The leader waits this long for the command's second run. */
    echo.hangs_at_start = true;
    send_commands("{\"exit\":true}", NULL);
    cluster_run(cluster, 8000);
    echo.hangs_at_start = false;
    cluster_run(cluster, 900);
    assert_state(FOUND("1"));
    cluster_run(cluster, 200);
    assert_state(MISSING);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up_settled, tear_down);
    tcase_add_test(tcase, requests_that_were_forwarded_together_run_before_later_ones_and_wait_for_no_commit);
    tcase_add_test(tcase, a_forward_that_has_waited_for_a_commit_returns_to_its_place);
    tcase_add_test(tcase, the_first_clients_of_a_forward_get_their_results_if_the_last_ones_time_out);
    tcase_add_loop_test(tcase, a_batch_yields_to_a_later_request, 0, 2);
    tcase_add_test(tcase, a_batch_continues_behind_all_queued_requests);
    tcase_add_test(tcase, a_batch_that_has_yielded_stays_behind_the_requests_that_are_put_back);
    tcase_add_test(tcase, the_timeout_of_an_observed_request_waits_for_no_handler);
    tcase_add_loop_test(tcase, a_request_that_a_blocked_follower_has_kept_runs_before_later_ones, 0, 2);
    tcase_add_test(tcase, a_kept_request_keeps_its_place_if_a_new_one_is_forwarded_with_it);
    tcase_add_test(tcase, a_key_expires_only_after_the_commands_that_arrived_in_time);
    tcase_add_test(tcase, an_expiry_waits_for_no_later_command);
    tcase_add_test(tcase, an_uncommitted_renewal_prevents_the_expiry);
    tcase_add_test(tcase, no_key_expires_while_no_program_can_renew_it);
    tcase_add_test(tcase, a_renewal_holds_while_a_blocked_follower_keeps_it);
    tcase_add_loop_test(tcase, a_renewal_holds_on_its_way_from_a_follower_that_was_blocked, 0, 2);
    tcase_add_test(tcase, a_response_on_a_broken_connection_unblocks_no_follower);
    tcase_add_test(tcase, a_follower_that_was_blocked_delays_an_expiry_only_until_its_next_forward);
    tcase_add_loop_test(tcase, a_lost_forward_delays_an_expiry_briefly_and_only_if_its_sender_was_blocked, 0, 2);
    tcase_add_test(tcase, a_blocked_follower_that_falls_silent_delays_an_expiry_only_briefly);
    tcase_add_test(tcase, a_retry_keeps_the_place_of_the_attempt_that_has_timed_out);
    tcase_add_test(tcase, a_retry_that_times_out_before_it_has_taken_its_place_keeps_it);
    tcase_add_test(tcase, a_command_loses_its_place_if_too_many_are_kept);
    tcase_add_test(tcase, an_expiry_waits_only_briefly_for_a_retry);
    tcase_add_test(tcase, a_command_that_is_forwarded_with_a_retry_does_not_keep_its_place);
    tcase_add_test(tcase, a_renewal_that_has_waited_at_the_previous_leader_holds);
    tcase_add_test(tcase, a_new_leader_expires_no_key_during_its_first_election_timeout);
    tcase_add_test(tcase, a_request_that_was_kept_since_the_leader_was_new_precedes_all_expiries);
    tcase_add_test(tcase, a_transfer_does_not_time_out_for_a_handler);
    tcase_add_test(tcase, a_leader_that_has_stood_still_first_runs_the_renewals_of_that_time);
    tcase_add_test(tcase, the_clock_runs_during_a_handler);
    tcase_add_loop_test(tcase, a_transfer_loses_no_time_and_waits_for_no_query, 0, 2);
    tcase_add_test(tcase, the_clock_runs_during_a_start_until_renewals_time_out);
    tcase_add_test(tcase, a_request_that_arrives_at_a_follower_precedes_all_expiries);
}

CHECK_MAIN(add_tests)
