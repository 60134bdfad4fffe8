/* Tests basic gRPC calls over loopback sockets, with a libnghttp2 client. */
#include "api/grpc/grpc.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/grpc/calls.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct harness *start_server(void) {
    struct harness *harness = calls_create();
    harness_start(harness);
    return harness;
}

START_TEST(one_port_serves_grpc_and_http_1) {
    struct harness *harness = start_server();
    struct caller *caller = caller_open(harness);
    for (int i = 0; i < 3; i++) {
        check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    }
    check_call(caller, "/test.Echo/One", "", "0", "");
    struct reply reply = get(harness, "/healthz");
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    caller_close(caller);
    harness_end(harness);
}
END_TEST

START_TEST(call_with_the_last_stream_id_is_served) {
    struct harness *harness = start_server();
    struct caller *caller = caller_open(harness);
    ck_assert_int_eq(nghttp2_session_set_next_stream_id(caller->session, INT32_MAX - 2), 0);
    check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    check_call(caller, "/test.Echo/One", "last", "0", "last");
    ck_assert_int_eq(caller->replies[1].id, INT32_MAX);
    caller_close(caller);
    harness_end(harness);
}
END_TEST

START_TEST(an_error_has_a_code_and_a_text_and_no_message) {
    struct harness *harness = start_server();
    struct caller *caller = caller_open(harness);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Fail", "100 % \xc3\xbc", 8, true, NULL, NULL);
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, "11");
    ck_assert_str_eq(reply->text, "100 %25 %C3%BC");
    ck_assert_uint_eq(reply->error, NGHTTP2_NO_ERROR);
    check_call(caller, "/test.Echo/Missing", "", "12", NULL);
    caller_close(caller);
    harness_end(harness);
}
END_TEST

START_TEST(stream_stays_open_until_client_half_closes) {
    struct harness *harness = start_server();
    struct caller *caller = caller_open(harness);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Stream", "first", 5, false, NULL, NULL);
    caller_await_bytes(caller, reply, 10);
    ck_assert(!reply->closed);
    ck_assert_uint_eq(calls_seen.drained, 1);
    reply = caller_begin(caller, "/test.Echo/Stream", "whole", 5, true, NULL, NULL);
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, "0");
    ck_assert_uint_eq(calls_seen.half_closed, 1);
    caller_close(caller);
    for (int i = 0; i < 5; i++) {
        harness_turn(harness);
    }
    ck_assert_uint_eq(calls_seen.cancelled, 1);
    harness_end(harness);
}
END_TEST

START_TEST(large_response_is_streamed_from_its_source) {
    struct harness *harness = start_server();
    struct caller *caller = caller_open(harness);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Big", "3000000", 7, true, NULL, NULL);
    caller_await(caller, reply);
    ck_assert_uint_eq(reply->size, 3000005);
    ck_assert_str_eq(reply->status, "0");
    caller_close(caller);
    harness_end(harness);
}
END_TEST

START_TEST(message_limit_is_exactly_2_mib) {
    struct harness *harness = start_server();
    struct caller *caller = caller_open(harness);
    char *message = memory_zalloc(GRPC_MESSAGE_MAX + 1);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/One", message, GRPC_MESSAGE_MAX, true, NULL, NULL);
    caller_await(caller, reply);
    ck_assert_uint_eq(reply->size, GRPC_MESSAGE_MAX + 5);
    reply = caller_begin(caller, "/test.Echo/One", message, GRPC_MESSAGE_MAX + 1, true, NULL, NULL);
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, "8");
    free(message);
    caller_close(caller);
    harness_end(harness);
}
END_TEST

/* Replays the recorded bytes of etcdctl 3.4's `put a 1`, in one write or byte by byte. */
START_TEST(recorded_etcdctl_put_is_served) {
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    static const char call[] =
        "000000040000000000000000040100000000"
        "0000690104000000018386458f60a924882d9dcb6571af9b8b1aed4f418a089d5c0b8170dc132ebf5f8b1d75d0620d263d4c4d65647a8b9acac8b4"
        "c7602bb2caecff40027465864d833505b11f40899acac8b24d494f6a7f8669f79e0b6e5b408d25062d495875996ee5b1063d5f03332e34"
        "00000b0001000000010000000006"
        "0a016112013100000806000000000002041010090e0707";
    static const char ping_ack[] = "\0\0\x08\x06\1\0\0\0\0\x02\x04\x10\x10\x09\x0e\x07\x07"; /* Acknowledges its PING. */
    char bytes[512];
    size_t size = sizeof preface - 1;
    memcpy(bytes, preface, size);
    for (const char *at = call; *at != '\0'; at += 2) {
        const char digits[3] = {at[0], at[1], '\0'};
        bytes[size++] = (char)strtoul(digits, NULL, 16);
    }
    struct harness *harness = start_server();
    int client = client_open(harness);
    size_t chunk_size = _i == 0 ? size : 1;
    for (size_t at = 0; at < size; at += chunk_size) {
        ck_assert(client_send(harness, client, bytes + at, chunk_size));
    }
    char response[4096];
    size_t got = 0;
    while (memmem(response, got, ping_ack, sizeof ping_ack - 1) == NULL) {
        harness_turn(harness);
        ssize_t more = recv(client, response + got, sizeof response - got, MSG_DONTWAIT);
        got += more > 0 ? (size_t)more : 0;
        ck_assert(more != 0);
    }
    ck_assert_uint_eq(calls_seen.messages, 1);
    ck_assert_str_eq(calls_seen.last.method->path, "/etcdserverpb.KV/Put");
    ck_assert_uint_eq(calls_seen.last.timeout_ms, 4988 + GRPC_DEADLINE_MARGIN_MS);
    ck_assert_ptr_nonnull(memmem(response, got,
                                 "\0\0\0\0\x06\x0a\1a\x12\1"
                                 "1",
                                 11)); /* The echoed message. */
    close(client);
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, one_port_serves_grpc_and_http_1);
    tcase_add_test(tcase, call_with_the_last_stream_id_is_served);
    tcase_add_test(tcase, an_error_has_a_code_and_a_text_and_no_message);
    tcase_add_test(tcase, stream_stays_open_until_client_half_closes);
    tcase_add_test(tcase, large_response_is_streamed_from_its_source);
    tcase_add_loop_test(tcase, recorded_etcdctl_put_is_served, 0, 2);
    tcase_add_test(tcase, message_limit_is_exactly_2_mib);
}

CHECK_MAIN(add_tests)
