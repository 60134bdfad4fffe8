#include "server/node/clients/level_raise.h"

#include "tests/unit/server/cluster_forming.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/unit/server/leases.h"
#include "tests/support/check_main.h"

enum { SOON_MS = 5000, LONG_MS = 60000 };

static bool has_level(const struct cluster *cluster, uint32_t level) {
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].node == NULL || cluster->members[i].node->applier.level != level) {
            return false;
        }
    }
    return true;
}

/* Asserts that all nodes reach `level` and then stay at it. */
static void assert_reaches(struct cluster *cluster, uint32_t level) {
    for (uint64_t end_ms = cluster->now_ms + SOON_MS; !has_level(cluster, level);) {
        ck_assert_msg(cluster->now_ms < end_ms, "not every node reaches level %" PRIu32, level);
        cluster_run(cluster, 1);
    }
    cluster_run(cluster, LONG_MS);
    ck_assert(has_level(cluster, level));
}

START_TEST(new_cluster_has_the_newest_level_before_its_first_noop) {
    struct cluster *cluster = cluster_create((size_t)_i, (uint64_t)_i);
    size_t leader = cluster_form(cluster);
    struct client *log = client_await(cluster_read_log(cluster, leader, 0, 10));
    ck_assert_str_eq(log->lines[1].text, "{\"level\":7}");
    ck_assert_int_eq(log->lines[2].type, RAFT_NOOP);
    assert_reaches(cluster, CLUSTER_LEVEL_NEWEST);
    ck_assert_ptr_null(cluster_status(cluster, leader).upgrade_adds);
    cluster_restart(cluster, leader); /* It has not applied its log yet, or knows no leader. */
    ck_assert_ptr_null(cluster_status(cluster, leader).upgrade_adds);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(founder_that_restarts_during_formation_keeps_the_level) {
    struct cluster *cluster = cluster_create(3, 10);
    cluster->members[2].hold_writes = true;
    cluster_start_all(cluster);
    cluster_run(cluster, 1000);
    for (size_t i = 0; i < 2; i++) {
        cluster_restart(cluster, i);
    }
    cluster->members[2].hold_writes = false;
    assert_reaches(cluster, CLUSTER_LEVEL_NEWEST);
    cluster_destroy(cluster);
}
END_TEST

/* The older version supports `unknown` fewer levels. Node 1 founds the cluster. */
START_TEST(older_founder_limits_the_level) {
    struct cluster *cluster = cluster_create(3, 20 + (uint64_t)_i);
    uint32_t unknown = 1 + (uint32_t)_i / 3;
    cluster->members[_i % 3].options.levels_unknown = unknown;
    cluster_form(cluster);
    assert_reaches(cluster, CLUSTER_LEVEL_NEWEST - unknown);
    cluster_set_levels_unknown(cluster, (size_t)_i % 3, 0);
    for (size_t i = 0; i < 3; i++) {
        cluster_restart(cluster, i);
    }
    assert_reaches(cluster, CLUSTER_LEVEL_NEWEST - unknown);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(unreachable_founder_and_leader_crash_only_delay_the_raise) {
    struct cluster *cluster = cluster_create(3, 30);
    cluster->members[2].options.levels_unknown = CLUSTER_LEVEL_NEWEST - 1;
    cluster_start_all(cluster);
    ck_assert(cluster_run_until(cluster, all_formed, SOON_MS));
    cluster_kill(cluster, 2);
    size_t leader = cluster_await_leader(cluster);
    cluster_run(cluster, LONG_MS);
    ck_assert_uint_eq(cluster->members[leader].node->applier.level, 0);
    cluster_restart(cluster, leader);
    cluster_start(cluster, 2);
    assert_reaches(cluster, 1);
    cluster_destroy(cluster);
}
END_TEST

/* The cluster was founded by an older version, so it does not count as new, even without any writes. */
START_TEST(cluster_founded_by_older_version_keeps_its_level_even_if_empty) {
    struct cluster *cluster = cluster_create(3, 40);
    cluster_form_old(cluster);
    cluster_run(cluster, SOON_MS);
    for (size_t i = 0; i < 3; i++) {
        cluster_restart(cluster, i);
    }
    assert_reaches(cluster, 0);
    ck_assert_ptr_nonnull(strstr(cluster_status(cluster, 0).upgrade_adds, "keys that expire"));
    cluster_destroy(cluster);
}
END_TEST

/* Returns a cluster as `raftd --restore` or `raftd recover` leaves it: it starts as one node with data of level 0, and
 * admits the nodes of its list. */
static struct cluster *founded_with(const struct machine *machine, enum node_founding founding) {
    struct cluster *cluster = cluster_create(3, 50);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].options.machine = machine;
    }
    const struct members all = cluster_list(3);
    cluster->members[0].options.cluster = cluster_list(1);
    cluster_set_levels_unknown(cluster, 0, CLUSTER_LEVEL_NEWEST);
    cluster_start(cluster, 0);
    cluster_await_leader(cluster);
    client_await(cluster_propose(cluster, 0, PUT("a", "1")));
    cluster_set_levels_unknown(cluster, 0, 0);
    cluster->members[0].options.cluster = all;
    cluster->members[0].options.founding = founding;
    cluster_restart(cluster, 0);
    cluster_start(cluster, 1);
    cluster_run(cluster, LONG_MS);
    assert_members(cluster, 0, "1,2");
    ck_assert_uint_eq(cluster->members[0].node->applier.level, 0); /* The version of node 3 is still unknown. */
    ck_assert_ptr_null(cluster_status(cluster, 0).upgrade_adds);
    return cluster;
}

static struct cluster_fate delay_every_message(void *context, size_t from, size_t to, enum message_kind kind,
                                               bool is_answer) {
    (void)context;
    (void)from;
    (void)to;
    (void)kind;
    (void)is_answer;
    return (struct cluster_fate){.delay_ms = 1};
}

START_TEST(restored_cluster_reaches_the_common_level_of_its_members) {
    struct cluster *cluster = founded_with(machine_hashmap(), NODE_FOUNDING_RESTORED);
    cluster->members[2].options.levels_unknown = (uint32_t)_i;
    cluster->fate = delay_every_message; /* Otherwise the level is raised in the instant in which node 3 is added. */
    cluster_start(cluster, 2);
    members_await(cluster, 0, "1,2,3");
    if (_i < CLUSTER_LEVEL_NEWEST) {
        ck_assert(node_is_taking_in(cluster_node(cluster, 0))); /* Its mark stays on disk until the level is raised. */
    }
    cluster_kill(cluster, 0);
    cluster_run(cluster, SOON_MS);
    cluster_start(cluster, 0);
    assert_reaches(cluster, CLUSTER_LEVEL_NEWEST - (uint32_t)_i);
    ck_assert(!node_is_taking_in(cluster_node(cluster, 0)));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_recovered_cluster_keeps_its_level) {
    struct cluster *cluster = founded_with(machine_hashmap(), NODE_FOUNDING_RECOVERED);
    cluster_start(cluster, 2);
    members_await(cluster, 0, "1,2,3");
    assert_reaches(cluster, 0);
    cluster_destroy(cluster);
}
END_TEST

static bool accepts_commands(struct cluster *cluster) {
    return !admission_blocks_commands(cluster_node(cluster, 0));
}

START_TEST(the_first_command_of_a_restored_cluster_has_a_stamp) {
    struct machine machine = *machine_leases();
    machine.stamp = leases_stamp;
    struct cluster *cluster = founded_with(&machine, NODE_FOUNDING_RESTORED);
    cluster->network_ms = 20;
    cluster_start(cluster, 2);
    ck_assert(cluster_run_until(cluster, accepts_commands, LONG_MS));
    ck_assert_uint_eq(cluster_level_newest(cluster_node(cluster, 0)), 0);
    raft_index index = client_await(cluster_propose(cluster, 0, PUT("b", "1")))->lines[0].id.index;
    ck_assert(entry_cache_range(&cluster_node(cluster, 0)->cache, index, 1)->key_size > 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_command_in_the_turn_of_the_raise_has_a_stamp) {
    struct machine machine = *machine_leases();
    machine.stamp = leases_stamp;
    struct cluster *cluster = cluster_create(1, 1);
    cluster->members[0].options.machine = &machine;
    cluster_form_old(cluster);
    struct client *raise = client_new(cluster, 0);
    raise->ticket = node_upgrade(cluster_node(cluster, 0), (struct node_wait){SOON_MS, true}, client_proposed, raise);
    node_turn(cluster_node(cluster, 0), cluster->now_ms); /* The request is now held for its level. */
    raft_index index = client_await(cluster_propose(cluster, 0, PUT("b", "1")))->lines[0].id.index;
    ck_assert(cluster_entry_is(entry_cache_range(&cluster_node(cluster, 0)->cache, index - 1, 1)));
    ck_assert(entry_cache_range(&cluster_node(cluster, 0)->cache, index, 1)->key_size > 0);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, new_cluster_has_the_newest_level_before_its_first_noop, 1, 4);
    tcase_add_test(tcase, founder_that_restarts_during_formation_keeps_the_level);
    tcase_add_loop_test(tcase, older_founder_limits_the_level, 0, 3 * CLUSTER_LEVEL_NEWEST);
    tcase_add_test(tcase, unreachable_founder_and_leader_crash_only_delay_the_raise);
    tcase_add_test(tcase, cluster_founded_by_older_version_keeps_its_level_even_if_empty);
    tcase_add_loop_test(tcase, restored_cluster_reaches_the_common_level_of_its_members, 0, CLUSTER_LEVEL_NEWEST + 1);
    tcase_add_test(tcase, a_recovered_cluster_keeps_its_level);
    tcase_add_test(tcase, the_first_command_of_a_restored_cluster_has_a_stamp);
    tcase_add_test(tcase, a_command_in_the_turn_of_the_raise_has_a_stamp);
}

CHECK_MAIN(add_tests)
