/* Tests that pipelined requests keep their connection on a server with many connections, whenever their bytes arrive. */
#include "api/http/connections.h"
#include "api/http/http.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define START   "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\n"
#define END     "Content-Length: 1\r\n\r\n1"
#define REQUEST START END

enum { IDLE_CLIENTS = 40, HEADER_BYTES_MAX = 24 * 1024 };

static const struct {
    int fields;
    int value_bytes;
} headers[] = {{0, 0}, {1, 20000}, {25, 60}, {200, 1}};

enum { HEADER_COUNT = sizeof headers / sizeof *headers };

static struct harness *harness;

static void check_success(int client) {
    struct reply reply = client_read(harness, client);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
}

static int open_used_client(void) {
    int client = client_open(harness);
    client_send_text(harness, client, REQUEST);
    check_success(client);
    return client;
}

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

/* Bytes that reach the second connection while the server handles a request of the first. */
struct late_bytes {
    int client;
    const char *text;
    size_t size;
};

static void on_node_called(void *context, enum fake_call_kind kind) {
    const struct late_bytes *late = context;
    (void)kind;
    harness->node->called = NULL;
    deliver_bytes(late->client, 1, late->text, late->size);
}

static void format_request(char text[HEADER_BYTES_MAX], int fields, int value_bytes) {
    int size = snprintf(text, HEADER_BYTES_MAX, START);
    for (int i = 0; i < fields; i++) {
        size += snprintf(text + size, HEADER_BYTES_MAX - (size_t)size, "a:%0*d\r\n", value_bytes, 0);
    }
    snprintf(text + size, HEADER_BYTES_MAX - (size_t)size, END);
}

START_TEST(any_header_may_follow_a_short_request) {
    char text[HEADER_BYTES_MAX];
    format_request(text, headers[_i / 2].fields, headers[_i / 2].value_bytes);
    harness = harness_begin();
    int idle[IDLE_CLIENTS];
    for (size_t i = 0; i < IDLE_CLIENTS; i++) {
        idle[i] = client_open(harness);
    }
    int first = open_used_client();
    int second = open_used_client();
    while (!http_is_idle(harness->api->http)) {
        harness_turn(harness);
    }

    struct late_bytes late = {second, text, _i % 2 == 0 ? strlen(START) : strlen(text) - 1};
    harness->node->called = on_node_called;
    harness->node->called_context = &late;
    deliver_bytes(first, 0, REQUEST, strlen(REQUEST));
    deliver_bytes(second, 1, REQUEST, strlen(REQUEST));
    check_success(first);
    client_send_text(harness, second, text + late.size);
    client_send_text(harness, second, REQUEST);
    for (int i = 0; i < 3; i++) {
        check_success(second);
    }
    ck_assert_uint_eq(harness->node->call_count, 6);

    close(first);
    close(second);
    for (size_t i = 0; i < IDLE_CLIENTS; i++) {
        close(idle[i]);
    }
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, any_header_may_follow_a_short_request, 0, 2 * HEADER_COUNT);
}

CHECK_MAIN(add_tests)
