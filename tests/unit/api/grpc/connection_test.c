/* Tests an HTTP/2 connection: the events of its socket, the frames that end its streams, and its eviction. */
#include "api/grpc/internal.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/grpc/calls.h"
#include "tests/unit/api/socket_pair.h"

#include <string.h>

enum { CONNECTIONS_MAX = 2, SMALL_BUFFER_BYTES = 4096 };

/* The size of a response that fits into the first window and into one write. */
#define LARGE "50000"

static struct {
    struct harness *harness;
    struct caller *callers[CONNECTIONS_MAX + 1];
    size_t count;
} fixture;

static void set_up(void) {
    fixture.harness = calls_create();
    fixture.harness->options.limits.connections_max = CONNECTIONS_MAX;
    harness_start(fixture.harness);
    fixture.count = 0;
}

static void tear_down(void) {
    for (size_t i = 0; i < fixture.count; i++) {
        caller_close(fixture.callers[i]);
    }
    harness_end(fixture.harness);
}

/* Adds a connection without running the server. */
static struct caller *add_caller(void) {
    struct accepted_connection accepted;
    struct caller *caller = caller_on(fixture.harness, socket_pair_open(&accepted));
    grpc_add_connection(fixture.harness->api->grpc, &accepted, false);
    fixture.callers[fixture.count++] = caller;
    return caller;
}

static struct grpc_connection *get_newest_connection(void) {
    return fixture.harness->api->grpc->connections;
}

static void set_send_buffer(int bytes) {
    ck_assert_int_eq(setsockopt(get_newest_connection()->channel.descriptor, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes),
                     0);
}

static struct call_reply *begin_call(struct caller *caller, const char *path, const char *message, bool ends) {
    return caller_begin(caller, path, message, strlen(message), ends, NULL, NULL);
}

/* -- Events of the socket -- */

START_TEST(hang_up_that_arrives_with_the_last_bytes_cancels_the_call) {
    struct caller *caller = add_caller();
    caller_settle(caller);
    begin_call(caller, "/test.Echo/Silent", "a", true);
    caller_send_unseen(caller);
    shutdown(caller->client, SHUT_WR);
    caller_settle(caller);
    ck_assert_uint_eq(calls_seen.cancelled, 1);
}
END_TEST

START_TEST(response_continues_when_a_full_socket_has_space_again) {
    struct caller *caller = add_caller();
    set_send_buffer(SMALL_BUFFER_BYTES);
    struct call_reply *reply = begin_call(caller, "/test.Echo/Whole", LARGE, true);
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, "0");
}
END_TEST

/* epoll reports a socket as writable only while most of its buffer is free. */
START_TEST(calls_are_served_while_a_half_full_socket_accepts_responses) {
    struct caller *caller = add_caller();
    set_send_buffer(64 * 1024);
    caller_settle(caller);
    caller->not_reading = true;
    for (size_t i = 1; i <= 3; i++) {
        begin_call(caller, "/test.Echo/Whole", i == 1 ? LARGE : "1", true);
        caller_settle(caller);
        ck_assert_uint_eq(calls_seen.begun, i);
    }
}
END_TEST

/* -- Frames that end streams -- */

START_TEST(finished_call_is_reset_only_if_its_client_can_still_send) {
    const bool half_closes = _i == 0;
    struct caller *caller = add_caller();
    const struct call_reply *reply = begin_call(caller, "/test.Echo/Fail", "a", half_closes);
    caller_settle(caller);
    ck_assert(reply->closed);
    ck_assert_uint_eq(caller->resets, half_closes ? 0 : 1);
}
END_TEST

START_TEST(refused_call_is_reset_if_a_later_one_is_served) {
    struct caller *caller = add_caller();
    caller_settle(caller);
    const struct call_reply *refused = begin_call(caller, "/test.Echo/Stream", "a", false);
    struct call_reply *served = begin_call(caller, "/test.Echo/One", "a", true);
    caller_send_unseen(caller);
    grpc_drain(fixture.harness->api->grpc);
    caller_await(caller, served);
    ck_assert_str_eq(served->status, "0");
    ck_assert_uint_eq(refused->error, NGHTTP2_REFUSED_STREAM);
    ck_assert_uint_eq(caller->goaway_error, NGHTTP2_NO_ERROR);
}
END_TEST

/* Stream 1 has a call. Stream 3 has none, like one that nghttp2 refuses by itself. */
static const struct {
    nghttp2_frame frame;
    bool disowns;
} frames[] = {
    {{.goaway = {.hd.type = NGHTTP2_GOAWAY, .last_stream_id = 0}}, true},
    {{.goaway = {.hd.type = NGHTTP2_GOAWAY, .last_stream_id = 1}}, false},
    {{.rst_stream = {{.type = NGHTTP2_RST_STREAM, .stream_id = 1}, NGHTTP2_REFUSED_STREAM}}, true},
    {{.rst_stream = {{.type = NGHTTP2_RST_STREAM, .stream_id = 1}, NGHTTP2_INTERNAL_ERROR}}, false},
    {{.rst_stream = {{.type = NGHTTP2_RST_STREAM, .stream_id = 3}, NGHTTP2_REFUSED_STREAM}}, false},
    {{.window_update = {{.type = NGHTTP2_WINDOW_UPDATE, .stream_id = 1}, NGHTTP2_REFUSED_STREAM, 0}}, false},
};

START_TEST(only_frames_that_make_the_client_repeat_a_taken_call_disown_it) {
    struct caller *caller = add_caller();
    begin_call(caller, "/test.Echo/Silent", "a", true);
    caller_settle(caller);
    for (size_t i = 0; i < sizeof frames / sizeof frames[0]; i++) {
        ck_assert_msg(grpc_connection_disowns_call(get_newest_connection(), &frames[i].frame) == frames[i].disowns,
                      "frame %zu", i);
    }
}
END_TEST

/* -- Eviction -- */

static void make_call(struct caller *caller) {
    check_call(caller, "/test.Echo/One", "a", "0", "a");
}

static void open_stream(struct caller *caller) {
    begin_call(caller, "/test.Echo/Stream", "a", false);
}

static void leave_response_unread(struct caller *caller) {
    set_send_buffer(SMALL_BUFFER_BYTES);
    caller->not_reading = true;
    begin_call(caller, "/test.Echo/Whole", LARGE, true);
}

static void send_call(struct caller *caller) {
    begin_call(caller, "/test.Echo/One", "a", true);
    caller_send_unseen(caller);
}

static void send_call_and_hang_up(struct caller *caller) {
    send_call(caller);
    shutdown(caller->client, SHUT_WR);
}

static const struct {
    void (*history)(struct caller *caller); /* NULL: the client has sent only its settings. */
    void (*input)(struct caller *caller);   /* Sends what the server has not read at the eviction; NULL: nothing. */
    bool is_idle;
} oldest[] = {
    {make_call, NULL, true},
    {open_stream, NULL, false},
    {make_call, send_call, false},
    {make_call, send_call_and_hang_up, true},
    {leave_response_unread, send_call, true},
    {NULL, send_call, true},
};

START_TEST(oldest_connection_is_evicted_unless_it_has_a_call_to_serve) {
    struct caller *first = add_caller();
    caller_settle(first);
    if (oldest[_i].history != NULL) {
        oldest[_i].history(first);
        caller_settle(first);
    }
    fixture.harness->now_ms++;
    struct caller *second = add_caller();
    caller_settle(second);
    if (oldest[_i].input != NULL) {
        oldest[_i].input(first);
    }
    add_caller();
    ck_assert_int_eq(socket_pair_is_closed(first->client), oldest[_i].is_idle);
    ck_assert_int_eq(socket_pair_is_closed(second->client), !oldest[_i].is_idle);
}
END_TEST

START_TEST(connection_without_a_frame_is_evicted_before_an_older_one) {
    struct caller *established = add_caller();
    caller_settle(established);
    fixture.harness->now_ms++;
    harness_turn(fixture.harness);
    const struct caller *silent = add_caller();
    add_caller();
    ck_assert(socket_pair_is_closed(silent->client) && !socket_pair_is_closed(established->client));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, hang_up_that_arrives_with_the_last_bytes_cancels_the_call);
    tcase_add_test(tcase, calls_are_served_while_a_half_full_socket_accepts_responses);
    tcase_add_test(tcase, response_continues_when_a_full_socket_has_space_again);
    tcase_add_loop_test(tcase, finished_call_is_reset_only_if_its_client_can_still_send, 0, 2);
    tcase_add_test(tcase, refused_call_is_reset_if_a_later_one_is_served);
    tcase_add_test(tcase, only_frames_that_make_the_client_repeat_a_taken_call_disown_it);
    tcase_add_loop_test(tcase, oldest_connection_is_evicted_unless_it_has_a_call_to_serve, 0,
                        sizeof oldest / sizeof oldest[0]);
    tcase_add_test(tcase, connection_without_a_frame_is_evicted_before_an_older_one);
}

CHECK_MAIN(add_tests)
