/* Cluster time: a lease expires when it is due, but never early, twice, or while its holder cannot renew it. */
#include "tests/unit/server/cluster.h"
#include "tests/unit/server/leases.h"
#include "tests/support/check_main.h"

#include <unistd.h>

enum { TTL_MS = 10000, LATE_MS = 200 };

#define HOLD(lease)  "{\"op\":\"hold\",\"lease\":" #lease ",\"ttl_ms\":10000}"
#define RENEW(lease) "{\"op\":\"renew\",\"lease\":" #lease ",\"ttl_ms\":10000}"
#define TIME_TEXT    "{\"time\":true}"

/* Returns a cluster of `count` nodes at the newest feature level, and sets its leader. */
static struct cluster *time_cluster(size_t count, uint64_t seed, size_t *out_leader) {
    struct cluster *cluster = cluster_create(count, seed);
    for (size_t i = 0; i < count; i++) {
        cluster->members[i].options.machine = machine_leases();
    }
    *out_leader = cluster_form(cluster);
    return cluster;
}

static const struct leases *leases_at(struct cluster *cluster, size_t at) {
    return node_machine_state(cluster_node(cluster, at));
}

static bool is_held(struct cluster *cluster, size_t at, size_t lease) {
    return leases_at(cluster, at)->stored.list[lease].token != 0;
}

static void hold(struct cluster *cluster, size_t at, const char *command) {
    ck_assert_ptr_nonnull(strstr(client_await(cluster_propose(cluster, at, command))->lines[0].text, "\"held\":true"));
}

static void assert_renewed(struct client *renewal) {
    assert_problem(renewal, PROBLEM_NONE, false);
    ck_assert_ptr_nonnull(strstr(renewal->lines[0].text, "\"found\":true"));
}

static void renew(struct cluster *cluster, size_t at, const char *command) {
    assert_renewed(client_await(cluster_propose(cluster, at, command)));
}

static size_t count_time_entries(struct cluster *cluster, size_t at) {
    struct client *log = client_await(cluster_read_log(cluster, at, 0, NODE_LOG_LIMIT_MAX));
    size_t count = 0;
    for (size_t i = 0; i < log->count; i++) {
        count += strcmp(log->lines[i].text, TIME_TEXT) == 0 ? 1 : 0;
    }
    return count;
}

START_TEST(unrenewed_lease_expires_on_every_node_on_time) {
    size_t leader;
    struct cluster *cluster = time_cluster(3, 1, &leader);
    hold(cluster, leader, HOLD(0));
    cluster_run(cluster, TTL_MS - 1);
    ck_assert(is_held(cluster, leader, 0));
    cluster_run(cluster, LATE_MS);
    cluster_run(cluster, 2 * HEARTBEAT_MS); /* Until all have applied the same. */
    const struct applier *first = &cluster_node(cluster, 0)->applier;
    for (size_t i = 0; i < 3; i++) {
        ck_assert(!is_held(cluster, i, 0));
        ck_assert_uint_eq(cluster_node(cluster, i)->applier.applied.index, first->applied.index);
        ck_assert_uint_eq(cluster_node(cluster, i)->applier.hash.chain, first->hash.chain);
    }
    size_t entries = count_time_entries(cluster, leader);
    cluster_run(cluster, 60000);
    ck_assert_uint_eq(count_time_entries(cluster, leader), entries); /* Nothing can expire, so the log does not grow. */
    cluster_destroy(cluster);
}
END_TEST

START_TEST(renewal_at_the_last_moment_keeps_the_lease) {
    size_t leader;
    struct cluster *cluster = time_cluster(3, 2, &leader);
    hold(cluster, leader, HOLD(0));
    for (unsigned i = 0; i < 5; i++) {
        cluster_run(cluster, TTL_MS - 1);
        renew(cluster, leader, RENEW(0));
    }
    cluster_run(cluster, TTL_MS - 1);
    cluster->now_ms += 1;
    struct client *last = cluster_propose(cluster, leader, RENEW(0)); /* In the turn in which the lease is due. */
    assert_renewed(client_await(last));
    cluster_run(cluster, TTL_MS - LATE_MS);
    ck_assert(is_held(cluster, leader, 0));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(renewal_logged_before_the_expiry_wins_even_if_applied_late) {
    size_t leader;
    struct cluster *cluster = time_cluster(3, 3, &leader);
    hold(cluster, leader, HOLD(0));
    cluster_run(cluster, TTL_MS - 50);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].hold_writes = true;
    }
    struct client *renewal = cluster_propose(cluster, leader, RENEW(0));
    cluster_run(cluster, 500); /* The lease is due according to the applied state. */
    ck_assert_uint_eq(renewal->answers, 0);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].hold_writes = false;
    }
    assert_renewed(client_await(renewal));
    cluster_run(cluster, LATE_MS);
    ck_assert(is_held(cluster, leader, 0));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(leases_expire_in_batches_one_entry_at_a_time) {
    size_t leader;
    struct cluster *cluster = time_cluster(3, 4, &leader);
    hold(cluster, leader, HOLD(0));
    for (unsigned i = 0; i < 2; i++) { /* The time is logged periodically. */
        cluster_run(cluster, CLUSTER_TIME_LOG_MS - 500);
        renew(cluster, leader, RENEW(0));
    }
    size_t before = count_time_entries(cluster, leader);
    client_await(
        cluster_propose(cluster, leader, RENEW(0) "\n" HOLD(1) "\n" HOLD(2) "\n" HOLD(3) "\n" HOLD(4) "\n" HOLD(5)));
    cluster_run(cluster, CLUSTER_TIME_LOG_MS + LATE_MS);
    ck_assert_uint_eq(count_time_entries(cluster, leader), before + 1);
    renew(cluster, leader, RENEW(0));
    cluster_run(cluster, TTL_MS - CLUSTER_TIME_LOG_MS - 2 * LATE_MS);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].hold_writes = i != leader;
    }
    before = count_time_entries(cluster, leader);
    cluster_run(cluster, 3 * LATE_MS);
    ck_assert_uint_eq(count_time_entries(cluster, leader), before + 1); /* The entry cannot be committed. */
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].hold_writes = false;
    }
    cluster_run(cluster, LATE_MS);
    ck_assert_uint_eq(leases_at(cluster, leader)->stored.ended, 5);
    ck_assert_uint_eq(count_time_entries(cluster, leader), before + 3); /* Two, two and one. */
    ck_assert(is_held(cluster, leader, 0));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(nothing_expires_without_a_leader) {
    size_t leader;
    struct cluster *cluster = time_cluster(3, 5, &leader);
    hold(cluster, leader, HOLD(0));
    cluster_kill(cluster, cluster_other(cluster, leader));
    cluster_kill(cluster, leader);
    cluster_run(cluster, 10 * TTL_MS);
    cluster_start(cluster, leader);
    leader = cluster_await_leader(cluster);
    renew(cluster, leader, RENEW(0));
    cluster_run(cluster, TTL_MS + LATE_MS);
    ck_assert(!is_held(cluster, leader, 0));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(transfer_loses_no_idle_time) {
    size_t leader;
    struct cluster *cluster = time_cluster(3, 6, &leader);
    client_await(cluster_propose(cluster, leader, "{\"op\":\"hold\",\"lease\":0,\"ttl_ms\":60000}"));
    uint64_t begun_ms = cluster->now_ms;
    for (unsigned i = 0; i < 3; i++) {
        cluster_run(cluster, 14000);
        assert_problem(client_await(cluster_transfer(cluster, leader, cluster_other(cluster, leader))), PROBLEM_NONE,
                       false);
        leader = cluster_await_leader(cluster);
    }
    while (is_held(cluster, leader, 0)) {
        cluster_run(cluster, 10);
        ck_assert_uint_lt(cluster->now_ms, begun_ms + 60000 + LATE_MS);
    }
    ck_assert_uint_ge(cluster->now_ms, begun_ms + 60000);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(failure_of_the_leader_loses_little_idle_time) {
    size_t leader;
    struct cluster *cluster = time_cluster(3, 6, &leader);
    client_await(cluster_propose(cluster, leader, "{\"op\":\"hold\",\"lease\":0,\"ttl_ms\":60000}"));
    cluster_run(cluster, 44000);
    cluster_kill(cluster, leader);
    leader = cluster_await_leader(cluster);
    cluster_run(cluster, 16000 + CLUSTER_TIME_LOG_MS);
    ck_assert(!is_held(cluster, leader, 0));
    cluster_destroy(cluster);
}
END_TEST

static void set_disks_full(struct cluster *cluster, bool full) {
    const struct storage_room none = {.free_bytes = 0};
    const struct storage_room much = STORAGE_ROOM_UNKNOWN;
    for (size_t i = 0; i < cluster->count; i++) {
        node_room(cluster_node(cluster, i), full ? &none : &much);
    }
}

START_TEST(nothing_expires_while_a_full_disk_rejects_renewals) {
    size_t leader;
    struct cluster *cluster = time_cluster((size_t)_i, 7, &leader);
    hold(cluster, leader, HOLD(0));
    set_disks_full(cluster, true);
    cluster_run(cluster, 10 * TTL_MS);
    leader = cluster_await_leader(cluster);
    assert_problem(client_await(cluster_propose(cluster, leader, RENEW(0))), PROBLEM_STORAGE_FULL, false);
    ck_assert(is_held(cluster, leader, 0));
    set_disks_full(cluster, false);
    cluster_run(cluster, 2 * HEARTBEAT_MS); /* Until the leader has learned of it. */
    renew(cluster, leader, RENEW(0));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(nothing_expires_while_a_restored_cluster_admits_its_nodes) {
    size_t leader;
    struct cluster *cluster = time_cluster(1, 8, &leader);
    hold(cluster, leader, HOLD(0));
    cluster_kill(cluster, 0);
    cluster->members[0].options.cluster = cluster_list(2); /* The second node never starts. */
    cluster->members[0].options.founding = NODE_FOUNDING_RESTORED;
    cluster_start(cluster, 0);
    cluster_run(cluster, 10 * TTL_MS);
    ck_assert(is_held(cluster, 0, 0));
    assert_problem(client_await(cluster_propose(cluster, 0, RENEW(0))), PROBLEM_NOT_READY, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(resumed_leader_receives_renewals_before_it_expires_leases) {
    size_t leader;
    struct cluster *cluster = time_cluster(1, 9, &leader);
    hold(cluster, leader, HOLD(0));
    cluster_run(cluster, TTL_MS / 2);
    cluster->members[0].paused = true;
    cluster_run(cluster, 10 * TTL_MS);
    cluster->members[0].paused = false;
    cluster_run(cluster, ELECTION_MS);
    renew(cluster, leader, RENEW(0));
    cluster_run(cluster, TTL_MS + LATE_MS); /* Time also advances on a single node, without heartbeats. */
    ck_assert(!is_held(cluster, leader, 0));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(stop_right_after_a_standstill_expires_no_lease) {
    size_t leader;
    struct cluster *cluster = time_cluster(1, 1, &leader);
    struct node *node = cluster_node(cluster, leader);
    hold(cluster, leader, HOLD(0));
    cluster->members[leader].paused = true;
    cluster_run(cluster, 2 * (uint64_t)TTL_MS);
    cluster->members[leader].paused = false;
    node_tick(node, member_now_ms(&cluster->members[leader]));
    node_shut_down(node);
    cluster_settle(cluster);
    ck_assert(is_held(cluster, leader, 0));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(standstill_does_not_use_up_a_lease_that_is_not_applied_yet) {
    size_t leader;
    struct cluster *cluster = time_cluster(1, 1, &leader);
    struct member *member = &cluster->members[leader];
    member->hold_writes = true;
    cluster_propose(cluster, leader, HOLD(0));
    cluster_settle(cluster);
    member->paused = true;
    cluster_run(cluster, 2 * (uint64_t)TTL_MS);
    member->paused = member->hold_writes = false;
    cluster_run(cluster, LATE_MS);
    renew(cluster, leader, RENEW(0));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(stop_does_not_expire_the_lease_whose_renewal_it_rejects) {
    size_t leader;
    struct cluster *cluster = time_cluster(1, 1, &leader);
    struct node *node = cluster_node(cluster, leader);
    hold(cluster, leader, HOLD(0));
    cluster_run(cluster, TTL_MS - 1);
    struct client *renewal = cluster_propose(cluster, leader, RENEW(0));
    node_tick(node, ++cluster->now_ms);
    node_shut_down(node);
    assert_problem(client_await(renewal), PROBLEM_SHUTTING_DOWN, false);
    ck_assert(is_held(cluster, leader, 0));
    cluster_destroy(cluster);
}
END_TEST

/* The clock starts only in the leader's first turn. */
START_TEST(stop_right_after_an_election_logs_no_time) {
    size_t leader;
    struct cluster *cluster = time_cluster(3, 1, &leader);
    const size_t next = cluster_other(cluster, leader);
    struct node *node = cluster_node(cluster, next);
    hold(cluster, leader, HOLD(0));
    cluster_transfer(cluster, leader, next);
    for (size_t turn = 0; !node_is_leader(node); turn++) {
        ck_assert_uint_lt(turn, TURNS_MAX);
        struct member *member = &cluster->members[turn % cluster->count];
        member_run_disk(member);
        node_turn(member->node, cluster->now_ms);
        network_deliver(cluster);
    }
    const raft_index last = raft_last_index(node->core);
    node_shut_down(node);
    ck_assert_uint_eq(raft_last_index(node->core), last);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(snapshot_restores_cluster_time) {
    size_t leader;
    struct cluster *cluster = time_cluster(1, 10, &leader);
    hold(cluster, leader, HOLD(0));
    cluster_run(cluster, TTL_MS / 2);
    renew(cluster, leader, RENEW(0));
    uint64_t time_ms = leases_at(cluster, 0)->now_ms;
    ck_assert_uint_ge(time_ms, TTL_MS / 2);
    assert_problem(client_await(cluster_snapshot(cluster, leader)), PROBLEM_NONE, false);
    cluster_restart_after_power_loss(cluster, 0);
    ck_assert_uint_eq(leases_at(cluster, 0)->now_ms, time_ms);
    cluster_destroy(cluster);
}
END_TEST

static void expire_nothing(void *state, uint64_t index, struct machine_output result) {
    (void)state;
    (void)index;
    result.append(result.context, "null", 4);
}

static uint64_t always_due(const void *state) {
    (void)state;
    return 0;
}

/* Runs with a lease that is really due, and with a `due` function that is always overdue. */
START_TEST(stuck_expiry_logs_one_warning) {
    size_t leader;
    struct cluster *cluster = time_cluster(1, 11, &leader);
    struct machine idle = *machine_leases();
    idle.expire = expire_nothing;
    idle.due = _i == 0 ? idle.due : always_due;
    cluster_node(cluster, leader)->options.machine = &idle;
    FILE *log = tmpfile();
    cluster->members[leader].diagnostics.descriptor = fileno(log);
    cluster->members[leader].diagnostics.level = DIAGNOSTICS_INFO;
    cluster_node(cluster, leader)->io.diagnostics = &cluster->members[leader].diagnostics;
    hold(cluster, leader, HOLD(0));
    cluster_run(cluster, _i == 0 ? TTL_MS : 0);
    static const char words[] = " does not seem to remove what is due\n";
    char text[2048] = "";
    cluster_run(cluster, CLUSTER_TIME_STUCK_MS - LATE_MS);
    ck_assert_int_ge(pread(fileno(log), text, sizeof text - 1, 0), 0);
    ck_assert_msg(strstr(text, words) == NULL, "%s", text);
    cluster_run(cluster, 2 * LATE_MS);
    ck_assert_int_gt(pread(fileno(log), text, sizeof text - 1, 0), 0);
    const char *line = strstr(text, words);
    ck_assert_msg(line != NULL && strstr(line + 1, words) == NULL, "%s", text);
    fclose(log);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, unrenewed_lease_expires_on_every_node_on_time);
    tcase_add_test(tcase, renewal_at_the_last_moment_keeps_the_lease);
    tcase_add_test(tcase, renewal_logged_before_the_expiry_wins_even_if_applied_late);
    tcase_add_test(tcase, leases_expire_in_batches_one_entry_at_a_time);
    tcase_add_test(tcase, nothing_expires_without_a_leader);
    tcase_add_test(tcase, transfer_loses_no_idle_time);
    tcase_add_test(tcase, failure_of_the_leader_loses_little_idle_time);
    tcase_add_loop_test(tcase, nothing_expires_while_a_full_disk_rejects_renewals, 1, 4);
    tcase_add_test(tcase, nothing_expires_while_a_restored_cluster_admits_its_nodes);
    tcase_add_test(tcase, resumed_leader_receives_renewals_before_it_expires_leases);
    tcase_add_test(tcase, stop_right_after_a_standstill_expires_no_lease);
    tcase_add_test(tcase, standstill_does_not_use_up_a_lease_that_is_not_applied_yet);
    tcase_add_test(tcase, stop_does_not_expire_the_lease_whose_renewal_it_rejects);
    tcase_add_test(tcase, stop_right_after_an_election_logs_no_time);
    tcase_add_test(tcase, snapshot_restores_cluster_time);
    tcase_add_loop_test(tcase, stuck_expiry_logs_one_warning, 0, 2);
}

CHECK_MAIN(add_tests)
