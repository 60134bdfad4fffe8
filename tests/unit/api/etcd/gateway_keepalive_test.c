#include "api/http/internal.h"
#include "tests/unit/api/etcd/gateway.h"

#include <stdlib.h>
#include <string.h>

#define LINE(members)     "{\"result\":{" HEADER("1") members "}}\n"
#define ERROR(text, code) "{\"error\":\"" text "\",\"message\":\"" text "\",\"code\":" code "}"

static void keep_alive(struct harness *harness, const char *body, unsigned status, const char *expected) {
    check_post(harness, "/v3/lease/keepalive", body, status, expected);
}

START_TEST(each_message_is_a_command_and_all_are_proposed_together) {
    struct harness *harness = gateway_begin();
    keep_alive(harness, "{\"ID\":9}", 200, LINE(",\"ID\":\"9\""));
    size_t calls = harness->node->call_count;
    keep_alive(harness, "{\"ID\":8} {\"ID\":\"8\"}\n", 200, LINE(",\"ID\":\"8\"") LINE(",\"ID\":\"8\""));
    ck_assert_uint_eq(harness->node->call_count, calls + 1);
    const struct fake_call *call = fake_node_last(harness->node);
    ck_assert_uint_eq(call->count, 2);
    ck_assert_str_eq(call->texts[0], "{\"keepalive\":{\"ID\":8}}");
    ck_assert_str_eq(call->texts[1], "{\"keepalive\":{\"ID\":\"8\"}}");
    gateway_end(harness);
}
END_TEST

static const struct {
    const char *body;
    unsigned status;
    const char *expected;
} endings[] = {
    {"", 200, ""},
    {" \n", 200, ""},
    {"[", 500, ERROR("unexpected EOF", "2")},
    {"{\"ID\":{}}{\"ID\":8}", 500, ERROR("json: cannot unmarshal object into Go value of type int64", "2")},
    {"{\"ID\":8}{\"ID\":{}}{\"ID\":8}", 200, LINE(",\"ID\":\"8\"")},
    {"{\"ID\":8},{\"ID\":8}", 200, LINE(",\"ID\":\"8\"")},
    {"{\"ID\":8}{\"ID\"", 200, LINE(",\"ID\":\"8\"")},
};

START_TEST(stream_ends_at_a_malformed_message) {
    struct harness *harness = gateway_begin();
    keep_alive(harness, endings[_i].body, endings[_i].status, endings[_i].expected);
    gateway_end(harness);
}
END_TEST

#define STREAM_ERROR(code, http, text, phrase)                                                                             \
    "{\"error\":{\"grpc_code\":" code ",\"code\":" code ",\"http_code\":" http ",\"message\":\"etcdserver: " text          \
    "\",\"http_status\":\"" phrase "\"}}"

START_TEST(failed_renewal_is_reported_after_the_successful_ones) {
    struct harness *harness = gateway_begin();
    keep_alive(harness, "{\"ID\":8}", 200, LINE(",\"ID\":\"8\""));
    harness->node->result = "{\"header\":{\"revision\":\"1\"},\"ID\":\"8\"}";
    harness->node->good_lines = 1;
    problem_set(&harness->node->problem, PROBLEM_TIMEOUT, false, "so it is");
    keep_alive(harness, "{\"ID\":8}{\"ID\":9}{\"ID\":10}", 200,
               LINE(",\"ID\":\"8\"") STREAM_ERROR("14", "503", "request timed out", "Service Unavailable"));
    harness->node->good_lines = 0;
    keep_alive(harness, "{\"ID\":8}{\"ID\":9}", 503, STREAM_ERROR("14", "503", "request timed out", "Service Unavailable"));
    harness->node->problem.code = PROBLEM_NONE;
    harness->node->omitted = true;
    keep_alive(harness, "{\"ID\":8}", 500,
               STREAM_ERROR("2", "500", "it is done, but there is no room for the answer", "Internal Server Error"));
    gateway_end(harness);
}
END_TEST

START_TEST(renewals_per_request_are_limited) {
    struct harness *harness = gateway_create();
    harness->options.limits.command_bytes_max = 3 * API_NDJSON_LINES_MAX;
    harness_start(harness);
    char *body = malloc(2 * API_NDJSON_LINES_MAX + 3);
    for (size_t i = 0; i <= API_NDJSON_LINES_MAX; i++) {
        memcpy(body + 2 * i, "{}", 3);
    }
    keep_alive(harness, body, 400, ERROR("etcdserver: one request may renew at most 100000 leases", "3"));
    body[2 * API_NDJSON_LINES_MAX] = '\0';
    struct reply reply = post(harness, "/v3/lease/keepalive", body);
    ck_assert_uint_eq(reply.status, 200);
    ck_assert_uint_eq(fake_node_last(harness->node)->count, API_NDJSON_LINES_MAX);
    reply_free(&reply);
    free(body);
    gateway_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, each_message_is_a_command_and_all_are_proposed_together);
    tcase_add_loop_test(tcase, stream_ends_at_a_malformed_message, 0, (int)(sizeof endings / sizeof endings[0]));
    tcase_add_test(tcase, failed_renewal_is_reported_after_the_successful_ones);
    tcase_add_test(tcase, renewals_per_request_are_limited);
}

CHECK_MAIN(add_tests)
