/* Probing other nodes through the peer table. */
#include "server/node/links/peer_table.h"
#include "tests/unit/server/cluster_forming.h"
#include "tests/support/check_main.h"

enum { EVERY_MS = 200 };

static struct cluster *cluster;
static struct node *node;
static const char *url;

static void begin(void) {
    cluster = cluster_create(3, 1);
    cluster_form(cluster);
    node = cluster_node(cluster, 0);
    url = cluster->members[1].url;
}

START_TEST(probe_fills_a_row_that_is_dropped_when_unused) {
    begin();
    ck_assert_ptr_null(peer_table_find(node, url));
    ck_assert_uint_eq(peer_table_probe(node, url, 0, EVERY_MS)->ended_number, 0);
    cluster_settle(cluster);
    const struct peer *peer = peer_table_probe(node, url, 0, EVERY_MS);
    ck_assert_uint_eq(peer->response_number, peer->probe_number);
    ck_assert_uint_eq(peer->id, 2);
    ck_assert_int_eq(peer->response.state, MESSAGE_FORMED);
    ck_assert_str_eq(peer->response.machine, "hashmap");
    cluster_run(cluster, 2 * ELECTION_MS);
    ck_assert_ptr_null(peer_table_find(node, url));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(failed_probe_keeps_the_previous_response) {
    begin();
    peer_table_probe(node, url, 0, EVERY_MS);
    cluster_settle(cluster);
    cluster_kill(cluster, 1);
    uint64_t since = node_new_number(node);
    const struct peer *peer = peer_table_probe(node, url, since, EVERY_MS);
    ck_assert_uint_gt(peer->probe_number, since); /* Probed at once, although the last probe was just sent. */
    cluster_settle(cluster);
    peer = peer_table_probe(node, url, since, EVERY_MS);
    ck_assert_uint_gt(peer->ended_number, since);
    ck_assert_str_eq(peer->why, "connection refused");
    ck_assert_uint_lt(peer->response_number, since);
    ck_assert_uint_eq(peer->id, 2);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(probe_is_repeated_after_its_interval) {
    begin();
    peer_table_probe(node, url, 0, EVERY_MS);
    cluster_settle(cluster);
    uint64_t first = peer_table_probe(node, url, 0, EVERY_MS)->probe_number;
    for (int ms = 1; ms < EVERY_MS; ms++) {
        cluster_run(cluster, 1);
        ck_assert_uint_eq(peer_table_probe(node, url, 0, EVERY_MS)->probe_number, first);
    }
    cluster_run(cluster, 1);
    ck_assert_uint_gt(peer_table_probe(node, url, 0, EVERY_MS)->probe_number, first);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, probe_fills_a_row_that_is_dropped_when_unused);
    tcase_add_test(tcase, failed_probe_keeps_the_previous_response);
    tcase_add_test(tcase, probe_is_repeated_after_its_interval);
}

CHECK_MAIN(add_tests)
