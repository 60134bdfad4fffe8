/* The harness checks the invariants after every turn, and tests/simulation/mutants shows that each of them can fail. */
#include "server/node/turn/invariants.h"

#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

enum { FORWARD, PROPOSAL, READ, LOG_READ, SNAPSHOT, REQUEST_COUNT };

static const char *const leftovers[REQUEST_COUNT] = {"a forward", "a proposal", "a query", "a read of the log",
                                                     "an operator's request"};

static struct client *send_request(struct cluster *cluster, size_t at, int kind) {
    switch (kind) {
    case READ:
        return cluster_get(cluster, at);
    case LOG_READ:
        return cluster_read_log(cluster, at, 0, 1);
    case SNAPSHOT:
        return cluster_snapshot(cluster, at);
    default:
        return cluster_propose(cluster, at, PUT("a", "1"));
    }
}

START_TEST(cancelled_request_is_a_leftover_until_it_ends) {
    struct cluster *cluster = cluster_create(3, 1);
    const size_t leader = cluster_form(cluster);
    const size_t follower = cluster_other(cluster, leader);
    const struct node *node = cluster_node(cluster, follower);
    cluster_run(cluster, ELECTION_MS);
    ck_assert_ptr_null(node_find_leftover(node));
    cluster->members[follower].hold_jobs = _i == SNAPSHOT;
    cluster->held[follower][leader] = _i == FORWARD;
    struct client *client = send_request(cluster, follower, _i);
    if (_i == FORWARD || _i == SNAPSHOT) {
        cluster_settle(cluster);
    }
    client_cancel(client);
    ck_assert_pstr_eq(node_find_leftover(node), leftovers[_i]);
    cluster->members[follower].hold_jobs = cluster->held[follower][leader] = false;
    cluster_run(cluster, NODE_TIMEOUT_DEFAULT_MS);
    ck_assert_ptr_null(node_find_leftover(node));
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, cancelled_request_is_a_leftover_until_it_ends, 0, REQUEST_COUNT);
}

CHECK_MAIN(add_tests)
