/* How gRPC clients leave a node that has an outage or stops, and which errors end a watch. */
#include "tests/unit/api/etcd/rpc.h"

#include "api/grpc/outcome.h"
#include "server/machine/etcd/service_request.h"

#include <stdio.h>

#define PUT         "/etcdserverpb.KV/Put"
#define RANGE       "/etcdserverpb.KV/Range"
#define WATCH       "/etcdserverpb.Watch/Watch"
#define KEY_A       "{\"key\":\"YQ==\"}"
#define STALE_KEY_A "{\"key\":\"YQ==\",\"serializable\":true}"
#define WATCH_A     "{\"create_request\":" KEY_A "}"

static struct harness *harness;

static void run_turns(struct caller *caller) {
    for (int i = 0; i < 10; i++) {
        caller_turn(caller);
    }
}

static void advance(struct caller *caller, uint64_t milliseconds) {
    harness->now_ms += milliseconds;
    run_turns(caller);
}

static size_t pings_awaited;

static bool got_ping_response(const struct caller *caller) {
    return caller->pings >= pings_awaited || caller->ended;
}

/* Runs turns until the server has read all that the client has sent, unless the client reads nothing. */
static void flush_requests(struct caller *caller) {
    caller_turn(caller);
    if (!caller->not_reading) {
        pings_awaited = caller->pings + 1;
        nghttp2_submit_ping(caller->session, NGHTTP2_FLAG_NONE, NULL);
        caller_until(caller, got_ping_response);
    }
    run_turns(caller);
}

static bool got_settings(const struct caller *caller) {
    return caller->got_settings;
}

static bool has_ended(const struct caller *caller) {
    return caller->ended;
}

static bool has_connection(void *context) {
    return ((const struct api *)context)->grpc_connections > 0;
}

static bool has_no_connection(void *context) {
    return !has_connection(context);
}

static struct caller *connect_client(void) {
    struct caller *caller = caller_open(harness);
    caller_turn(caller);
    harness_until(harness, has_connection, harness->api);
    return caller;
}

static struct caller *start(void) {
    harness = gateway_begin();
    check_post(harness, "/v3/kv/put", KEY_A, 200, "{" HEADER("2") "}");
    struct caller *caller = connect_client();
    caller_until(caller, got_settings);
    return caller;
}

static void stop(struct caller *caller) {
    caller_close(caller);
    gateway_end(harness);
}

static void begin_outage(enum node_outage_cause cause) {
    fake_node_begin_outage(harness->node, cause, ++harness->now_ms);
}

/* Waits until the server has closed the connection, and returns the next one. The server must delay that. */
static struct caller *reconnect(struct caller *caller) {
    caller_until(caller, has_ended);
    ck_assert(caller->got_goaway);
    caller_close(caller);
    harness_until(harness, has_no_connection, harness->api);
    caller = connect_client();
    advance(caller, GRPC_RECONNECT_DELAY_MS - 1);
    ck_assert(!caller->got_settings);
    advance(caller, 100);
    caller_until(caller, got_settings);
    return caller;
}

static struct call_reply *begin_with(struct caller *caller, const char *path, const struct etcd_message *schema,
                                     const char *text, const char *name, const char *value) {
    size_t size;
    char *message = encode(schema, text, &size);
    bool is_stream = strcmp(path, WATCH) == 0 || strstr(path, "KeepAlive") != NULL;
    struct call_reply *reply = caller_begin(caller, path, message, size, !is_stream, name, value);
    free(message);
    flush_requests(caller);
    return reply;
}

static struct call_reply *put(struct caller *caller, const char *timeout) {
    return begin_with(caller, PUT, etcd_request_schema(ETCD_CALL_PUT), KEY_A, "grpc-timeout", timeout);
}

static struct call_reply *range(struct caller *caller, const char *text) {
    return begin_with(caller, RANGE, etcd_request_schema(ETCD_CALL_RANGE), text, NULL, NULL);
}

static struct call_reply *watch(struct caller *caller, const char *has_leader) {
    return begin_with(caller, WATCH, &etcd_watch_message_schema, WATCH_A, "hasleader", has_leader);
}

static void check_status(struct caller *caller, struct call_reply *reply, const char *status, const char *text) {
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, status);
    ck_assert_str_eq(reply->text, text);
}

/* Checks that GOAWAY reports the call as not processed, so that every gRPC library repeats it. */
static void check_refused(struct caller *caller, struct call_reply *reply) {
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, "");
    ck_assert_uint_eq(reply->error, NGHTTP2_REFUSED_STREAM);
    ck_assert_int_lt(caller->goaway_id, reply->id);
}

/* -- Outages -- */

static const enum node_outage_cause causes[] = {NODE_OUTAGE_NO_LEADER, NODE_OUTAGE_DISK_FULL, NODE_OUTAGE_NOT_READY,
                                                NODE_OUTAGE_DISK_LOW};
enum { CAUSES = 4, BLOCKING_CAUSES = 3 };

START_TEST(outage_ends_every_stream_and_closes_the_connection) {
    struct caller *caller = start();
    struct call_reply *events = watch(caller, "false");
    struct call_reply *strict = watch(caller, "true");
    struct call_reply *renewals = begin_with(caller, "/etcdserverpb.Lease/LeaseKeepAlive",
                                             etcd_request_schema(ETCD_CALL_KEEPALIVE), "{\"ID\":1}", NULL, NULL);
    struct call_reply *health = caller_begin(caller, "/grpc.health.v1.Health/Watch", "", 0, true, NULL, NULL);
    struct call_reply *observer =
        begin_with(caller, "/v3electionpb.Election/Observe", &etcd_lock_request_schema, "{\"name\":\"YQ==\"}", NULL, NULL);
    ck_assert(!events->closed && !strict->closed && !renewals->closed && !health->closed && !observer->closed);
    begin_outage(causes[_i]);
    const char *text = causes[_i] == NODE_OUTAGE_NO_LEADER ? GRPC_NO_LEADER : GRPC_CANNOT_SERVE;
    check_status(caller, events, "14", GRPC_CANNOT_SERVE);
    check_status(caller, strict, "14", text);
    check_status(caller, renewals, "14", GRPC_CANNOT_SERVE);
    check_status(caller, health, "14", GRPC_CANNOT_SERVE);
    check_status(caller, observer, "14", GRPC_CANNOT_SERVE);
    stop(reconnect(caller));
}
END_TEST

START_TEST(local_calls_work_on_one_connection_during_an_outage) {
    struct caller *caller = start();
    begin_outage(causes[_i]);
    caller = reconnect(caller);
    static const char *const paths[] = {"/etcdserverpb.Maintenance/Status", "/etcdserverpb.Maintenance/Alarm",
                                        "/grpc.health.v1.Health/Check"};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        check_status(caller, caller_begin(caller, paths[i], "", 0, true, NULL, NULL), "0", "");
    }
    harness->node->status.members.count = 1; /* No other member is queried for its URL. */
    check_status(caller, caller_begin(caller, "/etcdserverpb.Cluster/MemberList", "", 0, true, NULL, NULL), "0", "");
    check_status(caller, range(caller, STALE_KEY_A), "0", "");
    struct call_reply *events = watch(caller, "false");
    if (causes[_i] == NODE_OUTAGE_DISK_FULL || causes[_i] == NODE_OUTAGE_NOT_READY) { /* Other nodes know more. */
        check_refused(caller, events);
        caller = reconnect(caller);
        events = watch(caller, "false");
    }
    advance(caller, NODE_OUTAGE_MS - 1);
    ck_assert(!events->closed);
    advance(caller, 1);
    check_status(caller, events, "14", GRPC_CANNOT_SERVE);
    ck_assert(!caller->got_goaway);
    advance(caller, GRPC_OUTAGE_CONNECTION_MS);
    stop(reconnect(caller));
}
END_TEST

START_TEST(calls_that_need_the_cluster_are_refused_on_every_connection) {
    struct caller *caller = start();
    begin_outage(causes[_i]);
    size_t calls = harness->node->call_count;
    for (int i = 0; i < 3; i++) { /* The same request with the same timeout is a new call: its deadline is later. */
        caller = reconnect(caller);
        check_refused(caller, put(caller, "5S"));
    }
    caller = reconnect(caller);
    check_refused(caller, range(caller, KEY_A));
    caller = reconnect(caller);
    harness->node->behind = _i != 0;
    harness->node->is_new = _i == 0;
    check_refused(caller, range(caller, STALE_KEY_A));
    ck_assert_uint_eq(harness->node->call_count, calls);
    stop(caller);
}
END_TEST

static const struct {
    const char *path;
    const char *method;
    const struct etcd_message *schema; /* NULL: that of a range. */
    const char *request;
    bool is_behind;
    bool ends;
} both_transports[] = {
    {"/v3/cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove", &etcd_member_request_schema, "{\"ID\":3}", false,
     true},
    {"/v3/maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader", &etcd_move_leader_request_schema,
     "{\"targetID\":3}", false, true},
    {"/v3/auth/status", "/etcdserverpb.Auth/AuthStatus", &etcd_empty_request, "{}", false, false},
    {"/v3/kv/range", RANGE, NULL, STALE_KEY_A, false, false},
    {"/v3/kv/range", RANGE, NULL, STALE_KEY_A, true, true},
};

START_TEST(outage_ends_the_same_calls_on_both_transports) {
    struct caller *caller = start();
    const struct etcd_message *schema = both_transports[_i].schema;
    begin_outage(NODE_OUTAGE_NO_LEADER);
    caller = reconnect(caller);
    harness->node->behind = both_transports[_i].is_behind;
    struct reply json = post(harness, both_transports[_i].path, both_transports[_i].request);
    ck_assert_uint_eq(json.status, both_transports[_i].ends ? 0 : 200);
    reply_free(&json);
    struct call_reply *reply =
        begin_with(caller, both_transports[_i].method, schema != NULL ? schema : etcd_request_schema(ETCD_CALL_RANGE),
                   both_transports[_i].request, NULL, NULL);
    if (both_transports[_i].ends) {
        check_refused(caller, reply);
    } else {
        check_status(caller, reply, "0", "");
    }
    stop(caller);
}
END_TEST

START_TEST(client_without_another_node_keeps_its_connection) {
    struct caller *caller = start();
    begin_outage(causes[_i]);
    caller = reconnect(caller);
    check_refused(caller, put(caller, "5S"));
    caller = reconnect(caller);
    harness->node->hold = true;
    struct call_reply *repeated = put(caller, "4651m");
    if (causes[_i] == NODE_OUTAGE_DISK_FULL) {
        check_status(caller, repeated, "14", GRPC_CANNOT_SERVE ": the cause");
    } else {
        advance(caller, 3000);
        harness->node->hold = false;
        check_status(caller, repeated, "0", "");
        problem_set(&harness->node->problem, PROBLEM_NOT_READY, false, "removed");
        check_status(caller, range(caller, KEY_A), "14", GRPC_NO_LEADER);
    }
    ck_assert(!caller->got_goaway);
    stop(caller);
}
END_TEST

static struct call_reply *remove_member(struct caller *caller, const char *timeout) {
    return begin_with(caller, "/etcdserverpb.Cluster/MemberRemove", &etcd_member_request_schema, "{\"ID\":3}",
                      "grpc-timeout", timeout);
}

START_TEST(client_without_another_node_changes_members_despite_a_full_disk) {
    struct caller *caller = start();
    begin_outage(NODE_OUTAGE_DISK_FULL);
    caller = reconnect(caller);
    check_refused(caller, remove_member(caller, "5S"));
    caller = reconnect(caller);
    check_status(caller, remove_member(caller, "4651m"), "0", "");
    stop(caller);
}
END_TEST

START_TEST(renewal_fails_at_once_during_an_outage) {
    struct caller *caller = start();
    begin_outage(causes[_i]);
    caller = reconnect(caller);
    harness->node->hold = true;
    struct call_reply *reply = begin_with(caller, "/etcdserverpb.Lease/LeaseKeepAlive",
                                          etcd_request_schema(ETCD_CALL_KEEPALIVE), "{\"ID\":1}", NULL, NULL);
    check_status(caller, reply, "14", causes[_i] == NODE_OUTAGE_NO_LEADER ? GRPC_NO_LEADER : GRPC_CANNOT_SERVE);
    stop(caller);
}
END_TEST

START_TEST(node_with_little_disk_space_still_serves_calls) {
    struct caller *caller = start();
    begin_outage(NODE_OUTAGE_DISK_LOW);
    caller = reconnect(caller);
    check_status(caller, put(caller, "5S"), "0", "");
    check_status(caller, range(caller, KEY_A), "0", "");
    stop(caller);
}
END_TEST

START_TEST(waiting_write_is_refused_only_if_it_has_not_left_the_node) {
    struct caller *caller = start();
    harness->node->hold = true;
    harness->node->forwarded = _i == 1;
    struct call_reply *reply = put(caller, "9S");
    ck_assert_int_eq(fake_node_last(harness->node)->kind, FAKE_PROPOSE);
    begin_outage(NODE_OUTAGE_NO_LEADER);
    if (_i == 0) {
        check_refused(caller, reply);
    } else {
        check_status(caller, reply, "14", GRPC_LEADER_FAILED);
        ck_assert_int_ge(caller->goaway_id, reply->id);
    }
    ck_assert(fake_node_last(harness->node)->withdrawn);
    stop(caller);
}
END_TEST

START_TEST(goaway_never_covers_a_call_that_was_processed) {
    struct caller *caller = start();
    harness->node->hold = true;
    struct call_reply *waiting = put(caller, "9S");
    struct call_reply *done = caller_begin(caller, "/grpc.health.v1.Health/Check", "", 0, true, NULL, NULL);
    check_status(caller, done, "0", "");
    begin_outage(NODE_OUTAGE_NO_LEADER);
    caller_await(caller, waiting);
    ck_assert_uint_eq(waiting->error, NGHTTP2_REFUSED_STREAM);
    ck_assert_int_eq(caller->goaway_id, done->id);
    stop(caller);
}
END_TEST

START_TEST(alarms_of_other_members_are_listed_and_stand_in_the_status) {
    harness = gateway_begin();
    harness->node->status.disk.full = false;
    harness->node->full_member = _i == 0 ? 2 : 0;
    harness->node->status.quota.leader_full = _i == 1;
    check_post(harness, "/v3/maintenance/alarm", "{}", 200,
               "{" HEADER("1") ",\"alarms\":[{\"memberID\":\"2\",\"alarm\":\"NOSPACE\"}]}");
    struct reply reply = post(harness, "/v3/maintenance/status", "{}");
    ck_assert_msg(strstr(reply.body, "\"errors\":[\"memberID:2 alarm:NOSPACE \"]") != NULL, "%s", reply.body);
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

/* -- Shutdown -- */

START_TEST(write_in_flight_at_a_stop_is_served) {
    struct caller *caller = start();
    api_drain(harness->api);
    caller->not_reading = true; /* The GOAWAY is still on its way when the client sends the call. */
    run_turns(caller);
    ck_assert(!api_is_drained(harness->api));
    harness->node->hold = true;
    struct call_reply *reply = put(caller, "5S");
    caller->not_reading = false;
    flush_requests(caller);
    flush_requests(caller);
    ck_assert_int_eq(caller->goaway_id, reply->id);
    ck_assert(!api_is_drained(harness->api));
    harness->node->hold = false;
    check_status(caller, reply, "0", "");
    ck_assert(api_is_drained(harness->api));
    stop(caller);
}
END_TEST

START_TEST(silent_client_does_not_hold_up_a_stop) {
    struct caller *caller = start();
    api_drain(harness->api);
    caller->not_reading = true;
    run_turns(caller);
    advance(caller, GRPC_NOTICE_MS);
    ck_assert(api_is_drained(harness->api));
    stop(caller);
}
END_TEST

START_TEST(write_that_a_stopping_node_rejects_is_refused_unless_it_may_take_effect) {
    struct caller *caller = start();
    harness->node->hold = true;
    struct call_reply *reply = put(caller, "5S");
    api_drain(harness->api);
    flush_requests(caller);
    flush_requests(caller); /* The first one has also acknowledged the server's PING. */
    problem_set(&harness->node->problem, PROBLEM_SHUTTING_DOWN, _i == 1, "stopping");
    harness->node->hold = false;
    caller_await(caller, reply);
    ck_assert_uint_eq(reply->error, _i == 0 ? NGHTTP2_REFUSED_STREAM : NGHTTP2_NO_ERROR);
    ck_assert_str_eq(reply->text, _i == 0 ? "" : GRPC_SERVER_STOPPED);
    stop(caller);
}
END_TEST

/* -- Watches -- */

static const enum problem_code watch_problems[] = {PROBLEM_NO_LEADER,     PROBLEM_NOT_READY,  PROBLEM_TIMEOUT,
                                                   PROBLEM_SHUTTING_DOWN, PROBLEM_OVERLOADED, PROBLEM_STORAGE_FULL};

START_TEST(no_problem_of_the_node_ends_a_watch_for_good) {
    struct caller *caller = start();
    harness->node->leader = 0;
    problem_set(&harness->node->problem, watch_problems[_i], false, "so it is");
    struct call_reply *reply = watch(caller, "false");
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, "14");
    ck_assert_str_ne(reply->text, GRPC_NO_LEADER);
    stop(caller);
}
END_TEST

enum { LARGE_KEYS = 12, LARGE_VALUE_DIGITS = 600000 };

static bool discard(void *context, const void *bytes, size_t size) {
    (void)context;
    (void)bytes;
    (void)size;
    return true;
}

static void apply(const char *command) {
    struct node *node = harness->node;
    node->machine->apply(node->machine_state, ++node->highest_index, command, strlen(command),
                         (struct machine_output){.append = discard});
}

/* Puts the keys "k\0" to "k\13", one in each revision. */
static void put_large_values(void) {
    char *command = memory_alloc(LARGE_VALUE_DIGITS + 100);
    for (int i = 0; i < LARGE_KEYS; i++) {
        int size = snprintf(command, 50, "{\"put\":{\"key\":\"aw%c=\",\"value\":\"", "AEIMQUYcgkos"[i]);
        memset(command + size, 'A', LARGE_VALUE_DIGITS);
        memcpy(command + size + LARGE_VALUE_DIGITS, "\"}}", sizeof "\"}}");
        apply(command);
    }
    free(command);
}

/* Waits for the next message. The result borrows from `reply` and `arena`. */
static struct etcd_watch_response read_response(struct caller *caller, struct call_reply *reply, size_t *inout_at,
                                                struct etcd_arena *arena) {
    caller_await_bytes(caller, reply, *inout_at + PREFIX);
    const unsigned char *prefix = (const unsigned char *)reply->bytes + *inout_at;
    size_t size = (size_t)prefix[1] << 24 | (size_t)prefix[2] << 16 | (size_t)prefix[3] << 8 | prefix[4];
    *inout_at += PREFIX + size;
    caller_await_bytes(caller, reply, *inout_at);
    struct etcd_watch_response response;
    struct etcd_why why;
    struct json_span bytes = {reply->bytes + *inout_at - size, size};
    ck_assert_msg(protobuf_read(&etcd_watch_response_schema, bytes, &response, arena, &why), "%s", why.text);
    return response;
}

START_TEST(revision_larger_than_the_budget_is_delivered_even_if_it_is_compacted_meanwhile) {
    struct caller *caller = start();
    bool fragments = _i == 1;
    harness->api->account.size = 1 << 20;
    put_large_values();
    apply("{\"deleterange\":{\"key\":\"aw==\",\"range_end\":\"bA==\"}}");
    char request[200];
    snprintf(request, sizeof request,
             "{\"create_request\":{\"key\":\"aw==\",\"range_end\":\"bA==\",\"start_revision\":15,\"prev_kv\":true,"
             "\"fragment\":%s}}",
             fragments ? "true" : "false");
    struct call_reply *reply = begin_call(caller, WATCH, &etcd_watch_message_schema, request, false);
    struct etcd_arena arena = {0};
    size_t at = 0;
    ck_assert(read_response(caller, reply, &at, &arena).created);
    apply("{\"put\":{\"key\":\"aw==\"}}");
    apply("{\"compaction\":{\"revision\":16}}");
    size_t messages = 0;
    for (size_t count = 0; count < LARGE_KEYS; messages++) {
        struct etcd_watch_response response = read_response(caller, reply, &at, &arena);
        const struct etcd_event *events = response.events.items;
        for (size_t i = 0; i < response.events.count; i++, count++) {
            ck_assert(events[i].type == ETCD_EVENT_DELETE && events[i].kv->mod_revision == 15);
            ck_assert_uint_eq((size_t)events[i].kv->key.data[1], count);
            ck_assert_uint_eq(events[i].prev_kv->value.size, (size_t)LARGE_VALUE_DIGITS / 4 * 3);
        }
        ck_assert(response.header->revision == 15 && response.fragment == (count < LARGE_KEYS));
    }
    ck_assert_uint_eq(messages, fragments ? 4 : 1);
    ck_assert_int_eq(read_response(caller, reply, &at, &arena).header->revision, 16);
    ck_assert_uint_eq(harness->node->state_holds, 0);
    etcd_arena_free(&arena);
    stop(caller);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, client_without_another_node_changes_members_despite_a_full_disk);
    tcase_add_loop_test(tcase, outage_ends_every_stream_and_closes_the_connection, 0, CAUSES);
    tcase_add_loop_test(tcase, local_calls_work_on_one_connection_during_an_outage, 0, CAUSES);
    tcase_add_loop_test(tcase, calls_that_need_the_cluster_are_refused_on_every_connection, 0, BLOCKING_CAUSES);
    tcase_add_loop_test(tcase, outage_ends_the_same_calls_on_both_transports, 0,
                        sizeof both_transports / sizeof both_transports[0]);
    tcase_add_loop_test(tcase, client_without_another_node_keeps_its_connection, 0, BLOCKING_CAUSES);
    tcase_add_loop_test(tcase, renewal_fails_at_once_during_an_outage, 0, BLOCKING_CAUSES);
    tcase_add_test(tcase, node_with_little_disk_space_still_serves_calls);
    tcase_add_loop_test(tcase, waiting_write_is_refused_only_if_it_has_not_left_the_node, 0, 2);
    tcase_add_test(tcase, goaway_never_covers_a_call_that_was_processed);
    tcase_add_loop_test(tcase, alarms_of_other_members_are_listed_and_stand_in_the_status, 0, 2);
    tcase_add_test(tcase, write_in_flight_at_a_stop_is_served);
    tcase_add_test(tcase, silent_client_does_not_hold_up_a_stop);
    tcase_add_loop_test(tcase, write_that_a_stopping_node_rejects_is_refused_unless_it_may_take_effect, 0, 2);
    tcase_add_loop_test(tcase, no_problem_of_the_node_ends_a_watch_for_good, 0,
                        sizeof watch_problems / sizeof watch_problems[0]);
    tcase_add_loop_test(tcase, revision_larger_than_the_budget_is_delivered_even_if_it_is_compacted_meanwhile, 0, 2);
}

CHECK_MAIN(add_tests)
