/* Nodes compare their states between two multiples of STATE_HASH_INTERVAL, while no command arrives. */
#include "tests/unit/server/cluster_members.h"
#include "tests/unit/server/cluster_diverging.h"
#include "tests/support/check_main.h"

/* Gives one node another result. Returns the index of the command. */
static raft_index diverge(struct cluster *cluster, size_t wrong) {
    diverging_spoil(cluster, wrong, PUT("n", "8"));
    const raft_index index = diverging_put(cluster, cluster_leader(cluster), 1);
    ck_assert_uint_ne(index % STATE_HASH_INTERVAL, 0);
    return index;
}

static bool has_alarm(struct cluster *cluster) {
    return cluster_status(cluster, cluster_leader(cluster)).divergence_alarm;
}

static bool has_no_alarm(struct cluster *cluster) {
    return !has_alarm(cluster);
}

START_TEST(idle_leader_or_follower_is_repaired) {
    struct cluster *cluster = cluster_create(3, 1);
    const size_t wrong = (cluster_form(cluster) + (size_t)_i) % 3;
    const raft_index index = diverge(cluster, wrong);
    ck_assert(cluster_run_until(cluster, diverging_one, ELECTION_MS));
    ck_assert_uint_eq(cluster_status(cluster, wrong).diverged_since, index);
    ck_assert_uint_eq(cluster_status(cluster, wrong).repairs, 0);
    ck_assert(cluster_run_until(cluster, diverging_all_well, 2 * ELECTION_MS));
    cluster_run(cluster, 10 * ELECTION_MS);
    for (size_t i = 0; i < 3; i++) {
        const struct node_status status = cluster_status(cluster, i);
        ck_assert_uint_eq(status.repairs, i == wrong ? 1 : 0);
        ck_assert_uint_eq(status.repaired_since, i == wrong ? index : 0);
        ck_assert_uint_eq(status.state_hash.index, 0);
        ck_assert(!status.divergence_alarm);
        ck_assert_uint_eq(cluster_node(cluster, i)->applier.hash.chain, cluster_node(cluster, 0)->applier.hash.chain);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(older_hash_does_not_end_divergence_under_new_leader) {
    struct cluster *cluster;
    size_t leader = diverging_begin(&cluster, 3, 2);
    const size_t wrong = cluster_other(cluster, leader);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].hold_jobs = true;
    }
    const raft_index index = diverge(cluster, wrong);
    ck_assert(cluster_run_until(cluster, diverging_one, ELECTION_MS));
    for (unsigned i = 0; i < 6; i++) {
        const size_t next = 3 - leader - wrong;
        assert_problem(client_await(cluster_transfer(cluster, leader, next)), PROBLEM_NONE, false);
        leader = next;
        cluster_run(cluster, (4 * HEARTBEAT_MS) + (20 * i));
        ck_assert_uint_eq(cluster_status(cluster, wrong).diverged_since, index);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(older_hash_does_not_end_divergence_of_leader) {
    struct cluster *cluster;
    const size_t leader = diverging_begin(&cluster, 3, 3);
    struct node *node = cluster_node(cluster, leader);
    const raft_index index = diverge(cluster, leader);
    ck_assert_int_eq(state_votes_find(&node->state_repair->judged, leader + 1)->verdict, STATE_VOTES_AGREES);
    cluster_spoil_trust(node, index);
    node_turn(node, cluster->now_ms);
    ck_assert_uint_eq(cluster_status(cluster, leader).diverged_since, index);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(dispute_ends_after_restart_or_removal) {
    struct cluster *cluster;
    const size_t leader = diverging_begin(&cluster, 2, 4);
    const size_t wrong = cluster_other(cluster, leader);
    diverge(cluster, wrong);
    ck_assert(cluster_run_until(cluster, has_alarm, 2 * ELECTION_MS));
    if (_i == 0) {
        cluster_restart(cluster, wrong);
    } else {
        assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, wrong)), PROBLEM_NONE, false);
    }
    ck_assert(cluster_run_until(cluster, has_no_alarm, ELECTION_MS));
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, idle_leader_or_follower_is_repaired, 0, 3);
    tcase_add_test(tcase, older_hash_does_not_end_divergence_under_new_leader);
    tcase_add_test(tcase, older_hash_does_not_end_divergence_of_leader);
    tcase_add_loop_test(tcase, dispute_ends_after_restart_or_removal, 0, 2);
}

CHECK_MAIN(add_tests)
