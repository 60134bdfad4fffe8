/* Tests the timeouts and resource limits for gRPC clients. */
#include "api/grpc/internal.h"
#include "api/http/connections.h"
#include "api/http/http.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/grpc/calls.h"

#include "server/base/memory.h"
#include "server/base/work.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

static struct harness *start_server(void) {
    struct harness *harness = calls_create();
    harness_start(harness);
    return harness;
}

static void stop_server(struct caller *caller) {
    struct harness *harness = caller->harness;
    caller_close(caller);
    harness_end(harness);
}

/* Advances the clock one second at a time, and runs the client and the server after each. */
static void advance_seconds(struct caller *caller, unsigned seconds) {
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

static bool has_message(const struct caller *caller) {
    (void)caller;
    return calls_seen.messages > 0;
}

/* -- Timeouts -- */

START_TEST(call_ends_at_its_grpc_timeout) {
    struct caller *caller = caller_open(start_server());
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Silent", "", 0, true, "grpc-timeout", "2S");
    caller_until(caller, has_begun);
    advance_seconds(caller, 2);
    ck_assert_uint_eq(calls_seen.cancelled, 0); /* The client's timer comes first. */
    ck_assert_uint_eq(calls_seen.last.timeout_ms, 2000 + GRPC_DEADLINE_MARGIN_MS);
    advance_seconds(caller, 1);
    ck_assert_str_eq(reply->status, "4");
    ck_assert_uint_eq(calls_seen.cancelled, 1);
    check_limit_hits(caller->harness, LIMIT_READ_TIME, 0);
    stop_server(caller);
}
END_TEST

START_TEST(idle_client_stays_connected_while_it_acknowledges_pings) {
    struct caller *caller = caller_open(start_server());
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Stream", "", 0, false, NULL, NULL);
    caller_until(caller, has_begun);
    for (int i = 0; i < 3 * 60 * 4; i++) {
        caller->harness->now_ms += 15000;
        caller_turn(caller);
        caller_turn(caller);
    }
    ck_assert(!caller->ended && !caller->got_goaway && !reply->closed);
    caller->not_reading = true; /* The client no longer acknowledges PINGs. */
    advance_seconds(caller, GRPC_SILENCE_MS / 1000 + GRPC_PING_TIMEOUT_MS / 1000 + 2);
    ck_assert_uint_eq(calls_seen.cancelled, 1);
    ck_assert_uint_eq(caller->harness->api->grpc_connections, 0);
    check_limit_hits(caller->harness, LIMIT_PING_TIME, 1);
    stop_server(caller);
}
END_TEST

START_TEST(incomplete_message_times_out) {
    struct caller *caller = caller_open(start_server());
    struct call_reply *reply = caller_begin_partial(caller, "/test.Echo/One", 2000000, 100000);
    caller_until(caller, has_begun);
    advance_seconds(caller, GRPC_MESSAGE_MS / 1000 - 1);
    ck_assert(!reply->closed);
    ck_assert_uint_gt(caller->harness->api->account.used, 100000);
    advance_seconds(caller, 2);
    ck_assert_str_eq(reply->status, "4");
    ck_assert_uint_eq(caller->harness->api->account.used, 0);
    check_limit_hits(caller->harness, LIMIT_BODY_TIME, 1);
    stop_server(caller);
}
END_TEST

static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";

START_TEST(connection_without_a_first_frame_is_closed) {
    struct harness *harness = start_server();
    for (size_t size = 10; size < sizeof preface; size += 14) { /* Part of the preface, then all of it without a frame. */
        int client = client_open(harness);
        client_send(harness, client, preface, size);
        ck_assert(client_is_open(harness, client));
        harness->now_ms += GRPC_HANDSHAKE_MS + 1000;
        client_sees_end(harness, client);
        close(client);
    }
    check_limit_hits(harness, LIMIT_HEADER_TIME, 2);
    harness_end(harness);
}
END_TEST

/* The header block stops in the middle, or goes on in endless CONTINUATION frames. */
START_TEST(unfinished_header_block_closes_the_connection) {
    struct harness *harness = start_server();
    int client = client_open(harness);
    client_send(harness, client, preface, sizeof preface - 1);
    client_send(harness, client, "\0\0\1\1\0\0\0\0\1\203", 10); /* :method POST, without END_HEADERS. */
    ck_assert(client_is_open(harness, client));
    static char more[9 + 10000] = "\0\x27\x10\x09\0\0\0\0\1";
    for (size_t i = 9; i < sizeof more; i += 10) {
        memcpy(more + i, "\0\1a\6abcdef", 10); /* a: abcdef, not indexed. */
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

/* The timeout also holds after the handshake's deadline has passed (0), and if another stream closes during the block (1).
 */
START_TEST(header_timeout_applies_to_an_established_connection) {
    struct harness *harness = start_server();
    int client = client_open(harness);
    client_send(harness, client, preface, sizeof preface - 1);
    ck_assert(client_is_open(harness, client));
    harness->now_ms += GRPC_HANDSHAKE_MS + 1000;
    ck_assert(client_is_open(harness, client));
    static const char frames[] = "\0\0\1\1\4\0\0\0\1\203"  /* Stream 1 has no path, so the server resets it. */
                                 "\0\0\1\1\0\0\0\0\3\203"; /* Stream 3 lacks END_HEADERS. */
    size_t skipped = _i == 0 ? 10 : 0;
    client_send(harness, client, frames + skipped, sizeof frames - 1 - skipped);
    ck_assert(client_is_open(harness, client));
    harness->now_ms += GRPC_HANDSHAKE_MS + 1000;
    client_sees_end(harness, client);
    close(client);
    harness_end(harness);
}
END_TEST

/* -- Memory -- */

START_TEST(unread_large_responses_are_bounded) {
    struct harness *harness = start_server();
    harness->api->account.size = 1000000;
    struct caller *caller = caller_open(harness);
    caller->not_reading = true;
    for (int i = 0; i < 60; i++) {
        caller_begin(caller, "/test.Echo/Whole", "300000", 6, true, NULL, NULL);
    }
    for (int i = 0; i < 2000; i++) {
        caller_turn(caller);
    }
    ck_assert_uint_gt(harness->api->account.used, 0);
    ck_assert_uint_le(harness->api->account.used, 1000000);
    ck_assert_uint_gt(api_timeout_ms(harness->api, harness->now_ms), 0); /* The server does not spin. */
    /* Other clients still get small responses. */
    struct caller *other = caller_open(harness);
    check_call(other, "/test.Echo/One", "hello", "0", "hello");
    struct call_reply *reply = caller_begin(other, "/test.Echo/Whole", "600000", 6, true, NULL, NULL);
    caller_await(other, reply);
    ck_assert_str_eq(reply->status, "14");
    ck_assert_uint_eq(reply->size, 0);
    ck_assert_uint_gt(harness->api->limit_hits[LIMIT_RESPONSE_MEMORY].count, 0);
    if (_i == 1) { /* A much smaller response displaces unread ones, but not their connection. */
        reply = caller_begin(other, "/test.Echo/Whole", "300000", 6, true, NULL, NULL);
        caller_await(other, reply);
        ck_assert_str_eq(reply->status, "0");
        caller->not_reading = false;
        check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    }
    caller_close(other);
    advance_seconds(caller, 120);
    ck_assert_uint_eq(harness->api->account.used, 0);
    stop_server(caller);
}
END_TEST

START_TEST(unread_stream_is_reset) {
    struct harness *harness = start_server();
    struct caller *caller = caller_open(harness);
    nghttp2_session_set_local_window_size(caller->session, NGHTTP2_FLAG_NONE, 0, 65535);
    nghttp2_submit_settings(caller->session, NGHTTP2_FLAG_NONE,
                            &(nghttp2_settings_entry){NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 0}, 1);
    caller_turn(caller);
    caller_turn(caller);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Stream", "hello", 5, false, NULL, NULL);
    caller_until(caller, has_message);
    advance_seconds(caller, GRPC_STALLED_MS / 1000 - 1);
    ck_assert_uint_eq(calls_seen.cancelled, 0);
    ck_assert_uint_gt(api_timeout_ms(harness->api, harness->now_ms), 0);
    advance_seconds(caller, 3);
    ck_assert_uint_eq(calls_seen.cancelled, 1);
    ck_assert(reply->closed && reply->error == NGHTTP2_INTERNAL_ERROR); /* After CANCEL, clients give up a watch. */
    check_limit_hits(harness, LIMIT_READ_TIME, 1);
    stop_server(caller);
}
END_TEST

START_TEST(calls_of_a_lost_connection_are_cancelled_in_slices) {
    enum { CALLS = 20 };
    struct harness *harness = start_server();
    struct caller *caller = caller_open(harness);
    for (int i = 0; i < CALLS; i++) {
        (void)caller_begin(caller, "/test.Echo/Silent", "", 0, true, NULL, NULL);
    }
    while (calls_seen.begun < CALLS) {
        caller_turn(caller);
    }
    shutdown(caller->client, SHUT_RDWR);
    work_slice = 1;
    while (calls_seen.cancelled == 0) {
        harness_turn(harness);
    }
    work_slice = WORK_SLICE;
    ck_assert_uint_lt(calls_seen.cancelled, CALLS);
    ck_assert_uint_eq(api_timeout_ms(harness->api, harness->now_ms), 0);
    harness_turn(harness);
    ck_assert_uint_eq(calls_seen.cancelled, CALLS);
    ck_assert_uint_eq(harness->api->grpc_connections, 0);
    stop_server(caller);
}
END_TEST

/* -- Pings -- */

static bool has_pings(const struct caller *caller) {
    return caller->pings >= 3 * GRPC_PINGS_MAX;
}

static bool got_goaway(const struct caller *caller) {
    return caller->got_goaway;
}

START_TEST(pings_between_calls_are_acknowledged_but_a_flood_gets_goaway) {
    struct caller *caller = caller_open(start_server());
    for (int i = 0; i < 3 * GRPC_PINGS_MAX; i++) {
        if (i % 100 == 0) {
            check_call(caller, "/test.Echo/One", "hello", "0", "hello");
            caller->count = 0;
        }
        nghttp2_submit_ping(caller->session, NGHTTP2_FLAG_NONE, NULL);
    }
    caller_until(caller, has_pings);
    ck_assert(!caller->got_goaway);
    for (int i = 0; i < 2 * GRPC_PINGS_MAX; i++) {
        nghttp2_submit_ping(caller->session, NGHTTP2_FLAG_NONE, NULL);
    }
    caller_until(caller, got_goaway);
    ck_assert_str_eq(caller->goaway_text, "too_many_pings");
    ck_assert_uint_eq(caller->goaway_error, NGHTTP2_ENHANCE_YOUR_CALM);
    check_limit_hits(caller->harness, LIMIT_PINGS, 1);
    stop_server(caller);
}
END_TEST

/* -- Cancelled calls -- */

enum { BATCH = 50 };

/* Begins BATCH calls of a method, and cancels them once the server has handled their messages. They use the replies after
 * those that are in use. */
static void cancel_batch(struct caller *caller, const char *path, bool awaits_responses) {
    const size_t first = caller->count;
    const size_t messages = calls_seen.messages + BATCH;
    for (size_t i = 0; i < BATCH; i++) {
        ck_assert_ptr_nonnull(caller_begin(caller, path, "a", 1, false, NULL, NULL));
    }
    while (calls_seen.messages < messages) {
        caller_turn(caller);
        ck_assert(!caller->got_goaway);
    }
    for (size_t i = first; i < caller->count; i++) {
        caller_await_bytes(caller, &caller->replies[i], awaits_responses ? 6 : 0);
    }
    for (size_t i = first; i < caller->count; i++) {
        nghttp2_submit_rst_stream(caller->session, NGHTTP2_FLAG_NONE, caller->replies[i].id, NGHTTP2_CANCEL);
    }
    caller_turn(caller);
    caller->count = first;
}

START_TEST(cancelled_calls_with_a_response_never_end_the_connection) {
    struct caller *caller = caller_open(start_server());
    for (size_t count = 0; count <= GRPC_CANCELLED_MAX; count += BATCH) {
        cancel_batch(caller, "/test.Echo/Stream", true);
    }
    check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    ck_assert(!caller->got_goaway);
    stop_server(caller);
}
END_TEST

START_TEST(responses_offset_calls_that_are_cancelled_early) {
    struct caller *caller = caller_open(start_server());
    for (size_t count = 0; count < GRPC_CANCELLED_MAX; count += BATCH) {
        cancel_batch(caller, "/test.Echo/Silent", false);
    }
    cancel_batch(caller, "/test.Echo/Stream", true);
    cancel_batch(caller, "/test.Echo/Silent", false);
    check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    ck_assert(!caller->got_goaway);
    stop_server(caller);
}
END_TEST

static bool got_final_goaway(const struct caller *caller) {
    return caller->got_goaway && caller->goaway_id != INT32_MAX;
}

START_TEST(flood_of_cancelled_calls_drains_the_connection) {
    struct caller *caller = caller_open(start_server());
    for (size_t count = 0; count < GRPC_CANCELLED_MAX; count += BATCH) {
        cancel_batch(caller, "/test.Echo/Silent", false);
    }
    const struct call_reply *excess = caller_begin(caller, "/test.Echo/Silent", "a", 1, true, NULL, NULL);
    const struct call_reply *last = caller_begin(caller, "/test.Echo/Silent", "a", 1, true, NULL, NULL);
    caller_settle(caller);
    ck_assert(!caller->got_goaway);
    /* The write follows two resets beyond the limit, which count as one hit. */
    nghttp2_submit_rst_stream(caller->session, NGHTTP2_FLAG_NONE, excess->id, NGHTTP2_CANCEL);
    nghttp2_submit_rst_stream(caller->session, NGHTTP2_FLAG_NONE, last->id, NGHTTP2_CANCEL);
    struct call_reply *write = caller_begin(caller, "/test.Echo/Write", "\"a\"", 3, true, NULL, NULL);
    caller_until(caller, got_final_goaway);
    ck_assert_int_eq(caller->goaway_id, write->id);
    ck_assert_str_eq(caller->goaway_text, "grpc: too many cancelled calls");
    ck_assert_uint_eq(calls_seen.cancelled, GRPC_CANCELLED_MAX + 2);
    ck_assert_uint_eq(calls_seen.held_count, 1);
    grpc_end(calls_seen.held[0], GRPC_OK, NULL);
    caller_await(caller, write);
    ck_assert_str_eq(write->status, "0");
    check_limit_hits(caller->harness, LIMIT_CANCELLED_CALLS, 1);
    stop_server(caller);
}
END_TEST

/* The test queues the frame in the place of a library that does so by itself. */
START_TEST(frame_that_disowns_a_taken_call_is_never_sent) {
    struct caller *caller = caller_open(start_server());
    struct call_reply *write = caller_begin(caller, "/test.Echo/Write", "\"a\"", 3, true, NULL, NULL);
    caller_settle(caller);
    ck_assert_uint_eq(calls_seen.held_count, 1);
    struct grpc_connection *connection = caller->harness->api->grpc->connections;
    if (_i == 0) {
        nghttp2_submit_goaway(connection->session, NGHTTP2_FLAG_NONE, 0, NGHTTP2_INTERNAL_ERROR, NULL, 0);
    } else {
        nghttp2_submit_rst_stream(connection->session, NGHTTP2_FLAG_NONE, write->id, NGHTTP2_REFUSED_STREAM);
    }
    grpc_connection_wake(connection);
    caller_await(caller, write);
    ck_assert(caller->ended && !caller->got_goaway && !write->closed);
    stop_server(caller);
}
END_TEST

START_TEST(withheld_frames_are_logged_once_a_minute) {
    static const struct {
        uint64_t after_ms;
        bool is_logged;
    } cases[] = {{0, true}, {LOG_LIMIT_WINDOW_MS - 1, false}, {1, true}};
    int ends[2];
    ck_assert_int_eq(pipe2(ends, O_NONBLOCK), 0);
    struct diagnostics diagnostics = {.descriptor = ends[1], .level = DIAGNOSTICS_WARNING};
    struct harness *harness = calls_create();
    harness->options.diagnostics = &diagnostics;
    harness_start(harness);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        harness->now_ms += cases[i].after_ms;
        struct caller *caller = caller_open(harness);
        struct call_reply *write = caller_begin(caller, "/test.Echo/Write", "\"a\"", 3, true, NULL, NULL);
        caller_settle(caller);
        struct grpc_connection *connection = harness->api->grpc->connections;
        nghttp2_submit_rst_stream(connection->session, NGHTTP2_FLAG_NONE, write->id, NGHTTP2_REFUSED_STREAM);
        grpc_connection_wake(connection);
        caller_await(caller, write);
        caller_close(caller);
        char log[4096] = "";
        const bool is_logged = read(ends[0], log, sizeof log - 1) > 0 && strstr(log, "as not processed") != NULL;
        ck_assert_msg(is_logged == cases[i].is_logged, "connection %zu: '%s'", i, log);
    }
    harness_end(harness);
    close(ends[0]);
    close(ends[1]);
}
END_TEST

/* -- Connections -- */

START_TEST(connection_with_an_unread_call_is_not_idle) {
    struct harness *harness = calls_create();
    harness->options.limits.connections_max = 2;
    harness_start(harness);
    struct caller *callers[2];
    for (int i = 0; i < 2; i++) {
        callers[i] = caller_open(harness);
        check_call(callers[i], "/test.Echo/One", "hello", "0", "hello");
        caller_settle(callers[i]);
        harness->now_ms += 1000;
    }
    struct call_reply *reply = caller_begin(callers[0], "/test.Echo/One", "hello", 5, true, NULL, NULL);
    caller_send_unseen(callers[0]);
    struct caller *third = caller_open(harness);
    caller_send_unseen(third);
    caller_await(callers[0], reply);
    ck_assert_str_eq(reply->status, "0");
    caller_until(callers[1], got_goaway);
    caller_close(callers[0]);
    caller_close(callers[1]);
    stop_server(third);
}
END_TEST

START_TEST(connection_beyond_the_limit_evicts_an_idle_one) {
    struct harness *harness = calls_create();
    harness->options.limits.connections_max = 3;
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
    caller_until(callers[1], got_goaway);
    ck_assert(!callers[0]->got_goaway && !callers[2]->got_goaway);
    /* If every connection has a call, a new one is closed. */
    caller_begin(callers[2], "/test.Echo/Stream", "hello", 5, false, NULL, NULL);
    caller_turn(callers[2]);
    caller_begin(fourth, "/test.Echo/Stream", "hello", 5, false, NULL, NULL);
    caller_turn(fourth);
    int fifth = client_open(harness);
    client_send(harness, fifth, preface, sizeof preface - 1);
    ck_assert(client_sees_end(harness, fifth));
    close(fifth);
    /* HTTP/1 clients are still served. */
    struct reply reply = get(harness, "/healthz");
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    for (int i = 0; i < 3; i++) {
        caller_close(callers[i]);
    }
    check_limit_hits(harness, LIMIT_IDLE_CONNECTIONS, 1);
    check_limit_hits(harness, LIMIT_CONNECTIONS, 1);
    stop_server(fourth);
}
END_TEST

START_TEST(with_few_descriptors_grpc_gets_three_quarters_and_leaves_space_for_others) {
    struct harness *harness = calls_create();
    harness->options.limits.connections_max = 1000;
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){280, before.rlim_max}), 0);
    harness_start(harness);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    enum { HALF = 56, ADMITTED = HALF + HALF / 2 };
    ck_assert_uint_eq(harness->api->options.limits.connections_max, HALF);
    struct caller *callers[ADMITTED];
    for (size_t i = 0; i < ADMITTED; i++) {
        callers[i] = caller_open(harness);
        caller_await_bytes(callers[i], caller_begin(callers[i], "/test.Echo/Stream", "a", 1, false, NULL, NULL), 6);
    }
    int rejected = client_open(harness);
    client_send(harness, rejected, preface, sizeof preface - 1);
    ck_assert(client_sees_end(harness, rejected));
    close(rejected);
    check_limit_hits(harness, LIMIT_CONNECTIONS, 1);
    while (capacity_admits_lasting(http_connections(harness->api->http))) {
        harness->api->http_streams++;
    }
    ck_assert_uint_eq(harness->api->http_streams, 2 * HALF - ADMITTED);
    harness->api->http_streams = 0;
    struct reply reply = get(harness, "/healthz");
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    for (size_t i = 0; i < ADMITTED; i++) {
        caller_close(callers[i]);
    }
    harness_end(harness);
}
END_TEST

START_TEST(limit_of_open_calls_grows_with_the_connections) {
    struct harness *harness = start_server();
    ck_assert_uint_eq(grpc_calls_max(harness->api), GRPC_STREAMS_MAX);
    harness->api->options.limits.connections_max = 10000;
    ck_assert_uint_eq(grpc_calls_max(harness->api), 40000);
    harness_end(harness);
}
END_TEST

START_TEST(a_call_after_the_last_stream_of_goaway_is_not_processed) {
    struct caller *caller = caller_open(start_server());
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
    caller_until(caller, got_goaway);
    ck_assert_uint_eq(calls_seen.messages, messages);
    stop_server(caller);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_call_after_the_last_stream_of_goaway_is_not_processed);
    tcase_add_test(tcase, call_ends_at_its_grpc_timeout);
    tcase_add_test(tcase, idle_client_stays_connected_while_it_acknowledges_pings);
    tcase_add_test(tcase, incomplete_message_times_out);
    tcase_add_test(tcase, connection_without_a_first_frame_is_closed);
    tcase_add_loop_test(tcase, unfinished_header_block_closes_the_connection, 0, 2);
    tcase_add_loop_test(tcase, header_timeout_applies_to_an_established_connection, 0, 2);
    tcase_add_loop_test(tcase, unread_large_responses_are_bounded, 0, 2);
    tcase_add_test(tcase, unread_stream_is_reset);
    tcase_add_test(tcase, cancelled_calls_with_a_response_never_end_the_connection);
    tcase_add_test(tcase, responses_offset_calls_that_are_cancelled_early);
    tcase_add_test(tcase, flood_of_cancelled_calls_drains_the_connection);
    tcase_add_loop_test(tcase, frame_that_disowns_a_taken_call_is_never_sent, 0, 2);
    tcase_add_test(tcase, withheld_frames_are_logged_once_a_minute);
    tcase_add_test(tcase, connection_with_an_unread_call_is_not_idle);
    tcase_add_test(tcase, calls_of_a_lost_connection_are_cancelled_in_slices);
    tcase_add_test(tcase, pings_between_calls_are_acknowledged_but_a_flood_gets_goaway);
    tcase_add_test(tcase, connection_beyond_the_limit_evicts_an_idle_one);
    tcase_add_test(tcase, with_few_descriptors_grpc_gets_three_quarters_and_leaves_space_for_others);
    tcase_add_test(tcase, limit_of_open_calls_grows_with_the_connections);
}

CHECK_MAIN(add_tests)
