/* Tests requests that were forwarded to a leader that is then replaced. */
#include "tests/support/check_main.h"
#include "tests/unit/server/cluster_members.h"

static struct cluster *cluster;
static size_t leader;
static size_t follower;
static size_t third;

static void form_cluster(uint64_t seed) {
    cluster = members_cluster(3, 3, seed);
    leader = cluster_leader(cluster);
    follower = (leader + 1) % 3;
    third = (leader + 2) % 3;
    cluster_run(cluster, HEARTBEAT_MS);
}

static void await_replacement(void) {
    while (node_leader(cluster_node(cluster, follower)) == 0 ||
           node_leader(cluster_node(cluster, follower)) == leader + 1) {
        cluster_run(cluster, 1);
    }
}

/* Lets the leader commit the forwarded commands, and freezes it. Its responses do not arrive. */
static void commit_and_freeze(void) {
    cluster->lost[leader][follower] = true;
    cluster_settle(cluster);
    cluster->members[leader].paused = true;
    await_replacement();
    cluster_run(cluster, ELECTION_MS / 2);
}

START_TEST(requests_to_a_frozen_leader_go_to_the_next) {
    form_cluster(1 + (uint64_t)_i);
    cluster->members[leader].paused = true;
    struct client *batch = cluster_propose(cluster, follower, PUT("a", "1") "\n" PUT("a", "2"));
    struct client *session = cluster_change_session(cluster, follower, 0);
    struct client *change = members_by_id(cluster, follower, CHANGE_PROMOTE, third);
    struct client *transfer = cluster_transfer(cluster, follower, leader);
    cluster_run(cluster, ELECTION_MS - (2 * HEARTBEAT_MS));
    struct client *read = cluster_get(cluster, follower);
    await_replacement();
    cluster_run(cluster, ELECTION_MS / 2);
    assert_line(batch, 1, "{\"previous\":1}");
    assert_problem(session, PROBLEM_NONE, false);
    assert_problem(change, PROBLEM_NONE, false);
    assert_problem(read, PROBLEM_NONE, false);
    assert_problem(transfer, PROBLEM_LEADERSHIP_LOST, true);
    assert_result(client_await(cluster_propose(cluster, follower, PUT("a", "3"))), "{\"previous\":2}");
    cluster->members[leader].paused = false;
    cluster_run(cluster, ELECTION_MS);
    assert_result(client_await(cluster_propose(cluster, leader, PUT("a", "4"))), "{\"previous\":3}");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(only_idempotent_commands_are_resent_if_they_may_be_committed) {
    form_cluster(1);
    const uint64_t session = client_await(cluster_change_session(cluster, follower, 0))->lines[0].id.index;
    client_await(cluster_propose_once(cluster, leader, PUT("d", "1"), "used", 0, 0));
    struct client *retry = cluster_propose_once(cluster, follower, PUT("d", "1"), "used", 0, 0);
    struct client *keyed = cluster_propose_once(cluster, follower, PUT("a", "1"), "key", 0, 0);
    struct client *plain = cluster_propose(cluster, follower, PUT("b", "1"));
    struct client *numbered = cluster_propose_once(cluster, follower, PUT("c", "1"), NULL, session, 1);
    commit_and_freeze();
    assert_result(keyed, "{}");
    assert_result(numbered, "{}");
    assert_result(retry, "{}");
    ck_assert(!keyed->lines[0].duplicate && retry->lines[0].duplicate);
    assert_problem(plain, PROBLEM_LEADERSHIP_LOST, true);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(failure_of_a_resent_command_is_no_rejection) {
    form_cluster(1);
    const uint64_t session = client_await(cluster_change_session(cluster, follower, 0))->lines[0].id.index;
    struct client *numbered = cluster_propose_once(cluster, follower, PUT("a", "1"), NULL, session, 1);
    cluster->refused[follower][third] = true;
    commit_and_freeze();
    ck_assert_ptr_nonnull(cluster_node(cluster, follower)->proposals->queued.head);
    if (_i == 0) {
        ck_assert(!node_withdraw(cluster_node(cluster, follower), numbered->ticket));
        numbered->cancelled = true;
    } else {
        node_shut_down(cluster_node(cluster, follower));
        assert_problem(client_await(numbered), PROBLEM_SHUTTING_DOWN, true);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(command_is_resent_once_to_the_same_leader) {
    form_cluster(1);
    const uint64_t session = client_await(cluster_change_session(cluster, leader, 0))->lines[0].id.index;
    cluster->breaking[follower][leader] = true;
    assert_problem(client_await(cluster_propose_once(cluster, follower, PUT("a", "1"), NULL, session, 1)),
                   PROBLEM_LEADERSHIP_LOST, true);
    ck_assert_uint_eq(cluster_node(cluster, follower)->forwards->next_sequence, 2);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(idempotent_command_survives_a_broken_connection) {
    form_cluster(1);
    cluster->breaking[follower][leader] = true;
    struct client *keyed = cluster_propose_once(cluster, follower, PUT("a", "1"), "key", 0, 0);
    struct client *plain = cluster_propose(cluster, follower, PUT("b", "1"));
    cluster_settle(cluster);
    cluster->breaking[follower][leader] = false;
    if (_i == 1) {
        cluster->refused[follower][leader] = cluster->members[leader].paused = true;
    }
    assert_problem(plain, PROBLEM_LEADERSHIP_LOST, true);
    assert_result(client_await(keyed), "{}");
    ck_assert(!keyed->lines[0].duplicate);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(resent_retry_is_a_duplicate_at_a_follower_that_lags) {
    form_cluster(1);
    node_room(cluster_node(cluster, follower), &(struct storage_room){.free_bytes = 100});
    client_await(cluster_propose_once(cluster, leader, PUT("a", "1"), "key", 0, 0));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->breaking[follower][leader] = true;
    struct client *retry = cluster_propose_once(cluster, follower, PUT("a", "1"), "key", 0, 0);
    cluster_settle(cluster);
    cluster->breaking[follower][leader] = false;
    assert_result(client_await(retry), "{}");
    ck_assert(retry->lines[0].duplicate);
    cluster_destroy(cluster);
}
END_TEST

static struct cluster_fate delay_results(void *context, size_t from, size_t to, enum message_kind kind, bool is_response) {
    (void)from;
    (void)to;
    return (struct cluster_fate){.delay_ms = kind == MESSAGE_PROPOSE && is_response ? *(uint64_t *)context : 0};
}

START_TEST(late_result_is_awaited_after_a_transfer) {
    form_cluster(1);
    const bool accepts_probes = _i == 0;
    uint64_t delay_ms = accepts_probes ? 4 * ELECTION_MS : ELECTION_MS - (2 * HEARTBEAT_MS);
    cluster->fate = delay_results;
    cluster->fate_context = &delay_ms;
    struct client *plain = cluster_propose(cluster, follower, PUT("a", "1"));
    cluster_settle(cluster);
    cluster->refused[follower][leader] = !accepts_probes;
    assert_problem(client_await(cluster_transfer(cluster, leader, third)), PROBLEM_NONE, false);
    assert_result(client_await(plain), "{}");
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, requests_to_a_frozen_leader_go_to_the_next, 0, 4);
    tcase_add_test(tcase, only_idempotent_commands_are_resent_if_they_may_be_committed);
    tcase_add_loop_test(tcase, failure_of_a_resent_command_is_no_rejection, 0, 2);
    tcase_add_test(tcase, command_is_resent_once_to_the_same_leader);
    tcase_add_loop_test(tcase, idempotent_command_survives_a_broken_connection, 0, 2);
    tcase_add_test(tcase, resent_retry_is_a_duplicate_at_a_follower_that_lags);
    tcase_add_loop_test(tcase, late_result_is_awaited_after_a_transfer, 0, 2);
}

CHECK_MAIN(add_tests)
