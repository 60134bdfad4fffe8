/* Leadership and readiness while calls fail in one direction. */
#include "server/node/links/links.h"
#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

enum { KINDS = 4, KIND_NO_CONNECT = 3, PHASES = 4, TRANSFER_MS = 5000, LONG_MS = 30000 };

static struct cluster *cluster;
static size_t leader;
static raft_term term;
static char why[PROBLEM_DETAIL_SIZE];

static void form_cluster(size_t count) {
    cluster = cluster_create(count, 1);
    leader = cluster_form(cluster);
    cluster_run(cluster, ELECTION_MS);
    term = raft_current_term(cluster_node(cluster, leader)->core);
}

/* The tests number the nodes from the first leader, which is 0. */
static size_t get_member(size_t offset) {
    return (leader + offset) % cluster->count;
}

static void set_fault(int kind, size_t from, size_t to, bool is_on) {
    bool(*const kinds[KINDS])[CLUSTER_MAX] = {cluster->blocked, cluster->refused, cluster->misrouted, cluster->no_connect};
    kinds[kind][get_member(from)][get_member(to)] = is_on;
}

static bool is_ready(size_t offset) {
    return node_ready(cluster_node(cluster, get_member(offset)), why, sizeof why);
}

/* Checks that the test has seen so many elections, and that no other follows. */
static void end_with_elections(raft_term count) {
    cluster_run(cluster, LONG_MS);
    ck_assert_uint_eq(raft_current_term(cluster_node(cluster, cluster_leader(cluster))->core), term + count);
    cluster_destroy(cluster);
}

START_TEST(idle_leader_behind_a_firewall_transfers) {
    form_cluster(3);
    cluster_run(cluster, (uint64_t)(_i / KINDS) * ELECTION_MS / PHASES);
    set_fault(_i % KINDS, 1, 0, true);
    set_fault(_i % KINDS, 2, 0, true);
    cluster_run(cluster, TRANSFER_MS);
    ck_assert_uint_ne(cluster_leader(cluster), leader);
    ck_assert(is_ready(1) && is_ready(2));
    end_with_elections(1);
}
END_TEST

START_TEST(successor_is_the_voter_that_all_can_call) {
    form_cluster(5);
    set_fault(_i, 1, 0, true);
    set_fault(_i, 2, 4, true);
    cluster_run(cluster, TRANSFER_MS);
    ck_assert_uint_eq(cluster_leader(cluster), get_member(3));
    end_with_elections(1);
}
END_TEST

START_TEST(voter_that_the_leader_cannot_call_counts_for_the_successor) {
    form_cluster(3);
    set_fault(0, 1, 0, true);
    set_fault(0, 0, 2, true);
    cluster_run(cluster, TRANSFER_MS);
    ck_assert(is_ready(1) && is_ready(2));
    end_with_elections(1);
}
END_TEST

START_TEST(follower_that_gets_only_heartbeats_is_not_ready) {
    form_cluster(3);
    set_fault(0, 0, 1, true);
    client_await(cluster_propose(cluster, leader, "{\"op\":\"put\",\"key\":\"a\",\"value\":1}"));
    set_fault(0, 0, 1, false);
    set_fault(KIND_NO_CONNECT, 0, 1, true);
    cluster->idle[leader][get_member(1)] = 1;
    cluster_run(cluster, 7 * (uint64_t)ELECTION_MS);
    ck_assert(!is_ready(1));
    ck_assert_ptr_nonnull(strstr(why, "catching up"));
    set_fault(KIND_NO_CONNECT, 0, 1, false);
    cluster_run(cluster, 8 * (uint64_t)ELECTION_MS);
    ck_assert(is_ready(1));
    end_with_elections(0);
}
END_TEST

START_TEST(leadership_stays_if_no_voter_is_better_placed) {
    form_cluster(2 + (size_t)_i);
    for (size_t i = 0; i < cluster->count; i++) {
        set_fault(0, i + 1, i, cluster->count > 2 || i == 0);
    }
    end_with_elections(0);
}
END_TEST

START_TEST(follower_that_cannot_call_has_an_outage) {
    form_cluster(3);
    set_fault(_i, 1, 0, true);
    set_fault(0, 1, 2, true);
    cluster_run(cluster, 4 * (uint64_t)ELECTION_MS);
    ck_assert(!is_ready(1));
    ck_assert_ptr_nonnull(strstr(why, cluster->members[leader].url));
    cluster_run(cluster, NODE_OUTAGE_MS);
    ck_assert_ptr_nonnull(node_outage(cluster_node(cluster, get_member(1))));
    cluster_restart(cluster, get_member(1));
    for (int i = 0; i < 50; i++) {
        cluster_run(cluster, HEARTBEAT_MS);
        ck_assert(!is_ready(1));
    }
    set_fault(_i, 1, 0, false);
    cluster_run(cluster, ELECTION_MS);
    ck_assert(is_ready(1));
    end_with_elections(0);
}
END_TEST

START_TEST(open_connections_keep_followers_ready) {
    form_cluster(3);
    memset(cluster->no_connect, true, sizeof cluster->no_connect);
    cluster_run(cluster, LONG_MS);
    ck_assert(is_ready(1) && is_ready(2));
    end_with_elections(0);
}
END_TEST

static struct cluster_fate delay_probes(void *context, size_t from, size_t to, enum message_kind kind, bool is_response) {
    (void)context, (void)to;
    return (struct cluster_fate){.delay_ms = kind == MESSAGE_PROBE && is_response && from == leader ? 2 * ELECTION_MS : 0};
}

START_TEST(slow_responses_change_nothing) {
    form_cluster(3);
    cluster->fate = delay_probes;
    for (int i = 0; i < LONG_MS / HEARTBEAT_MS; i++) {
        cluster_run(cluster, HEARTBEAT_MS);
        ck_assert(is_ready(1) && is_ready(2));
    }
    end_with_elections(0);
}
END_TEST

START_TEST(short_faults_change_nothing) {
    form_cluster(3);
    for (int i = 0; i < 20; i++) {
        set_fault(_i, 1, 0, i % 2 == 0);
        set_fault(_i, 2, 0, i % 2 == 0);
        cluster_run(cluster, 1700);
        ck_assert(is_ready(1) && is_ready(2));
    }
    end_with_elections(0);
}
END_TEST

START_TEST(voter_with_a_full_disk_is_no_successor) {
    form_cluster(3);
    node_room(cluster_node(cluster, get_member(2)), &(struct storage_room){.for_entries = UINT64_MAX});
    set_fault(0, 1, 0, true);
    end_with_elections(0);
}
END_TEST

START_TEST(follower_that_rarely_gets_entries_stays_unready) {
    form_cluster(3);
    for (int i = 0; i < 6; i++) {
        set_fault(0, 0, 1, true);
        client_await(cluster_propose(cluster, leader, PUT("a", "1")));
        set_fault(0, 0, 1, false);
        set_fault(KIND_NO_CONNECT, 0, 1, true);
        cluster->idle[leader][get_member(1)] = 1;
        cluster_run(cluster, (i == 0 ? 6 : 4) * (uint64_t)ELECTION_MS);
        set_fault(KIND_NO_CONNECT, 0, 1, false);
        while (raft_commit_index(cluster_node(cluster, get_member(1))->core) <
               raft_commit_index(cluster_node(cluster, leader)->core)) {
            cluster_run(cluster, HEARTBEAT_MS);
        }
        ck_assert(!is_ready(1));
    }
    cluster_run(cluster, 6 * (uint64_t)ELECTION_MS);
    ck_assert(is_ready(1));
    end_with_elections(0);
}
END_TEST

static void close_connections_of_leader(void) {
    for (size_t i = 1; i < cluster->count; i++) {
        node_peer_disconnected(cluster_node(cluster, get_member(i)), leader + 1);
    }
}

/* All connections of a leader expire together, and the heartbeats then wait for new handshakes. */
START_TEST(expired_connections_start_no_election) {
    form_cluster(3);
    set_fault(0, 0, 1, true);
    set_fault(0, 0, 2, true);
    close_connections_of_leader();
    cluster_run(cluster, ELECTION_MS / 2);
    ck_assert_uint_eq(node_leader(cluster_node(cluster, get_member(1))), leader + 1);
    ck_assert_uint_eq(node_leader(cluster_node(cluster, get_member(2))), leader + 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(closed_connection_and_failed_check_start_an_early_election) {
    form_cluster(3);
    for (size_t i = 1; i < cluster->count; i++) {
        set_fault(0, 0, i, true);
        set_fault(_i, i, 0, true);
    }
    close_connections_of_leader();
    cluster_run(cluster, ELECTION_MS / 2);
    ck_assert_uint_gt(raft_current_term(cluster_node(cluster, get_member(1))->core), term);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, expired_connections_start_no_election);
    tcase_add_loop_test(tcase, closed_connection_and_failed_check_start_an_early_election, 0, KINDS);
    tcase_add_test(tcase, follower_that_rarely_gets_entries_stays_unready);
    tcase_add_test(tcase, voter_that_the_leader_cannot_call_counts_for_the_successor);
    tcase_add_test(tcase, follower_that_gets_only_heartbeats_is_not_ready);
    tcase_add_loop_test(tcase, idle_leader_behind_a_firewall_transfers, 0, KINDS * PHASES);
    tcase_add_loop_test(tcase, successor_is_the_voter_that_all_can_call, 0, KINDS);
    tcase_add_loop_test(tcase, leadership_stays_if_no_voter_is_better_placed, 0, 4);
    tcase_add_loop_test(tcase, follower_that_cannot_call_has_an_outage, 0, KIND_NO_CONNECT);
    tcase_add_test(tcase, open_connections_keep_followers_ready);
    tcase_add_test(tcase, slow_responses_change_nothing);
    tcase_add_loop_test(tcase, short_faults_change_nothing, 0, KINDS);
    tcase_add_test(tcase, voter_with_a_full_disk_is_no_successor);
}

CHECK_MAIN(add_tests)
