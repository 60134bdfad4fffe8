#include "server/node/failovers.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"

static struct failover read_last(struct cluster *cluster, size_t at) {
    struct failover failover;
    uint64_t now_ms;
    (void)node_failover(cluster_node(cluster, at), &failover, &now_ms);
    return failover;
}

static void check_steps(const struct failover *failover, const enum failover_step_kind *kinds, size_t count) {
    ck_assert_uint_eq(failover->count, count);
    for (size_t i = 0; i < count; i++) {
        ck_assert_int_eq(failover->steps[i].kind, kinds[i]);
        ck_assert(i == 0 || failover->steps[i].at_ms >= failover->steps[i - 1].at_ms);
    }
}

START_TEST(each_node_records_how_a_dead_leader_was_replaced) {
    struct cluster *cluster = cluster_create(3, 7);
    size_t dead = cluster_form(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_kill(cluster, dead);
    size_t next = cluster_await_leader(cluster);
    size_t other = 3 - dead - next;
    cluster_run(cluster, 2 * ELECTION_MS);
    struct failover seen = read_last(cluster, next);
    ck_assert_uint_eq(seen.before, dead + 1);
    ck_assert_uint_eq(seen.leader, next + 1);
    ck_assert_uint_eq(seen.term, cluster_status(cluster, next).raft.hard_state.term);
    static const enum failover_step_kind winner[] = {FAILOVER_CONTACT, FAILOVER_ASKS, FAILOVER_VOTES, FAILOVER_LEADS,
                                                     FAILOVER_COMMITS};
    check_steps(&seen, winner, 5);
    ck_assert_uint_eq(seen.steps[0].node, dead + 1);
    ck_assert_uint_eq(seen.steps[2].node, next + 1);
    seen = read_last(cluster, other);
    ck_assert_uint_eq(seen.leader, next + 1);
    ck_assert_int_eq(seen.steps[0].kind, FAILOVER_CONTACT);
    ck_assert_int_eq(seen.steps[seen.count - 2].kind, FAILOVER_VOTES);
    ck_assert_int_eq(seen.steps[seen.count - 1].kind, FAILOVER_FOLLOWS);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_requested_change_of_leader_and_a_leader_that_is_found_again_are_no_failover) {
    struct cluster *cluster = cluster_create(3, 5);
    size_t leader = cluster_form(cluster);
    size_t other = cluster_other(cluster, leader);
    cluster_transfer(cluster, leader, other);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_await_leader(cluster), other);
    cluster_run(cluster, ELECTION_MS);
    cluster_set_around(cluster, cluster->lost, leader, true);
    cluster_run(cluster, 5 * ELECTION_MS);
    cluster_set_around(cluster, cluster->lost, leader, false);
    cluster_run(cluster, 2 * ELECTION_MS);
    for (size_t at = 0; at < 3; at++) {
        ck_assert_uint_eq(read_last(cluster, at).term, 0);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(many_elections_in_a_row_leave_the_first_steps_and_the_last) {
    struct cluster *cluster = cluster_create(5, 3);
    size_t dead = cluster_form(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_kill(cluster, dead);
    /* Votes are lost, so all nodes campaign repeatedly. */
    for (size_t at = 0; at < 5; at++) {
        cluster_set_around(cluster, cluster->lost, at, true);
    }
    cluster_run(cluster, 100 * ELECTION_MS);
    for (size_t at = 0; at < 5; at++) {
        cluster_set_around(cluster, cluster->lost, at, false);
    }
    size_t next = cluster_await_leader(cluster);
    struct failover seen = read_last(cluster, next);
    ck_assert_uint_le(seen.count, FAILOVER_STEPS_MAX);
    ck_assert_int_eq(seen.steps[0].kind, FAILOVER_CONTACT);
    ck_assert_uint_eq(seen.steps[0].node, dead + 1);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, each_node_records_how_a_dead_leader_was_replaced);
    tcase_add_test(tcase, a_requested_change_of_leader_and_a_leader_that_is_found_again_are_no_failover);
    tcase_add_test(tcase, many_elections_in_a_row_leave_the_first_steps_and_the_last);
}

CHECK_MAIN(add_tests)
