/* What becomes of an open request, in each of its stages, when its token leaves the file. */
#include "api/http/revocation.h"

#include "api/http/connections.h"
#include "api/http/http.h"
#include "storage/snapshot/snapshot_file.h"
#include "tests/support/check_main.h"
#include "tests/support/storage/memory.h"
#include "tests/unit/api/harness.h"
#include "tests/unit/api/stream_reader.h"

#define KEPT    "write kept-0123456789ab\n"
#define AS_KEPT "Authorization: Bearer kept-0123456789ab\r\n"
#define AS_GONE "Authorization: Bearer gone-0123456789ab\r\n"
#define PROPOSE "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n"
#define BACKUP  "GET /v1/snapshot HTTP/1.1\r\nHost: localhost\r\n"

constexpr size_t LARGE_BYTES = THROTTLE_MEDIUM_BYTES + 1;

static char audit_path[32];
static struct tokens *tokens;
static struct harness *harness;

static void load_tokens(const char *text) {
    ck_assert(tokens_load(tokens, text, strlen(text), &(struct tokens_message){}));
}

static void set_up() {
    static const char *const origins[] = {"https://app.test", nullptr};
    tokens = tokens_create("tokens");
    load_tokens(KEPT "admin gone-0123456789ab\n");
    harness = harness_create();
    harness->options.tokens = tokens;
    harness->options.allow_origins = origins;
    harness->options.limits.command_bytes_max = LARGE_BYTES;
    strcpy(audit_path, "/tmp/raftd-revocation-XXXXXX");
    close(mkstemp(audit_path));
    harness->options.audit = audit_open(audit_path, 1, &(struct audit_message){});
    harness_start(harness);
}

static void tear_down() {
    struct audit *audit = harness->options.audit;
    harness_end(harness);
    audit_close(audit);
    unlink(audit_path);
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

static size_t count_audited_rejections() {
    ck_assert(audit_drain(harness->options.audit, 10000));
    FILE *file = fopen(audit_path, "re");
    ck_assert_ptr_nonnull(file);
    size_t count = 0;
    for (char line[1024]; fgets(line, sizeof line, file) != nullptr;) {
        count += strstr(line, "\"status\":401") != nullptr ? 1 : 0;
    }
    fclose(file);
    return count;
}

static bool has_waiting_write(void *) {
    const struct throttle *throttle = &harness->api->throttle;
    return throttle->medium.waiting.first != nullptr || throttle->large.waiting.first != nullptr;
}

static void send_digits(int client, size_t count) {
    static char digits[LARGE_BYTES];
    ck_assert(client_send(harness, client, memset(digits, '1', count), count));
}

/* Begins a write of `size` bytes, which waits in line once `sent` of them have arrived. */
static int begin_waiting_write(size_t size, size_t sent) {
    char head[256];
    snprintf(head, sizeof head, "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\n" AS_GONE "Content-Length: %zu\r\n\r\n",
             size);
    harness->node->full = true;
    const int client = send_request(head);
    send_digits(client, sent);
    harness_until(harness, has_waiting_write, nullptr);
    return client;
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

START_TEST(transfer_whose_body_is_still_arriving_needs_the_present_role) {
    const int client =
        send_request("POST /v1/leader/transfer HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n" AS_GONE "\r\n{");
    settle(harness);
    load_tokens(_i == 0 ? KEPT : KEPT "write gone-0123456789ab\n");
    settle(harness);
    client_send_text(harness, client, "}");
    check_status(client, _i == 0 ? 401 : 403);
    ck_assert_uint_eq(harness->node->call_count, 0);
}
END_TEST

START_TEST(write_in_line_is_rejected_while_the_node_is_still_full) {
    const int client = begin_waiting_write(THROTTLE_SMALL_BYTES + 1, THROTTLE_SMALL_BYTES + 1);
    revoke_token();
    ck_assert(!has_waiting_write(nullptr));
    check_status(client, 401);
}
END_TEST

/* An earlier response would end the connection while the client is still sending. */
START_TEST(paused_upload_is_rejected_only_once_it_is_complete) {
    const int client = begin_waiting_write(LARGE_BYTES, THROTTLE_FIRST_BYTES + 1);
    revoke_token();
    load_tokens(KEPT "read other-0123456789a\n");
    settle(harness);
    ck_assert_uint_eq(count_audited_rejections(), 0);
    harness->node->full = false;
    send_digits(client, LARGE_BYTES - (THROTTLE_FIRST_BYTES + 1));
    check_status(client, 401);
    ck_assert_uint_eq(harness->node->call_count, 0);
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
    ck_assert_uint_eq(count_audited_rejections(), 1);
    stream_close(&gone);
    stream_close(&kept);
}
END_TEST

START_TEST(watch_of_keys_ends_once_if_it_is_checked_again_before_the_end_is_sent) {
    struct stream gone, kept;
    stream_request(&gone, harness, "1.0", "/v1/kv/k?watch", AS_GONE, FAKE_WATCH_KEYS);
    stream_request(&kept, harness, "1.0", "/v1/kv/k?watch", AS_KEPT, FAKE_WATCH_KEYS);
    const struct key_event synced = {.kind = KEY_EVENT_SYNCED, .position = {KEY_COPY_WHOLE, 12, 12, {}}};
    gone.call->key_watcher.event(gone.call->context, &synced);
    until_text(&gone, "\"index\":12");
    load_tokens(KEPT);
    http_recheck_access(harness->api->http); /* The next turn repeats the check. */
    until_end(&gone);
    ck_assert_msg(count_text(&gone, "\"code\":\"unauthorized\"") == 1, "%s", gone.bytes);
    ck_assert_uint_eq(count_audited_rejections(), 1);
    ck_assert(!kept.call->cancelled);
    stream_close(&gone);
    stream_close(&kept);
}
END_TEST

/* Gives the node a snapshot whose download takes many turns. */
static void create_snapshot() {
    static const char state[2 << 20];
    const struct snapshot_head head = {
        .id = {20, 2}, .configuration_index = 1, .cluster_id = "00112233445566778899aabbccddeeff", .machine = "hashmap"};
    struct snapshot_writer_file *writer;
    struct storage_message message;
    harness->node->snapshots = snapshot_directory_memory();
    ck_assert_int_eq(snapshot_file_create(harness->node->snapshots, &head, &writer, &message), STORAGE_OK);
    ck_assert(snapshot_file_write(writer, SNAPSHOT_CONFIGURATION, "{}", 2));
    ck_assert(snapshot_file_write(writer, SNAPSHOT_STATE, state, sizeof state));
    ck_assert_int_eq(snapshot_file_finish(writer, &harness->node->status.snapshot, &message), STORAGE_OK);
}

START_TEST(download_is_cut_off) {
    create_snapshot();
    struct stream download;
    stream_request(&download, harness, "1.0", "/v1/snapshot", AS_GONE, FAKE_SNAPSHOT);
    until_text(&download, " 200 OK\r\n");
    load_tokens(KEPT);
    until_end(&download);
    ck_assert_uint_lt(download.size, harness->node->status.snapshot.length);
    ck_assert_uint_eq(count_audited_rejections(), 1);
    stream_close(&download);
    settle(harness);
    ck_assert_uint_eq(harness->api->downloads, 0);
    snapshot_directory_close(harness->node->snapshots);
}
END_TEST

/* The HTTP library releases such a request only in its next run. */
START_TEST(request_whose_connection_has_just_ended_is_not_rejected) {
    harness->node->hold = true;
    const int client = send_request(BACKUP AS_GONE "\r\n");
    harness_until_calls(harness, 1);
    struct request *request = fake_node_last(harness->node)->context;
    if (_i == 0) {
        request_hung_up(request);
    } else {
        connections_shut(request->connection);
    }
    load_tokens(KEPT);
    http_recheck_access(harness->api->http);
    ck_assert_uint_eq(count_audited_rejections(), 0);
    harness_hang_up(harness, client);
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

START_TEST(preflight_request_needs_no_token_after_a_change_either) {
    const int client = send_request("OPTIONS /v1/propose HTTP/1.1\r\nHost: localhost\r\nOrigin: https://app.test\r\n"
                                    "Access-Control-Request-Method: POST\r\nContent-Length: 2\r\n\r\n{");
    revoke_token();
    client_send_text(harness, client, "}");
    check_status(client, 204);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, write_whose_body_is_still_arriving_is_rejected);
    tcase_add_loop_test(tcase, transfer_whose_body_is_still_arriving_needs_the_present_role, 0, 2);
    tcase_add_test(tcase, write_in_line_is_rejected_while_the_node_is_still_full);
    tcase_add_test(tcase, paused_upload_is_rejected_only_once_it_is_complete);
    tcase_add_test(tcase, write_that_has_reached_the_node_gets_its_outcome);
    tcase_add_test(tcase, waiting_query_is_cancelled);
    tcase_add_test(tcase, watch_ends_with_the_cause);
    tcase_add_test(tcase, watch_of_keys_ends_once_if_it_is_checked_again_before_the_end_is_sent);
    tcase_add_test(tcase, download_is_cut_off);
    tcase_add_loop_test(tcase, request_whose_connection_has_just_ended_is_not_rejected, 0, 2);
    tcase_add_loop_test(tcase, request_that_is_rejected_already_keeps_its_error, 0, 2);
    tcase_add_test(tcase, preflight_request_needs_no_token_after_a_change_either);
}

CHECK_MAIN(add_tests)
