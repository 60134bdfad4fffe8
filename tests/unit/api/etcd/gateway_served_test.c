/* Reads of the local state. Revisions do not go back at a node that has responded to a write before it has applied it. */
#include "server/machine/etcd/service_request.h"
#include "tests/unit/api/etcd/rpc.h"

static const char PUT[] = "{\"key\":\"YQ==\"}";

static struct harness *begin(void) {
    struct harness *harness = gateway_begin();
    check_post(harness, "/v3/kv/put", PUT, 200, "{" HEADER("2") "}");
    return harness;
}

/* Responds with revision 3, and leaves the state at revision 2. */
static void put_unapplied(struct harness *harness) {
    harness->node->machine = NULL;
    harness->node->result = "{\"header\":{\"revision\":\"3\"}}";
    check_post(harness, "/v3/kv/put", PUT, 200, "{" HEADER("3") "}");
    harness->node->machine = machine_etcd();
    harness->node->behind = true;
}

static const char *const reads[][2] = {
    {"/v3/kv/range", "{\"key\":\"YQ==\",\"serializable\":true}"},
    {"/v3/kv/txn", "{\"success\":[{\"request_range\":{\"key\":\"YQ==\",\"serializable\":true}}]}"},
    {"/v3/maintenance/hashkv", "{}"},
    {"/v3/watch", "{\"create_request\":{\"key\":\"Yg==\",\"range_end\":\"YQ==\"}}"}, /* It ends at once. */
};

START_TEST(reads_of_the_local_state_require_acknowledged_writes) {
    struct harness *harness = begin();
    struct reply reply = post(harness, reads[_i][0], reads[_i][1]);
    reply_free(&reply);
    ck_assert_int_eq(fake_node_last(harness->node)->kind, FAKE_QUERY);
    ck_assert_int_eq(fake_node_last(harness->node)->catch_up, NODE_CATCH_UP_REQUIRED);
    gateway_end(harness);
}
END_TEST

#define RANGE(rest) "{\"request_range\":{\"key\":\"YQ==\"" rest "}}"
#define STALE_RANGE RANGE(",\"serializable\":true")

static const struct {
    const char *txn;
    enum node_consistency consistency;
} txns[] = {
    {"{\"success\":[" STALE_RANGE "],\"failure\":[" STALE_RANGE "]}", NODE_STALE},
    {"{\"success\":[" STALE_RANGE "],\"failure\":[" RANGE("") "]}", NODE_LINEARIZABLE},
    {"{\"success\":[{\"request_txn\":{\"success\":[" STALE_RANGE "]}}]}", NODE_LINEARIZABLE},
    {"{\"compare\":[{\"key\":\"YQ==\"}]}", NODE_LINEARIZABLE},
};

START_TEST(only_a_transaction_of_serializable_ranges_reads_the_local_state) {
    struct harness *harness = begin();
    struct reply reply = post(harness, "/v3/kv/txn", txns[_i].txn);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    ck_assert_int_eq(fake_node_last(harness->node)->kind, FAKE_QUERY);
    ck_assert_int_eq(fake_node_last(harness->node)->consistency, txns[_i].consistency);
    gateway_end(harness);
}
END_TEST

static void reject_commands(void *context, enum fake_call_kind kind) {
    struct node *node = context;
    node->problem.code = kind == FAKE_PROPOSE ? PROBLEM_STORAGE_FULL : PROBLEM_NONE;
}

START_TEST(time_to_live_is_served_on_a_full_disk) {
    struct harness *harness = begin();
    check_post(harness, "/v3/lease/grant", "{\"ID\":9,\"TTL\":60}", 200, "{" HEADER("2") ",\"ID\":\"9\",\"TTL\":\"60\"}");
    harness->node->called = reject_commands;
    harness->node->called_context = harness->node;
    check_post(harness, "/v3/lease/timetolive", "{\"ID\":9}", 200,
               "{" HEADER("2") ",\"ID\":\"9\",\"TTL\":\"59\",\"grantedTTL\":\"60\"}");
    gateway_end(harness);
}
END_TEST

START_TEST(status_reports_the_acknowledged_revision_even_if_the_wait_fails) {
    struct harness *harness = begin();
    put_unapplied(harness);
    problem_set(&harness->node->problem, PROBLEM_TIMEOUT, false, "isolated");
    struct reply reply = post(harness, "/v3/maintenance/status", "{}");
    ck_assert_int_eq(fake_node_last(harness->node)->kind, FAKE_QUERY);
    ck_assert_ptr_nonnull(strstr(reply.body, HEADER("3")));
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

START_TEST(a_progress_request_waits_for_the_acknowledged_revision) {
    struct harness *harness = begin();
    struct caller *caller = caller_open(harness);
    size_t at = 0;
    struct call_reply *reply = begin_call(caller, "/etcdserverpb.Watch/Watch", &etcd_watch_message_schema,
                                          "{\"create_request\":{\"key\":\"Yg==\"}}", false);
    next_message(caller, reply, &at, &etcd_watch_response_schema, "{" HEADER("2") ",\"created\":true}");
    put_unapplied(harness);
    send_request(caller, reply, &etcd_watch_message_schema, "{\"progress_request\":{}}");
    caller_settle(caller);
    check_post(harness, "/v3/kv/put", PUT, 200, "{" HEADER("3") "}");
    next_message(caller, reply, &at, &etcd_watch_response_schema, "{" HEADER("3") ",\"watch_id\":\"-1\"}");
    caller_close(caller);
    gateway_end(harness);
}
END_TEST

START_TEST(member_list_of_a_new_member_waits_for_a_read) {
    struct harness *harness = begin();
    harness->node->is_new = true;
    problem_set(&harness->node->problem, PROBLEM_TIMEOUT, false, "still new");
    struct reply reply = post(harness, "/v3/cluster/member/list", "{}");
    ck_assert_uint_eq(reply.status, 503);
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

START_TEST(new_member_reports_no_old_revision) {
    static const char *const paths[] = {"/v3/maintenance/status", "/v3/maintenance/alarm", "/v3/auth/status"};
    struct harness *harness = gateway_begin();
    harness->node->is_new = true;
    problem_set(&harness->node->problem, PROBLEM_TIMEOUT, false, "still new");
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct reply reply = post(harness, paths[i], "{}");
        ck_assert_uint_eq(reply.status, 200);
        ck_assert_ptr_null(strstr(reply.body, "\"revision\""));
        ck_assert_msg(i > 0 || strstr(reply.body, "catching up") != NULL, "%s", reply.body);
        ck_assert_uint_eq(fake_node_last(harness->node)->timeout_ms, i == 0 ? 1000 : 600);
        reply_free(&reply);
    }
    gateway_end(harness);
}
END_TEST

static void catch_up(void *context, enum fake_call_kind kind) {
    struct node *node = context;
    ck_assert_int_eq(kind, FAKE_QUERY);
    node->is_new = false;
}

static const char *const local_calls[][2] = {
    {"/v3/maintenance/status", "{}"},
    {"/v3/maintenance/alarm", "{}"},
    {"/v3/maintenance/alarm", "{\"action\":\"DEACTIVATE\"}"},
    {"/v3/auth/status", "{}"},
    {"/v3/auth/user/list", "{}"},
};

START_TEST(new_member_without_a_leader_waits_for_its_revision) {
    struct harness *harness = gateway_begin();
    harness->node->is_new = true;
    harness->node->leader = 0;
    harness->node->called = catch_up;
    harness->node->called_context = harness->node;
    struct reply reply = post(harness, local_calls[_i][0], local_calls[_i][1]);
    ck_assert_msg(strstr(reply.body, HEADER("1")) != NULL, "%s", reply.body);
    ck_assert_uint_eq(fake_node_last(harness->node)->timeout_ms, 600);
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

START_TEST(node_outside_a_cluster_waits_only_if_it_joins_one) {
    struct harness *harness = gateway_begin();
    harness->node->is_new = true;
    harness->node->leader = 0;
    harness->node->status.cluster_id[0] = '\0';
    for (size_t waits = 0; waits < 2; waits++) {
        const size_t calls = harness->node->call_count;
        harness->api->options.joins = waits > 0;
        struct reply reply = post(harness, local_calls[_i][0], local_calls[_i][1]);
        ck_assert_uint_eq(reply.status, 200);
        ck_assert_uint_eq(harness->node->call_count, calls + waits);
        reply_free(&reply);
    }
    gateway_end(harness);
}
END_TEST

static void catch_up_with_users(void *context, enum fake_call_kind kind) {
    struct node *node = context;
    catch_up(node, kind);
    node->knows_users = true;
}

START_TEST(new_member_does_not_deny_users_that_arrive_during_the_wait) {
    struct harness *harness = gateway_begin();
    harness->api->options.supports_users = true;
    harness->node->is_new = true;
    harness->node->leader = 0;
    harness->node->called = catch_up_with_users;
    harness->node->called_context = harness->node;
    struct reply reply = post(harness, local_calls[_i][0], local_calls[_i][1]);
    ck_assert_uint_eq(reply.status, strstr(local_calls[_i][0], "/auth/") != NULL ? 503 : 200);
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, new_member_does_not_deny_users_that_arrive_during_the_wait, 0,
                        (int)(sizeof local_calls / sizeof local_calls[0]));
    tcase_add_loop_test(tcase, new_member_without_a_leader_waits_for_its_revision, 0,
                        (int)(sizeof local_calls / sizeof local_calls[0]));
    tcase_add_loop_test(tcase, node_outside_a_cluster_waits_only_if_it_joins_one, 0,
                        (int)(sizeof local_calls / sizeof local_calls[0]));
    tcase_add_test(tcase, new_member_reports_no_old_revision);
    tcase_add_test(tcase, member_list_of_a_new_member_waits_for_a_read);
    tcase_add_loop_test(tcase, reads_of_the_local_state_require_acknowledged_writes, 0,
                        (int)(sizeof reads / sizeof reads[0]));
    tcase_add_test(tcase, status_reports_the_acknowledged_revision_even_if_the_wait_fails);
    tcase_add_test(tcase, a_progress_request_waits_for_the_acknowledged_revision);
    tcase_add_loop_test(tcase, only_a_transaction_of_serializable_ranges_reads_the_local_state, 0,
                        (int)(sizeof txns / sizeof txns[0]));
    tcase_add_test(tcase, time_to_live_is_served_on_a_full_disk);
}

CHECK_MAIN(add_tests)
