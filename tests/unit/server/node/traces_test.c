#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_installing.h"
#include "tests/support/check_main.h"

#include "server/node/traces.h"

/* Each look at the clock takes a microsecond. Every node's begins elsewhere. */
static uint64_t ticking(void *context) {
    struct member *member = context;
    static uint64_t passed;
    return 1000000 * (member->at + 1) + ++passed;
}

/* Three with clocks, and a leader. */
static struct cluster *begin(uint64_t seed, size_t *out_leader) {
    struct cluster *cluster = cluster_create(3, seed);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].clock_us = ticking;
        cluster->members[i].options.snapshot_entries = 20;
    }
    *out_leader = cluster_form(cluster);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    return cluster;
}

static struct client *propose_traced(struct cluster *cluster, size_t at, const char *command) {
    struct client *client = cluster_propose(cluster, at, command);
    node_trace(cluster_node(cluster, at), client->ticket);
    return client;
}

/* "asked appended sent/2 ...", in order of time. */
static const char *told(struct cluster *cluster, size_t at, raft_index index) {
    static char text[1024];
    struct trace trace;
    text[0] = '\0';
    if (!node_trace_read(cluster_node(cluster, at), index, &trace)) {
        return "nothing";
    }
    for (size_t i = 0; i < trace.count; i++) {
        const struct trace_step *step = &trace.steps[i];
        ck_assert(i == 0 || step[-1].at_us < step->at_us);
        size_t size = strlen(text);
        snprintf(text + size, sizeof text - size, "%s%s", i == 0 ? "" : " ", trace_step_name(step->kind));
        size = strlen(text);
        if (step->node != 0) {
            snprintf(text + size, sizeof text - size, "/%" PRIu64, step->node);
        }
    }
    return text;
}

/* Whether all these steps are told, in this order; others may stand between them. */
static void assert_order(struct cluster *cluster, size_t at, raft_index index, const char *steps) {
    const char *text = told(cluster, at, index);
    const char *from = text;
    char copy[512];
    char *rest = NULL;
    snprintf(copy, sizeof copy, "%s", steps);
    for (char *step = strtok_r(copy, " ", &rest); step != NULL; step = strtok_r(NULL, " ", &rest)) {
        from = strstr(from, step);
        ck_assert_msg(from != NULL, "node %zu: no %s in its place in: %s", at + 1, step, text);
        from += strlen(step);
    }
}

START_TEST(all_nodes_note_the_way_of_a_write_that_asks_for_it) {
    size_t leader;
    struct cluster *cluster = begin(1, &leader);
    size_t other = cluster_other(cluster, leader);
    raft_index index = client_await(propose_traced(cluster, leader, PUT("a", "1")))->lines[0].id.index;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    char steps[256];
    snprintf(steps, sizeof steps, "asked appended sent/ writing stored committed applied answered");
    assert_order(cluster, leader, index, steps);
    snprintf(steps, sizeof steps, "sent/%zu confirmed/%zu", other + 1, other + 1);
    assert_order(cluster, leader, index, steps);
    for (size_t at = 0; at < 3; at++) {
        if (at != leader) {
            snprintf(steps, sizeof steps, "received/%zu writing stored committed applied", leader + 1);
            ck_assert_str_eq(told(cluster, at, index), steps);
        }
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_write_that_is_passed_on_is_traced_from_the_client_to_the_leader_and_back) {
    size_t leader;
    struct cluster *cluster = begin(2, &leader);
    size_t other = cluster_other(cluster, leader);
    raft_index before = client_await(cluster_propose(cluster, other, PUT("a", "1")))->lines[0].id.index;
    struct client *beside = cluster_propose(cluster, other, PUT("b", "1"));
    struct client *client = propose_traced(cluster, other, PUT("c", "1"));
    raft_index index = client_await(client)->lines[0].id.index;
    client_await(beside);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    char steps[256];
    snprintf(steps, sizeof steps, "asked passed_on/%zu received/%zu writing stored told/%zu answered", leader + 1,
             leader + 1, leader + 1);
    assert_order(cluster, other, index, steps);
    assert_order(cluster, other, index, "received committed applied");
    snprintf(steps, sizeof steps, "asked/%zu appended committed applied answered/%zu", other + 1, other + 1);
    assert_order(cluster, leader, index, steps);
    ck_assert_str_eq(told(cluster, leader, before), "nothing");
    ck_assert_str_eq(told(cluster, leader, beside->lines[0].id.index), "nothing");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_follower_that_cannot_trace_is_fine_and_what_the_leader_sees_of_it_is_told) {
    size_t leader;
    struct cluster *cluster = begin(3, &leader);
    size_t old = cluster_other(cluster, leader);
    cluster_node(cluster, old)->io.clock_us = NULL;
    raft_index index = client_await(propose_traced(cluster, leader, PUT("a", "1")))->lines[0].id.index;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    char steps[64];
    snprintf(steps, sizeof steps, "sent/%zu confirmed/%zu", old + 1, old + 1);
    assert_order(cluster, leader, index, steps);
    ck_assert_str_eq(told(cluster, old, index), "nothing");
    ck_assert_uint_eq(cluster_status(cluster, old).applied_index, index);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(an_entry_that_the_next_leader_cuts_off_is_told_as_that) {
    size_t leader;
    struct cluster *cluster = begin(4, &leader);
    cluster_set_around(cluster, cluster->lost, leader, true);
    propose_traced(cluster, leader, PUT("a", "1"));
    raft_index index = cluster_status(cluster, leader).raft.last.index + 1;
    cluster_run(cluster, 4 * ELECTION_MS);
    size_t next = cluster_other(cluster, leader);
    raft_index taken = client_await(cluster_propose(cluster, next, PUT("b", "1")))->lines[0].id.index;
    ck_assert_uint_ge(taken, index);
    cluster_set_around(cluster, cluster->lost, leader, false);
    cluster_run(cluster, 4 * ELECTION_MS);
    assert_order(cluster, leader, index, "asked appended writing stored cut");
    ck_assert_ptr_null(strstr(told(cluster, leader, index), "committed"));
    ck_assert_str_eq(told(cluster, next, index), "nothing");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(an_entry_that_a_snapshot_covers_before_it_is_applied_is_told_as_that) {
    size_t leader;
    struct cluster *cluster = begin(5, &leader);
    size_t sleeper = cluster_other(cluster, leader);
    /* Given a follower that has the entry on its disk, and does not hear that it is committed */
    raft_index index = cluster_status(cluster, leader).raft.last.index + 1;
    cluster_set_around(cluster, cluster->lost, 3 - leader - sleeper, true);
    propose_traced(cluster, leader, PUT("x", "1"));
    cluster->members[leader].hold_writes = true;
    while (strstr(told(cluster, sleeper, index), "stored") == NULL) {
        cluster_run(cluster, 1);
    }
    cluster->members[leader].hold_writes = false;
    cluster_set_around(cluster, cluster->lost, 3 - leader - sleeper, false);
    cluster_set_around(cluster, cluster->lost, sleeper, true);
    /* When the others go on until their logs begin after it */
    cluster_run(cluster, 2 * ELECTION_MS);
    installing_put(cluster, leader, INSTALLING_KEYS);
    ck_assert_uint_gt(raft_base(cluster_node(cluster, leader)->core).index, index);
    cluster_set_around(cluster, cluster->lost, sleeper, false);
    cluster_run(cluster, 5000);
    assert_machines_equal(cluster);
    assert_order(cluster, sleeper, index, "received writing stored covered");
    ck_assert_ptr_null(strstr(told(cluster, sleeper, index), "applied"));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(the_newest_are_kept_and_after_its_time_none_is_open) {
    size_t leader;
    struct cluster *cluster = begin(6, &leader);
    raft_index first = 0;
    raft_index last = 0;
    for (size_t i = 0; i <= TRACES_MAX; i++) {
        last = client_await(propose_traced(cluster, leader, PUT("a", "1")))->lines[0].id.index;
        first = first == 0 ? last : first;
    }
    ck_assert_str_eq(told(cluster, leader, first), "nothing");
    assert_order(cluster, leader, first + 1, "asked answered");
    assert_order(cluster, leader, last, "asked answered");
    const struct traces *traces = cluster_node(cluster, leader)->traces;
    ck_assert_uint_eq(traces->open, TRACES_MAX);
    cluster_run(cluster, TRACES_OPEN_MS + HEARTBEAT_MS);
    ck_assert_uint_eq(traces->open, 0);
    assert_order(cluster, leader, last, "asked answered");
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, all_nodes_note_the_way_of_a_write_that_asks_for_it);
    tcase_add_test(tcase, a_write_that_is_passed_on_is_traced_from_the_client_to_the_leader_and_back);
    tcase_add_test(tcase, a_follower_that_cannot_trace_is_fine_and_what_the_leader_sees_of_it_is_told);
    tcase_add_test(tcase, an_entry_that_the_next_leader_cuts_off_is_told_as_that);
    tcase_add_test(tcase, an_entry_that_a_snapshot_covers_before_it_is_applied_is_told_as_that);
    tcase_add_test(tcase, the_newest_are_kept_and_after_its_time_none_is_open);
}

CHECK_MAIN(add_tests)
