/* Tests that no crash during a change of the state machine's code replaces an acknowledged result. */
#include "tests/unit/server/cluster_members.h"
#include "tests/unit/server/cluster_versions.h"
#include "tests/support/check_main.h"

static struct cluster *cluster;
static size_t leader;

static size_t get_follower(size_t number) {
    return (leader + number) % cluster->count;
}

static void upgrade(size_t at) {
    stop(cluster, at);
    start(cluster, at, &newer);
}

static void form_and_upgrade(size_t count, size_t upgraded) {
    cluster = form(count, 0);
    leader = cluster_leader(cluster);
    for (size_t i = 1; i <= upgraded; i++) {
        upgrade(get_follower(i));
    }
}

static void assert_value(size_t at, unsigned value) {
    char result[32];
    snprintf(result, sizeof result, "{\"found\":true,\"value\":%u}", value);
    assert_result(client_await(cluster_get(cluster, at)), result);
}

/* `_i` is the number of nodes. */
START_TEST(leader_hands_over_once_a_majority_runs_another_version) {
    const size_t half = (size_t)_i / 2;
    form_and_upgrade((size_t)_i, half);
    put(cluster);
    ck_assert_uint_eq(cluster_leader(cluster), leader);
    const raft_term term = raft_current_term(cluster_node(cluster, leader)->core);
    upgrade(get_follower(half + 1));
    const struct member *successor = &cluster->members[cluster_leader(cluster)];
    ck_assert_ptr_eq(successor->options.machine, &newer);
    ck_assert_uint_eq(raft_current_term(successor->node->core), term + 1);
    cluster_kill(cluster, leader);
    assert_value(successor->at, 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(dead_voter_does_not_count_for_another_version) {
    form_and_upgrade(5, 2);
    cluster_kill(cluster, get_follower(1));
    cluster_run(cluster, 2 * ELECTION_MS);
    upgrade(get_follower(3));
    put(cluster);
    ck_assert_uint_eq(cluster_leader(cluster), leader);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(outvoted_leader_takes_no_write_while_its_handover_fails) {
    form_and_upgrade(3, 0);
    for (size_t i = 1; i < 3; i++) {
        stop(cluster, get_follower(i));
        cluster->members[get_follower(i)].options.machine = &newer;
        cluster_start(cluster, get_follower(i));
        cluster->members[get_follower(i)].hold_long = true;
        cluster_run(cluster, 3 * ELECTION_MS);
    }
    const struct client *client = cluster_propose_with(cluster, leader, PUT("a", "1"), NODE_TIMEOUT_MAX_MS, true);
    cluster_run(cluster, NODE_TIMEOUT_MAX_MS + ELECTION_MS);
    assert_problem(client, PROBLEM_TIMEOUT, false);
    cluster->members[get_follower(1)].hold_long = cluster->members[get_follower(2)].hold_long = false;
    cluster_run(cluster, 30 * ELECTION_MS);
    put(cluster);
    assert_value(leader, 2);
    cluster_destroy(cluster);
}
END_TEST

/* Of five nodes, the first two that run the newer version have the state. One of them dies just before the third starts. */
START_TEST(handover_to_a_node_that_has_just_died_is_repeated_with_pauses) {
    form_and_upgrade(5, 0);
    put(cluster);
    upgrade(get_follower(1));
    upgrade(get_follower(2));
    stop(cluster, get_follower(3));
    cluster_kill(cluster, get_follower((size_t)_i));
    start(cluster, get_follower(3), &newer);
    start(cluster, get_follower((size_t)_i), &newer);
    cluster_run(cluster, 3 * ELECTION_MS);
    ck_assert_ptr_eq(cluster->members[cluster_leader(cluster)].options.machine, &newer);
    assert_value(cluster_leader(cluster), 1);
    cluster_destroy(cluster);
}
END_TEST

/* Only the leader and the follower with the newer version have the acknowledged command. */
static void crash_after_a_write(void) {
    form_and_upgrade(3, 1);
    client_await(cluster_propose(cluster, leader, PUT("b", "1")));
    stop(cluster, get_follower(2));
    put(cluster);
    cluster_kill(cluster, leader);
}

START_TEST(follower_with_the_leaders_version_takes_over_although_its_log_is_shorter) {
    crash_after_a_write();
    start(cluster, get_follower(2), &older);
    ck_assert_uint_eq(cluster_leader(cluster), get_follower(2));
    assert_value(get_follower(1), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(followers_with_another_version_wait_for_the_leader) {
    crash_after_a_write();
    start(cluster, get_follower(2), &newer);
    assert_suspended(cluster, get_follower(1));
    assert_suspended(cluster, get_follower(2));
    assert_problem(client_await(members_by_id(cluster, get_follower(1), CHANGE_REMOVE, leader)), PROBLEM_CONFLICT, false);
    start(cluster, leader, &older);
    assert_kept(cluster);
    cluster_destroy(cluster);
}
END_TEST

/* The manual's way on if the leader is lost for good. */
START_TEST(follower_that_goes_back_and_loses_its_record_restores_the_results) {
    crash_after_a_write();
    const size_t late = get_follower(2);
    start(cluster, late, &newer);
    stop(cluster, late);
    cluster->members[late].options.lineage = (struct node_lineage){};
    start(cluster, late, &older);
    assert_value(get_follower(1), 1);
    cluster_destroy(cluster);
}
END_TEST

/* The version stays the same, but the code now accepts a command that it had rejected. */
static void restart_with_other_code(size_t at) {
    newer.version = older.version;
    cluster_kill(cluster, at);
    start(cluster, at, &newer);
}

static void reject_new_command(size_t count) {
    form_and_upgrade(count, 0);
    put(cluster);
    assert_problem(client_await(cluster_propose(cluster, leader, NEW_COMMAND)), PROBLEM_INVALID_COMMAND, false);
    cluster_run(cluster, ELECTION_MS);
}

START_TEST(node_halts_after_a_replay_that_differs_and_saves_nothing) {
    reject_new_command(1);
    for (int i = 0; i < 2; i++) {
        restart_with_other_code(0);
        ck_assert(cluster_status(cluster, 0).machine.is_halted);
        assert_suspended(cluster, 0);
        assert_problem(client_await(cluster_propose(cluster, 0, PUT("b", "1"))), PROBLEM_NOT_READY, false);
        cluster_want_snapshot(cluster_node(cluster, 0));
        cluster_run(cluster, ELECTION_MS);
    }
    stop(cluster, 0);
    start(cluster, 0, &older);
    assert_kept(cluster);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(recovery_checks_the_replay_too) {
    reject_new_command(1);
    cluster->members[0].options.sole_voter = true;
    restart_with_other_code(0);
    ck_assert(cluster_status(cluster, 0).machine.is_halted);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(snapshot_from_the_leader_ends_the_halt) {
    reject_new_command(3);
    restart_with_other_code(get_follower(1));
    const struct node_machine_status status = cluster_status(cluster, get_follower(1)).machine;
    ck_assert(status.failures == 1 && !status.is_halted);
    assert_kept(cluster);
    cluster_destroy(cluster);
}
END_TEST

/* The node lacks the commit index, so it cannot replay up to the entry that it has recorded. */
START_TEST(replay_serves_no_stale_read_before_it_is_checked) {
    reject_new_command(3);
    cluster_kill(cluster, get_follower(1));
    cluster_kill(cluster, get_follower(2));
    restart_with_other_code(leader);
    ck_assert_int_ne(client_await(QUERY(cluster, leader, .consistency = NODE_STALE))->lines[0].problem.code, PROBLEM_NONE);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, leader_hands_over_once_a_majority_runs_another_version, 3, 6);
    tcase_add_test(tcase, dead_voter_does_not_count_for_another_version);
    tcase_add_test(tcase, outvoted_leader_takes_no_write_while_its_handover_fails);
    tcase_add_loop_test(tcase, handover_to_a_node_that_has_just_died_is_repeated_with_pauses, 1, 3);
    tcase_add_test(tcase, follower_with_the_leaders_version_takes_over_although_its_log_is_shorter);
    tcase_add_test(tcase, followers_with_another_version_wait_for_the_leader);
    tcase_add_test(tcase, follower_that_goes_back_and_loses_its_record_restores_the_results);
    tcase_add_test(tcase, node_halts_after_a_replay_that_differs_and_saves_nothing);
    tcase_add_test(tcase, recovery_checks_the_replay_too);
    tcase_add_test(tcase, snapshot_from_the_leader_ends_the_halt);
    tcase_add_test(tcase, replay_serves_no_stale_read_before_it_is_checked);
}

CHECK_MAIN(add_tests)
