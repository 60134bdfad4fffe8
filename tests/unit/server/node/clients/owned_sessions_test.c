/* Sessions that have an owner (server/sessions/origin.h), and the observer of a proposal. */
#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

#define ANN ORIGIN_OWNER_LABEL "ann"
#define BOB ORIGIN_OWNER_LABEL "bob"

static struct client *propose_as(struct cluster *cluster, size_t at, const char *owner, uint64_t session, uint64_t sequence,
                                 const char *text) {
    return client_await(cluster_propose_as(cluster, at, owner, session, sequence, text));
}

static uint64_t find_owner(const char *key) {
    struct origin_key written = origin_write_key(key, strlen(key));
    return origin_owner((struct json_span){written.bytes, written.size});
}

START_TEST(session_exists_only_for_its_owner_and_survives_a_restart) {
    struct cluster *cluster = cluster_create(3, 1);
    size_t at = cluster_other(cluster, cluster_form(cluster));
    uint64_t session = propose_as(cluster, at, ANN, 0, 0, "")->lines[0].id.index;
    assert_result(propose_as(cluster, at, ANN, session, 1, PUT("a", "1")), "{}");
    for (size_t i = 0; i < 3; i++) {
        if (_i == 1) { /* Otherwise the nodes replay the log. */
            client_await(cluster_snapshot(cluster, i));
        }
        cluster_restart(cluster, i);
        cluster_await_leader(cluster);
    }
    assert_problem(propose_as(cluster, at, BOB, session, 1, PUT("a", "1")), PROBLEM_SESSION_EXPIRED, false);
    assert_problem(propose_as(cluster, at, BOB, session, 0, ""), PROBLEM_SESSION_EXPIRED, false);
    assert_problem(client_await(cluster_read_session(cluster, at, session)), PROBLEM_SESSION_EXPIRED, false);
    ck_assert(propose_as(cluster, at, ANN, session, 1, PUT("a", "1"))->lines[0].duplicate);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(no_session_number_reaches_another_owner) {
    uint64_t distance = (find_owner(ANN) >> 1) - (find_owner(BOB) >> 1);
    ck_assert_uint_eq(sessions_owned_id(find_owner(BOB), 7 + distance, UINT64_MAX),
                      sessions_owned_id(find_owner(ANN), 7, 7));
    ck_assert_uint_ne(sessions_owned_id(find_owner(BOB), 7 + distance, 1000), sessions_owned_id(find_owner(ANN), 7, 1000));
}
END_TEST

struct observed {
    unsigned calls;
    raft_index index;
};

static void on_observed(void *context, const struct json_span *commands, const struct message_outcome *outcomes,
                        size_t count) {
    struct observed *observed = context;
    observed->calls++;
    ck_assert_uint_eq(count, 1);
    ck_assert(json_equal(commands[0], json_span_of(PUT("a", "1"))));
    observed->index = outcomes[0].problem.code == PROBLEM_NONE ? outcomes[0].id.index : 0;
}

START_TEST(observer_gets_the_index_after_the_client_has_gone) {
    struct cluster *cluster = cluster_create(3, 3);
    size_t leader = cluster_form(cluster);
    size_t at = _i == 0 ? leader : cluster_other(cluster, leader);
    struct observed observed = {0};
    struct buffer *body = buffer_copy(PUT("a", "1"), strlen(PUT("a", "1")));
    const struct node_proposal proposal = {.body = body,
                                           .commands = &(struct json_span){body->data, body->size},
                                           .count = 1,
                                           .observer = {on_observed, &observed}};
    struct client *client = client_new(cluster, at);
    client->ticket = node_propose(cluster_node(cluster, at), &proposal, CLIENT_WAIT, client_proposed, client);
    buffer_release(body);
    client_cancel(client);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(observed.index, cluster_status(cluster, leader).applied_index);
    cluster_destroy(cluster);
    ck_assert_uint_eq(observed.calls, 1);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, session_exists_only_for_its_owner_and_survives_a_restart, 0, 2);
    tcase_add_test(tcase, no_session_number_reaches_another_owner);
    tcase_add_loop_test(tcase, observer_gets_the_index_after_the_client_has_gone, 0, 2);
}

CHECK_MAIN(add_tests)
