/* Turns inside a call of the state machine (struct node_standby). The simulator combines them with all faults. */
#include "tests/unit/server/cluster.h"
#include "tests/unit/server/leases.h"
#include "tests/support/check_main.h"

/* What happens during the next call of the state machine on member `at`. */
struct long_call {
    size_t at;
    void (*run)(struct cluster *cluster, size_t at);
};

static struct long_call next_call;
static struct client *running;

static bool on_call(void *context, struct member *member) {
    (void)context;
    const struct long_call call = next_call;
    if (call.run == NULL || call.at != member->at) {
        return false;
    }
    next_call.run = NULL;
    call.run(member->cluster, member->at);
    return true;
}

static struct cluster *create_cluster(void) {
    struct cluster *cluster = cluster_create(3, 1);
    cluster->on_call = on_call;
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.cache_bytes = 0;
    }
    next_call.run = NULL;
    return cluster;
}

static void wait_for_elections(struct cluster *cluster, size_t at) {
    ck_assert(!node_is_replaying(cluster_node(cluster, at)));
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
}

START_TEST(a_long_command_or_query_costs_no_election_and_gets_its_result) {
    struct cluster *cluster = create_cluster();
    size_t leader = cluster_form(cluster);
    raft_term term = raft_current_term(cluster_node(cluster, leader)->core);
    next_call = (struct long_call){leader, wait_for_elections};
    assert_result(client_await(_i == 0 ? cluster_propose(cluster, leader, PUT("a", "1")) : cluster_get(cluster, leader)),
                  _i == 0 ? "{}" : "{\"found\":false}");
    ck_assert(next_call.run == NULL);
    ck_assert_uint_eq(cluster_leader(cluster), leader);
    ck_assert_uint_eq(raft_current_term(cluster_node(cluster, leader)->core), term);
    cluster_destroy(cluster);
}
END_TEST

static void transfer_leadership(struct cluster *cluster, size_t at) {
    cluster_transfer(cluster, at, cluster_other(cluster, at));
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_leader(cluster), cluster_other(cluster, at));
}

START_TEST(a_transfer_does_not_wait_for_a_long_query) {
    struct cluster *cluster = create_cluster();
    const size_t leader = cluster_form(cluster);
    next_call = (struct long_call){leader, transfer_leadership};
    client_await(cluster_get(cluster, leader));
    ck_assert(next_call.run == NULL);
    cluster_destroy(cluster);
}
END_TEST

static void outlast_grace_period(struct cluster *cluster, size_t at) {
    struct node *node = cluster_node(cluster, at);
    node_shut_down(node);
    cluster_run(cluster, 2 * (uint64_t)NODE_SHUT_DOWN_GRACE_MS);
}

START_TEST(a_long_query_gets_its_result_from_a_node_that_stops) {
    struct cluster *cluster = create_cluster();
    const size_t follower = cluster_other(cluster, cluster_form(cluster));
    cluster_run(cluster, ELECTION_MS);
    next_call = (struct long_call){follower, outlast_grace_period};
    assert_result(client_await(cluster_get(cluster, follower)), "{\"found\":false}");
    ck_assert(next_call.run == NULL);
    cluster_destroy(cluster);
}
END_TEST

static void send_other_requests(struct cluster *cluster, size_t at) {
    for (size_t i = 0; i < 100; i++) { /* The list of reads moves. */
        cluster_get(cluster, at);
    }
    assert_problem(client_await(cluster_get(cluster, at)), PROBLEM_TIMEOUT, false);
    assert_problem(client_await(cluster_propose(cluster, at, PUT("a", "2"))), PROBLEM_TIMEOUT, false);
    assert_result(client_await(cluster_get(cluster, cluster_other(cluster, at))), "{\"found\":false}");
    client_cancel(running);
}

START_TEST(during_a_long_query_other_requests_time_out_and_its_client_may_leave) {
    struct cluster *cluster = create_cluster();
    size_t leader = cluster_form(cluster);
    next_call = (struct long_call){leader, send_other_requests};
    running = cluster_get(cluster, leader);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(next_call.run == NULL);
    ck_assert_uint_eq(running->answers, 0);
    assert_result(client_await(cluster_get(cluster, leader)), "{\"found\":false}");
    cluster_destroy(cluster);
}
END_TEST

static void write_through_leader(struct cluster *cluster, size_t at) {
    (void)at;
    for (size_t i = 0; i < 100; i++) {
        ck_assert_int_eq(
            client_await(cluster_propose(cluster, cluster_leader(cluster), PUT("b", "2")))->lines[0].problem.code,
            PROBLEM_NONE);
    }
}

START_TEST(a_busy_follower_acknowledges_entries_and_evicts_the_one_that_it_applies) {
    struct cluster *cluster = create_cluster();
    size_t leader = cluster_form(cluster);
    size_t busy = cluster_other(cluster, leader);
    cluster_kill(cluster, cluster_other(cluster, busy));
    next_call = (struct long_call){busy, write_through_leader};
    client_await(cluster_propose(cluster, leader, PUT("a", "1")));
    cluster_run(cluster, ELECTION_MS);
    ck_assert(next_call.run == NULL);
    assert_result(client_await(cluster_get(cluster, busy)), "{\"found\":true,\"value\":1}");
    assert_machines_equal(cluster);
    cluster_destroy(cluster);
}
END_TEST

static uint32_t find_level_when_idle(const char *command, size_t size) {
    ck_assert(!member_is_busy(&running->member->cluster->members[running->member->cluster->acting]));
    return machine_leases()->level(command, size);
}

static struct client *deferred;

static void propose_lease(struct cluster *cluster, size_t at) {
    deferred = cluster_propose(cluster, at, "{\"op\":\"hold\",\"lease\":1,\"ttl_ms\":60000}");
    cluster_run(cluster, HEARTBEAT_MS);
}

START_TEST(the_level_of_a_command_is_determined_after_the_call) {
    struct machine machine = *machine_leases();
    struct cluster *cluster = create_cluster();
    machine.level = find_level_when_idle;
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.machine = &machine;
        cluster_set_levels_unknown(cluster, i, LEVEL_NEWEST - CLUSTER_LEVEL_TIME);
    }
    const size_t leader = cluster_form(cluster);
    const size_t busy = _i == 0 ? leader : cluster_other(cluster, leader);
    next_call = (struct long_call){busy, propose_lease};
    running = cluster_get(cluster, busy);
    client_await(running);
    ck_assert_ptr_nonnull(strstr(client_await(deferred)->lines[0].text, "\"held\":true"));
    ck_assert_uint_eq(cluster_node(cluster, leader)->applier.level, CLUSTER_LEVEL_TIME);
    cluster_destroy(cluster);
}
END_TEST

static void on_outcomes(void *member, const struct json_span *commands, const struct message_outcome *outcomes,
                        size_t count) {
    (void)commands;
    (void)outcomes;
    ck_assert(count == 1 && !member_is_busy(member));
}

/* The outcome is the leader's response, or the timeout of a forward. */
static void propose_with_observer(struct cluster *cluster, size_t at) {
    struct buffer *body = buffer_copy(PUT("a", "1"), strlen(PUT("a", "1")));
    const struct node_proposal proposal = {.body = body,
                                           .commands = &(struct json_span){body->data, body->size},
                                           .count = 1,
                                           .observer = {on_outcomes, &cluster->members[at]}};
    deferred = client_new(cluster, at);
    node_propose(cluster_node(cluster, at), &proposal, (struct node_wait){HEARTBEAT_MS, true}, client_proposed, deferred);
    buffer_release(body);
    cluster_run(cluster, 2 * (uint64_t)HEARTBEAT_MS);
    ck_assert_uint_eq(deferred->answers, 0);
}

START_TEST(an_observer_gets_its_outcome_after_the_call) {
    struct cluster *cluster = create_cluster();
    const size_t busy = cluster_other(cluster, cluster_form(cluster));
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].hold_writes = _i == 1;
    }
    next_call = (struct long_call){busy, propose_with_observer};
    client_await(cluster_get(cluster, busy));
    assert_problem(client_await(deferred), _i == 0 ? PROBLEM_NONE : PROBLEM_TIMEOUT, _i == 1);
    cluster_destroy(cluster);
}
END_TEST

static void defer_request(struct cluster *cluster, size_t at) {
    deferred = client_new(cluster, at);
    node_notify_when_idle(cluster_node(cluster, at), CLIENT_WAIT, client_queried, deferred);
}

static bool on_watched_result(void *context, const struct node_query_result *result) {
    (void)context;
    (void)result;
    return true;
}

/* Otherwise the next turn could expire a key that the request renews. */
START_TEST(a_deferred_request_resumes_in_the_turn_of_a_watched_query) {
    struct cluster *cluster = create_cluster();
    const size_t leader = cluster_form(cluster);
    struct node *node = cluster_node(cluster, leader);
    struct buffer *body = buffer_copy(GET("a"), strlen(GET("a")));
    const struct node_query query = {
        .body = body, .query = {body->data, body->size}, .consistency = NODE_STALE, .wait = CLIENT_WAIT};
    node->has_custom_machine = true;
    const uint64_t ticket = node_watch_query(node, &query, NULL, &(struct node_query_watcher){.result = on_watched_result});
    next_call = (struct long_call){leader, defer_request};
    node_turn(node, node->now_ms);
    ck_assert(next_call.run == NULL);
    ck_assert_uint_eq(deferred->answers, 1);
    node_cancel(node, ticket);
    buffer_release(body);
    cluster_destroy(cluster);
}
END_TEST

static void delay_read_index(struct cluster *cluster, size_t at) {
    const size_t leader = cluster_leader(cluster);
    cluster->held[at][leader] = true;
    const struct client *client = client_await(QUERY(cluster, at, .timeout_ms = HEARTBEAT_MS));
    assert_problem(client, PROBLEM_TIMEOUT, false);
    cluster->held[at][leader] = false;
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(client->answers, 1);
}

START_TEST(late_read_index_does_not_revive_a_query_that_timed_out_during_a_long_call) {
    struct cluster *cluster = create_cluster();
    const size_t follower = cluster_other(cluster, cluster_form(cluster));
    cluster_run(cluster, ELECTION_MS);
    next_call = (struct long_call){follower, delay_read_index};
    client_await(cluster_get(cluster, follower));
    ck_assert(next_call.run == NULL);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, the_level_of_a_command_is_determined_after_the_call, 0, 2);
    tcase_add_loop_test(tcase, an_observer_gets_its_outcome_after_the_call, 0, 2);
    tcase_add_test(tcase, a_deferred_request_resumes_in_the_turn_of_a_watched_query);
    tcase_add_loop_test(tcase, a_long_command_or_query_costs_no_election_and_gets_its_result, 0, 2);
    tcase_add_test(tcase, a_transfer_does_not_wait_for_a_long_query);
    tcase_add_test(tcase, a_long_query_gets_its_result_from_a_node_that_stops);
    tcase_add_test(tcase, during_a_long_query_other_requests_time_out_and_its_client_may_leave);
    tcase_add_test(tcase, a_busy_follower_acknowledges_entries_and_evicts_the_one_that_it_applies);
    tcase_add_test(tcase, late_read_index_does_not_revive_a_query_that_timed_out_during_a_long_call);
}

CHECK_MAIN(add_tests)
