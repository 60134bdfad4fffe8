/* Requests that go into the log one piece after the other. */
#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

enum { LINES = 8, IN_A_PIECE = 2, VALUE = 100 * 1024 };

/* Of eight commands two fit into a piece. */
static struct client *propose_much(struct cluster *cluster, size_t at, uint32_t timeout_ms) {
    char *text = memory_alloc((size_t)LINES * (VALUE + 64));
    size_t size = 0;
    for (int i = 0; i < LINES; i++) {
        size += (size_t)sprintf(text + size, "{\"op\":\"put\",\"key\":\"k%d\",\"value\":\"%0*d\"}\n", i, VALUE, 0);
    }
    struct client *client = cluster_propose_with(cluster, at, text, timeout_ms, true);
    free(text);
    return client;
}

static void assert_all_done(const struct client *client) {
    ck_assert_uint_eq(client->count, LINES);
    for (size_t i = 0; i < LINES; i++) {
        assert_line(client, i, "{}");
        ck_assert(i == 0 || client->lines[i].id.index > client->lines[i - 1].id.index);
    }
}

START_TEST(who_comes_after_a_long_request_passes_what_is_not_in_the_log_yet) {
    struct cluster *cluster = cluster_create(3, 1);
    size_t leader = cluster_form(cluster);
    struct client *much = propose_much(cluster, leader, 60000);
    struct client *little = cluster_propose(cluster, leader, PUT("a", "1"));
    client_await(much);
    assert_all_done(much);
    assert_result(client_await(little), "{}");
    ck_assert_uint_eq(little->lines[0].id.index, much->lines[IN_A_PIECE - 1].id.index + 1);
    ck_assert_uint_eq(much->lines[IN_A_PIECE].id.index, little->lines[0].id.index + 1);
    const struct proposals *proposals = cluster_node(cluster, leader)->proposals;
    ck_assert_uint_eq(proposals->commands_ahead + proposals->bytes_ahead, 0);
    ck_assert_uint_eq(proposals->commands_waiting + proposals->bytes_waiting, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(when_time_is_over_only_the_piece_in_the_log_is_unknown) {
    struct cluster *cluster = cluster_create(3, 2);
    size_t leader = cluster_form(cluster);
    cluster_set_around(cluster, cluster->held, leader, true);
    struct client *much = propose_much(cluster, leader, 100);
    client_await(much);
    for (size_t i = 0; i < LINES; i++) {
        ck_assert_int_eq(much->lines[i].problem.code, PROBLEM_TIMEOUT);
        ck_assert(much->lines[i].problem.outcome_unknown == (i < IN_A_PIECE));
    }
    cluster_set_around(cluster, cluster->held, leader, false);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_eq(cluster_node(cluster, leader)->proposals->commands_waiting, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(behind_a_piece_that_was_lost_nothing_takes_effect) {
    struct cluster *cluster = cluster_create(5, 3);
    size_t old = cluster_form(cluster);
    cluster_set_around(cluster, cluster->refused, old, true);
    struct client *much = propose_much(cluster, old, 60000);
    while (cluster_leader(cluster) == old || cluster_leader(cluster) == CLUSTER_MAX) {
        cluster_run(cluster, 10);
    }
    cluster_set_around(cluster, cluster->refused, old, false);
    size_t leader = cluster_await_leader(cluster);
    ck_assert_uint_eq(much->answers, 0);
    client_await(cluster_propose(cluster, leader, PUT("a", "1") "\n" PUT("a", "2") "\n" PUT("a", "3")));
    client_await(much);
    for (size_t i = 0; i < LINES; i++) {
        ck_assert_int_eq(much->lines[i].problem.code, PROBLEM_LEADERSHIP_LOST);
        ck_assert(!much->lines[i].problem.outcome_unknown);
    }
    assert_result(client_await(cluster_query_with(cluster, leader, (struct query){.text = "{\"op\":\"count\"}"})),
                  "{\"count\":1}");
    cluster_destroy(cluster);
}
END_TEST

/* Proposed to the leader, or to a follower that passes it on. */
START_TEST(what_is_left_goes_to_the_next_leader) {
    struct cluster *cluster = cluster_create(3, 4);
    size_t leader = cluster_form(cluster);
    size_t next = cluster_other(cluster, leader);
    size_t third = 3 - leader - next;
    cluster->members[next].hold_writes = cluster->members[third].hold_writes = true;
    struct client *much = propose_much(cluster, _i == 0 ? leader : third, 60000);
    cluster_settle(cluster);
    struct client *transfer = cluster_transfer(cluster, leader, next);
    cluster_settle(cluster);
    cluster->members[next].hold_writes = cluster->members[third].hold_writes = false;
    client_await(transfer);
    client_await(much);
    assert_all_done(much);
    ck_assert_uint_eq(cluster_leader(cluster), next);
    ck_assert_uint_eq(much->lines[IN_A_PIECE - 1].id.index, much->lines[0].id.index + IN_A_PIECE - 1);
    ck_assert_uint_gt(much->lines[IN_A_PIECE].id.term, much->lines[0].id.term);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    assert_machines_equal(cluster);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, who_comes_after_a_long_request_passes_what_is_not_in_the_log_yet);
    tcase_add_test(tcase, when_time_is_over_only_the_piece_in_the_log_is_unknown);
    tcase_add_test(tcase, behind_a_piece_that_was_lost_nothing_takes_effect);
    tcase_add_loop_test(tcase, what_is_left_goes_to_the_next_leader, 0, 2);
}

CHECK_MAIN(add_tests)
