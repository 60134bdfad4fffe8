/* Tests when an HTTP/1 connection beyond the limit is closed at once, and when its eviction is postponed. */
#include "api/grpc/grpc.h"
#include "api/http/connections.h"
#include "api/http/http.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/etcd/gateway.h"
#include "tests/unit/api/harness.h"
#include "tests/unit/api/socket_pair.h"
#include "tests/unit/server/access/certificates.h"

#include <sys/ioctl.h>

enum { CLIENTS_MAX = 3 };

#define HEALTH "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"

static struct {
    struct tls *tls;
    struct harness *harness;
    struct connections *connections;
    int clients[CLIENTS_MAX];
    size_t count;
} fixture;

static void open_tls(void) {
    make_files();
    fixture.tls = open_files();
    tls_make_optional(fixture.tls);
}

static void close_tls(void) {
    tls_close(fixture.tls);
    remove_files();
}

static void set_up(void) {
    fixture.harness = gateway_create();
    fixture.harness->options.tls = fixture.tls;
    fixture.harness->options.limits.connections_max = CLIENTS_MAX;
    harness_start(fixture.harness);
    fixture.connections = http_connections(fixture.harness->api->http);
    fixture.count = 0;
}

static void tear_down(void) {
    gateway_end(fixture.harness);
    for (size_t i = 0; i < fixture.count; i++) {
        close(fixture.clients[i]);
    }
}

static bool has_all_clients(void *context) {
    (void)context;
    return fixture.connections->open == fixture.count;
}

static int add_client(bool has_tls) {
    struct accepted_connection accepted;
    const int client = socket_pair_open(&accepted);
    fixture.clients[fixture.count++] = client;
    http_take(fixture.harness->api->http, &accepted, has_tls);
    harness_until(fixture.harness, has_all_clients, NULL);
    return client;
}

static bool has_read_all(void *context) {
    int unread = 0;
    return ioctl(*(const int *)context, TIOCOUTQ, &unread) == 0 && unread == 0;
}

static void send_unread(int client, const char *text) {
    ck_assert_int_eq(send(client, text, strlen(text), 0), (ssize_t)strlen(text));
}

static void lower_limit(void) {
    fixture.harness->api->options.limits.connections_max = 1;
}

/* -- States of the connection that has been idle longest -- */

static void add_new_client(void) {
    add_client(false);
}

static void add_kept_client(void) {
    const int client = add_client(false);
    send_unread(client, HEALTH);
    struct reply reply = client_read(fixture.harness, client);
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    harness_until_idle(fixture.harness);
}

static void add_client_within_header(void) {
    int client = add_client(false);
    send_unread(client, "GET /healthz HTTP/1.1\r\n");
    harness_until(fixture.harness, has_read_all, &client);
}

static void add_client_within_login(void) {
    int client = add_client(false);
    send_unread(client, "POST /v3/auth/authenticate HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{");
    harness_until(fixture.harness, has_read_all, &client);
}

static bool has_response(void *context) {
    return poll(&(struct pollfd){.fd = *(const int *)context, .events = POLLIN}, 1, 0) > 0;
}

static void add_slow_reader_of_public_file(void) {
    int client = add_client(false);
    const int bytes = 4096;
    ck_assert_int_eq(setsockopt(fixture.connections->idle.first->descriptor, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes),
                     0);
    send_unread(client, "GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n");
    harness_until(fixture.harness, has_response, &client);
}

static void add_client_in_handshake(void) {
    add_client(true);
}

/* Simulates a client that has finished its handshake, and has sent the first line of a request. */
static void add_tls_client_with_request(void) {
    add_client(true);
    connections_begin(fixture.connections->idle.first);
    fixture.connections->idle.first->request.stage = REQUEST_TARGET;
}

/* -- Events just before the eviction -- */

static void send_request(void) {
    send_unread(fixture.clients[0], HEALTH);
}

static void send_end_of_header(void) {
    send_unread(fixture.clients[0], "Host: localhost\r\n\r\n");
}

static void begin_burst(void) {
    fixture.connections->postponed = 1;
}

static void grow_old(void) {
    fixture.harness->now_ms += CONNECTIONS_FRESH_MS;
    api_tick(fixture.harness->api, fixture.harness->now_ms);
}

static void use_up_descriptors(void) {
    fixture.connections->capacity.sockets = fixture.count;
}

static void use_up_memory(void) {
    fixture.harness->api->account.size = fixture.harness->api->account.buffers;
}

static const struct {
    void (*add_oldest)(void);
    void (*event)(void); /* NULL: none. */
    bool is_closed;
} victims[] = {
    {add_kept_client, NULL, true},
    {add_kept_client, send_request, false},
    {add_kept_client, begin_burst, true},
    {add_client_within_header, NULL, true},
    {add_client_within_header, send_end_of_header, false},
    {add_client_within_login, NULL, true},
    {add_slow_reader_of_public_file, NULL, true},
    {add_new_client, NULL, true},
    {add_new_client, begin_burst, false},
    {add_client_in_handshake, NULL, false},
    {add_client_in_handshake, grow_old, true},
    {add_client_in_handshake, use_up_descriptors, true},
    {add_client_in_handshake, use_up_memory, true},
    {add_tls_client_with_request, NULL, true},
};

START_TEST(idle_connection_is_spared_only_for_an_unread_request_or_a_burst) {
    victims[_i].add_oldest();
    add_new_client();
    lower_limit();
    if (victims[_i].event != NULL) {
        victims[_i].event();
    }
    connections_evict_excess(fixture.connections, -1);
    ck_assert_int_eq(socket_pair_is_closed(fixture.clients[0]), victims[_i].is_closed);
    ck_assert(!socket_pair_is_closed(fixture.clients[1]));
}
END_TEST

static void postpone_eviction(void) {
    add_kept_client();
    add_new_client();
    lower_limit();
    send_request();
    connections_evict_excess(fixture.connections, -1);
    connections_evict_postponed(fixture.connections);
    ck_assert(!socket_pair_is_closed(fixture.clients[0]));
}

START_TEST(client_that_keeps_sending_cannot_suspend_the_limit) {
    enum { ARRIVALS = 10000 };
    postpone_eviction();
    for (int i = 0; i < ARRIVALS; i++) {
        connections_evict_excess(fixture.connections, -1);
    }
    ck_assert(socket_pair_is_closed(fixture.clients[0]));
}
END_TEST

START_TEST(postponed_eviction_happens_when_descriptors_run_out) {
    postpone_eviction();
    use_up_descriptors();
    connections_evict_postponed(fixture.connections);
    ck_assert(socket_pair_is_closed(fixture.clients[0]));
}
END_TEST

START_TEST(burst_of_waiting_requests_is_spared_only_while_memory_lasts) {
    fixture.harness->node->hold = true;
    for (size_t i = 0; i < CLIENTS_MAX; i++) {
        send_unread(add_client(false), "GET /v1/query?q=1 HTTP/1.1\r\nHost: localhost\r\n\r\n");
        harness_until_calls(fixture.harness, i + 1);
    }
    lower_limit();
    begin_burst();
    connections_evict_excess(fixture.connections, -1);
    ck_assert(!socket_pair_is_closed(fixture.clients[0]));
    use_up_memory();
    connections_evict_excess(fixture.connections, -1);
    ck_assert(socket_pair_is_closed(fixture.clients[0]));
}
END_TEST

START_TEST(request_is_served_if_no_connection_can_be_evicted) {
    for (int i = 0; i < 2; i++) {
        struct accepted_connection accepted;
        fixture.clients[fixture.count++] = socket_pair_open(&accepted);
        grpc_add_connection(fixture.harness->api->grpc, &accepted, false);
    }
    lower_limit();
    struct reply reply = get(fixture.harness, "/healthz");
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_unchecked_fixture(tcase, open_tls, close_tls);
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, idle_connection_is_spared_only_for_an_unread_request_or_a_burst, 0,
                        sizeof victims / sizeof victims[0]);
    tcase_add_test(tcase, client_that_keeps_sending_cannot_suspend_the_limit);
    tcase_add_test(tcase, postponed_eviction_happens_when_descriptors_run_out);
    tcase_add_test(tcase, burst_of_waiting_requests_is_spared_only_while_memory_lasts);
    tcase_add_test(tcase, request_is_served_if_no_connection_can_be_evicted);
}

CHECK_MAIN(add_tests)
