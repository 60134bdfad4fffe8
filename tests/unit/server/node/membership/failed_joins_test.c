/* Nodes whose joins keep failing, beside other membership changes. */
#include "tests/unit/server/cluster_members.h"

#include "server/node/membership/failed_joins.h"
#include "server/node/membership/joining.h"
#include "tests/unit/server/cluster_installing.h"
#include "tests/support/check_main.h"

enum { FOUNDERS = 3 };

enum fault {
    SMALL_DISK,        /* The node cannot store the snapshot. */
    UNREACHABLE,       /* The leader has never reached the node. */
    UNREACHABLE_LATER, /* The node has begun to catch up first. */
    FAULT_COUNT
};

/* Drops the founders' requests to the other nodes. */
static void set_firewall(struct cluster *cluster, bool is_on) {
    for (size_t from = 0; from < FOUNDERS; from++) {
        for (size_t to = FOUNDERS; to < cluster->count; to++) {
            cluster->blocked[from][to] = is_on;
        }
    }
}

/* Starts the founders, and `joiners` nodes with that fault. Returns after each of them has failed. */
static struct cluster *start_cluster(size_t joiners, enum fault fault) {
    struct cluster *cluster = cluster_create(FOUNDERS + joiners, 21);
    for (size_t i = 0; i < cluster->count; i++) {
        struct node_options *options = &cluster->members[i].options;
        options->cluster = i < FOUNDERS ? cluster_list(FOUNDERS) : (struct members){0};
        options->snapshot_entries = 20;
        options->election_timeout_ms = 2 * HEARTBEAT_MS;
        if (i < FOUNDERS) {
            cluster_start(cluster, i);
        }
    }
    const size_t leader = cluster_await_leader(cluster);
    installing_put(cluster, leader, INSTALLING_KEYS);
    set_firewall(cluster, fault == UNREACHABLE);
    for (size_t i = FOUNDERS; i < cluster->count; i++) {
        cluster->members[i].options.join_url = cluster->members[leader].url;
        installing_set_small_disk(cluster, i, true);
        cluster_start(cluster, i);
    }
    cluster_run(cluster, 4 * RAFT_CATCH_UP_SILENCE_MS);
    set_firewall(cluster, fault != SMALL_DISK);
    return cluster;
}

START_TEST(failing_joins_leave_time_for_a_replacement) {
    struct cluster *cluster = start_cluster(1 + (size_t)(_i / FAULT_COUNT), (enum fault)(_i % FAULT_COUNT));
    const size_t lost = (cluster_leader(cluster) + 1) % FOUNDERS;
    for (int round = 0; round < 4; round++) { /* A single request may fall between two joins by chance. */
        cluster_kill(cluster, lost);
        cluster_blank_disk(cluster, lost);
        cluster->members[lost].options.replace = true;
        cluster_start(cluster, lost);
        cluster_run(cluster, 2 * RAFT_CATCH_UP_SILENCE_MS);
        ck_assert_int_eq(cluster_status(cluster, lost).role, NODE_FOLLOWER);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(repaired_node_joins_beside_one_that_keeps_failing) {
    struct cluster *cluster = start_cluster(2, (enum fault)_i);
    set_firewall(cluster, false);
    installing_set_small_disk(cluster, FOUNDERS + 1, false);
    const size_t leader = cluster_leader(cluster);
    members_await(cluster, leader, "1,2,3,5");
    const struct failed_joins *joins = &cluster_node(cluster, leader)->member_change_leader->failed_joins;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        ck_assert_str_ne(joins->list[i].url, cluster->members[FOUNDERS + 1].url);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(only_repeated_own_joins_at_the_same_url_pause) {
    static const enum change_kind kinds[] = {CHANGE_ADD, CHANGE_REPLACE, CHANGE_CLAIM};
    struct change change = {
        .kind = kinds[_i], .own = true, .members = {.count = 1, .list = {{.id = 4, .url = "http://a:1"}}}};
    struct failed_joins joins = {0};
    struct problem failure;
    struct problem problem;
    ck_assert_int_gt(FAILED_JOINS_PAUSE_MS, JOINING_PAUSE_MAX_MS);
    problem_set(&failure, PROBLEM_CATCH_UP_FAILED, false, "no progress");
    failed_joins_record(&joins, &change, &failure, 0);
    ck_assert(failed_joins_check(&joins, &change, 0, &problem));

    failed_joins_record(&joins, &change, &failure, 0);
    ck_assert(!failed_joins_check(&joins, &change, 9999, &problem));
    ck_assert_str_eq(problem.detail, "paused after a failed attempt: no progress");
    ck_assert(failed_joins_check(&joins, &change, 10000, &problem));

    change.own = false;
    ck_assert(failed_joins_check(&joins, &change, 0, &problem));
    change.own = true;
    snprintf(change.members.list[0].url, MEMBERS_URL_SIZE, "http://b:1");
    ck_assert(failed_joins_check(&joins, &change, 0, &problem));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, failing_joins_leave_time_for_a_replacement, 0, 2 * FAULT_COUNT);
    tcase_add_loop_test(tcase, repaired_node_joins_beside_one_that_keeps_failing, 0, FAULT_COUNT);
    tcase_add_loop_test(tcase, only_repeated_own_joins_at_the_same_url_pause, 0, 3);
}

CHECK_MAIN(add_tests)
