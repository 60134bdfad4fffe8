/* One side of a pair of sockets is a connection, the other one the node that answers. */
#include "server/peers/append_connections.h"
#include "tests/support/check_main.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define SITE   "http://node2:8001"
#define ANSWER "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{\"term\":7"

enum { ANSWER_MAX = 100 };

struct wire {
    struct append_connections connections;
    int far; /* The node's side. */
    size_t answered, timed_out, broke;
    unsigned status;
    char answer[ANSWER_MAX + 1];
    uint64_t token;
};

static void on_answer(void *context, const struct peers_post *post, unsigned status, char *answer, size_t size) {
    struct wire *wire = context;
    wire->answered++;
    wire->status = status;
    wire->token = post->token;
    snprintf(wire->answer, sizeof wire->answer, "%.*s", (int)size, answer);
    free(answer);
}

static void on_timeout(void *context, const struct peers_post *post) {
    struct wire *wire = context;
    wire->timed_out++;
    wire->token = post->token;
}

static void on_break(void *context, const struct peers_post *post) {
    struct wire *wire = context;
    wire->broke++;
    wire->token = post->token;
    buffer_release(post->body);
}

static void start(struct wire *wire) {
    *wire = (struct wire){.connections = {.answer_bytes_max = ANSWER_MAX}};
    int ends[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    wire->far = ends[1];
    ck_assert(append_connections_wanted(&wire->connections, SITE "/x"));
    append_connections_add(&wire->connections, SITE "/x", ends[0]);
}

static void stop(struct wire *wire) {
    append_connections_clear(&wire->connections);
    close(wire->far);
}

static bool post(struct wire *wire, const char *url, const char *body, size_t size, uint32_t timeout_ms) {
    struct peers_post message = {.token = 5, .timeout_ms = timeout_ms, .body = buffer_copy(body, size)};
    snprintf(message.url, sizeof message.url, "%s", url);
    bool sent = append_connections_send(&wire->connections, &message, "secret");
    if (!sent) {
        buffer_release(message.body);
    }
    return sent;
}

/* One turn of the loop; `wait_ms` is the most that it waits. */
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
    append_connections_waited(&wire->connections, waits);
    const struct append_connections_ends ends = {
        .context = wire, .answered = on_answer, .timed_out = on_timeout, .broke = on_break};
    append_connections_run(&wire->connections, &ends);
}

static void answer(struct wire *wire, const char *text, size_t size) {
    ck_assert_int_eq(send(wire->far, text, size, MSG_NOSIGNAL), (ssize_t)size);
}

START_TEST(a_request_leaves_at_once_and_its_answer_is_told) {
    struct wire wire;
    start(&wire);
    ck_assert(post(&wire, SITE "/raft/v1/append_entries?x=1", "{}", 2, 10000));
    char request[1000] = "";
    ck_assert_int_gt(recv(wire.far, request, sizeof request - 1, 0), 0);
    ck_assert_str_eq(request,
                     "POST /raft/v1/append_entries?x=1 HTTP/1.1\r\nHost: node2:8001\r\nContent-Type: application/json\r\n"
                     "Content-Length: 2\r\nAuthorization: Bearer secret\r\n\r\n{}");
    ck_assert_msg(!post(&wire, SITE "/", "{}", 2, 10000), "the connection is busy");
    /* Byte by byte, it is told once, and when it is whole. */
    for (size_t i = 0; i < strlen(ANSWER); i++) {
        answer(&wire, &ANSWER[i], 1);
        turn(&wire, 10000);
        ck_assert_uint_eq(wire.answered, i == strlen(ANSWER) - 1 ? 1 : 0);
    }
    ck_assert_uint_eq(wire.status, 200);
    ck_assert_uint_eq(wire.token, 5);
    ck_assert_str_eq(wire.answer, "{\"term\":7");
    ck_assert_msg(post(&wire, SITE "/", "{}", 2, 10000), "the connection is free");
    stop(&wire);
}
END_TEST

START_TEST(a_connection_serves_one_node) {
    struct wire wire;
    start(&wire);
    ck_assert(!post(&wire, "http://node2:80/", "{}", 2, 10000));
    ck_assert(!post(&wire, "http://node2:80011/", "{}", 2, 10000));
    ck_assert(post(&wire, SITE "/", "{}", 2, 10000));
    stop(&wire);
}
END_TEST

START_TEST(what_the_socket_does_not_take_at_once_follows) {
    enum { SIZE = 3000000 };
    struct wire wire;
    start(&wire);
    char *body = malloc(SIZE);
    char *read = malloc(SIZE + 1000);
    ck_assert(body != NULL && read != NULL);
    for (size_t i = 0; i < SIZE; i++) {
        body[i] = (char)('a' + i % 23);
    }
    ck_assert(post(&wire, SITE "/", body, SIZE, 30000));
    size_t size = 0;
    while (size < SIZE + 1 || memcmp(read + size - SIZE, body, SIZE) != 0) {
        ssize_t got = recv(wire.far, read + size, SIZE + 1000 - size, 0);
        ck_assert_int_gt(got, 0);
        size += (size_t)got;
        turn(&wire, 0);
    }
    answer(&wire, ANSWER, strlen(ANSWER));
    turn(&wire, 10000);
    ck_assert_uint_eq(wire.answered, 1);
    free(body);
    free(read);
    stop(&wire);
}
END_TEST

START_TEST(a_connection_that_ends_gives_the_message_back) {
    struct wire wire;
    start(&wire);
    ck_assert(post(&wire, SITE "/", "{}", 2, 10000));
    answer(&wire, ANSWER, strlen(ANSWER) - 1);
    close(wire.far);
    turn(&wire, 10000);
    turn(&wire, 10000);
    ck_assert_uint_eq(wire.broke, 1);
    ck_assert_uint_eq(wire.token, 5);
    /* And another one may be made. */
    ck_assert(!post(&wire, SITE "/", "{}", 2, 10000));
    ck_assert(append_connections_wanted(&wire.connections, SITE "/"));
    ck_assert_uint_eq(wire.connections.count, 0);
    wire.far = -1;
    stop(&wire);
}
END_TEST

START_TEST(where_answers_are_foreign_there_are_no_more_connections) {
    static const char *const answers[] = {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
                                          "HTTP/1.1 200 OK\r\nContent-Length: 101\r\n\r\n", ANSWER "}}}",
                                          "SSH-2.0-x\r\n\r\n"};
    for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        struct wire wire;
        start(&wire);
        ck_assert(post(&wire, SITE "/", "{}", 2, 10000));
        answer(&wire, answers[i], strlen(answers[i]));
        turn(&wire, 10000);
        ck_assert_msg(wire.broke == 1 && wire.answered == 0, "%s", answers[i]);
        ck_assert(!append_connections_wanted(&wire.connections, SITE "/"));
        ck_assert(append_connections_wanted(&wire.connections, "http://node3:8001/"));
        stop(&wire);
    }
}
END_TEST

START_TEST(an_answer_that_ends_the_connection_counts) {
    static const char last[] = "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}";
    struct wire wire;
    start(&wire);
    ck_assert(post(&wire, SITE "/", "{}", 2, 10000));
    answer(&wire, last, strlen(last));
    turn(&wire, 10000);
    ck_assert_uint_eq(wire.answered, 1);
    ck_assert_uint_eq(wire.status, 503);
    ck_assert(!post(&wire, SITE "/", "{}", 2, 10000));
    stop(&wire);
}
END_TEST

START_TEST(an_answer_that_does_not_come_is_told_in_time) {
    struct wire wire;
    start(&wire);
    ck_assert(post(&wire, SITE "/", "{}", 2, 20));
    while (wire.timed_out == 0) {
        turn(&wire, 10000);
    }
    ck_assert_uint_eq(wire.token, 5);
    ck_assert_uint_eq(wire.broke, 0);
    ck_assert_msg(!post(&wire, SITE "/", "{}", 2, 20), "a late answer would be taken for the next one's");
    stop(&wire);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_request_leaves_at_once_and_its_answer_is_told);
    tcase_add_test(tcase, a_connection_serves_one_node);
    tcase_add_test(tcase, what_the_socket_does_not_take_at_once_follows);
    tcase_add_test(tcase, a_connection_that_ends_gives_the_message_back);
    tcase_add_test(tcase, where_answers_are_foreign_there_are_no_more_connections);
    tcase_add_test(tcase, an_answer_that_ends_the_connection_counts);
    tcase_add_test(tcase, an_answer_that_does_not_come_is_told_in_time);
}

CHECK_MAIN(add_tests)
