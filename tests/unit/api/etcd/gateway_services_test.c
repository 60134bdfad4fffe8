/* etcd's smaller services: members, maintenance, users, locks and elections. */
#include "tests/unit/api/etcd/gateway.h"

#include "server/machine/etcd/store.h"
#include "server/members/change.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ERROR(text, code) "{\"error\":\"" text "\",\"message\":\"" text "\",\"code\":" code "}"
/* The configuration that the fake node reports as the result of a change. */
#define MEMBERS                                                                                                            \
    "{\"header\":{" HEADER_IDS ",\"raft_term\":\"7\"},\"members\":[{\"ID\":\"1\",\"name\":\"node1\",\"peerURLs\":["        \
    "\"http://a:1\"],\"clientURLs\":[\"http://client1.test:8001\"]},{\"ID\":\"4\",\"name\":\"node4\",\"peerURLs\":["       \
    "\"http://d:1\"],\"clientURLs\":[\"http://d:1\"],\"isLearner\":true}]}"
#define IN_FILE "etcdserver: raftd's users are the lines of its --token-file"

static const struct {
    const char *path;
    const char *body;
    unsigned status;
    const char *expected;
} cases[] = {
    {"/v3/cluster/member/remove", "{\"ID\":77}", 404, ERROR("etcdserver: member not found", "5")},
    {"/v3/cluster/member/remove", "{\"ID\":1}", 200, MEMBERS},
    {"/v3/cluster/member/promote", "{\"ID\":77}", 404, ERROR("etcdserver: member not found", "5")},
    {"/v3/cluster/member/promote", "{\"ID\":1}", 412, ERROR("etcdserver: can only promote a learner member", "9")},
    {"/v3/cluster/member/update", "{\"ID\":1}", 400, ERROR("etcdserver: given member URLs are invalid", "3")},
    {"/v3/cluster/member/update", "{\"ID\":77,\"peerURLs\":[\"http://a:1\"]}", 404,
     ERROR("etcdserver: member not found", "5")},
    {"/v3/cluster/member/update", "{\"ID\":1,\"peerURLs\":[\"http://a:1\"]}", 501,
     ERROR("etcdserver: a node of raftd reports its URL itself: start it with another --advertise", "12")},
    {"/v3/maintenance/transfer-leadership", "{\"targetID\":1}", 200, "{" HEADER("1") "}"},
    {"/v3/maintenance/transfer-leadership", "{\"targetID\":9}", 412, ERROR("etcdserver: bad leader transferee", "9")},
    {"/v3/maintenance/defragment", "{}", 200, "{}"},
    {"/v3/maintenance/alarm", "{\"action\":\"ACTIVATE\",\"alarm\":\"NOSPACE\"}", 501,
     ERROR("etcdserver: raftd sets its alarms itself, and ends them", "12")},
    {"/v3/maintenance/alarm", "{\"alarm\":\"CORRUPT\"}", 200, "{" HEADER("1") "}"},
    {"/v3/maintenance/alarm", "{\"action\":\"DEACTIVATE\",\"alarm\":\"NOSPACE\"}", 200, "{" HEADER("1") "}"},
    {"/v3/maintenance/downgrade", "{\"version\":\"3.4\"}", 400, ERROR("etcdserver: invalid downgrade target version", "3")},
    {"/v3/maintenance/downgrade", "{\"version\":\"3..4\"}", 400,
     ERROR("etcdserver: wrong downgrade target version format", "3")},
    {"/v3/maintenance/downgrade", "{\"action\":\"CANCEL\"}", 412, ERROR("etcdserver: no inflight downgrade job", "9")},
    {"/v3/maintenance/hashkv", "{\"revision\":9}", 400,
     ERROR("etcdserver: mvcc: required revision is a future revision", "11")},
    {"/v3/auth/status", "{}", 200, "{" HEADER("1") ",\"authRevision\":\"1\"}"},
    {"/v3/auth/disable", "{}", 200, "{" HEADER("1") "}"},
    {"/v3/auth/enable", "{}", 412, ERROR("etcdserver: root user does not exist", "9")},
    {"/v3/auth/user/list", "{}", 200, "{" HEADER("1") "}"},
    {"/v3/auth/user/get", "{\"name\":\"a\"}", 412, ERROR("etcdserver: user name not found", "9")},
    {"/v3/auth/role/get", "{\"role\":\"a\"}", 412, ERROR("etcdserver: role name not found", "9")},
    {"/v3/auth/user/add", "{\"name\":\"a\"}", 501, ERROR(IN_FILE, "12")},
};

START_TEST(each_call_returns_the_expected_response) {
    struct harness *harness = gateway_begin();
    harness->node->status.members.count = 1;
    check_post(harness, cases[_i].path, cases[_i].body, cases[_i].status, cases[_i].expected);
    gateway_end(harness);
}
END_TEST

START_TEST(a_learner_is_promoted_and_a_member_removed) {
    struct harness *harness = gateway_begin();
    harness->node->status.members.count = 1;
    harness->node->status.members.list[0].voter = false;
    check_post(harness, "/v3/cluster/member/promote", "{\"ID\":\"1\"}", 200, MEMBERS);
    ck_assert_int_eq(fake_node_last(harness->node)->change.kind, CHANGE_PROMOTE);
    ck_assert(fake_node_last(harness->node)->change.if_in_sync);
    ck_assert_uint_eq(change_subject(&fake_node_last(harness->node)->change)->id, 1);
    struct reply reply = post(harness, "/v3/cluster/member/remove", "{\"ID\":\"1\"}");
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    ck_assert_int_eq(fake_node_last(harness->node)->change.kind, CHANGE_REMOVE);
    gateway_end(harness);
}
END_TEST

/* A problem that the node reports reaches the client. */
START_TEST(node_timeout_reaches_the_client) {
    static const char *const bodies[][2] = {
        {"/v3/cluster/member/remove", "{\"ID\":1}"},    {"/v3/maintenance/transfer-leadership", "{\"targetID\":1}"},
        {"/v3/maintenance/defragment", "{}"},           {"/v3/maintenance/hash", "{}"},
        {"/v3/election/leader", "{\"name\":\"YQ==\"}"}, {"/v3/lock/unlock", "{\"key\":\"YQ==\"}"},
        {"/v3/lock/lock", "{\"name\":\"YQ==\"}"},       {"/v3/cluster/member/list", "{\"linearizable\":true}"},
        {"/v3/cluster/member/remove", "{\"ID\":77}"},
    };
    struct harness *harness = gateway_begin();
    struct reply reply = post(harness, "/v3/kv/put", "{\"key\":\"YQ==\"}"); /* Adopts the state. */
    reply_free(&reply);
    problem_set(&harness->node->problem, PROBLEM_TIMEOUT, false, "too late");
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        check_post(harness, bodies[i][0], bodies[i][1], 503, ERROR("etcdserver: request timed out", "14"));
    }
    gateway_end(harness);
}
END_TEST

static const struct {
    const char *path;
    enum problem_code problem;
    unsigned status;
    const char *expected;
} rejected_changes[] = {
    {"/v3/cluster/member/promote", PROBLEM_CATCH_UP_FAILED, 412,
     ERROR("etcdserver: can only promote a learner member which is in sync with leader", "9")},
    {"/v3/cluster/member/promote", PROBLEM_NOT_FOUND, 404, ERROR("etcdserver: member not found", "5")},
    {"/v3/cluster/member/remove", PROBLEM_CONFLICT, 503, ERROR("etcdserver: unhealthy cluster", "14")},
    {"/v3/cluster/member/remove", PROBLEM_CHANGE_IN_PROGRESS, 503, ERROR("etcdserver: unhealthy cluster", "14")},
};

START_TEST(rejected_change_has_etcds_error) {
    struct harness *harness = gateway_begin();
    harness->node->status.members.count = 1;
    harness->node->status.members.list[0].voter = false;
    problem_set(&harness->node->problem, rejected_changes[_i].problem, false, "the leader's reason");
    check_post(harness, rejected_changes[_i].path, "{\"ID\":1}", rejected_changes[_i].status,
               rejected_changes[_i].expected);
    gateway_end(harness);
}
END_TEST

static void check_probe(struct harness *harness, const char *path, const char *reason) {
    char expected[128];
    snprintf(expected, sizeof expected, "{\"health\":\"%s\",\"reason\":\"%s\"}", reason[0] ? "false" : "true", reason);
    struct reply reply = get(harness, path);
    check_reply(&reply, reason[0] ? 503 : 200, expected);
}

START_TEST(health_names_its_reason_unless_the_probe_excludes_it) {
    struct harness *harness = gateway_begin();
    check_probe(harness, "/health", "");
    harness->node->status.quota.leader_full = true;
    check_probe(harness, "/health", "ALARM NOSPACE");
    check_probe(harness, "/health?exclude=NOSPACE", "");
    harness->node->status.quota.leader_full = false;
    harness->node->ready = false;
    harness->node->status.disk.full = true;
    check_probe(harness, "/health?serializable=true", "ALARM NOSPACE");
    check_probe(harness, "/health?exclude=CORRUPT&exclude=NOSPACE", "");
    harness->node->leader = 0;
    check_probe(harness, "/health?exclude=NOSPACE", "RAFT NO LEADER");
    check_probe(harness, "/health?exclude=NOSPACE&serializable=true", "");
    harness->node->status.diverged_since = 5;
    check_probe(harness, "/health?exclude=NOSPACE&serializable=true", "ALARM CORRUPT");
    struct reply reply = get(harness, "/livez");
    check_reply(&reply, 200, "ok\n");
    gateway_end(harness);
}
END_TEST

START_TEST(status_shows_a_learner_and_the_revision_of_a_removed_member) {
    struct harness *harness = gateway_begin();
    check_post(harness, "/v3/kv/put", "{\"key\":\"YQ==\"}", 200, "{" HEADER("2") "}");
    harness->node->status.members.list[0].voter = false;
    struct reply reply = post(harness, "/v3/maintenance/status", "{}");
    ck_assert_ptr_nonnull(strstr(reply.body, "\"isLearner\":true"));
    reply_free(&reply);
    harness->node->status.role = NODE_REMOVED;
    reply = post(harness, "/v3/maintenance/status", "{}");
    ck_assert_ptr_nonnull(strstr(reply.body, HEADER("2")));
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

START_TEST(serializable_range_of_a_new_state_needs_no_other_node) {
    struct harness *harness = gateway_begin();
    size_t calls = harness->node->call_count;
    check_post(harness, "/v3/kv/range", "{\"key\":\"YQ==\",\"serializable\":true}", 200, "{" HEADER("1") "}");
    ck_assert_uint_eq(harness->node->call_count, calls + 1);
    ck_assert_int_eq(fake_node_last(harness->node)->consistency, NODE_STALE);
    gateway_end(harness);
}
END_TEST

static char *fetch_hash(struct harness *harness, const char *path, const char *body) {
    struct reply reply = post(harness, path, body);
    ck_assert_uint_eq(reply.status, 200);
    const char *hash = strstr(reply.body, "\"hash\":");
    ck_assert_ptr_nonnull(hash);
    char *text = strdup(hash);
    reply_free(&reply);
    return text;
}

START_TEST(hash_covers_the_keys_at_a_revision) {
    struct harness *harness = gateway_begin();
    struct reply reply = post(harness, "/v3/kv/put", "{\"key\":\"YQ==\",\"value\":\"MQ==\"}");
    reply_free(&reply);
    char *first = fetch_hash(harness, "/v3/maintenance/hashkv", "{}");
    reply = post(harness, "/v3/kv/put", "{\"key\":\"YQ==\",\"value\":\"Mg==\"}");
    reply_free(&reply);
    char *second = fetch_hash(harness, "/v3/maintenance/hashkv", "{}");
    work_slice = 1;
    char *old = fetch_hash(harness, "/v3/maintenance/hashkv", "{\"revision\":2}");
    work_slice = WORK_SLICE;
    char *all = fetch_hash(harness, "/v3/maintenance/hash", "{}");
    ck_assert_uint_eq(harness->node->state_holds_taken, 1); /* Only a hash that yields outlives the turn. */
    ck_assert_str_ne(first, second);
    ck_assert_str_eq(first, old);
    ck_assert_ptr_nonnull(strstr(first, "\"compact_revision\":\"-1\""));
    ck_assert_ptr_null(strstr(all, "compact_revision"));
    free(first);
    free(second);
    free(old);
    free(all);
    gateway_end(harness);
}
END_TEST

#define LEADER(value, modified, version)                                                                                   \
    "\"kv\":{\"key\":\"YS85\",\"create_revision\":\"2\",\"mod_revision\":\"" modified "\",\"version\":\"" version          \
    "\",\"value\":\"" value "\",\"lease\":\"9\"}}"
#define KEY "\"leader\":{\"name\":\"YQ==\",\"key\":\"YS85\",\"rev\":\"2\",\"lease\":\"9\"}"

START_TEST(an_election_goes_from_campaign_to_resignation) {
    struct harness *harness = gateway_begin();
    check_post(harness, "/v3/lease/grant", "{\"ID\":9,\"TTL\":60}", 200, "{" HEADER("1") ",\"ID\":\"9\",\"TTL\":\"60\"}");
    check_post(harness, "/v3/election/leader", "{\"name\":\"YQ==\"}", 500, ERROR("election: no leader", "2"));
    check_post(harness, "/v3/election/campaign", "{\"name\":\"YQ==\",\"lease\":9,\"value\":\"MQ==\"}", 200,
               "{" HEADER("2") "," KEY "}");
    check_post(harness, "/v3/election/leader", "{\"name\":\"YQ==\"}", 200, "{" HEADER("2") "," LEADER("MQ==", "2", "1"));
    /* A second campaign with another value updates the value. As in etcd, its header is from before that. */
    check_post(harness, "/v3/election/campaign", "{\"name\":\"YQ==\",\"lease\":9,\"value\":\"Mg==\"}", 200,
               "{" HEADER("2") "," KEY "}");
    check_post(harness, "/v3/election/proclaim", "{" KEY ",\"value\":\"Mw==\"}", 200, "{" HEADER("4") "}");
    check_post(harness, "/v3/election/leader", "{\"name\":\"YQ==\"}", 200, "{" HEADER("4") "," LEADER("Mw==", "4", "3"));
    check_post(harness, "/v3/election/proclaim", "{\"leader\":{\"key\":\"YS85\",\"rev\":7}}", 500,
               ERROR("election: not leader", "2"));
    check_post(harness, "/v3/election/proclaim", "{}", 500, ERROR("\\\"leader\\\" field must be provided", "2"));
    check_post(harness, "/v3/election/resign", "{" KEY "}", 200, "{" HEADER("5") "}");
    check_post(harness, "/v3/election/leader", "{\"name\":\"YQ==\"}", 500, ERROR("election: no leader", "2"));
    check_post(harness, "/v3/lock/unlock", "{}", 500, ERROR("etcdserver: key is not provided", "2"));
    gateway_end(harness);
}
END_TEST

START_TEST(lock_without_a_lease_is_granted_one) {
    struct harness *harness = gateway_begin();
    struct reply reply = post(harness, "/v3/lock/lock", "{\"name\":\"YQ==\"}");
    ck_assert_uint_eq(reply.status, 200);
    ck_assert_ptr_nonnull(strstr(reply.body, "\"key\":\"YS8"));
    reply_free(&reply);
    reply = post(harness, "/v3/lease/leases", "{}");
    ck_assert_ptr_nonnull(strstr(reply.body, "\"leases\":[{\"ID\":\""));
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

/* After a restore from another cluster's backup, the revision must jump before any other command runs. */
START_TEST(an_unlock_adopts_the_state_first) {
    struct harness *harness = gateway_begin();
    struct reply reply = post(harness, "/v1/propose", "{\"adopt\":{\"cluster\":\"YQ==\"}}");
    reply_free(&reply);
    size_t calls = harness->node->call_count;
    check_post(harness, "/v3/lock/unlock", "{\"key\":\"YQ==\"}", 200, "{" HEADER("1000000001") "}");
    ck_assert_uint_eq(harness->node->call_count, calls + 2);
    check_post(harness, "/v3/lock/unlock", "{\"key\":\"YQ==\"}", 200, "{" HEADER("1000000001") "}");
    ck_assert_uint_eq(harness->node->call_count, calls + 3);
    ck_assert_uint_eq(fake_node_last(harness->node)->count, 1);
    gateway_end(harness);
}
END_TEST

START_TEST(hash_reports_no_compaction_after_one_at_revision_0) {
    struct harness *harness = gateway_begin();
    check_post(harness, "/v3/kv/compaction", "{}", 200, "{" HEADER("1") "}");
    struct reply reply = post(harness, "/v3/maintenance/hashkv", "{}");
    ck_assert_ptr_nonnull(strstr(reply.body, "\"compact_revision\":\"-1\""));
    reply_free(&reply);
    gateway_end(harness);
}
END_TEST

#define TOO_LARGE(advice) ERROR("etcdserver: the answer would be too large; " advice, "8")

START_TEST(too_large_result_has_advice_for_its_call) {
    enum { KEYS = 12, VALUE_SIZE = 1000000 };
    struct harness *harness = gateway_begin();
    check_post(harness, "/v3/kv/put", "{\"key\":\"YQ==\"}", 200, "{" HEADER("2") "}");
    struct store *store = (struct store *)(uintptr_t)node_machine_state(harness->node);
    static char value[VALUE_SIZE];
    store_begin(store);
    for (int i = 0; i < KEYS; i++) {
        char key = (char)i;
        store_put(store, (struct json_span){&key, 1}, (struct json_span){value, sizeof value}, 0);
    }
    store_end(store);
    check_post(harness, "/v3/kv/deleterange", "{\"key\":\"AA==\",\"range_end\":\"AA==\",\"prev_kv\":true}", 429,
               TOO_LARGE("delete without prev_kv, or in parts"));
    check_post(harness, "/v3/kv/txn", "{\"success\":[{\"request_range\":{\"key\":\"AA==\",\"range_end\":\"AA==\"}}]}", 429,
               TOO_LARGE("give its ranges a limit, omit prev_kv, or split the txn"));
    gateway_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, each_call_returns_the_expected_response, 0, (int)(sizeof cases / sizeof cases[0]));
    tcase_add_test(tcase, a_learner_is_promoted_and_a_member_removed);
    tcase_add_test(tcase, node_timeout_reaches_the_client);
    tcase_add_loop_test(tcase, rejected_change_has_etcds_error, 0,
                        (int)(sizeof rejected_changes / sizeof rejected_changes[0]));
    tcase_add_test(tcase, health_names_its_reason_unless_the_probe_excludes_it);
    tcase_add_test(tcase, status_shows_a_learner_and_the_revision_of_a_removed_member);
    tcase_add_test(tcase, serializable_range_of_a_new_state_needs_no_other_node);
    tcase_add_test(tcase, hash_covers_the_keys_at_a_revision);
    tcase_add_test(tcase, hash_reports_no_compaction_after_one_at_revision_0);
    tcase_add_test(tcase, too_large_result_has_advice_for_its_call);
    tcase_add_test(tcase, an_election_goes_from_campaign_to_resignation);
    tcase_add_test(tcase, lock_without_a_lease_is_granted_one);
    tcase_add_test(tcase, an_unlock_adopts_the_state_first);
}

CHECK_MAIN(add_tests)
