#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_installing.h"
#include "tests/support/check_main.h"

#include "server/node/traces.h"

/* A clock that advances by a microsecond per call, with a different offset on each node. */
static uint64_t ticking_clock_us(void *context) {
    struct member *member = context;
    static uint64_t passed;
    return 1000000 * (member->at + 1) + ++passed;
}

/* Returns a cluster of three nodes with clocks, and sets its leader. */
static struct cluster *begin(uint64_t seed, size_t *out_leader) {
    struct cluster *cluster = cluster_create(3, seed);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].clock_us = ticking_clock_us;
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

/* Returns the steps of a trace in time order, as "asked appended sent/2 ...". */
static const char *format_trace(struct cluster *cluster, size_t at, raft_index index) {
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

/* Asserts that the trace has these steps in this order, possibly with others in between. */
static void assert_order(struct cluster *cluster, size_t at, raft_index index, const char *steps) {
    const char *text = format_trace(cluster, at, index);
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

START_TEST(all_nodes_record_the_steps_of_a_traced_write) {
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
            ck_assert_str_eq(format_trace(cluster, at, index), steps);
        }
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(forwarded_write_is_traced_to_the_leader_and_back) {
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
    ck_assert_str_eq(format_trace(cluster, leader, before), "nothing");
    ck_assert_str_eq(format_trace(cluster, leader, beside->lines[0].id.index), "nothing");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(leader_records_steps_for_a_follower_that_cannot_trace) {
    size_t leader;
    struct cluster *cluster = begin(3, &leader);
    size_t old = cluster_other(cluster, leader);
    cluster_node(cluster, old)->io.clock_us = NULL;
    raft_index index = client_await(propose_traced(cluster, leader, PUT("a", "1")))->lines[0].id.index;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    char steps[64];
    snprintf(steps, sizeof steps, "sent/%zu confirmed/%zu", old + 1, old + 1);
    assert_order(cluster, leader, index, steps);
    ck_assert_str_eq(format_trace(cluster, old, index), "nothing");
    ck_assert_uint_eq(cluster_status(cluster, old).applied_index, index);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(truncated_entry_is_recorded_as_cut) {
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
    ck_assert_ptr_null(strstr(format_trace(cluster, leader, index), "committed"));
    ck_assert_str_eq(format_trace(cluster, next, index), "nothing");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(entry_replaced_by_a_snapshot_is_recorded_as_covered) {
    size_t leader;
    struct cluster *cluster = begin(5, &leader);
    size_t sleeper = cluster_other(cluster, leader);
    /* Given a follower that has the entry on its disk, but does not learn that it is committed */
    raft_index index = cluster_status(cluster, leader).raft.last.index + 1;
    cluster_set_around(cluster, cluster->lost, 3 - leader - sleeper, true);
    propose_traced(cluster, leader, PUT("x", "1"));
    cluster->members[leader].hold_writes = true;
    while (strstr(format_trace(cluster, sleeper, index), "stored") == NULL) {
        cluster_run(cluster, 1);
    }
    cluster->members[leader].hold_writes = false;
    cluster_set_around(cluster, cluster->lost, 3 - leader - sleeper, false);
    cluster_set_around(cluster, cluster->lost, sleeper, true);
    /* When the others continue until they have compacted the entry */
    cluster_run(cluster, 2 * ELECTION_MS);
    installing_put(cluster, leader, INSTALLING_KEYS);
    ck_assert_uint_gt(raft_base(cluster_node(cluster, leader)->core).index, index);
    cluster_set_around(cluster, cluster->lost, sleeper, false);
    cluster_run(cluster, 5000);
    assert_machines_equal(cluster);
    assert_order(cluster, sleeper, index, "received writing stored covered");
    ck_assert_ptr_null(strstr(format_trace(cluster, sleeper, index), "applied"));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(newest_traces_are_kept_and_close_after_their_time) {
    size_t leader;
    struct cluster *cluster = begin(6, &leader);
    raft_index first = 0;
    raft_index last = 0;
    for (size_t i = 0; i <= TRACES_MAX; i++) {
        last = client_await(propose_traced(cluster, leader, PUT("a", "1")))->lines[0].id.index;
        first = first == 0 ? last : first;
    }
    ck_assert_str_eq(format_trace(cluster, leader, first), "nothing");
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
    tcase_add_test(tcase, all_nodes_record_the_steps_of_a_traced_write);
    tcase_add_test(tcase, forwarded_write_is_traced_to_the_leader_and_back);
    tcase_add_test(tcase, leader_records_steps_for_a_follower_that_cannot_trace);
    tcase_add_test(tcase, truncated_entry_is_recorded_as_cut);
    tcase_add_test(tcase, entry_replaced_by_a_snapshot_is_recorded_as_covered);
    tcase_add_test(tcase, newest_traces_are_kept_and_close_after_their_time);
}

CHECK_MAIN(add_tests)
