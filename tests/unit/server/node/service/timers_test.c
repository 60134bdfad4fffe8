/* The leader's rules for a service's timers. */
#include "fixture.h"
#include "tests/support/check_main.h"

#define CANCEL(key) "{\"result\":1,\"delete\":[\"" key "\"]}"
#define SLOW        "{\"ms\":30,\"respond\":{\"outcomes\":[{\"result\":1}]}}" /* Ends its batch. */
#define BROKEN      "{\"refused\":\"KeyError\"}"

static void restart_programs(void) {
    for (size_t i = 0; i < cluster->count; i++) {
        runner_clear(&cluster_node(cluster, i)->service_program->runner);
    }
    cluster_run(cluster, 2 * ELECTION_MS);
}

static void set_up_timers(void) {
    set_up();
    echo.features.runs_timers = true;
    restart_programs();
}

/* The command is due `after_ms` from now, by the leader's clock. */
static struct client *schedule(const char *key, const char *command, int64_t after_ms) {
    char text[512];
    snprintf(text, sizeof text, "{\"result\":1,\"put\":{\"%s\":%s},\"schedule\":{\"%s\":%" PRId64 "}}", key, command, key,
             (int64_t)member_utc_ms(&cluster->members[leader]) + after_ms);
    return client_await(send_commands(text, NULL));
}

/* Returns the index of the key's last change on the leader, or 0 if it is absent. */
static raft_index find_key(const char *key) {
    const struct service_state *state = cluster_node(cluster, leader)->applier.state;
    const struct pair *pair = cow_tree_get(&state->map.now.tree, key, strlen(key));
    return pair != NULL ? hashmap_modified(&state->map.now, pair) : 0;
}

static void assert_error(const char *part) {
    const struct node_machine_status status = cluster_status(cluster, leader).machine;
    ck_assert_msg(part[0] != '\0' ? strstr(status.timer_error, part) != NULL : status.timer_error[0] == '\0',
                  "the error is \"%s\"", status.timer_error);
}

START_TEST(a_result_or_a_refusal_ends_a_timer_at_its_time) {
    schedule("t", _i == 0 ? STORE("a", "1") : REFUSE, 5000);
    const raft_index index = find_key("t");
    cluster_run(cluster, 4999);
    ck_assert_uint_eq(raft_last_index(cluster_node(cluster, leader)->core), index);
    cluster_run(cluster, 1);
    ck_assert_ptr_nonnull(strstr(echo.request, "\"timers\":[{\"key\":\"t\",\"at_ms\":17"));
    cluster_run(cluster, 5000);
    ck_assert(find_key("t") == 0 && find_key("a") == (_i == 0 ? index + 1 : 0) && echo.handlers == 2);
}
END_TEST

START_TEST(a_timer_runs_once_while_its_entry_waits_for_the_commit) {
    schedule("t", STORE("a", "1"), 10);
    schedule("later", STORE("b", "1"), 100);
    hold_commits(true);
    cluster_run(cluster, 200);
    ck_assert_uint_eq(echo.handlers, 4);
    hold_commits(false);
    ck_assert(find_key("t") + find_key("later") == 0 && echo.handlers == 4);
}
END_TEST

START_TEST(a_cancellation_counts_before_it_is_committed) {
    schedule("t", STORE("a", "1"), 10);
    hold_commits(true);
    send_commands(CANCEL("t"), NULL);
    cluster_run(cluster, 200);
    hold_commits(false);
    ck_assert(find_key("a") == 0 && echo.handlers == 2);
}
END_TEST

START_TEST(a_program_cannot_run_a_timer_that_an_earlier_one_has_cancelled) {
    schedule("s", CANCEL("t"), 10);
    schedule("t", STORE("a", "1"), 10);
    cluster_run(cluster, 5000);
    ck_assert_uint_eq(find_key("s") + find_key("t") + find_key("a"), 0);
}
END_TEST

START_TEST(a_program_cannot_pass_a_command_off_as_a_timer) {
    schedule("t", STORE("a", "1"), 5000);
    assert_result(send_commands("{\"result\":1,\"timer\":\"t\"}", NULL), "1");
    ck_assert_uint_ne(find_key("t"), 0);
}
END_TEST

START_TEST(timers_run_in_the_order_of_their_times_after_an_outage) {
    schedule("x", STORE("c", "1"), 300);
    schedule("y", STORE("a", "1"), 100);
    schedule("z", STORE("b", "1"), 200);
    cluster->members[leader].paused = true;
    cluster_run(cluster, 400);
    cluster->members[leader].paused = false;
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(find_key("a") > 0 && find_key("a") < find_key("b") && find_key("b") < find_key("c"));
}
END_TEST

/* -- Timers and clients -- */

static void queue_cancellation(void) {
    cluster_propose(cluster, leader, SLOW);
    cluster_propose(cluster, leader, SLOW);
    cluster_propose(cluster, leader, CANCEL("t"));
    cluster_run(cluster, 200);
}

START_TEST(a_command_that_was_queued_before_a_timer_fell_due_may_cancel_it) {
    schedule("t", STORE("a", "1"), 100);
    echo.in_handler = queue_cancellation;
    send_commands(SLOW, NULL);
    cluster_run(cluster, 1000);
    ck_assert_uint_eq(find_key("t") + find_key("a"), 0);
}
END_TEST

START_TEST(a_pause_of_cluster_time_lets_no_timer_overtake_a_command) {
    schedule("t", STORE("a", "1"), 100);
    struct node *node = cluster_node(cluster, leader);
    node->applier.limit = node->applier.applied.index;
    runner_clear(&node->service_program->runner);
    echo.hangs_at_start = true;
    cluster_propose(cluster, leader, SLOW);
    cluster_propose(cluster, leader, CANCEL("t"));
    cluster_run(cluster, 200);
    ck_assert(node->cluster_time->paused);
    applier_update_limit(node);
    echo.hangs_at_start = false;
    cluster_run(cluster, 1000);
    ck_assert_uint_eq(find_key("t") + find_key("a"), 0);
}
END_TEST

static void linger(void) {
    cluster_run(cluster, 200);
}

START_TEST(a_batch_holds_no_timer_back) {
    schedule("t", STORE("a", "1"), 100);
    echo.in_handler = linger;
    struct client *batch = client_await(send_commands(SLOW "\n" SLOW "\n" SLOW "\n" SLOW, NULL));
    ck_assert(find_key("a") > 0 && find_key("a") < batch->lines[3].id.index);
}
END_TEST

START_TEST(the_last_request_of_a_forward_may_cancel_a_timer) {
    schedule("t", STORE("a", "1"), 100);
    echo.in_handler = linger;
    cluster_propose(cluster, follower, SLOW);
    assert_result(client_await(cluster_propose(cluster, follower, CANCEL("t"))), "1");
    ck_assert_uint_eq(find_key("t") + find_key("a"), 0);
}
END_TEST

static void send_later_command(void) {
    pending = cluster_propose(cluster, leader, STORE("b", "1"));
}

START_TEST(due_timers_hold_no_client_back) {
    schedule("r", SLOW, 100);
    schedule("s", SLOW, 100);
    schedule("t", STORE("a", "1"), 100);
    echo.in_handler = send_later_command;
    cluster_run(cluster, 1000);
    ck_assert(find_key("b") > 0 && find_key("b") < find_key("a"));
}
END_TEST

/* -- Failures -- */

START_TEST(a_timer_that_fails_stays_without_an_entry_and_lets_others_pass) {
    schedule("bad", _i == 0 ? BROKEN : "{\"exit\":true}", 10);
    const raft_index index = schedule("t", STORE("a", "1"), 10)->lines[0].id.index;
    cluster_run(cluster, 500);
    ck_assert(find_key("bad") > 0 && find_key("a") == index + 1);
    assert_error(_i == 0 ? "\"bad\": KeyError" : "\"bad\": the program has exited");
    send_commands(STORE("bad", STORE("b", "1")), NULL); /* A write keeps the time. */
    assert_error("");
    cluster_run(cluster, 10);
    ck_assert(find_key("bad") == 0 && find_key("b") > 0);
}
END_TEST

START_TEST(a_timer_that_fails_waits_as_long_as_it_is_late_but_at_most_a_minute) {
    static const uint64_t waits_ms[] = {1000, 1000, 2000, 4000, 8000, 16000, 32000, 60000, 60000};
    schedule("bad", BROKEN, 10);
    cluster_run(cluster, 10);
    for (size_t i = 0; i < sizeof waits_ms / sizeof *waits_ms; i++) {
        cluster_run(cluster, waits_ms[i] - 1);
        ck_assert_uint_eq(echo.handlers, 2 + i);
        cluster_run(cluster, 1);
        ck_assert_uint_eq(echo.handlers, 3 + i);
    }
}
END_TEST

START_TEST(only_the_leader_reports_a_failing_timer) {
    schedule("bad", BROKEN, 10);
    cluster_run(cluster, 10);
    assert_error("KeyError");
    assert_problem(client_await(cluster_transfer(cluster, leader, follower)), PROBLEM_NONE, false);
    cluster_run(cluster, 2 * ELECTION_MS);
    assert_error("");
    leader = follower;
    assert_error("KeyError");
}
END_TEST

START_TEST(thousands_of_timers_in_quarantine_let_another_pass) {
    for (size_t i = 0; i < 3 * TIMERS_ROUND_MAX; i++) {
        char key[16];
        snprintf(key, sizeof key, "hangs/%zu", i);
        schedule(key, "{\"op\":\"hang\"}", 10);
    }
    schedule("t", STORE("a", "1"), 11);
    struct node *node = cluster_node(cluster, leader);
    quarantine_add(&node->service_program->runner.quarantine, json_span_of("{\"op\":\"hang\"}"), "", node->now_ms, 3000);
    cluster_run(cluster, 100);
    ck_assert_uint_gt(find_key("a"), 0);
}
END_TEST

START_TEST(timers_wait_for_a_process_that_can_run_them) {
    schedule("t", STORE("a", "1"), 5000);
    echo.features.runs_timers = false;
    restart_programs();
    cluster_run(cluster, 5000);
    assert_error("cannot run timers");
    ck_assert_uint_eq(echo.handlers, 1);
    echo.features.runs_timers = true;
    restart_programs();
    cluster_run(cluster, 5000);
    ck_assert_uint_gt(find_key("a"), 0);
}
END_TEST

START_TEST(at_the_quota_only_a_timer_that_adds_data_waits) {
    schedule("grows", "{\"result\":1,\"put\":{\"a\":1,\"b\":2,\"c\":3,\"d\":4}}", 10);
    schedule("t", "{\"result\":1}", 10);
    cluster_node(cluster, leader)->options.limits.state_bytes_max = 1;
    cluster_run(cluster, 500);
    ck_assert(find_key("grows") > 0 && find_key("t") == 0);
    assert_error("quota");
    cluster_node(cluster, leader)->options.limits.state_bytes_max = 0;
    cluster_run(cluster, 1000);
    ck_assert(find_key("grows") == 0 && find_key("d") > 0);
}
END_TEST

START_TEST(below_its_level_the_node_rejects_a_timer) {
    cluster_node(cluster, leader)->applier.level = MACHINE_LEVEL_TIMERS - 1;
    struct client *client = schedule("t", STORE("a", "1"), 10);
    cluster_node(cluster, leader)->applier.level = MACHINE_LEVEL_TIMERS;
    ck_assert_ptr_nonnull(strstr(echo.request, "\"may_schedule\":false"));
    ck_assert_ptr_nonnull(strstr(client->lines[0].problem.detail, "raftctl upgrade"));
    ck_assert_uint_eq(find_key("t"), 0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up_timers, tear_down);
    tcase_add_loop_test(tcase, a_result_or_a_refusal_ends_a_timer_at_its_time, 0, 2);
    tcase_add_test(tcase, a_timer_runs_once_while_its_entry_waits_for_the_commit);
    tcase_add_test(tcase, a_cancellation_counts_before_it_is_committed);
    tcase_add_test(tcase, a_program_cannot_run_a_timer_that_an_earlier_one_has_cancelled);
    tcase_add_test(tcase, a_program_cannot_pass_a_command_off_as_a_timer);
    tcase_add_test(tcase, timers_run_in_the_order_of_their_times_after_an_outage);
    tcase_add_test(tcase, a_command_that_was_queued_before_a_timer_fell_due_may_cancel_it);
    tcase_add_test(tcase, a_pause_of_cluster_time_lets_no_timer_overtake_a_command);
    tcase_add_test(tcase, a_batch_holds_no_timer_back);
    tcase_add_test(tcase, the_last_request_of_a_forward_may_cancel_a_timer);
    tcase_add_test(tcase, due_timers_hold_no_client_back);
    tcase_add_loop_test(tcase, a_timer_that_fails_stays_without_an_entry_and_lets_others_pass, 0, 2);
    tcase_add_test(tcase, a_timer_that_fails_waits_as_long_as_it_is_late_but_at_most_a_minute);
    tcase_add_test(tcase, only_the_leader_reports_a_failing_timer);
    tcase_add_test(tcase, thousands_of_timers_in_quarantine_let_another_pass);
    tcase_add_test(tcase, timers_wait_for_a_process_that_can_run_them);
    tcase_add_test(tcase, at_the_quota_only_a_timer_that_adds_data_waits);
    tcase_add_test(tcase, below_its_level_the_node_rejects_a_timer);
}

CHECK_MAIN(add_tests)
