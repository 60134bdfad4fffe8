/* Tests over a socket pair: one end is the connection, and the test plays the responding node on the other. */
#include "server/peers/append_connections.h"
#include "tests/support/check_main.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ORIGIN   "http://node2:8001"
#define RESPONSE "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{\"term\":7"

enum { RESPONSE_MAX = 100 };

struct wire {
    struct append_connections connections;
    int peer_socket; /* The node's side. */
    size_t responded, timed_out, broke;
    unsigned status;
    char response[RESPONSE_MAX + 1];
    uint64_t token;
    bool sends_again; /* on_response sends one more request, whose timeout is 0. */
};

static bool post_body(struct wire *wire, const char *url, struct message_body body, uint32_t timeout_ms) {
    struct peers_post message = {.to = 2, .token = 5, .timeout_ms = timeout_ms, .body = body};
    snprintf(message.url, sizeof message.url, "%s", url);
    bool sent = append_connections_send(&wire->connections, &message, "secret");
    if (!sent) {
        message_body_clear(&message.body);
    }
    return sent;
}

static bool post(struct wire *wire, const char *url, const char *text, size_t size, uint32_t timeout_ms) {
    struct message_body body = {0};
    json_write_bytes(&body.frame, text, size);
    return post_body(wire, url, body, timeout_ms);
}

static void on_response(void *context, const struct peers_post *post, unsigned status, char *response, size_t size) {
    struct wire *wire = context;
    wire->responded++;
    wire->status = status;
    wire->token = post->token;
    snprintf(wire->response, sizeof wire->response, "%.*s", (int)size, response);
    free(response);
    if (wire->sends_again) {
        ck_assert(post_body(wire, post->url, (struct message_body){0}, 0));
    }
}

static void on_timeout(void *context, const struct peers_post *post) {
    struct wire *wire = context;
    wire->timed_out++;
    wire->token = post->token;
}

static void on_broken(void *context, struct peers_post *post) {
    struct wire *wire = context;
    wire->broke++;
    wire->token = post->token;
    message_body_clear(&post->body);
}

static void start(struct wire *wire) {
    *wire = (struct wire){.connections = {.response_bytes_max = RESPONSE_MAX}};
    int ends[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    wire->peer_socket = ends[1];
    ck_assert(append_connections_wanted(&wire->connections, ORIGIN "/x", 2));
    append_connections_add(&wire->connections, ORIGIN "/x", 2, (struct peer_socket){.descriptor = ends[0]}, UINT64_MAX);
}

static void stop(struct wire *wire) {
    append_connections_clear(&wire->connections);
    close(wire->peer_socket);
}

/* Runs one turn of the event loop, waiting at most `wait_ms`. */
static void turn(struct wire *wire, int wait_ms) {
    struct curl_waitfd waits[8];
    unsigned count = append_connections_prepare(&wire->connections, waits, &wait_ms);
    ck_assert_uint_le(count, 8);
    for (unsigned i = 0; i < count; i++) {
        struct pollfd one = {.fd = waits[i].fd,
                             .events = (short)((waits[i].events & CURL_WAIT_POLLIN ? POLLIN : 0) |
                                               (waits[i].events & CURL_WAIT_POLLOUT ? POLLOUT : 0))};
        waits[i].revents = (short)(poll(&one, 1, wait_ms) > 0);
    }
    append_connections_mark_ready(&wire->connections, waits);
    const struct append_connections_callbacks callbacks = {
        .context = wire, .on_response = on_response, .on_timeout = on_timeout, .on_broken = on_broken};
    append_connections_run(&wire->connections, &callbacks);
}

static void send_response(struct wire *wire, const char *text, size_t size) {
    ck_assert_int_eq(send(wire->peer_socket, text, size, MSG_NOSIGNAL), (ssize_t)size);
}

START_TEST(request_is_sent_at_once_and_response_is_reported) {
    struct wire wire;
    start(&wire);
    ck_assert(post(&wire, ORIGIN "/raft/v1/append_entries?x=1", "{}", 2, 10000));
    char request[1000] = "";
    ck_assert_int_gt(recv(wire.peer_socket, request, sizeof request - 1, 0), 0);
    ck_assert_str_eq(request,
                     "POST /raft/v1/append_entries?x=1 HTTP/1.1\r\nHost: node2:8001\r\nContent-Type: application/json\r\n"
                     "Content-Length: 2\r\nAuthorization: Bearer secret\r\n\r\n{}");
    ck_assert_msg(!post(&wire, ORIGIN "/", "{}", 2, 10000), "the connection is busy");
    /* The response arrives byte by byte, and is reported once, when it is complete. */
    for (size_t i = 0; i < strlen(RESPONSE); i++) {
        send_response(&wire, &RESPONSE[i], 1);
        turn(&wire, 10000);
        ck_assert_uint_eq(wire.responded, i == strlen(RESPONSE) - 1 ? 1 : 0);
    }
    ck_assert_uint_eq(wire.status, 200);
    ck_assert_uint_eq(wire.token, 5);
    ck_assert_str_eq(wire.response, "{\"term\":7");
    ck_assert_msg(post(&wire, ORIGIN "/", "{}", 2, 10000), "the connection is free");
    stop(&wire);
}
END_TEST

START_TEST(a_connection_serves_one_node) {
    struct wire wire;
    start(&wire);
    ck_assert(!post(&wire, "http://node2:80/", "{}", 2, 10000));
    ck_assert(!post(&wire, "http://node2:80011/", "{}", 2, 10000));
    ck_assert(post(&wire, ORIGIN "/", "{}", 2, 10000));
    stop(&wire);
}
END_TEST

START_TEST(partial_send_is_continued) {
    enum { FRAME_SIZE = 100, COMMAND_SIZE = 2900, SIZE = 1000 * (FRAME_SIZE + COMMAND_SIZE) };
    struct wire wire;
    start(&wire);
    char *body = malloc(SIZE);
    char *read = malloc(SIZE + 1000);
    ck_assert(body != NULL && read != NULL);
    for (size_t i = 0; i < SIZE; i++) {
        body[i] = (char)('a' + i % 23);
    }
    /* Every other chunk is a shared command, so the body has more parts than one system call takes. */
    struct message_body message = {0};
    struct buffer *buffer = buffer_copy(body, SIZE);
    for (size_t at = 0; at < SIZE; at += FRAME_SIZE + COMMAND_SIZE) {
        const struct raft_entry entry = {
            .type = RAFT_COMMAND, .data = buffer->data + at + FRAME_SIZE, .size = COMMAND_SIZE, .buffer = buffer};
        json_write_bytes(&message.frame, body + at, FRAME_SIZE);
        message_body_insert_command(&message, &entry);
    }
    buffer_release(buffer);
    ck_assert(post_body(&wire, ORIGIN "/", message, 30000));
    size_t size = 0;
    while (size < SIZE + 1 || memcmp(read + size - SIZE, body, SIZE) != 0) {
        ssize_t got = recv(wire.peer_socket, read + size, SIZE + 1000 - size, 0);
        ck_assert_int_gt(got, 0);
        size += (size_t)got;
        turn(&wire, 0);
    }
    send_response(&wire, RESPONSE, strlen(RESPONSE));
    turn(&wire, 10000);
    ck_assert_uint_eq(wire.responded, 1);
    free(body);
    free(read);
    stop(&wire);
}
END_TEST

START_TEST(broken_connection_returns_the_message) {
    struct wire wire;
    start(&wire);
    ck_assert(post(&wire, ORIGIN "/", "{}", 2, 10000));
    send_response(&wire, RESPONSE, strlen(RESPONSE) - 1);
    close(wire.peer_socket);
    turn(&wire, 10000);
    turn(&wire, 10000);
    ck_assert_uint_eq(wire.broke, 1);
    ck_assert_uint_eq(wire.token, 5);
    /* A new connection is wanted. */
    ck_assert(!post(&wire, ORIGIN "/", "{}", 2, 10000));
    ck_assert(append_connections_wanted(&wire.connections, ORIGIN "/", 2));
    ck_assert_uint_eq(wire.connections.count, 0);
    wire.peer_socket = -1;
    stop(&wire);
}
END_TEST

START_TEST(unsupported_response_disables_connections_to_that_node) {
    static const char *const responses[] = {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
                                            "HTTP/1.1 200 OK\r\nContent-Length: 101\r\n\r\n", RESPONSE "}}}",
                                            "SSH-2.0-x\r\n\r\n"};
    for (size_t i = 0; i < sizeof responses / sizeof responses[0]; i++) {
        struct wire wire;
        start(&wire);
        ck_assert(post(&wire, ORIGIN "/", "{}", 2, 10000));
        send_response(&wire, responses[i], strlen(responses[i]));
        turn(&wire, 10000);
        ck_assert_msg(wire.broke == 1 && wire.responded == 0, "%s", responses[i]);
        ck_assert(!append_connections_wanted(&wire.connections, ORIGIN "/", 2));
        ck_assert(append_connections_wanted(&wire.connections, "http://node3:8001/", 3));
        stop(&wire);
    }
}
END_TEST

START_TEST(response_with_connection_close_is_reported) {
    static const char last[] = "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}";
    struct wire wire;
    start(&wire);
    ck_assert(post(&wire, ORIGIN "/", "{}", 2, 10000));
    send_response(&wire, last, strlen(last));
    turn(&wire, 10000);
    ck_assert_uint_eq(wire.responded, 1);
    ck_assert_uint_eq(wire.status, 503);
    ck_assert(!post(&wire, ORIGIN "/", "{}", 2, 10000));
    stop(&wire);
}
END_TEST

START_TEST(missing_response_times_out) {
    struct wire wire;
    start(&wire);
    ck_assert(post(&wire, ORIGIN "/", "{}", 2, 20));
    while (wire.timed_out == 0) {
        turn(&wire, 10000);
    }
    ck_assert_uint_eq(wire.token, 5);
    ck_assert_uint_eq(wire.broke, 0);
    ck_assert_msg(!post(&wire, ORIGIN "/", "{}", 2, 20), "a late answer would be taken for the next one's");
    stop(&wire);
}
END_TEST

START_TEST(new_addresses_end_idle_and_busy_connections) {
    struct wire wire;
    start(&wire);
    append_connections_close_host(&wire.connections, "node3");
    ck_assert(post(&wire, ORIGIN "/", "{}", 2, 10000));
    append_connections_close_host(&wire.connections, "node2");
    turn(&wire, 10000);
    ck_assert_uint_eq(wire.broke, 1);
    stop(&wire);
    start(&wire);
    append_connections_close_host(&wire.connections, "node2");
    ck_assert(!post(&wire, ORIGIN "/", "{}", 2, 10000));
    stop(&wire);
}
END_TEST

START_TEST(request_of_a_callback_gets_its_own_callback_even_if_it_is_due_at_once) {
    struct wire wire;
    start(&wire);
    wire.sends_again = true;
    ck_assert(post(&wire, ORIGIN "/", "{}", 2, 60000));
    send_response(&wire, RESPONSE, strlen(RESPONSE));
    turn(&wire, 10000);
    turn(&wire, 0);
    ck_assert_uint_eq(wire.responded, 1);
    ck_assert_uint_eq(wire.timed_out, 1);
    stop(&wire);
}
END_TEST

START_TEST(wait_ends_at_the_timeout_of_a_request) {
    struct wire wire;
    struct curl_waitfd wait;
    int timeout_ms = 60000;
    start(&wire);
    ck_assert(post(&wire, ORIGIN "/", "{}", 2, 500));
    ck_assert_uint_eq(append_connections_prepare(&wire.connections, &wait, &timeout_ms), 1);
    ck_assert_int_le(timeout_ms, 500);
    stop(&wire);
}
END_TEST

START_TEST(failed_attempt_carries_no_request_and_holds_back_only_its_node) {
    struct wire wire;
    start(&wire);
    ck_assert(append_connections_wanted(&wire.connections, ORIGIN "/", 2));
    ck_assert(post(&wire, ORIGIN "/", "{}", 2, 10000));
    append_connections_add(&wire.connections, ORIGIN "/", 2, (struct peer_socket){.descriptor = -1}, UINT64_MAX);
    ck_assert(!post(&wire, ORIGIN "/", "{}", 2, 10000));
    ck_assert(!append_connections_wanted(&wire.connections, ORIGIN "/", 2));
    ck_assert(append_connections_wanted(&wire.connections, ORIGIN "/", 3));
    stop(&wire);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, request_is_sent_at_once_and_response_is_reported);
    tcase_add_test(tcase, a_connection_serves_one_node);
    tcase_add_test(tcase, partial_send_is_continued);
    tcase_add_test(tcase, broken_connection_returns_the_message);
    tcase_add_test(tcase, unsupported_response_disables_connections_to_that_node);
    tcase_add_test(tcase, response_with_connection_close_is_reported);
    tcase_add_test(tcase, missing_response_times_out);
    tcase_add_test(tcase, new_addresses_end_idle_and_busy_connections);
    tcase_add_test(tcase, request_of_a_callback_gets_its_own_callback_even_if_it_is_due_at_once);
    tcase_add_test(tcase, wait_ends_at_the_timeout_of_a_request);
    tcase_add_test(tcase, failed_attempt_carries_no_request_and_holds_back_only_its_node);
}

CHECK_MAIN(add_tests)
