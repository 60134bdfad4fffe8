/* The errors of the JSON gateway's open calls when their token leaves the file. */
#include "tests/unit/api/etcd/gateway.h"
#include "tests/unit/api/stream_reader.h"

#define KEPT "write kept-0123456789ab\n"

static struct tokens *tokens;
static struct harness *harness;

static void load_tokens(const char *text) {
    ck_assert(tokens_load(tokens, text, strlen(text), &(struct tokens_message){}));
}

static void set_up() {
    tokens = tokens_create("tokens");
    load_tokens(KEPT "admin gone-0123456789ab\n");
    harness = gateway_create();
    harness->options.tokens = tokens;
    harness_start(harness);
}

static void tear_down() {
    gateway_end(harness);
    tokens_close(tokens);
}

/* Removes the token while the call waits at the node, and requires a part of the response. */
static void check_revoked_call(const char *path, const char *body, const char *part) {
    char request[256];
    snprintf(request, sizeof request,
             "POST %s HTTP/1.0\r\nAuthorization: gone-0123456789ab\r\nContent-Length: %zu\r\n\r\n%s", path, strlen(body),
             body);
    harness->node->hold = true;
    struct stream stream = {.harness = harness, .client = client_open(harness)};
    client_send_text(harness, stream.client, request);
    harness_until_calls(harness, 1);
    load_tokens(KEPT);
    settle(harness);
    harness->node->hold = false;
    until_text(&stream, part);
    stream_close(&stream);
}

START_TEST(only_a_call_that_may_have_written_has_an_unknown_outcome) {
    static const char *const calls[][3] = {
        {"/v3/lock/lock", "{\"name\":\"YQ==\"}", "etcdserver: request timed out"},
        {"/v3/election/observe", "{\"name\":\"YQ==\"}", "etcdserver: invalid auth token"},
        {"/v3/maintenance/snapshot", "{}", "etcdserver: invalid auth token"},
    };
    check_revoked_call(calls[_i][0], calls[_i][1], calls[_i][2]);
}
END_TEST

START_TEST(range_counts_as_unauthenticated) {
    check_revoked_call("/v3/kv/range", "{\"key\":\"YQ==\"}", "etcdserver: invalid auth token");
    load_tokens("admin kept-0123456789ab\n");
    struct reply reply = ask(harness, "GET", "/metrics", "Authorization: Bearer kept-0123456789ab\r\n", nullptr);
    ck_assert_ptr_nonnull(
        strstr(reply.body, "grpc_server_handled_total{grpc_code=\"Unauthenticated\",grpc_method=\"Range\""));
    reply_free(&reply);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, only_a_call_that_may_have_written_has_an_unknown_outcome, 0, 3);
    tcase_add_test(tcase, range_counts_as_unauthenticated);
}

CHECK_MAIN(add_tests)
