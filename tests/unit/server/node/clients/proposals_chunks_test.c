/* Requests that are appended to the log in chunks. */
#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

enum { LINES = 8, PER_CHUNK = 2, VALUE = 100 * 1024 };

/* Proposes eight commands, two of which fit in a chunk. `suffix` follows each: a short line, or nothing. */
static struct client *propose_with_suffix(struct cluster *cluster, size_t at, uint32_t timeout_ms, const char *suffix) {
    char *text = memory_alloc((size_t)LINES * (VALUE + 64 + strlen(suffix)));
    size_t size = 0;
    for (int i = 0; i < LINES; i++) {
        size +=
            (size_t)sprintf(text + size, "{\"op\":\"put\",\"key\":\"k%d\",\"value\":\"%0*d\"}\n%s", i, VALUE, 0, suffix);
    }
    struct client *client = cluster_propose_with(cluster, at, text, timeout_ms, true);
    free(text);
    return client;
}

static struct client *propose_large(struct cluster *cluster, size_t at, uint32_t timeout_ms) {
    return propose_with_suffix(cluster, at, timeout_ms, "");
}

static void assert_all_done(const struct client *client) {
    ck_assert_uint_eq(client->count, LINES);
    for (size_t i = 0; i < LINES; i++) {
        assert_line(client, i, "{}");
        ck_assert(i == 0 || client->lines[i].id.index > client->lines[i - 1].id.index);
    }
}

START_TEST(short_request_overtakes_the_later_chunks_of_a_long_one) {
    struct cluster *cluster = cluster_create(3, 1);
    size_t leader = cluster_form(cluster);
    struct client *large = propose_large(cluster, leader, 60000);
    struct client *small = cluster_propose(cluster, leader, PUT("a", "1"));
    client_await(large);
    assert_all_done(large);
    assert_result(client_await(small), "{}");
    ck_assert_uint_eq(small->lines[0].id.index, large->lines[PER_CHUNK - 1].id.index + 1);
    ck_assert_uint_eq(large->lines[PER_CHUNK].id.index, small->lines[0].id.index + 1);
    const struct proposals *proposals = cluster_node(cluster, leader)->proposals;
    ck_assert_uint_eq(proposals->commands_ahead + proposals->bytes_ahead, 0);
    ck_assert_uint_eq(proposals->commands_waiting + proposals->bytes_waiting, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(request_ends_at_a_marked_start) {
    bool starts[7] = {[2] = true, [4] = true, [5] = true};
    const struct proposal forward = {.count = 7, .starts = starts};
    static const size_t ends[] = {2, 2, 4, 4, 5, 7, 7};
    for (size_t line = 0; line < forward.count; line++) {
        ck_assert_uint_eq(proposal_request_end(&forward, line), ends[line]);
    }
}
END_TEST

START_TEST(timeout_leaves_only_the_appended_chunk_unknown) {
    struct cluster *cluster = cluster_create(3, 2);
    size_t leader = cluster_form(cluster);
    cluster_set_around(cluster, cluster->held, leader, true);
    struct client *large = propose_large(cluster, leader, 100);
    client_await(large);
    for (size_t i = 0; i < LINES; i++) {
        ck_assert_int_eq(large->lines[i].problem.code, PROBLEM_TIMEOUT);
        ck_assert(large->lines[i].problem.outcome_unknown == (i < PER_CHUNK));
    }
    cluster_set_around(cluster, cluster->held, leader, false);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_eq(cluster_node(cluster, leader)->proposals->commands_waiting, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(nothing_takes_effect_after_a_lost_chunk) {
    struct cluster *cluster = cluster_create(5, 3);
    size_t old = cluster_form(cluster);
    cluster_set_around(cluster, cluster->refused, old, true);
    struct client *large = propose_large(cluster, old, 60000);
    while (cluster_leader(cluster) == old || cluster_leader(cluster) == CLUSTER_MAX) {
        cluster_run(cluster, 10);
    }
    cluster_set_around(cluster, cluster->refused, old, false);
    size_t leader = cluster_await_leader(cluster);
    ck_assert_uint_eq(large->answers, 0);
    client_await(cluster_propose(cluster, leader, PUT("a", "1") "\n" PUT("a", "2") "\n" PUT("a", "3")));
    client_await(large);
    for (size_t i = 0; i < LINES; i++) {
        ck_assert_int_eq(large->lines[i].problem.code, PROBLEM_LEADERSHIP_LOST);
        ck_assert(!large->lines[i].problem.outcome_unknown);
    }
    assert_result(client_await(cluster_query_with(cluster, leader, (struct query){.text = "{\"op\":\"count\"}"})),
                  "{\"count\":1}");
    cluster_destroy(cluster);
}
END_TEST

/* The request goes to the leader, or to a follower that forwards it. */
START_TEST(remaining_chunks_go_to_the_next_leader) {
    struct cluster *cluster = cluster_create(3, 4);
    size_t leader = cluster_form(cluster);
    size_t next = cluster_other(cluster, leader);
    size_t third = 3 - leader - next;
    cluster->members[next].hold_writes = cluster->members[third].hold_writes = true;
    struct client *large = propose_large(cluster, _i == 0 ? leader : third, 60000);
    cluster_settle(cluster);
    struct client *transfer = cluster_transfer(cluster, leader, next);
    cluster_settle(cluster);
    cluster->members[next].hold_writes = cluster->members[third].hold_writes = false;
    client_await(transfer);
    client_await(large);
    assert_all_done(large);
    ck_assert_uint_eq(cluster_leader(cluster), next);
    ck_assert_uint_eq(large->lines[PER_CHUNK - 1].id.index, large->lines[0].id.index + PER_CHUNK - 1);
    ck_assert_uint_gt(large->lines[PER_CHUNK].id.term, large->lines[0].id.term);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    assert_machines_equal(cluster);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(follower_forwards_one_chunk_at_a_time) {
    struct cluster *cluster = cluster_create(3, 5);
    size_t leader = cluster_form(cluster);
    size_t follower = cluster_other(cluster, leader);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->disk_ms = 3;
    struct client *large = propose_large(cluster, follower, 60000);
    uint64_t most = 0;
    while (large->answers == 0) {
        cluster_run(cluster, 1);
        uint64_t waiting = cluster_node(cluster, leader)->proposals->commands_waiting;
        most = waiting > most ? waiting : most;
    }
    assert_all_done(large);
    ck_assert_uint_eq(most, PER_CHUNK);
    cluster_destroy(cluster);
}
END_TEST

/* Fills the leader's queue just before each forward arrives. */
static struct cluster_fate fill_queue(void *context, size_t from, size_t to, enum message_kind kind, bool is_answer) {
    struct cluster *cluster = context;
    (void)from;
    if (kind == MESSAGE_PROPOSE && !is_answer) {
        cluster_node(cluster, to)->proposals->commands_window = 1;
        cluster_propose(cluster, to, PUT("a", "1"));
    }
    return (struct cluster_fate){0};
}

START_TEST(full_queue_rejects_a_forwarded_request_only_as_a_whole) {
    struct cluster *cluster = cluster_create(3, 6);
    size_t leader = cluster_form(cluster);
    size_t follower = cluster_other(cluster, leader);
    struct proposals *proposals = cluster_node(cluster, leader)->proposals;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->disk_ms = 3;
    struct client *admitted = propose_large(cluster, follower, 60000);
    while (proposals->commands_waiting == 0) {
        cluster_run(cluster, 1);
    }
    cluster->fate = fill_queue;
    cluster->fate_context = cluster;
    assert_all_done(client_await(admitted));
    struct client *rejected = client_await(propose_large(cluster, follower, 60000));
    for (size_t i = 0; i < LINES; i++) {
        ck_assert_int_eq(rejected->lines[i].problem.code, PROBLEM_OVERLOADED);
        ck_assert(!rejected->lines[i].problem.outcome_unknown);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(invalid_command_at_the_end_of_a_forwarded_chunk_fails_alone) {
    struct cluster *cluster = cluster_create(3, 7);
    size_t follower = cluster_other(cluster, cluster_form(cluster));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    struct client *large = propose_with_suffix(cluster, follower, 60000, "{\"op\":\"add\",\"key\":\"k0\",\"by\":1}\n");
    ck_assert_uint_eq(client_await(large)->count, 2 * (size_t)LINES);
    for (size_t i = 0; i < large->count; i++) {
        ck_assert_int_eq(large->lines[i].problem.code, i % 2 == 0 ? PROBLEM_NONE : PROBLEM_INVALID_COMMAND);
    }
    cluster_destroy(cluster);
}
END_TEST

/* The first chunk times out on the leader, while the follower still waits. */
START_TEST(failure_of_a_forwarded_chunk_rejects_the_rest) {
    struct cluster *cluster = cluster_create(3, 8);
    size_t leader = cluster_form(cluster);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].hold_writes = true;
    }
    struct client *large = propose_large(cluster, cluster_other(cluster, leader), 60000);
    cluster_settle(cluster);
    struct proposals *proposals = cluster_node(cluster, leader)->proposals;
    proposals->appended.head->deadline_ms = proposals->appended_due_ms = 0;
    client_await(large);
    for (size_t i = 0; i < LINES; i++) {
        ck_assert_int_eq(large->lines[i].problem.code, PROBLEM_TIMEOUT);
        ck_assert(large->lines[i].problem.outcome_unknown == (i < PER_CHUNK));
    }
    cluster_destroy(cluster);
}
END_TEST

/* The runs stop the leader of three nodes, a follower, and a single node. */
START_TEST(request_that_has_begun_finishes_during_a_shutdown) {
    struct cluster *cluster = cluster_create(_i == 2 ? 1 : 3, 9);
    size_t leader = cluster_form(cluster);
    size_t at = _i == 1 ? cluster_other(cluster, leader) : leader;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->disk_ms = 3;
    struct client *large = propose_large(cluster, at, 60000);
    cluster_run(cluster, 1);
    node_shut_down(cluster_node(cluster, at));
    ck_assert_uint_eq(large->answers, 0);
    assert_all_done(client_await(large));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(no_chunk_is_forwarded_after_the_timeout) {
    struct cluster *cluster = cluster_create(3, 10);
    size_t leader = cluster_form(cluster);
    size_t follower = cluster_other(cluster, leader);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->disk_ms = 3;
    raft_index before = raft_commit_index(cluster_node(cluster, leader)->core);
    struct client *large = propose_large(cluster, follower, 60000);
    cluster_run(cluster, 1);
    cluster_node(cluster, follower)->forwards->list->proposals.head->deadline_ms = 0;
    ck_assert_int_eq(client_await(large)->lines[0].problem.code, PROBLEM_TIMEOUT);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    ck_assert_uint_eq(raft_commit_index(cluster_node(cluster, leader)->core), before + PER_CHUNK);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, short_request_overtakes_the_later_chunks_of_a_long_one);
    tcase_add_test(tcase, request_ends_at_a_marked_start);
    tcase_add_test(tcase, timeout_leaves_only_the_appended_chunk_unknown);
    tcase_add_test(tcase, nothing_takes_effect_after_a_lost_chunk);
    tcase_add_loop_test(tcase, remaining_chunks_go_to_the_next_leader, 0, 2);
    tcase_add_test(tcase, follower_forwards_one_chunk_at_a_time);
    tcase_add_test(tcase, full_queue_rejects_a_forwarded_request_only_as_a_whole);
    tcase_add_test(tcase, invalid_command_at_the_end_of_a_forwarded_chunk_fails_alone);
    tcase_add_test(tcase, failure_of_a_forwarded_chunk_rejects_the_rest);
    tcase_add_loop_test(tcase, request_that_has_begun_finishes_during_a_shutdown, 0, 3);
    tcase_add_test(tcase, no_chunk_is_forwarded_after_the_timeout);
}

CHECK_MAIN(add_tests)
