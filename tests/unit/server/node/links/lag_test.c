/* Readiness of a node whose state falls behind. links_test.c has the followers that get no entries. */
#include "server/node/links/lag.h"
#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

enum { LAG_MS = 5000, LONG_MS = 25000 };

static struct cluster *cluster;
static size_t leader;
static size_t follower;
static char why[PROBLEM_DETAIL_SIZE];
static size_t slow_member;
static void (*during_call)(void); /* Runs in each call of the state machine on `slow_member`; may be NULL. */

static bool on_call(void *context, struct member *member) {
    (void)context;
    if (during_call == NULL || member->at != slow_member) {
        return false;
    }
    during_call();
    return true;
}

static void form_cluster(void) {
    during_call = NULL;
    cluster = cluster_create(3, 1);
    cluster->on_call = on_call;
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.batch_entries = 4; /* Otherwise each retry of the leader has all that is missing. */
    }
    leader = cluster_form(cluster);
    follower = cluster_other(cluster, leader);
    cluster_run(cluster, ELECTION_MS);
}

static bool is_ready(size_t at) {
    return node_ready(cluster_node(cluster, at), why, sizeof why);
}

/* Writes steadily. Returns how often the follower's readiness has changed. */
static int write_for(uint64_t duration_ms) {
    int changes = 0;
    for (uint64_t ms = 0; ms < duration_ms; ms += HEARTBEAT_MS) {
        const bool was_ready = is_ready(follower);
        cluster_propose(cluster, leader, PUT("a", "1"));
        cluster_run(cluster, HEARTBEAT_MS);
        changes += is_ready(follower) != was_ready ? 1 : 0;
    }
    return changes;
}

START_TEST(follower_with_a_hung_disk_has_an_outage) {
    form_cluster();
    cluster->members[follower].hold_writes = true;
    ck_assert_int_eq(write_for(LONG_MS), 1);
    ck_assert_ptr_nonnull(strstr(why, "its disk stalls"));
    ck_assert_ptr_nonnull(node_outage(cluster_node(cluster, follower)));
    cluster->members[follower].hold_writes = false;
    ck_assert_int_eq(write_for(LAG_MS + ELECTION_MS), 1);
    ck_assert_ptr_null(node_outage(cluster_node(cluster, follower)));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(repeated_stalls_change_readiness_at_most_once) {
    form_cluster();
    int changes = 0;
    for (int i = 0; i < 5; i++) {
        cluster->members[follower].hold_writes = true;
        changes += write_for(_i == 0 ? LAG_MS - ELECTION_MS : 2 * LAG_MS);
        cluster->members[follower].hold_writes = false;
        changes += write_for(ELECTION_MS / 2);
    }
    ck_assert_int_eq(changes, _i);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(follower_catches_up_after_a_partition_before_it_is_ready) {
    form_cluster();
    cluster_set_around(cluster, cluster->refused, follower, true);
    write_for(LONG_MS);
    const raft_index committed = raft_commit_index(cluster_node(cluster, leader)->core);
    cluster->bytes_per_ms = 10;
    cluster_set_around(cluster, cluster->refused, follower, false);
    for (int ms = 0; !is_ready(follower); ms++) {
        ck_assert_int_lt(ms, LAG_MS);
        cluster_run(cluster, 1);
    }
    ck_assert_uint_ge(cluster_node(cluster, follower)->applier.applied.index, committed);
    cluster_destroy(cluster);
}
END_TEST

static void run_long_command(void) {
    during_call = NULL;
    if (slow_member == leader) {
        ck_assert_int_eq(write_for(LONG_MS), 0);
    } else {
        cluster_run(cluster, LONG_MS); /* A leader that is in the same command appends nothing. */
    }
    ck_assert(is_ready(slow_member));
}

START_TEST(one_long_command_changes_nothing) {
    form_cluster();
    slow_member = _i == 0 ? leader : follower;
    during_call = run_long_command;
    ck_assert_int_eq(write_for(LAG_MS), 0);
    ck_assert(during_call == NULL && is_ready(slow_member));
    cluster_destroy(cluster);
}
END_TEST

/* Lets the disk of each follower finish one more write. */
static void allow_write(void) {
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].write_limit = i != leader ? cluster->members[i].writes_done + 1 : UINT64_MAX;
    }
}

static void commit_during_long_command(void) {
    const struct raft *core = cluster_node(cluster, leader)->core;
    during_call = NULL;
    for (int tick = 0; tick < 2 * LAG_TICKS; tick++) {
        const raft_index committed = raft_commit_index(core);
        allow_write();
        cluster_run(cluster, LAG_MS / LAG_TICKS);
        ck_assert_uint_gt(raft_commit_index(core), committed);
        ck_assert_msg(is_ready(leader), "%s", why);
    }
}

START_TEST(leader_stays_ready_if_earlier_entries_commit_during_a_long_command) {
    form_cluster();
    slow_member = leader;
    during_call = commit_during_long_command;
    allow_write();
    for (int i = 0; i < 900; i++) {
        cluster_propose(cluster, leader, PUT("a", "1"));
    }
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(during_call == NULL);
    cluster_destroy(cluster);
}
END_TEST

static void run_hung_command(void) {
    during_call = NULL;
    ck_assert_int_eq(write_for(LAG_MS + ELECTION_MS), 1);
    ck_assert_int_eq(write_for(LAG_MS), 0);
    ck_assert_ptr_nonnull(node_outage(cluster_node(cluster, follower)));
}

START_TEST(follower_that_hangs_alone_in_a_command_has_an_outage) {
    form_cluster();
    slow_member = follower;
    during_call = run_hung_command;
    write_for(2 * (uint64_t)LAG_MS);
    ck_assert(during_call == NULL && is_ready(follower));
    cluster_destroy(cluster);
}
END_TEST

static bool was_unready;

static void run_slow_command(void) {
    cluster_run(cluster, 2 * (uint64_t)HEARTBEAT_MS);
    was_unready |= !is_ready(slow_member);
}

START_TEST(backlog_makes_only_a_follower_unready) {
    form_cluster();
    slow_member = _i == 0 ? leader : follower;
    was_unready = false;
    for (int i = 0; i < LAG_MS / HEARTBEAT_MS; i++) {
        cluster_propose(cluster, leader, PUT("a", "1"));
    }
    during_call = run_slow_command;
    cluster_run(cluster, LONG_MS);
    during_call = NULL;
    ck_assert(was_unready == (slow_member == follower));
    ck_assert(is_ready(slow_member));
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, follower_with_a_hung_disk_has_an_outage);
    tcase_add_loop_test(tcase, repeated_stalls_change_readiness_at_most_once, 0, 2);
    tcase_add_test(tcase, follower_catches_up_after_a_partition_before_it_is_ready);
    tcase_add_loop_test(tcase, one_long_command_changes_nothing, 0, 2);
    tcase_add_test(tcase, follower_that_hangs_alone_in_a_command_has_an_outage);
    tcase_add_loop_test(tcase, backlog_makes_only_a_follower_unready, 0, 2);
    tcase_add_test(tcase, leader_stays_ready_if_earlier_entries_commit_during_a_long_command);
}

CHECK_MAIN(add_tests)
