/* Requests that are appended to the log in chunks. */
#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

enum { LINES = 8, PER_CHUNK = 2, VALUE = 100 * 1024 };

/* Proposes eight commands, two of which fit in a chunk. */
static struct client *propose_large(struct cluster *cluster, size_t at, uint32_t timeout_ms) {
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

START_TEST(short_request_overtakes_the_later_chunks_of_a_long_one) {
    struct cluster *cluster = cluster_create(3, 1);
    size_t leader = cluster_form(cluster);
    struct client *large = propose_large(cluster, leader, 60000);
    struct client *small = cluster_propose(cluster, leader, PUT("a", "1"));
    client_await(large);
    assert_all_done(large);
    assert_result(client_await(small), "{}");
    ck_assert_uint_eq(small->lines[0].id.index, large->lines[PER_CHUNK - 1].id.index + 1);
    ck_assert_uint_eq(large->lines[PER_CHUNK].id.index, small->lines[0].id.index + 1);
    const struct proposals *proposals = cluster_node(cluster, leader)->proposals;
    ck_assert_uint_eq(proposals->commands_ahead + proposals->bytes_ahead, 0);
    ck_assert_uint_eq(proposals->commands_waiting + proposals->bytes_waiting, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(timeout_leaves_only_the_appended_chunk_unknown) {
    struct cluster *cluster = cluster_create(3, 2);
    size_t leader = cluster_form(cluster);
    cluster_set_around(cluster, cluster->held, leader, true);
    struct client *large = propose_large(cluster, leader, 100);
    client_await(large);
    for (size_t i = 0; i < LINES; i++) {
        ck_assert_int_eq(large->lines[i].problem.code, PROBLEM_TIMEOUT);
        ck_assert(large->lines[i].problem.outcome_unknown == (i < PER_CHUNK));
    }
    cluster_set_around(cluster, cluster->held, leader, false);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_eq(cluster_node(cluster, leader)->proposals->commands_waiting, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(nothing_takes_effect_after_a_lost_chunk) {
    struct cluster *cluster = cluster_create(5, 3);
    size_t old = cluster_form(cluster);
    cluster_set_around(cluster, cluster->refused, old, true);
    struct client *large = propose_large(cluster, old, 60000);
    while (cluster_leader(cluster) == old || cluster_leader(cluster) == CLUSTER_MAX) {
        cluster_run(cluster, 10);
    }
    cluster_set_around(cluster, cluster->refused, old, false);
    size_t leader = cluster_await_leader(cluster);
    ck_assert_uint_eq(large->answers, 0);
    client_await(cluster_propose(cluster, leader, PUT("a", "1") "\n" PUT("a", "2") "\n" PUT("a", "3")));
    client_await(large);
    for (size_t i = 0; i < LINES; i++) {
        ck_assert_int_eq(large->lines[i].problem.code, PROBLEM_LEADERSHIP_LOST);
        ck_assert(!large->lines[i].problem.outcome_unknown);
    }
    assert_result(client_await(cluster_query_with(cluster, leader, (struct query){.text = "{\"op\":\"count\"}"})),
                  "{\"count\":1}");
    cluster_destroy(cluster);
}
END_TEST

/* The request goes to the leader, or to a follower that forwards it. */
START_TEST(remaining_chunks_go_to_the_next_leader) {
    struct cluster *cluster = cluster_create(3, 4);
    size_t leader = cluster_form(cluster);
    size_t next = cluster_other(cluster, leader);
    size_t third = 3 - leader - next;
    cluster->members[next].hold_writes = cluster->members[third].hold_writes = true;
    struct client *large = propose_large(cluster, _i == 0 ? leader : third, 60000);
    cluster_settle(cluster);
    struct client *transfer = cluster_transfer(cluster, leader, next);
    cluster_settle(cluster);
    cluster->members[next].hold_writes = cluster->members[third].hold_writes = false;
    client_await(transfer);
    client_await(large);
    assert_all_done(large);
    ck_assert_uint_eq(cluster_leader(cluster), next);
    ck_assert_uint_eq(large->lines[PER_CHUNK - 1].id.index, large->lines[0].id.index + PER_CHUNK - 1);
    ck_assert_uint_gt(large->lines[PER_CHUNK].id.term, large->lines[0].id.term);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    assert_machines_equal(cluster);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, short_request_overtakes_the_later_chunks_of_a_long_one);
    tcase_add_test(tcase, timeout_leaves_only_the_appended_chunk_unknown);
    tcase_add_test(tcase, nothing_takes_effect_after_a_lost_chunk);
    tcase_add_loop_test(tcase, remaining_chunks_go_to_the_next_leader, 0, 2);
}

CHECK_MAIN(add_tests)
