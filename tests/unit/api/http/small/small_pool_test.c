/* Tests that a connection with a small memory pool serves every request that other connections do. */
#include "api/http/connections.h"
#include "api/http/http.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include "server/base/memory.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define START   "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\n"
#define REQUEST START "Content-Length: 1\r\n\r\n1"

enum { LONG_FIELD = 40000 };

static struct harness *harness;
static int crowd[HTTP_MANY_CONNECTIONS];
static char long_request[LONG_FIELD + 200];

static void start_server(void) {
    harness = harness_begin();
    for (size_t i = 0; i < HTTP_MANY_CONNECTIONS; i++) {
        crowd[i] = client_open(harness);
    }
    snprintf(long_request, sizeof long_request, START "X-Long: %0*d\r\nContent-Length: 1\r\n\r\n1", LONG_FIELD, 0);
}

static void stop_server(void) {
    for (size_t i = 0; i < HTTP_MANY_CONNECTIONS; i++) {
        close(crowd[i]);
    }
    harness_end(harness);
}

static size_t count_small(void) {
    const struct connections *connections = http_connections(harness->api->http);
    size_t count = 0;
    for (size_t i = 0; i < connections->slot_count; i++) {
        count += connections->slots[i] != NULL && connections->slots[i]->small ? 1 : 0;
    }
    return count;
}

static bool has_no_small(void *context) {
    (void)context;
    return count_small() == 0;
}

static void check_success(int client) {
    struct reply reply = client_read(harness, client);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
}

/* Returns a client that has had two responses from the daemon with small pools. */
static int open_small(void) {
    size_t before = count_small();
    int client = client_open(harness);
    for (int i = 0; i < 2; i++) {
        client_send_text(harness, client, REQUEST);
        check_success(client);
    }
    ck_assert_uint_eq(count_small(), before + 1);
    return client;
}

START_TEST(only_one_whole_common_request_is_small) {
    static const struct {
        const char *text;
        bool is_small;
    } cases[] = {
        {REQUEST, true},
        {"GET /v1/kv/a HTTP/1.1\nHost: a\n\n", true},
        {START "CONTENT-length:  02 \r\n\r\n12", true},
        {START "Content-Length: 2\r\n\r\n1", false},
        {START "Content-Length: 18446744073709551617\r\n\r\n1", false},
        {START "Content-Length: +1\r\n\r\n1", false},
        {REQUEST "P", false},
        {START, false},
        {START "Cookie: a=b\r\n\r\n", false},
        {START "Transfer-Encoding: chunked\r\n\r\n", false},
        {"GET /v1/watch HTTP/1.1\r\n\r\n", false},
        {"GET /v1/kv/a?watch HTTP/1.1\r\n\r\n", false},
        {"GET /v1/query/watch?q=1 HTTP/1.1\r\n\r\n", false},
        {"", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ck_assert_msg(small_request_matches(cases[i].text, strlen(cases[i].text)) == cases[i].is_small, "%s",
                      cases[i].text);
    }
}
END_TEST

/* The request has the most fields and the longest header, which its response repeats in Location. */
START_TEST(the_largest_small_request_has_space_for_its_response) {
    start_server();
    int client = open_small();
    char fields[SMALL_HEADER_BYTES] = "Host: localhost\r\nContent-Length: 1000\r\n";
    for (size_t i = 4; i < SMALL_HEADER_LINES; i++) {
        memcpy(fields + strlen(fields), "a:\r\n", sizeof "a:\r\n");
    }
    int padding = SMALL_HEADER_BYTES - (int)strlen("POST /v1/propose?a= HTTP/1.1\r\n\r\n") - (int)strlen(fields);
    for (int more = 0; more < 2; more++) {
        char text[2 * SMALL_REQUEST_BYTES];
        snprintf(text, sizeof text, "POST /v1/propose?a=%0*d HTTP/1.1\r\n%s\r\n%1000d", padding + more, 0, fields, 1);
        harness->node->hold = true;
        size_t calls = harness->node->call_count;
        client_send_text(harness, client, text);
        harness_until_calls(harness, calls + 1);
        ck_assert_uint_eq(count_small(), more == 0 ? 1 : 0);
        ck_assert(http_has_room(fake_node_last(harness->node)->context, SMALL_HEADER_BYTES + MEMBERS_URL_SIZE));
        harness->node->hold = false;
        check_success(client);
    }
    close(client);
    stop_server();
}
END_TEST

START_TEST(another_request_moves_its_connection) {
    start_server();
    int client = open_small();
    static const char *const beginnings[] = {"", START, REQUEST REQUEST, START "Content-Length: 1\r\n\r\n"};
    const char *const ends[] = {long_request, long_request + strlen(START), long_request, "1"};
    client_send_text(harness, client, beginnings[_i]);
    harness_turn(harness);
    client_send_text(harness, client, ends[_i]);
    for (int i = 0; i < (_i == 2 ? 3 : 1); i++) {
        check_success(client);
    }
    ck_assert_uint_eq(count_small(), 0);
    client_send_text(harness, client, long_request);
    check_success(client);
    ck_assert_uint_eq(http_connection_count(harness->api->http), 1);
    close(client);
    stop_server();
}
END_TEST

/* Sends bytes without a turn of the server, and waits until they are in the socket of the connection in `slot`. */
static void deliver_bytes(int client, size_t slot, const char *bytes, size_t size) {
    int descriptor = http_connections(harness->api->http)->slots[slot]->descriptor;
    int on = 1;
    int before;
    ck_assert_int_eq(setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
    ck_assert_int_eq(ioctl(descriptor, FIONREAD, &before), 0);
    ck_assert_int_eq(send(client, bytes, size, 0), (ssize_t)size);
    for (int unread = before; unread < before + (int)size;) {
        (void)ioctl(descriptor, FIONREAD, &unread);
    }
}

/* Bytes for the second connection. */
struct intrusion {
    int client;
    const char *text;
    size_t size;
};

static void on_node_called(void *context, enum fake_call_kind kind) {
    const struct intrusion *intrusion = context;
    (void)kind;
    harness->node->called = NULL;
    deliver_bytes(intrusion->client, 1, intrusion->text, intrusion->size);
}

/* Sends a request, and more bytes between the server's peek and its read: while it handles the first connection. */
static void send_after_peek(int older, struct intrusion *intrusion) {
    while (!http_is_idle(harness->api->http)) {
        harness_turn(harness);
    }
    harness->node->called = on_node_called;
    harness->node->called_context = intrusion;
    deliver_bytes(older, 0, REQUEST, strlen(REQUEST));
    deliver_bytes(intrusion->client, 1, REQUEST, strlen(REQUEST));
    check_success(older);
}

START_TEST(requests_that_arrive_after_the_peek_are_not_lost) {
    start_server();
    int older = open_small();
    int client = open_small();
    const size_t sizes[] = {3, strlen(START), strlen(REQUEST) - 1, strlen(REQUEST)};
    send_after_peek(older, &(struct intrusion){client, REQUEST, sizes[_i]});
    check_success(client);
    client_send_text(harness, client, &REQUEST[sizes[_i]]);
    check_success(client);
    ck_assert_uint_eq(count_small(), 2);
    client_send_text(harness, client, long_request);
    check_success(client);
    close(older);
    close(client);
    stop_server();
}
END_TEST

START_TEST(a_long_header_that_begins_after_the_peek_cuts_no_earlier_response) {
    enum { RESULT_BYTES = 256 * 1024 }; /* Most of it stays in the server's socket until the client reads. */
    start_server();
    int older = open_small();
    int client = open_small();
    const struct connections *connections = http_connections(harness->api->http);
    int buffer_bytes = RESULT_BYTES;
    ck_assert_int_eq(
        setsockopt(connections->slots[1]->descriptor, SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes), 0);
    char *result = memory_zalloc(RESULT_BYTES + 1);
    harness->node->result = memset(result, '1', RESULT_BYTES);
    send_after_peek(older, &(struct intrusion){client, long_request, strlen(START)});
    client_send_text(harness, client, long_request + strlen(START));
    while (count_small() == 2) {
        harness_turn(harness);
    }
    check_success(client);
    ck_assert(client_sees_end(harness, client));
    ck_assert_uint_eq(harness->node->call_count, 6);
    free(result);
    close(older);
    close(client);
    stop_server();
}
END_TEST

/* The server itself finds 25 fields too many for a small pool, and libmicrohttpd 200. */
START_TEST(many_fields_that_arrive_after_the_peek_get_no_error_that_prevents_a_retry) {
    start_server();
    int older = open_small();
    int client = open_small();
    char text[SMALL_REQUEST_BYTES];
    int size = snprintf(text, sizeof text, START "X-Long: %01400d\r\n", 0);
    size = _i == 0 ? size : (int)strlen(START);
    for (int i = 0; i < (_i == 0 ? 25 : 200); i++) {
        size += snprintf(text + size, sizeof text - (size_t)size, "a:b\r\n");
    }
    snprintf(text + size, sizeof text - (size_t)size, "Content-Length: 1\r\n\r\n1");
    send_after_peek(older, &(struct intrusion){client, text, strlen(text)});
    check_success(client);
    ck_assert(client_sees_end(harness, client));
    ck_assert_uint_eq(harness->node->call_count, 6);
    check_limit_hits(harness, LIMIT_HEADER_BYTES, 0);
    close(older);
    close(client);
    stop_server();
}
END_TEST

START_TEST(a_large_response_waits_for_its_client_without_spinning) {
    enum { RESULT_BYTES = 12 << 20 };
    start_server();
    int client = open_small();
    char *result = memory_zalloc(RESULT_BYTES + 1);
    harness->node->result = memset(result, '1', RESULT_BYTES);
    client_send_text(harness, client, REQUEST);
    harness_until_calls(harness, 3);
    do {
        harness_turn(harness);
    } while (api_timeout_ms(harness->api, harness->now_ms) == 0);
    ck_assert(!http_is_idle(harness->api->http));
    check_success(client);
    free(result);
    close(client);
    stop_server();
}
END_TEST

START_TEST(an_idle_connection_moves_and_keeps_its_idle_timeout) {
    start_server();
    int idle = open_small();
    int busy = open_small();
    for (int i = 0; i < 2; i++) {
        harness->now_ms += SMALL_POOL_IDLE_MS;
        client_send_text(harness, busy, REQUEST);
        check_success(busy);
    }
    ck_assert_uint_eq(count_small(), 1);
    harness->now_ms += harness->options.idle_timeout_ms - 2 * SMALL_POOL_IDLE_MS - 1000;
    ck_assert(client_is_open(harness, idle));
    harness->now_ms += 1000;
    ck_assert(client_sees_end(harness, idle));
    close(idle);
    close(busy);
    harness_until(harness, has_no_small, NULL);
    stop_server();
}
END_TEST

START_TEST(a_client_that_closes_its_side_gets_its_response) {
    start_server();
    int client = open_small();
    client_send_text(harness, client, _i == 0 ? REQUEST : long_request);
    shutdown(client, SHUT_WR);
    check_success(client);
    close(client);
    stop_server();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, only_one_whole_common_request_is_small);
    tcase_add_test(tcase, the_largest_small_request_has_space_for_its_response);
    tcase_add_loop_test(tcase, another_request_moves_its_connection, 0, 4);
    tcase_add_loop_test(tcase, requests_that_arrive_after_the_peek_are_not_lost, 0, 4);
    tcase_add_test(tcase, a_long_header_that_begins_after_the_peek_cuts_no_earlier_response);
    tcase_add_loop_test(tcase, many_fields_that_arrive_after_the_peek_get_no_error_that_prevents_a_retry, 0, 2);
    tcase_add_test(tcase, a_large_response_waits_for_its_client_without_spinning);
    tcase_add_test(tcase, an_idle_connection_moves_and_keeps_its_idle_timeout);
    tcase_add_loop_test(tcase, a_client_that_closes_its_side_gets_its_response, 0, 2);
}

CHECK_MAIN(add_tests)
