#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

#define FOUND  "{\"found\":true,\"value\":1}"
#define ABSENT "{\"found\":false}"

enum { BRIEF_MS = 300, ENDLESS_MS = 60000 };

struct setting {
    struct cluster *cluster;
    size_t leader;
    size_t follower;
    uint64_t delay_ms; /* The delay of AppendEntries to the follower. */
};

static struct cluster_fate delay_entries(void *context, size_t from, size_t to, enum message_kind kind, bool is_response) {
    const struct setting *now = context;
    (void)from;
    bool delayed = to == now->follower && kind == MESSAGE_APPEND_ENTRIES && !is_response;
    return (struct cluster_fate){.delay_ms = delayed ? now->delay_ms : 0};
}

static void begin(struct setting *now, uint64_t delay_ms) {
    struct cluster *cluster = cluster_create(3, 1);
    size_t leader = cluster_form(cluster);
    cluster_run(cluster, ELECTION_MS);
    *now = (struct setting){cluster, leader, cluster_other(cluster, leader), delay_ms};
    cluster->fate = delay_entries;
    cluster->fate_context = now;
}

static struct node *put_at_follower(const struct setting *now) {
    assert_result(client_await(cluster_propose(now->cluster, now->follower, PUT("a", "1"))), "{}");
    return cluster_node(now->cluster, now->follower);
}

static struct client *read_stale(const struct setting *now, enum node_catch_up catch_up) {
    struct client *client = QUERY(now->cluster, now->follower, .consistency = NODE_STALE, .catch_up = catch_up);
    cluster_settle(now->cluster);
    return client;
}

START_TEST(a_follower_that_has_the_entry_applies_it_without_a_heartbeat) {
    struct setting now;
    begin(&now, 0);
    ck_assert(!node_is_behind(put_at_follower(&now)));
    assert_result(read_stale(&now, NODE_CATCH_UP_NONE), FOUND);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(stale_reads_wait_for_an_acknowledged_write) {
    struct setting now;
    begin(&now, BRIEF_MS);
    ck_assert(node_is_behind(put_at_follower(&now)));
    struct client *required = read_stale(&now, NODE_CATCH_UP_REQUIRED);
    struct client *best_effort = read_stale(&now, NODE_CATCH_UP_BEST_EFFORT);
    assert_result(read_stale(&now, NODE_CATCH_UP_NONE), ABSENT);
    assert_result(client_await(required), FOUND);
    assert_result(client_await(best_effort), FOUND);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(an_isolated_node_fails_required_reads_and_delays_others_once) {
    struct setting now;
    begin(&now, ENDLESS_MS);
    put_at_follower(&now);
    cluster_set_around(now.cluster, now.cluster->lost, now.follower, true);
    struct client *required = read_stale(&now, NODE_CATCH_UP_REQUIRED);
    assert_result(client_await(read_stale(&now, NODE_CATCH_UP_BEST_EFFORT)), ABSENT);
    assert_result(read_stale(&now, NODE_CATCH_UP_BEST_EFFORT), ABSENT);
    assert_problem(client_await(required), PROBLEM_TIMEOUT, false);
    cluster_destroy(now.cluster);
}
END_TEST

static void on_opened(void *context, raft_index next) {
    *(raft_index *)context = next;
}

START_TEST(a_watch_from_now_begins_after_an_acknowledged_write) {
    struct setting now;
    begin(&now, ENDLESS_MS);
    struct node *node = put_at_follower(&now);
    cluster_set_around(now.cluster, now.cluster->lost, now.follower, true);
    raft_index next = 0;
    uint64_t ticket = node_watch(node, 0, &(struct node_watcher){.context = &next, .opened = on_opened});
    cluster_run(now.cluster, 2 * READS_MARK_MS);
    ck_assert_uint_eq(next, node->served.index + 1);
    node_cancel(node, ticket);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(a_clean_restart_keeps_an_acknowledged_write) {
    struct setting now;
    begin(&now, BRIEF_MS);
    struct node *node = put_at_follower(&now);
    node_shut_down(node);
    ck_assert(!node_may_end(node));
    for (int i = 0; i < NODE_SHUT_DOWN_GRACE_MS && !node_may_end(node); i++) {
        cluster_run(now.cluster, 1);
    }
    node_store_commit_index(node);
    cluster_settle(now.cluster);
    cluster_set_around(now.cluster, now.cluster->lost, now.follower, true);
    cluster_restart(now.cluster, now.follower);
    assert_result(read_stale(&now, NODE_CATCH_UP_BEST_EFFORT), FOUND);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(withdraw_succeeds_only_before_the_command_leaves_the_queue) {
    struct setting now;
    begin(&now, 0);
    size_t at = _i == 0 ? now.leader : now.follower;
    cluster_set_around(now.cluster, now.cluster->held, at, true);
    struct client *sent = cluster_propose(now.cluster, at, PUT("a", "1"));
    struct client *transfer = cluster_transfer(now.cluster, at, now.follower);
    cluster_settle(now.cluster);
    struct client *queued = cluster_propose(now.cluster, at, PUT("b", "1"));
    struct node *node = cluster_node(now.cluster, at);
    ck_assert(node_withdraw(node, queued->ticket));
    ck_assert(!node_withdraw(node, sent->ticket));
    ck_assert(!node_withdraw(node, transfer->ticket));
    queued->cancelled = sent->cancelled = transfer->cancelled = true;
    cluster_destroy(now.cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_follower_that_has_the_entry_applies_it_without_a_heartbeat);
    tcase_add_test(tcase, stale_reads_wait_for_an_acknowledged_write);
    tcase_add_test(tcase, an_isolated_node_fails_required_reads_and_delays_others_once);
    tcase_add_test(tcase, a_watch_from_now_begins_after_an_acknowledged_write);
    tcase_add_test(tcase, a_clean_restart_keeps_an_acknowledged_write);
    tcase_add_loop_test(tcase, withdraw_succeeds_only_before_the_command_leaves_the_queue, 0, 2);
}

CHECK_MAIN(add_tests)
