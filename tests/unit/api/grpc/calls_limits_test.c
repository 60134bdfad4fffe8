/* What a client may take of a node, and for how long. */
#include "api/grpc/incoming.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/grpc/calls.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct harness *begin(void) {
    struct harness *harness = calls_create();
    harness_start(harness);
    return harness;
}

static void end(struct caller *caller) {
    struct harness *harness = caller->harness;
    caller_close(caller);
    harness_end(harness);
}

/* Time passes, a second at a time, and everybody has a turn in each. */
static void pass(struct caller *caller, unsigned seconds) {
    for (unsigned i = 0; i < seconds; i++) {
        caller->harness->now_ms += 1000;
        caller_turn(caller);
        caller_turn(caller);
    }
}

static bool has_begun(const struct caller *caller) {
    (void)caller;
    return calls_seen.begun > 0;
}

static bool has_asked(const struct caller *caller) {
    (void)caller;
    return calls_seen.messages > 0;
}

/* -- Time -- */

START_TEST(a_call_has_the_time_that_its_client_gives_it) {
    struct caller *caller = caller_open(begin());
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Silent", "", 0, true, "grpc-timeout", "2S");
    caller_until(caller, has_begun);
    pass(caller, 1);
    ck_assert(!reply->closed);
    ck_assert_uint_eq(calls_seen.last.timeout_ms, 2000);
    pass(caller, 2);
    ck_assert_str_eq(reply->status, "4");
    ck_assert_uint_eq(calls_seen.cancelled, 1);
    end(caller);
}
END_TEST

START_TEST(a_silent_client_stays_for_hours_while_it_is_there) {
    struct caller *caller = caller_open(begin());
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Stream", "", 0, false, NULL, NULL);
    caller_until(caller, has_begun);
    for (int i = 0; i < 3 * 60 * 4; i++) {
        caller->harness->now_ms += 15000;
        caller_turn(caller);
        caller_turn(caller);
    }
    ck_assert(!caller->ended && !caller->leaves && !reply->closed);
    caller->deaf = true; /* It does not hear that it is asked. */
    pass(caller, GRPC_SILENCE_MS / 1000 + GRPC_PING_TIMEOUT_MS / 1000 + 2);
    ck_assert_uint_eq(calls_seen.cancelled, 1);
    ck_assert_uint_eq(caller->harness->api->grpc_connections, 0);
    end(caller);
}
END_TEST

START_TEST(a_message_has_to_come_to_its_end) {
    struct caller *caller = caller_open(begin());
    struct call_reply *reply = caller_begin_cut(caller, "/test.Echo/One", 2000000, 100000);
    caller_until(caller, has_begun);
    pass(caller, GRPC_MESSAGE_MS / 1000 - 1);
    ck_assert(!reply->closed);
    ck_assert_uint_gt(caller->harness->api->bodies.used, 0);
    pass(caller, 2);
    ck_assert_str_eq(reply->status, "4");
    ck_assert_uint_eq(caller->harness->api->bodies.used, 0);
    end(caller);
}
END_TEST

static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";

START_TEST(who_says_no_more_than_hello_is_closed) {
    struct harness *harness = begin();
    for (size_t size = 10; size < sizeof preface; size += 14) { /* A piece of it, and all but the first frame. */
        int client = client_open(harness);
        client_send(harness, client, preface, size);
        ck_assert(client_is_open(harness, client));
        harness->now_ms += GRPC_HANDSHAKE_MS + 1000;
        client_sees_end(harness, client);
        close(client);
    }
    harness_end(harness);
}
END_TEST

/* A header that goes on in one frame after the other, or stops in the middle. */
START_TEST(a_header_without_an_end_ends_the_connection) {
    struct harness *harness = begin();
    int client = client_open(harness);
    client_send(harness, client, preface, sizeof preface - 1);
    client_send(harness, client, "\0\0\1\1\0\0\0\0\1\203", 10); /* :method POST, and more is to come. */
    ck_assert(client_is_open(harness, client));
    static char more[9 + 10000] = "\0\x27\x10\x09\0\0\0\0\1";
    for (size_t i = 9; i < sizeof more; i += 10) {
        memcpy(more + i, "\0\1a\6abcdef", 10); /* a: abcdef, not for the table. */
    }
    for (int i = 0; _i == 1 && i < 100 && client_send(harness, client, more, sizeof more); i++) {
    }
    ck_assert_uint_eq(calls_seen.begun, 0);
    harness->now_ms += GRPC_HANDSHAKE_MS + 1000;
    client_sees_end(harness, client);
    ck_assert_uint_eq(harness->api->grpc_connections, 0);
    close(client);
    harness_end(harness);
}
END_TEST

/* -- What they may have of us -- */

START_TEST(large_answers_that_nobody_reads_are_bounded) {
    struct harness *harness = begin();
    harness->api->responses.max = 1000000;
    struct caller *caller = caller_open(harness);
    caller->deaf = true;
    for (int i = 0; i < 60; i++) {
        caller_begin(caller, "/test.Echo/Whole", "300000", 6, true, NULL, NULL);
    }
    for (int i = 0; i < 2000; i++) {
        caller_turn(caller);
    }
    ck_assert_uint_gt(harness->api->responses.used, 0);
    ck_assert_uint_le(harness->api->responses.used, 1000000);
    ck_assert_uint_gt(api_timeout_ms(harness->api, harness->now_ms), 0); /* And it keeps nobody busy. */
    /* Others are answered, as long as they ask for little. */
    struct caller *other = caller_open(harness);
    check_call(other, "/test.Echo/One", "hello", "0", "hello");
    struct call_reply *reply = caller_begin(other, "/test.Echo/Whole", "300000", 6, true, NULL, NULL);
    caller_await(other, reply);
    ck_assert_str_eq(reply->status, "14");
    ck_assert_uint_eq(reply->size, 0);
    caller_close(other);
    pass(caller, 120);
    ck_assert_uint_eq(harness->api->responses.used, 0);
    end(caller);
}
END_TEST

START_TEST(a_stream_that_is_not_read_ends) {
    struct harness *harness = begin();
    struct caller *caller = caller_open(harness);
    nghttp2_session_set_local_window_size(caller->session, NGHTTP2_FLAG_NONE, 0, 65535);
    nghttp2_submit_settings(caller->session, NGHTTP2_FLAG_NONE,
                            &(nghttp2_settings_entry){NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 0}, 1);
    caller_turn(caller);
    caller_turn(caller);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Stream", "hello", 5, false, NULL, NULL);
    caller_until(caller, has_asked);
    pass(caller, GRPC_STALLED_MS / 1000 - 1);
    ck_assert_uint_eq(calls_seen.cancelled, 0);
    ck_assert_uint_gt(api_timeout_ms(harness->api, harness->now_ms), 0);
    pass(caller, 3);
    ck_assert_uint_eq(calls_seen.cancelled, 1);
    ck_assert(reply->closed && reply->error == NGHTTP2_CANCEL);
    end(caller);
}
END_TEST

START_TEST(calls_that_are_reset_leave_nothing) {
    struct harness *harness = begin();
    struct caller *caller = caller_open(harness);
    struct caller *other = caller_open(harness);
    for (int i = 0; i < 20000 && !caller->ended; i++) {
        struct call_reply *reply = caller_begin(caller, "/test.Echo/Silent", "", 0, true, NULL, NULL);
        if (reply == NULL) {
            break; /* The server has had enough of it. */
        }
        caller_turn(caller);
        nghttp2_submit_rst_stream(caller->session, NGHTTP2_FLAG_NONE, reply->id, NGHTTP2_CANCEL);
        caller_turn(caller);
        caller->count = 0;
        if (i % 500 == 0) {
            check_call(other, "/test.Echo/One", "hello", "0", "hello");
        }
    }
    ck_assert_uint_ge(calls_seen.cancelled, 1000);
    caller_turn(caller);
    caller_turn(caller);
    ck_assert_uint_eq(calls_seen.begun, calls_seen.cancelled + other->count);
    caller_close(other);
    end(caller);
}
END_TEST

/* -- Pings -- */

static bool has_pings(const struct caller *caller) {
    return caller->pings >= 3 * GRPC_PINGS_MAX;
}

static bool leaves(const struct caller *caller) {
    return caller->leaves;
}

START_TEST(a_ping_for_each_message_is_answered_and_thousands_for_nothing_are_not) {
    struct caller *caller = caller_open(begin());
    for (int i = 0; i < 3 * GRPC_PINGS_MAX; i++) {
        if (i % 100 == 0) {
            check_call(caller, "/test.Echo/One", "hello", "0", "hello");
            caller->count = 0;
        }
        nghttp2_submit_ping(caller->session, NGHTTP2_FLAG_NONE, NULL);
    }
    caller_until(caller, has_pings);
    ck_assert(!caller->leaves);
    for (int i = 0; i < 2 * GRPC_PINGS_MAX; i++) {
        nghttp2_submit_ping(caller->session, NGHTTP2_FLAG_NONE, NULL);
    }
    caller_until(caller, leaves);
    ck_assert_str_eq(caller->why, "too_many_pings");
    end(caller);
}
END_TEST

/* -- How many -- */

START_TEST(one_connection_too_many_closes_one_without_a_call) {
    struct harness *harness = calls_create();
    harness->options.connections_max = 3;
    harness_start(harness);
    struct caller *callers[3];
    for (int i = 0; i < 3; i++) {
        callers[i] = caller_open(harness);
        check_call(callers[i], "/test.Echo/One", "hello", "0", "hello");
        harness->now_ms += 1000;
    }
    caller_begin(callers[0], "/test.Echo/Stream", "hello", 5, false, NULL, NULL);
    caller_turn(callers[0]);
    struct caller *fourth = caller_open(harness);
    check_call(fourth, "/test.Echo/One", "hello", "0", "hello");
    caller_until(callers[1], leaves);
    ck_assert(!callers[0]->leaves && !callers[2]->leaves);
    /* With a call on each there is no room. */
    caller_begin(callers[2], "/test.Echo/Stream", "hello", 5, false, NULL, NULL);
    caller_turn(callers[2]);
    caller_begin(fourth, "/test.Echo/Stream", "hello", 5, false, NULL, NULL);
    caller_turn(fourth);
    int fifth = client_open(harness);
    client_send(harness, fifth, preface, sizeof preface - 1);
    ck_assert(client_sees_end(harness, fifth));
    close(fifth);
    /* HTTP/1 has its own. */
    struct reply reply = get(harness, "/healthz");
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    for (int i = 0; i < 3; i++) {
        caller_close(callers[i]);
    }
    end(fourth);
}
END_TEST

START_TEST(a_call_after_the_last_stream_of_goaway_is_not_processed) {
    struct caller *caller = caller_open(begin());
    check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    size_t messages = calls_seen.messages;
    /* In one write, so that the server reads the call before it sends GOAWAY. */
    struct json_writer frames = {0};
    for (int i = 0; i <= GRPC_PINGS_MAX; i++) {
        json_write_bytes(&frames,
                         "\0\0\10\6\0\0\0\0\0"
                         "12345678",
                         17);
    }
    static const char call[] = "\0\0\45\1\4\0\0\0\3" /* HEADERS of stream 3 */
                               "\203\206\4\16/test.Echo/One\17\20\20application/grpc"
                               "\0\0\6\0\1\0\0\0\3" /* DATA */
                               "\0\0\0\0\1x";
    json_write_bytes(&frames, call, sizeof call - 1);
    ck_assert(caller_send(caller, frames.data, frames.size));
    json_writer_discard(&frames);
    caller_until(caller, leaves);
    ck_assert_uint_eq(calls_seen.messages, messages);
    end(caller);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_call_after_the_last_stream_of_goaway_is_not_processed);
    tcase_add_test(tcase, a_call_has_the_time_that_its_client_gives_it);
    tcase_add_test(tcase, a_silent_client_stays_for_hours_while_it_is_there);
    tcase_add_test(tcase, a_message_has_to_come_to_its_end);
    tcase_add_test(tcase, who_says_no_more_than_hello_is_closed);
    tcase_add_loop_test(tcase, a_header_without_an_end_ends_the_connection, 0, 2);
    tcase_add_test(tcase, large_answers_that_nobody_reads_are_bounded);
    tcase_add_test(tcase, a_stream_that_is_not_read_ends);
    tcase_add_test(tcase, calls_that_are_reset_leave_nothing);
    tcase_add_test(tcase, a_ping_for_each_message_is_answered_and_thousands_for_nothing_are_not);
    tcase_add_test(tcase, one_connection_too_many_closes_one_without_a_call);
}

CHECK_MAIN(add_tests)
