/* Tests forwarded commands with an idempotency key whose response is lost. */
#include "server/node/clients/resends.h"
#include "server/node/links/lag.h"
#include "server/node/retries.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/cluster_members.h"

#define ADD "{\"op\":\"add\",\"key\":\"n\",\"by\":1}"

static struct cluster *cluster;
static size_t leader;
static size_t follower;

/* A budget of 1 holds no key, and 0 is ample. */
static void form_cluster(uint64_t retry_bytes) {
    cluster = members_cluster(3, 3, 1);
    leader = cluster_leader(cluster);
    follower = (leader + 1) % 3;
    cluster_node(cluster, follower)->options.limits.retry_bytes = retry_bytes;
    cluster_run(cluster, 4 * HEARTBEAT_MS);
}

static struct client *propose_with_key(const char *command) {
    struct client *client = cluster_propose_once(cluster, follower, command, "key", 0, 0);
    cluster_settle(cluster);
    return client;
}

static void assert_added_once(void) {
    assert_result(client_await(cluster_propose(cluster, follower, ADD)), "{\"value\":2}");
}

START_TEST(next_leader_does_not_apply_a_command_whose_key_was_dropped) {
    form_cluster(1);
    cluster->lost[leader][follower] = true;
    struct client *client = propose_with_key(ADD);
    cluster->members[leader].paused = true;
    assert_problem(client_await(client), PROBLEM_LEADERSHIP_LOST, true);
    assert_added_once();
    cluster_destroy(cluster);
}
END_TEST

START_TEST(same_leader_does_not_apply_a_command_whose_key_was_dropped) {
    form_cluster(1);
    cluster->breaking[follower][leader] = true;
    struct client *client = propose_with_key(ADD);
    cluster->breaking[follower][leader] = false;
    assert_problem(client_await(client), PROBLEM_LEADERSHIP_LOST, true);
    assert_added_once();
    cluster_destroy(cluster);
}
END_TEST

START_TEST(command_that_was_not_committed_goes_to_the_next_leader) {
    form_cluster(1);
    cluster->blocked[follower][leader] = true;
    struct client *client = propose_with_key(ADD);
    client_await(cluster_propose(cluster, leader, PUT("a", "1"))); /* The log alone no longer proves anything. */
    cluster->members[leader].paused = true;
    assert_result(client_await(client), "{\"value\":1}");
    assert_added_once();
    cluster_destroy(cluster);
}
END_TEST

START_TEST(follower_returns_the_result_from_its_own_table) {
    form_cluster(0);
    cluster->breaking[follower][leader] = true;
    struct client *client = client_await(propose_with_key(ADD));
    assert_result(client, "{\"value\":1}");
    ck_assert(!client->lines[0].duplicate);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(outdated_record_of_an_earlier_term_is_no_result) {
    form_cluster(0);
    client_await(propose_with_key(ADD));
    const size_t successor = (leader + 2) % 3;
    client_await(cluster_transfer(cluster, leader, successor));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    /* The cluster drops the key while the follower's table lags. */
    cluster->lost[successor][follower] = true;
    cluster_node(cluster, successor)->options.limits.retry_bytes = 1;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->breaking[follower][successor] = true;
    struct client *client = propose_with_key(ADD);
    struct node *node = cluster_node(cluster, follower);
    node->forwards->in_doubt->first_index = 1; /* After a restart of all nodes, the commit index is unknown. */
    resends_turn(node);
    cluster->breaking[follower][successor] = false;
    cluster->lost[successor][follower] = false;
    assert_problem(client_await(client), PROBLEM_LEADERSHIP_LOST, true);
    assert_added_once();
    cluster_destroy(cluster);
}
END_TEST

START_TEST(follower_uses_its_table_only_after_it_has_caught_up) {
    form_cluster(0);
    client_await(propose_with_key(ADD));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    /* In the same term, the cluster drops the key while the follower's table lags. */
    cluster->lost[leader][follower] = true;
    cluster_node(cluster, leader)->options.limits.retry_bytes = 1;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->breaking[follower][leader] = true;
    struct client *client = propose_with_key(ADD);
    struct node *node = cluster_node(cluster, follower);
    node->forwards->in_doubt->first_index = 1; /* A new member may forward before it gets a commit index. */
    lag_receive(node, raft_commit_index(cluster_node(cluster, leader)->core));
    resends_turn(node);
    cluster->breaking[follower][leader] = false;
    cluster->lost[leader][follower] = false;
    assert_problem(client_await(client), PROBLEM_LEADERSHIP_LOST, true);
    assert_added_once();
    cluster_destroy(cluster);
}
END_TEST

START_TEST(new_leader_uses_its_table_only_after_it_has_caught_up) {
    form_cluster(0);
    client_await(propose_with_key(ADD));
    const size_t successor = (leader + 2) % 3;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->network_ms = 1;
    cluster->breaking[successor][follower] = true;
    cluster_transfer(cluster, leader, successor);
    while (!node_is_leader(cluster_node(cluster, successor))) {
        cluster_run(cluster, 1);
    }
    cluster->members[leader].paused = true; /* The successor can commit nothing. */
    cluster_run(cluster, HEARTBEAT_MS);
    cluster->network_ms = 0;
    cluster->breaking[follower][successor] = true;
    struct client *retry = propose_with_key(ADD);
    cluster->breaking[follower][successor] = false;
    cluster_run(cluster, 2 * HEARTBEAT_MS);

    /* That also holds for a request that the successor has rejected. */
    const struct node *node = cluster_node(cluster, successor);
    const struct origin origin = {.type = RAFT_COMMAND, .key = json_span_of("\"key\"")};
    const struct retry settled = {
        .origin = &origin, .command = json_span_of(ADD), .term = raft_current_term(node->core), .is_settled = true};
    struct message_outcome outcome;
    ck_assert_int_eq(retries_find_outcome(node, &settled, &outcome), RETRY_UNKNOWN);

    cluster->members[leader].paused = false;
    cluster->breaking[successor][follower] = false;
    assert_problem(client_await(retry), PROBLEM_LEADERSHIP_LOST, true);
    assert_result(client_await(propose_with_key(ADD)), "{\"value\":1}");
    cluster_destroy(cluster);
}
END_TEST

static void hold_commits(bool is_held) {
    cluster->members[follower].hold_writes = is_held;
    cluster->members[(leader + 2) % 3].hold_writes = is_held;
}

static struct client *lose_first_response(void) {
    cluster->breaking[follower][leader] = true;
    struct client *client = propose_with_key(ADD);
    cluster->breaking[follower][leader] = false;
    return client;
}

enum { STILL_PENDING, TIMED_OUT, NUMBER_WRAPPED, NUMBER_TOO_OLD, PENDING_CASES };

START_TEST(leader_returns_no_record_while_the_request_can_take_effect) {
    form_cluster(0);
    client_await(propose_with_key(ADD));
    cluster_run(cluster, HEARTBEAT_MS);
    struct node *node = cluster_node(cluster, leader);
    struct forwards *forwards = cluster_node(cluster, follower)->forwards;
    hold_commits(true);
    node->options.limits.retry_bytes = 1; /* The entry that drops the key is ahead of the retry. */
    cluster_run(cluster, HEARTBEAT_MS);
    if (_i == NUMBER_WRAPPED) {
        forwards->next_sequence += FORWARDS_WINDOW - 1;
    }
    struct client *retry = lose_first_response();
    if (_i == TIMED_OUT) {
        node->proposals->appended.tail->deadline_ms = 0;
        node->proposals->appended_due_ms = 0;
        proposals_end_overdue(node);
        proposals_deliver(node);
    } else if (_i == NUMBER_TOO_OLD) { /* The leader has since rejected a whole window of requests. */
        node->forwards->senders[0].highest += FORWARDS_WINDOW;
        memset(node->forwards->senders[0].settled, 0xff, sizeof node->forwards->senders[0].settled);
    }
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(retry->answers, 0);
    ck_assert(forwards->in_doubt->is_repeated);
    hold_commits(false);
    assert_problem(client_await(retry), PROBLEM_LEADERSHIP_LOST, true);
    assert_result(client_await(cluster_propose(cluster, leader, ADD)), "{\"value\":3}");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(leader_returns_a_record_while_other_requests_of_the_sender_are_pending) {
    form_cluster(0);
    client_await(propose_with_key(ADD));
    cluster_run(cluster, HEARTBEAT_MS);
    struct client *retry = lose_first_response();
    hold_commits(true);
    struct forward *in_doubt = cluster_node(cluster, follower)->forwards->in_doubt;
    in_doubt->is_repeated = true; /* The other request goes first. */
    const struct client *other = cluster_propose(cluster, follower, PUT("a", "1"));
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(retry->answers, 0);
    in_doubt->is_repeated = false;
    assert_result(client_await(retry), "{\"value\":1}");
    ck_assert(retry->lines[0].duplicate);
    ck_assert_uint_eq(other->answers, 0);
    cluster_destroy(cluster);
}
END_TEST

enum { SAME_REQUEST, OTHER_SENDER, OTHER_NUMBER, BIT_OWNERS };

/* While a request is pending, its bit may pass to another request. */
START_TEST(outcome_settles_only_its_own_request) {
    form_cluster(0);
    hold_commits(true);
    struct client *client = propose_with_key(ADD);
    struct forwards_sender *sender = &cluster_node(cluster, leader)->forwards->senders[0];
    ck_assert_uint_eq(sender->settled[0], 0);
    sender->run += _i == OTHER_SENDER ? 1 : 0;
    sender->highest += _i == OTHER_NUMBER ? FORWARDS_WINDOW : FORWARDS_WINDOW - 1;
    hold_commits(false);
    assert_result(client_await(client), "{\"value\":1}");
    ck_assert_uint_eq(sender->settled[0], _i == SAME_REQUEST ? sender->taken[0] : 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(end_of_the_wait_is_no_rejection) {
    form_cluster(1);
    cluster->breaking[follower][leader] = true;
    struct client *client = propose_with_key(ADD);
    struct node *node = cluster_node(cluster, follower);
    ck_assert_ptr_nonnull(node->forwards->in_doubt);
    if (_i == 0) {
        ck_assert(!node_withdraw(node, client->ticket));
        client->cancelled = true;
        cluster_settle(cluster);
        ck_assert_ptr_null(node->forwards->in_doubt);
    } else {
        node_shut_down(node);
        assert_problem(client_await(client), PROBLEM_SHUTTING_DOWN, true);
    }
    cluster_destroy(cluster);
}
END_TEST

static void form_etcd_cluster(void) {
    cluster = cluster_create(3, 1);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.machine = machine_etcd();
    }
    leader = cluster_form(cluster);
    follower = cluster_other(cluster, leader);
}

static void enable_auth(void) {
    static const char *const commands[] = {"{\"useradd\":{\"name\":\"root\",\"hashedPassword\":\"aGFzaA==\"}}",
                                           "{\"usergrantrole\":{\"user\":\"root\",\"role\":\"root\"}}",
                                           "{\"authenable\":{}}"};
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        assert_problem(client_await(cluster_propose(cluster, leader, commands[i])), PROBLEM_NONE, false);
    }
}

/* With `_i` 1, the client has lost its permission. Neither the follower nor the leader may then use its table. */
START_TEST(retry_gets_the_stored_result_only_with_permission) {
    const bool is_denied = _i == 1;
    const char *command = "{\"put\":{\"key\":\"YQ==\",\"prev_kv\":true}}";
    form_etcd_cluster();
    assert_problem(client_await(propose_with_key(command)), PROBLEM_NONE, false);
    if (is_denied) {
        enable_auth();
    }
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->breaking[follower][leader] = true;
    struct client *retry = propose_with_key(command);
    cluster->breaking[follower][leader] = false;
    assert_problem(client_await(retry), is_denied ? PROBLEM_LEADERSHIP_LOST : PROBLEM_NONE, is_denied);

    const struct origin origin = {.type = RAFT_COMMAND, .key = json_span_of("\"key\"")};
    const struct retry rejected = {.origin = &origin, .command = json_span_of(command), .is_rejected = true};
    struct message_outcome outcome;
    ck_assert_int_eq(retries_find_outcome(cluster_node(cluster, follower), &rejected, &outcome),
                     is_denied ? RETRY_ABSENT : RETRY_FOUND);
    cluster_destroy(cluster);
}
END_TEST

/* The API omits such a command, so Auth has nothing to check. The session belongs to its user. */
START_TEST(rejected_retry_in_a_session_gets_its_result_with_auth) {
    form_etcd_cluster();
    const uint64_t session = client_await(cluster_change_session(cluster, leader, 0))->lines[0].id.index;
    const struct client *first =
        client_await(cluster_propose_once(cluster, leader, "{\"put\":{\"key\":\"YQ==\"}}", NULL, session, 1));
    enable_auth();
    const struct origin origin = {.type = RAFT_COMMAND, .session = session, .sequence = 1};
    const struct retry retry = {.origin = &origin, .command = json_span_of(""), .is_rejected = true};
    struct message_outcome outcome;
    ck_assert_int_eq(retries_find_outcome(cluster_node(cluster, leader), &retry, &outcome), RETRY_FOUND);
    ck_assert_uint_eq(outcome.id.index, first->lines[0].id.index);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, next_leader_does_not_apply_a_command_whose_key_was_dropped);
    tcase_add_test(tcase, same_leader_does_not_apply_a_command_whose_key_was_dropped);
    tcase_add_test(tcase, command_that_was_not_committed_goes_to_the_next_leader);
    tcase_add_test(tcase, follower_returns_the_result_from_its_own_table);
    tcase_add_test(tcase, outdated_record_of_an_earlier_term_is_no_result);
    tcase_add_test(tcase, follower_uses_its_table_only_after_it_has_caught_up);
    tcase_add_test(tcase, new_leader_uses_its_table_only_after_it_has_caught_up);
    tcase_add_loop_test(tcase, leader_returns_no_record_while_the_request_can_take_effect, 0, PENDING_CASES);
    tcase_add_test(tcase, leader_returns_a_record_while_other_requests_of_the_sender_are_pending);
    tcase_add_loop_test(tcase, outcome_settles_only_its_own_request, 0, BIT_OWNERS);
    tcase_add_loop_test(tcase, end_of_the_wait_is_no_rejection, 0, 2);
    tcase_add_loop_test(tcase, retry_gets_the_stored_result_only_with_permission, 0, 2);
    tcase_add_test(tcase, rejected_retry_in_a_session_gets_its_result_with_auth);
}

CHECK_MAIN(add_tests)
