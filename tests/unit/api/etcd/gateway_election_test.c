/* Edge cases of locks and elections. The name is "a" (YQ==), so the keys of leases 1 and 2 are YS8x and YS8y. */
#include "api/etcd/internal.h"
#include "server/machine/etcd/service_request.h"
#include "server/machine/etcd/store.h"
#include "tests/unit/api/etcd/rpc.h"

#define NAME(rest) "{\"name\":\"YQ==\"" rest "}"

static void post_ok(struct harness *harness, const char *path, const char *body) {
    struct reply reply = post(harness, path, body);
    ck_assert_msg(reply.status == 200, "%s", reply.body);
    reply_free(&reply);
}

static struct harness *begin_with_leases(void) {
    struct harness *harness = gateway_begin();
    post_ok(harness, "/v3/lease/grant", "{\"ID\":1,\"TTL\":60}");
    post_ok(harness, "/v3/lease/grant", "{\"ID\":2,\"TTL\":60}");
    return harness;
}

static const struct pair *find_key(const struct harness *harness, const char *key) {
    return store_get(harness->node->machine_state, json_span_of(key));
}

static void run_turns(struct harness *harness) {
    for (int i = 0; i < 20; i++) {
        harness_turn(harness);
    }
}

static void on_called(void *context, enum fake_call_kind kind) {
    struct node *node = context;
    node->hold = kind == FAKE_QUERY;
}

/* Starts a Lock call, and disconnects after its put is applied, but before the call has read its key. */
static void disconnect_after_put(struct harness *harness, const char *request) {
    struct node *node = harness->node;
    struct caller *caller = caller_open(harness);
    node->called = on_called;
    node->called_context = node;
    (void)begin_call(caller, "/v3lockpb.Lock/Lock", &etcd_lock_request_schema, request, true);
    for (int i = 0; i < 1000 && !node->hold; i++) {
        caller_turn(caller);
    }
    ck_assert(node->hold);
    caller_close(caller);
    run_turns(harness);
    node->called = NULL;
    node->hold = false;
    run_turns(harness);
}

START_TEST(disconnect_before_the_wait_deletes_the_key) {
    struct harness *harness = begin_with_leases();
    post_ok(harness, "/v3/lock/lock", NAME(",\"lease\":1"));
    disconnect_after_put(harness, NAME(",\"lease\":2"));
    ck_assert_int_eq(((const struct store *)harness->node->machine_state)->revision, 4);
    ck_assert_ptr_null(find_key(harness, "a/2"));
    ck_assert_ptr_nonnull(find_key(harness, "a/1"));
    gateway_end(harness);
}
END_TEST

START_TEST(disconnect_of_a_repeated_call_does_not_release_the_lock) {
    struct harness *harness = begin_with_leases();
    post_ok(harness, "/v3/lock/lock", NAME(",\"lease\":1"));
    disconnect_after_put(harness, NAME(",\"lease\":1"));
    ck_assert_ptr_nonnull(find_key(harness, "a/1"));
    gateway_end(harness);
}
END_TEST

START_TEST(disconnect_revokes_the_lease_that_the_call_granted) {
    struct harness *harness = begin_with_leases();
    disconnect_after_put(harness, NAME(""));
    check_post(harness, "/v3/kv/range", "{\"key\":\"AA==\",\"range_end\":\"AA==\"}", 200, "{" HEADER("3") "}");
    gateway_end(harness);
}
END_TEST

START_TEST(late_cleanup_spares_a_newer_key_of_the_same_lease) {
    struct harness *harness = begin_with_leases();
    struct node *node = harness->node;
    post_ok(harness, "/v3/lock/lock", NAME(",\"lease\":1"));
    struct caller *caller = caller_open(harness);
    (void)begin_call(caller, "/v3lockpb.Lock/Lock", &etcd_lock_request_schema, NAME(",\"lease\":2"), true);
    caller_settle(caller);
    node->hold = true;
    caller_close(caller);
    run_turns(harness);
    struct fake_call *cleanup = fake_node_last(node);
    ck_assert(cleanup->kind == FAKE_PROPOSE && !cleanup->answered);
    cleanup->answered = true; /* The cleanup is delayed. */
    node->hold = false;
    post_ok(harness, "/v3/kv/deleterange", "{\"key\":\"AA==\",\"range_end\":\"AA==\"}");
    post_ok(harness, "/v3/lock/lock", NAME(",\"lease\":2"));
    cleanup->answered = false;
    run_turns(harness);
    ck_assert_ptr_nonnull(find_key(harness, "a/2"));
    gateway_end(harness);
}
END_TEST

/* The client gives up, and the holder unlocks before the cleanup is applied. In the first case the client has retried. */
START_TEST(late_cleanup_deletes_the_holder_only_without_a_retry) {
    bool retries = _i == 0;
    struct harness *harness = begin_with_leases();
    struct node *node = harness->node;
    post_ok(harness, "/v3/lock/lock", NAME(",\"lease\":1"));
    struct caller *caller = caller_open(harness);
    (void)begin_call(caller, "/v3lockpb.Lock/Lock", &etcd_lock_request_schema, NAME(",\"lease\":2"), true);
    caller_settle(caller);
    node->hold = true;
    caller_close(caller);
    run_turns(harness);
    struct fake_call *cleanup = fake_node_last(node);
    ck_assert(cleanup->kind == FAKE_PROPOSE && !cleanup->answered);
    cleanup->answered = true; /* The cleanup is delayed. */
    node->hold = false;
    post_ok(harness, "/v3/lock/unlock", "{\"key\":\"YS8x\"}");
    if (retries) {
        post_ok(harness, "/v3/lock/lock", NAME(",\"lease\":2"));
    }
    cleanup->answered = false;
    run_turns(harness);
    ck_assert((find_key(harness, "a/2") != NULL) == retries);
    gateway_end(harness);
}
END_TEST

START_TEST(campaign_that_waited_has_the_revision_of_its_put) {
    struct harness *harness = begin_with_leases();
    post_ok(harness, "/v3/election/campaign", NAME(",\"lease\":1"));
    struct caller *caller = caller_open(harness);
    struct call_reply *reply =
        begin_call(caller, "/v3electionpb.Election/Campaign", &etcd_lock_request_schema, NAME(",\"lease\":2"), true);
    for (int i = 0; i < 1000 && find_key(harness, "a/2") == NULL; i++) {
        caller_turn(caller);
    }
    post_ok(harness, "/v3/lease/revoke", "{\"ID\":1}");
    size_t at = 0;
    next_message(caller, reply, &at, &etcd_campaign_response_schema,
                 "{" HEADER("3") ",\"leader\":{\"name\":\"YQ==\",\"key\":\"YS8y\",\"rev\":\"3\",\"lease\":\"2\"}}");
    caller_close(caller);
    gateway_end(harness);
}
END_TEST

START_TEST(concurrent_campaigns_of_one_lease_write_once_each) {
    static const char *const requests[] = {NAME(",\"lease\":1,\"value\":\"MQ==\""), NAME(",\"lease\":1,\"value\":\"Mg==\""),
                                           NAME(",\"lease\":1,\"value\":\"Mw==\"")};
    struct harness *harness = begin_with_leases();
    struct caller *caller = caller_open(harness);
    struct call_reply *replies[3];
    for (size_t i = 0; i < 3; i++) {
        replies[i] = begin_call(caller, "/v3electionpb.Election/Campaign", &etcd_lock_request_schema, requests[i], true);
    }
    for (int i = 0; i < 1000 && !(replies[0]->closed && replies[1]->closed && replies[2]->closed); i++) {
        caller_turn(caller);
    }
    ck_assert(replies[0]->closed && replies[1]->closed && replies[2]->closed);
    ck_assert_int_eq(kv_of(find_key(harness, "a/1")).version, 3);
    caller_close(caller);
    gateway_end(harness);
}
END_TEST

START_TEST(lock_keeps_the_value_of_an_existing_key) {
    struct harness *harness = begin_with_leases();
    post_ok(harness, "/v3/kv/put", "{\"key\":\"YS8x\",\"value\":\"MQ==\",\"lease\":1}");
    check_post(harness, "/v3/lock/lock", NAME(",\"lease\":1"), 200, "{" HEADER("2") ",\"key\":\"YS8x\"}");
    ck_assert_uint_eq(kv_of(find_key(harness, "a/1")).value.size, 1);
    gateway_end(harness);
}
END_TEST

START_TEST(key_of_a_negative_lease_has_a_sign) {
    struct harness *harness = gateway_begin();
    post_ok(harness, "/v3/lease/grant", "{\"ID\":\"-9223372036854775808\",\"TTL\":60}");
    post_ok(harness, "/v3/lock/lock", NAME(",\"lease\":\"-9223372036854775808\""));
    ck_assert_ptr_nonnull(find_key(harness, "a/-8000000000000000"));
    gateway_end(harness);
}
END_TEST

START_TEST(proclaim_without_a_lease_grants_one) {
    struct harness *harness = begin_with_leases();
    post_ok(harness, "/v3/election/campaign", NAME(",\"lease\":1"));
    check_post(harness, "/v3/election/proclaim", "{\"leader\":{\"key\":\"YS8x\",\"rev\":2},\"value\":\"MQ==\"}", 200,
               "{" HEADER("3") "}");
    ck_assert_int_gt(kv_of(find_key(harness, "a/1")).lease, 2);
    gateway_end(harness);
}
END_TEST

START_TEST(leader_without_a_key_is_rejected) {
    struct harness *harness = gateway_begin();
    struct reply reply =
        post(harness, _i == 0 ? "/v3/election/proclaim" : "/v3/election/resign", "{\"leader\":{\"rev\":2}}");
    ck_assert_uint_eq(reply.status, 500);
    ck_assert_ptr_nonnull(strstr(reply.body, "etcdserver: key is not provided"));
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

/* A waiter that wakes in vain is inserted into the index again. */
static uint64_t count_insertions(const struct harness *harness) {
    return ((const struct gateway *)harness->api->extension_state)->elections.waiters.insertions;
}

START_TEST(changes_of_a_lock_wake_no_call_that_keeps_waiting) {
    enum { CALLS = 12 };
    struct harness *harness = gateway_begin();
    struct caller *caller = caller_open(harness);
    struct call_reply *replies[CALLS + 1];
    for (int lease = 1; lease <= CALLS; lease++) {
        char text[64];
        (void)snprintf(text, sizeof text, "{\"ID\":%d,\"TTL\":60}", lease);
        post_ok(harness, "/v3/lease/grant", text);
        (void)snprintf(text, sizeof text, NAME(",\"lease\":%d"), lease);
        replies[lease] = begin_call(caller, "/v3lockpb.Lock/Lock", &etcd_lock_request_schema, text, true);
        caller_settle(caller);
    }
    ck_assert_uint_eq(count_insertions(harness), CALLS - 1);
    post_ok(harness, "/v3/lock/unlock", "{\"key\":\"YS8x\"}");
    caller_await(caller, replies[2]);
    ck_assert_str_eq(replies[2]->status, "0");
    post_ok(harness, "/v3/lease/revoke", "{\"ID\":5}");
    caller_await(caller, replies[5]);
    ck_assert_str_eq(replies[5]->status, "2");
    nghttp2_submit_rst_stream(caller->session, NGHTTP2_FLAG_NONE, replies[3]->id, NGHTTP2_CANCEL);
    caller_settle(caller);
    ck_assert_ptr_null(find_key(harness, "a/3"));
    ck_assert(!replies[4]->closed);
    post_ok(harness, "/v3/lease/revoke", "{\"ID\":2}");
    caller_await(caller, replies[4]);
    ck_assert_str_eq(replies[4]->status, "0");
    ck_assert(!replies[6]->closed);
    ck_assert_uint_eq(count_insertions(harness), CALLS - 1);
    caller_close(caller);
    gateway_end(harness);
}
END_TEST

START_TEST(commands_of_locks_and_campaigns_are_counted) {
    struct harness *harness = begin_with_leases();
    const uint64_t *counts = harness->api->http_metrics.commands;
    const char *path = _i == 0 ? "/v3/lock/lock" : "/v3/election/campaign";
    ck_assert_uint_eq(counts[HTTP_METRICS_DONE], 2);
    post_ok(harness, path, NAME(",\"lease\":1"));
    ck_assert_uint_eq(counts[HTTP_METRICS_DONE], 3);
    problem_set(&harness->node->problem, PROBLEM_OVERLOADED, false, "so it is");
    struct reply reply = post(harness, path, NAME(",\"lease\":2"));
    reply_free(&reply);
    ck_assert_uint_eq(counts[HTTP_METRICS_REJECTED], 1);
    gateway_end(harness);
}
END_TEST

START_TEST(reads_are_counted) {
    static const char *const calls[][2] = {
        {"/v3/kv/range", "{\"key\":\"YQ==\"}"}, {"/v3/lease/leases", "{}"}, {"/v3/election/leader", NAME("")}};
    struct harness *harness = begin_with_leases();
    struct reply reply = post(harness, calls[_i][0], calls[_i][1]);
    reply_free(&reply);
    ck_assert_uint_eq(harness->api->http_metrics.queries[HTTP_METRICS_DONE], 1);
    gateway_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, reads_are_counted, 0, 3);
    tcase_add_loop_test(tcase, commands_of_locks_and_campaigns_are_counted, 0, 2);
    tcase_add_test(tcase, changes_of_a_lock_wake_no_call_that_keeps_waiting);
    tcase_add_test(tcase, disconnect_before_the_wait_deletes_the_key);
    tcase_add_test(tcase, disconnect_of_a_repeated_call_does_not_release_the_lock);
    tcase_add_test(tcase, disconnect_revokes_the_lease_that_the_call_granted);
    tcase_add_test(tcase, late_cleanup_spares_a_newer_key_of_the_same_lease);
    tcase_add_loop_test(tcase, late_cleanup_deletes_the_holder_only_without_a_retry, 0, 2);
    tcase_add_test(tcase, campaign_that_waited_has_the_revision_of_its_put);
    tcase_add_test(tcase, concurrent_campaigns_of_one_lease_write_once_each);
    tcase_add_test(tcase, lock_keeps_the_value_of_an_existing_key);
    tcase_add_test(tcase, key_of_a_negative_lease_has_a_sign);
    tcase_add_test(tcase, proclaim_without_a_lease_grants_one);
    tcase_add_loop_test(tcase, leader_without_a_key_is_rejected, 0, 2);
}

CHECK_MAIN(add_tests)
