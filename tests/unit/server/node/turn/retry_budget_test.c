#include "server/node/turn/retry_budget.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/cluster_members.h"

enum { SETTLE_MS = 5000, SMALL_BYTES = 400 /* Holds one key. */ };

static void assert_budget(struct cluster *cluster, uint64_t bytes) {
    cluster_run(cluster, SETTLE_MS);
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].node != NULL) {
            ck_assert_uint_eq(sessions_budget(cluster_node(cluster, i)->applier.sessions), bytes);
        }
    }
}

static void resize_member(struct cluster *cluster, size_t at, uint64_t bytes) {
    cluster->members[at].options.limits.retry_bytes = bytes;
    cluster_restart(cluster, at);
}

START_TEST(smallest_member_decides_even_while_it_is_down) {
    struct cluster *cluster = cluster_create(3, 1);
    size_t leader = cluster_form(cluster);
    size_t small = cluster_other(cluster, leader);
    assert_budget(cluster, SESSIONS_BUDGET_MAX);
    client_await(cluster_snapshot(cluster, leader));
    raft_index last = cluster_status(cluster, leader).applied_index;
    resize_member(cluster, small, SMALL_BYTES);
    assert_budget(cluster, SMALL_BYTES);
    ck_assert_uint_eq(cluster_status(cluster, leader).applied_index, last + 1);
    ck_assert_uint_eq(cluster_status(cluster, leader).snapshot.id.index, last + 1);
    cluster_kill(cluster, small);
    cluster_restart(cluster, leader);
    leader = cluster_await_leader(cluster);
    assert_budget(cluster, SMALL_BYTES);
    client_await(members_by_id(cluster, leader, CHANGE_REMOVE, small));
    assert_budget(cluster, SESSIONS_BUDGET_MAX);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(budget_begins_with_the_upgrade) {
    struct cluster *cluster = cluster_create(1, 2);
    cluster_set_levels_unknown(cluster, 0, LEVEL_NEWEST - CLUSTER_LEVEL_BUDGET + 1);
    cluster_form(cluster);
    resize_member(cluster, 0, SMALL_BYTES);
    assert_budget(cluster, 0);
    cluster_upgrade(cluster);
    assert_budget(cluster, SMALL_BYTES);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(retention_recovers_in_an_idle_cluster) {
    struct cluster *cluster = cluster_create(3, 3);
    cluster->members[0].options.limits.retry_bytes = SMALL_BYTES;
    cluster_form(cluster);
    assert_budget(cluster, SMALL_BYTES);
    client_await(cluster_propose_once(cluster, 0, PUT("a", "1"), "first", 0, 0));
    ck_assert_uint_eq(cluster_status(cluster, 0).key_retention_ms, SESSIONS_EXPIRY_MS);
    client_await(cluster_propose_once(cluster, 0, PUT("a", "2"), "second", 0, 0));
    cluster_run(cluster, 10500);
    for (size_t i = 0; i < cluster->count; i++) {
        ck_assert_uint_eq(cluster_status(cluster, i).key_retention_ms / 1000, 10);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(large_table_shrinks_over_several_entries) {
    struct cluster *cluster = cluster_create(1, 4);
    struct node *node = cluster_node(cluster, cluster_form(cluster));
    assert_budget(cluster, SESSIONS_BUDGET_MAX);
    const struct raft_entry_id last = node->applier.applied;
    for (uint32_t i = 0; i < 60000; i++) {
        const struct sessions_origin origin = {.key = (const char *)&i, .key_size = sizeof i};
        sessions_end(node->applier.sessions, &origin, json_span_of("{}"), last, false, json_span_of("1"));
    }
    node->options.limits.retry_bytes = SMALL_BYTES;
    client_await(cluster_get(cluster, 0));
    assert_budget(cluster, SMALL_BYTES);
    ck_assert_uint_gt(node->applier.applied.index, last.index + 1);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, large_table_shrinks_over_several_entries);
    tcase_add_test(tcase, smallest_member_decides_even_while_it_is_down);
    tcase_add_test(tcase, budget_begins_with_the_upgrade);
    tcase_add_test(tcase, retention_recovers_in_an_idle_cluster);
}

CHECK_MAIN(add_tests)
