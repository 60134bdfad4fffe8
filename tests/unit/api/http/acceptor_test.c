#include "api/http/acceptor.h"
#include "api/http/connections.h"
#include "tests/support/check_main.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { ACCEPTED_MAX = 80 };

/* An acceptor on a loopback port, and the connections that it has handed over. */
static struct {
    struct acceptor *acceptor;
    uint64_t now_ms;
    struct sockaddr_in at;
    struct listener listener;
    uint64_t signature_us;
    size_t capacity; /* Maximum number of connections. */
    bool lacks_memory;
    int taken[ACCEPTED_MAX];
    enum protocol protocols[ACCEPTED_MAX];
    size_t count;
    size_t limit_hits;
} fixture;

static bool has_capacity(void *context) {
    (void)context;
    return fixture.count + acceptor_pending_count(fixture.acceptor) < fixture.capacity;
}

static size_t count_affordable(void *context, size_t wanted) {
    (void)context;
    return fixture.lacks_memory ? 0 : wanted;
}

static void on_connection(void *context, const struct accepted_connection *accepted, enum protocol protocol) {
    (void)context;
    fixture.taken[fixture.count] = accepted->descriptor;
    fixture.protocols[fixture.count++] = protocol;
}

static void on_limit(void *context, enum limit limit) {
    (void)context;
    (void)limit;
    fixture.limit_hits++;
}

static uint64_t get_signature_us(void *context, const struct listener *listener) {
    (void)context;
    (void)listener;
    return fixture.signature_us;
}

static void set_up(size_t pending_max) {
    memset(&fixture, 0, sizeof fixture);
    fixture.now_ms = 1000;
    fixture.capacity = ACCEPTED_MAX;
    fixture.at = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof fixture.at;
    int listening = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(listening, (struct sockaddr *)&fixture.at, size), 0);
    ck_assert_int_eq(listen(listening, 16), 0);
    ck_assert_int_eq(getsockname(listening, (struct sockaddr *)&fixture.at, &size), 0);
    const struct acceptor_options options = {.listening = {listening},
                                             .listening_count = 1,
                                             .listeners = &fixture.listener,
                                             .signature_us = get_signature_us,
                                             .pending_max = pending_max,
                                             .hellos_max = 3,
                                             .has_capacity = has_capacity,
                                             .count_affordable = count_affordable,
                                             .on_connection = on_connection,
                                             .on_limit = on_limit};
    fixture.acceptor = acceptor_open(&options);
    ck_assert_ptr_nonnull(fixture.acceptor);
}

static void tear_down(void) {
    acceptor_close(fixture.acceptor, fixture.now_ms);
    acceptor_destroy(fixture.acceptor);
    for (size_t i = 0; i < fixture.count; i++) {
        close(fixture.taken[i]);
    }
}

static int connect_and_send(const char *text) {
    int client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(client, (struct sockaddr *)&fixture.at, sizeof fixture.at), 0);
    ck_assert_int_eq(send(client, text, strlen(text), 0), (ssize_t)strlen(text));
    return client;
}

/* Runs the acceptor until it has no more events. */
static void run_acceptor(void) {
    struct pollfd ready = {.fd = acceptor_descriptor(fixture.acceptor), .events = POLLIN};
    while (poll(&ready, 1, 20) > 0) {
        acceptor_run(fixture.acceptor, fixture.now_ms);
    }
    acceptor_run(fixture.acceptor, fixture.now_ms);
}

static bool is_closed(int client) {
    char byte;
    ssize_t got = recv(client, &byte, 1, MSG_DONTWAIT);
    return got == 0 || (got < 0 && errno != EAGAIN);
}

/* Closes the client's side, and waits until the server's kernel has acknowledged that. */
static void half_close(int client) {
    ck_assert_int_eq(shutdown(client, SHUT_WR), 0);
    for (int unacknowledged = 1; unacknowledged > 0; poll(NULL, 0, 1)) {
        ck_assert_int_eq(ioctl(client, TIOCOUTQ, &unacknowledged), 0);
    }
}

START_TEST(detected_connection_is_handed_over_unread) {
    set_up(4);
    int clients[] = {connect_and_send("P"), connect_and_send("GET /"), connect_and_send("")};
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 1);
    ck_assert_int_eq(fixture.protocols[0], PROTOCOL_HTTP);
    ck_assert_uint_eq(acceptor_pending_count(fixture.acceptor), 2);
    ck_assert_uint_eq(acceptor_timeout_ms(fixture.acceptor, fixture.now_ms), CONNECTIONS_HEAD_MS); /* No busy loop. */
    static const char rest[] = "RI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    ck_assert_int_gt(send(clients[0], rest, sizeof rest - 1, 0), 0);
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 2);
    ck_assert_int_eq(fixture.protocols[1], PROTOCOL_HTTP2);
    char bytes[64];
    ck_assert_int_eq(recv(fixture.taken[1], bytes, sizeof bytes, 0), (ssize_t)sizeof rest);
    for (size_t i = 0; i < 3; i++) {
        close(clients[i]);
    }
    tear_down();
}
END_TEST

/* Otherwise the second write of a TLS handshake waits a round trip for the acknowledgement of the first. */
START_TEST(connection_is_handed_over_without_nagles_algorithm) {
    set_up(4);
    int client = connect_and_send("GET /");
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 1);
    int no_delay = 0;
    socklen_t size = sizeof no_delay;
    ck_assert_int_eq(getsockopt(fixture.taken[0], IPPROTO_TCP, TCP_NODELAY, &no_delay, &size), 0);
    ck_assert_int_ne(no_delay, 0);
    close(client);
    tear_down();
}
END_TEST

START_TEST(pending_connection_is_closed_on_timeout_or_for_a_newer_one) {
    set_up(2);
    int clients[5];
    for (size_t i = 0; i < 3; i++) {
        clients[i] = connect_and_send("P");
        run_acceptor();
    }
    ck_assert(is_closed(clients[0]) && !is_closed(clients[1])); /* Two may be pending. */
    fixture.capacity = 2;
    clients[3] = connect_and_send("P");
    run_acceptor();
    ck_assert(is_closed(clients[1]) && !is_closed(clients[2]) && !is_closed(clients[3]));
    fixture.now_ms += CONNECTIONS_HEAD_MS;
    run_acceptor();
    ck_assert(is_closed(clients[2]) && is_closed(clients[3]));
    for (size_t i = 0; i < 4; i++) {
        close(clients[i]);
    }
    tear_down();
}
END_TEST

START_TEST(half_closed_connection_is_handed_over_only_if_its_protocol_is_known) {
    set_up(4);
    const int client = connect_and_send("P");
    run_acceptor();
    ck_assert_int_eq(send(client, _i == 0 ? "OST /" : "RI * ", 5, 0), 5);
    half_close(client);
    run_acceptor();
    ck_assert_uint_eq(acceptor_pending_count(fixture.acceptor), 0);
    ck_assert_uint_eq(fixture.count, _i == 0 ? 1 : 0);
    close(client);
    tear_down();
}
END_TEST

/* The acceptor takes its backlog at acceptor_close without handling the events of pending connections first. */
START_TEST(pending_connection_that_has_left_makes_space_without_an_eviction) {
    set_up(2);
    int clients[3] = {connect_and_send(""), connect_and_send("")};
    run_acceptor();
    half_close(clients[0]);
    clients[2] = connect_and_send("");
    while (!acceptor_has_backlog(fixture.acceptor)) {
        poll(NULL, 0, 1);
    }
    tear_down();
    ck_assert_uint_eq(fixture.count, 2);
    ck_assert_uint_eq(fixture.limit_hits, 0);
    for (size_t i = 0; i < 3; i++) {
        close(clients[i]);
    }
}
END_TEST

/* More requests arrive than one run handles, and that of the oldest connection comes last. The limit on pending connections
 * or that on all connections is reached. */
START_TEST(pending_connection_with_an_unread_request_is_not_closed_for_a_newer_one) {
    enum { PENDING = 70 };
    set_up(PENDING);
    int clients[PENDING];
    for (size_t i = 0; i < PENDING; i++) {
        clients[i] = connect_and_send("");
        acceptor_run(fixture.acceptor, fixture.now_ms);
    }
    run_acceptor();
    fixture.capacity = _i == 0 ? ACCEPTED_MAX : PENDING;
    const int newer = connect_and_send("");
    for (size_t i = PENDING - 1; i > 0; i--) {
        ck_assert_int_eq(send(clients[i], "P", 1, 0), 1); /* It may begin the preface of HTTP/2. */
    }
    ck_assert_int_eq(send(clients[0], "GET /", 5, 0), 5);
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 1);
    ck_assert(!is_closed(clients[0]));
    for (size_t i = 0; i < PENDING; i++) {
        close(clients[i]);
    }
    close(newer);
    tear_down();
}
END_TEST

START_TEST(without_capacity_accepting_pauses) {
    set_up(2);
    fixture.capacity = 0;
    int client = connect_and_send("GET /");
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 0);
    ck_assert(!is_closed(client));
    uint64_t pause_ms = acceptor_timeout_ms(fixture.acceptor, fixture.now_ms);
    ck_assert_uint_gt(pause_ms, 0);
    fixture.capacity = 1;
    fixture.now_ms += pause_ms;
    acceptor_run(fixture.acceptor, fixture.now_ms);
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 1);
    close(client);
    tear_down();
}
END_TEST

START_TEST(reject_new_still_accepts_the_backlog) {
    if (skipped_emulated("QEMU has no SO_BINDTOIFINDEX")) {
        return;
    }
    set_up(4);
    int first = connect_and_send("GET /");
    acceptor_reject_new(fixture.acceptor);
    int second = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(second, (struct sockaddr *)&fixture.at, sizeof fixture.at), -1);
    ck_assert_int_eq(errno, ECONNREFUSED);
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 1);
    close(first);
    close(second);
    tear_down();
}
END_TEST

START_TEST(close_hands_over_pending_and_backlogged_connections) {
    set_up(4);
    int first = connect_and_send("P");
    run_acceptor();
    int second = connect_and_send("GET /");
    acceptor_close(fixture.acceptor, fixture.now_ms);
    ck_assert_uint_eq(fixture.count, 2);
    ck_assert_int_eq(acceptor_descriptor(fixture.acceptor), -1);
    close(first);
    close(second);
    tear_down();
}
END_TEST

/* Starts a listener with TLS, whose first handshake reserves more time than a test has. */
static void set_up_slow_key(void) {
    set_up(1);
    fixture.listener.tls = true;
    fixture.signature_us = UINT32_MAX;
}

static const char tls_record[] = "\x16\3\1\1\1\2";

START_TEST(handshakes_wait_for_an_expensive_key_until_close) {
    set_up_slow_key();
    int clients[4];
    for (size_t i = 0; i < 4; i++) {
        clients[i] = connect_and_send(i < 3 ? tls_record : "GET /");
    }
    run_acceptor();
    fixture.now_ms += CONNECTIONS_HEAD_MS; /* The wait does not count against the client. */
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 2);
    ck_assert_uint_eq(acceptor_pending_count(fixture.acceptor), 2);
    ck_assert_uint_eq(acceptor_timeout_ms(fixture.acceptor, fixture.now_ms), 1);
    tear_down();
    ck_assert_uint_eq(fixture.count, 4);
    ck_assert_int_eq(fixture.protocols[3], PROTOCOL_TLS);
    for (size_t i = 0; i < 4; i++) {
        close(clients[i]);
    }
}
END_TEST

START_TEST(client_that_has_left_costs_no_handshake) {
    set_up_slow_key();
    close(connect_and_send(tls_record));
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 0);
    int client = connect_and_send(tls_record);
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 1);
    close(client);
    tear_down();
}
END_TEST

START_TEST(waiting_handshakes_displace_no_pending_connection) {
    set_up_slow_key();
    fixture.capacity = 3;
    int clients[4];
    for (size_t i = 0; i < 4; i++) {
        clients[i] = connect_and_send(i == 0 ? "" : tls_record);
    }
    run_acceptor();
    ck_assert(!is_closed(clients[0]) && acceptor_has_backlog(fixture.acceptor));
    for (size_t i = 0; i < 4; i++) {
        close(clients[i]);
    }
    tear_down();
}
END_TEST

START_TEST(full_queue_leaves_connections_in_the_backlog) {
    set_up_slow_key();
    fixture.listener.kind = _i == 0 ? LISTENER_ALL : LISTENER_PEER;
    int clients[8];
    for (size_t i = 0; i < 8; i++) {
        clients[i] = connect_and_send(tls_record);
        acceptor_run(fixture.acceptor, fixture.now_ms);
    }
    ck_assert_uint_eq(acceptor_pending_count(fixture.acceptor), _i == 0 ? 3 : 6);
    tear_down();
    ck_assert_uint_eq(fixture.count, 8);
    for (size_t i = 0; i < 8; i++) {
        close(clients[i]);
    }
}
END_TEST

START_TEST(without_memory_connections_wait_in_the_backlog) {
    set_up(4);
    fixture.lacks_memory = true;
    int clients[] = {connect_and_send("GET /"), connect_and_send("GET /"), connect_and_send("GET /")};
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 1);
    fixture.lacks_memory = false;
    fixture.now_ms += acceptor_timeout_ms(fixture.acceptor, fixture.now_ms);
    run_acceptor();
    ck_assert_uint_eq(fixture.count, 3);
    for (size_t i = 0; i < 3; i++) {
        close(clients[i]);
    }
    tear_down();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, without_memory_connections_wait_in_the_backlog);
    tcase_add_loop_test(tcase, full_queue_leaves_connections_in_the_backlog, 0, 2);
    tcase_add_test(tcase, handshakes_wait_for_an_expensive_key_until_close);
    tcase_add_test(tcase, client_that_has_left_costs_no_handshake);
    tcase_add_test(tcase, waiting_handshakes_displace_no_pending_connection);
    tcase_add_test(tcase, detected_connection_is_handed_over_unread);
    tcase_add_test(tcase, connection_is_handed_over_without_nagles_algorithm);
    tcase_add_test(tcase, pending_connection_is_closed_on_timeout_or_for_a_newer_one);
    tcase_add_loop_test(tcase, pending_connection_with_an_unread_request_is_not_closed_for_a_newer_one, 0, 2);
    tcase_add_loop_test(tcase, half_closed_connection_is_handed_over_only_if_its_protocol_is_known, 0, 2);
    tcase_add_test(tcase, pending_connection_that_has_left_makes_space_without_an_eviction);
    tcase_add_test(tcase, without_capacity_accepting_pauses);
    tcase_add_test(tcase, reject_new_still_accepts_the_backlog);
    tcase_add_test(tcase, close_hands_over_pending_and_backlogged_connections);
}

CHECK_MAIN(add_tests)
