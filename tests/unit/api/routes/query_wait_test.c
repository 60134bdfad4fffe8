#include "api/routes/query.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/stream_reader.h"

#define TARGET "/v1/query?q=1&wait=10s"

/* Formats the ETag of a result as the server sends it. */
static void etag_of(const char *result, char out_etag[64]) {
    struct sessions_hash hash = sessions_hash_of(json_span_of(result));
    snprintf(out_etag, 64, "W/\"%016llx%016llx\"", (unsigned long long)hash.high, (unsigned long long)hash.low);
}

/* Starts a long poll for a result other than "old". */
static void start_wait(struct stream *stream, struct harness *harness, const char *target) {
    char etag[64];
    char head[128];
    etag_of("\"old\"", etag);
    snprintf(head, sizeof head, "If-None-Match: \"x\", %s\r\n", etag);
    stream_request(stream, harness, "1.1", target, head, FAKE_WATCH_QUERY);
}

static struct reply read_reply(struct stream *stream) {
    struct reply reply = client_read(stream->harness, stream->client);
    return reply;
}

START_TEST(responds_when_result_changes) {
    struct harness *harness = harness_begin();
    struct stream stream;
    start_wait(&stream, harness, TARGET "&consistency=stale&min_index=12&timeout=2s&forward=false");
    ck_assert_str_eq(stream.call->texts[0], "1");
    ck_assert_int_eq(stream.call->consistency, NODE_STALE);
    ck_assert_uint_eq(stream.call->min_index, 12);
    ck_assert_uint_eq(stream.call->timeout_ms, 2000);
    ck_assert(!stream.call->forward && !stream.call->knows);
    ck_assert(stream_deliver_result(&stream, 12, "\"old\""));
    pass(harness, 5000);
    ck_assert(client_is_open(harness, stream.client));
    ck_assert(!stream_deliver_result(&stream, 13, "\"new\""));
    ck_assert(stream.call->cancelled);
    struct reply reply = read_reply(&stream);
    char etag[64];
    etag_of("\"new\"", etag);
    ck_assert(reply_has(&reply, "ETag", etag));
    ck_assert(reply_has(&reply, "Raft-Index", "13"));
    ck_assert(reply_has(&reply, "Raft-Consistency", "stale"));
    check_reply(&reply, 200, "{\"index\":13,\"term\":7,\"result\":\"new\"}");
    ck_assert_uint_eq(harness->node->call_count, 1);
    stream_close(&stream);
    harness_end(harness);
}
END_TEST

START_TEST(outdated_etag_gets_response_at_once) {
    struct harness *harness = harness_begin();
    struct stream stream;
    start_wait(&stream, harness, TARGET);
    ck_assert(!stream_deliver_result(&stream, 12, "\"new\""));
    struct reply reply = read_reply(&stream);
    check_reply(&reply, 200, "{\"index\":12,\"term\":7,\"result\":\"new\"}");
    stream_close(&stream);
    harness_end(harness);
}
END_TEST

START_TEST(expired_wait_is_304_with_checked_index) {
    struct harness *harness = harness_begin();
    struct stream stream;
    start_wait(&stream, harness, TARGET);
    stream_deliver_result(&stream, 12, "\"old\"");
    harness->node->checked = 30;
    pass(harness, 9999);
    ck_assert(!stream.call->cancelled);
    pass(harness, 2000);
    ck_assert(stream.call->cancelled);
    struct reply reply = client_read_head(harness, stream.client);
    ck_assert_uint_eq(reply.status, 304);
    ck_assert(!reply_announces_body(&reply));
    ck_assert(reply_has(&reply, "Raft-Index", "30"));
    char etag[64];
    etag_of("\"old\"", etag);
    ck_assert(reply_has(&reply, "ETag", etag));
    reply_free(&reply);
    /* The connection stays usable. */
    client_send_text(harness, stream.client, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
    reply = client_read(harness, stream.client);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    stream_close(&stream);
    harness_end(harness);
}
END_TEST

START_TEST(expired_wait_delays_304_until_first_result) {
    struct harness *harness = harness_begin();
    struct stream stream;
    start_wait(&stream, harness, TARGET);
    pass(harness, 15000);
    ck_assert(client_is_open(harness, stream.client));
    ck_assert(!stream.call->cancelled);
    ck_assert(!stream_deliver_result(&stream, 12, "\"old\""));
    struct reply reply = client_read_head(harness, stream.client);
    ck_assert_uint_eq(reply.status, 304);
    ck_assert(reply_has(&reply, "Raft-Index", "12"));
    reply_free(&reply);
    stream_close(&stream);
    harness_end(harness);
}
END_TEST

START_TEST(asterisk_matches_first_result) {
    struct harness *harness = harness_begin();
    struct stream stream;
    stream_request(&stream, harness, "1.1", TARGET, "If-None-Match: *\r\n", FAKE_WATCH_QUERY);
    ck_assert(stream_deliver_result(&stream, 12, "1"));
    ck_assert(stream_deliver_result(&stream, 13, "1")); /* After a repair. */
    ck_assert(!stream_deliver_result(&stream, 14, "2"));
    struct reply reply = read_reply(&stream);
    check_reply(&reply, 200, "{\"index\":14,\"term\":7,\"result\":2}");
    stream_close(&stream);
    harness_end(harness);
}
END_TEST

START_TEST(rejected_query_returns_problem) {
    struct harness *harness = harness_begin();
    problem_set(&harness->node->problem, PROBLEM_SHUTTING_DOWN, false, "it ends");
    struct reply reply = ask(harness, "GET", TARGET, "If-None-Match: \"x\"\r\n", NULL);
    check_problem(&reply, 503, "shutting_down", NULL);
    problem_set(&harness->node->problem, PROBLEM_INVALID_COMMAND, false, "no query");
    reply = ask(harness, "GET", TARGET, "If-None-Match: \"x\"\r\n", NULL);
    check_problem(&reply, 422, "invalid_command", NULL);
    harness_until_idle(harness);
    harness_end(harness);
}
END_TEST

START_TEST(query_without_etag_or_wait_does_not_wait) {
    struct harness *harness = harness_begin();
    struct reply reply = get(harness, TARGET);
    check_reply(&reply, 200, "{\"index\":40,\"term\":7,\"result\":{}}");
    reply = ask(harness, "GET", "/v1/query?q=1", "If-None-Match: \"x\"\r\n", NULL);
    check_reply(&reply, 200, "{\"index\":40,\"term\":7,\"result\":{}}");
    ck_assert_int_eq(fake_node_last(harness->node)->kind, FAKE_QUERY);
    harness_end(harness);
}
END_TEST

START_TEST(invalid_wait_or_wait_with_post_is_400) {
    struct harness *harness = harness_begin();
    static const char *const targets[] = {"/v1/query?q=1&wait=0", "/v1/query?q=1&wait=61s",
                                          "/v1/query?q=1&wait=", "/v1/query?q=1&wait=1s&wait=1s"};
    for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
        struct reply reply = get(harness, targets[i]);
        check_problem(&reply, 400, "bad_request", NULL);
    }
    struct reply reply = post(harness, "/v1/query?wait=1s", "1");
    check_problem(&reply, 400, "bad_request", NULL);
    ck_assert_uint_eq(harness->node->call_count, 0);
    harness_end(harness);
}
END_TEST

START_TEST(disconnect_cancels_wait_and_frees_slot) {
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 4;
    harness_start(harness);
    struct stream streams[4];
    for (size_t i = 0; i < 4; i++) {
        start_wait(&streams[i], harness, TARGET);
    }
    struct reply reply = ask(harness, "GET", TARGET, "If-None-Match: \"x\"\r\n", NULL);
    check_problem(&reply, 429, "overloaded", NULL);
    free(streams[0].bytes);
    harness_hang_up(harness, streams[0].client);
    ck_assert(streams[0].call->cancelled);
    start_wait(&streams[0], harness, TARGET);
    for (size_t i = 0; i < 4; i++) {
        stream_close(&streams[i]);
    }
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, responds_when_result_changes);
    tcase_add_test(tcase, outdated_etag_gets_response_at_once);
    tcase_add_test(tcase, expired_wait_is_304_with_checked_index);
    tcase_add_test(tcase, expired_wait_delays_304_until_first_result);
    tcase_add_test(tcase, asterisk_matches_first_result);
    tcase_add_test(tcase, rejected_query_returns_problem);
    tcase_add_test(tcase, query_without_etag_or_wait_does_not_wait);
    tcase_add_test(tcase, invalid_wait_or_wait_with_post_is_400);
    tcase_add_test(tcase, disconnect_cancels_wait_and_frees_slot);
}

CHECK_MAIN(add_tests)
