/* What becomes of an open request, in each of its stages, when its token leaves the file. */
#include "api/http/revocation.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"
#include "tests/unit/api/stream_reader.h"

#define KEPT    "write kept-0123456789ab\n"
#define AS_KEPT "Authorization: Bearer kept-0123456789ab\r\n"
#define AS_GONE "Authorization: Bearer gone-0123456789ab\r\n"
#define PROPOSE "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n"

static struct tokens *tokens;
static struct harness *harness;

static void load_tokens(const char *text) {
    ck_assert(tokens_load(tokens, text, strlen(text), &(struct tokens_message){}));
}

static void set_up() {
    tokens = tokens_create("tokens");
    load_tokens(KEPT "write gone-0123456789ab\n");
    harness = harness_create();
    harness->options.tokens = tokens;
    harness_start(harness);
}

static void tear_down() {
    harness_end(harness);
    tokens_close(tokens);
}

static void revoke_token() {
    settle(harness);
    load_tokens(KEPT);
    settle(harness);
}

static int send_request(const char *text) {
    const int client = client_open(harness);
    ck_assert(client_send_text(harness, client, text));
    return client;
}

static void check_status(int client, unsigned status) {
    struct reply reply = client_read(harness, client);
    ck_assert_msg(reply.status == status, "%u %s", reply.status, reply.body);
    reply_free(&reply);
    close(client);
}

START_TEST(write_whose_body_is_still_arriving_is_rejected) {
    const int idle = client_open(harness);
    const int clients[] = {send_request(PROPOSE AS_GONE "\r\n1"), send_request(PROPOSE AS_KEPT "\r\n2")};
    revoke_token();
    client_send_text(harness, clients[0], "0");
    client_send_text(harness, clients[1], "0");
    check_status(clients[0], 401);
    check_status(clients[1], 200);
    ck_assert_uint_eq(harness->node->call_count, 1);
    ck_assert(client_is_open(harness, idle));
    close(idle);
}
END_TEST

/* It may be in the log already, so only the node can tell its outcome. */
START_TEST(write_that_has_reached_the_node_gets_its_outcome) {
    harness->node->hold = true;
    const int client = send_request(PROPOSE AS_GONE "\r\n10");
    harness_until_calls(harness, 1);
    revoke_token();
    harness->node->hold = false;
    check_status(client, 200);
}
END_TEST

START_TEST(waiting_query_is_cancelled) {
    harness->node->hold = true;
    const int gone = send_request("GET /v1/query?q=1&min_index=1000 HTTP/1.1\r\nHost: localhost\r\n" AS_GONE "\r\n");
    harness_until_calls(harness, 1);
    const int kept = send_request("GET /v1/query?q=1&min_index=1000 HTTP/1.1\r\nHost: localhost\r\n" AS_KEPT "\r\n");
    harness_until_calls(harness, 2);
    revoke_token();
    check_status(gone, 401);
    ck_assert(harness->node->calls[0].cancelled && !harness->node->calls[1].cancelled);
    harness->node->hold = false;
    check_status(kept, 200);
}
END_TEST

START_TEST(watch_ends_with_the_cause) {
    struct stream gone, kept;
    stream_request(&gone, harness, "1.0", "/v1/watch", AS_GONE, FAKE_WATCH);
    stream_request(&kept, harness, "1.0", "/v1/watch", AS_KEPT, FAKE_WATCH);
    until_text(&gone, "\r\n\r\n");
    revoke_token();
    until_end(&gone);
    ck_assert_msg(count_text(&gone, "\"code\":\"unauthorized\"") == 1 && count_text(&gone, "outcome") == 0, "%s",
                  gone.bytes);
    ck_assert(!has_ended(&kept));
    stream_close(&gone);
    stream_close(&kept);
}
END_TEST

START_TEST(request_that_is_rejected_already_keeps_its_error) {
    const int client = send_request(
        _i == 0 ? "POST /nowhere HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n" AS_GONE "\r\n1"
                : "POST /v1/propose?timeout=x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n" AS_GONE "\r\n1");
    revoke_token();
    client_send_text(harness, client, "0");
    check_status(client, _i == 0 ? 404 : 400);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, write_whose_body_is_still_arriving_is_rejected);
    tcase_add_test(tcase, write_that_has_reached_the_node_gets_its_outcome);
    tcase_add_test(tcase, waiting_query_is_cancelled);
    tcase_add_test(tcase, watch_ends_with_the_cause);
    tcase_add_loop_test(tcase, request_that_is_rejected_already_keeps_its_error, 0, 2);
}

CHECK_MAIN(add_tests)
