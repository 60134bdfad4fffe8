/* Tests that a crowd of TLS handshakes delays neither established clients nor peers. It counts handshakes, not time. */
#include "api/http/acceptor.h"
#include "api/http/internal.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/grpc/calls.h"
#include "tests/unit/server/access/certificates.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>

enum { CROWD = 32, SHARE = 4 /* Most handshakes that begin in one turn. */ };

static const char crowd_host[] = "127.0.0.2";
static const char *const protocols[] = {"http/1.1", "h2"};
static const char *const versions[] = {"NORMAL", "NORMAL:-VERS-TLS1.3"};

static struct {
    struct tls *tls;
    struct harness *harness;
    gnutls_certificate_credentials_t credentials;
    gnutls_session_t clients[CROWD];
    size_t count;
} fixture;

static void set_up(bool has_peer_port) {
    static const struct listener listeners[] = {{.kind = LISTENER_CLIENT, .host = "127.0.0.1", .tls = true},
                                                {.kind = LISTENER_PEER, .host = "127.0.0.1", .tls = true}};
    make_files();
    fixture.count = 0;
    fixture.tls = open_files();
    fixture.harness = calls_create();
    struct api_options *options = &fixture.harness->options;
    options->tls = fixture.tls;
    options->limits.connections_max = 2 * CROWD;
    if (has_peer_port) {
        options->peer_tls = fixture.tls;
        options->listeners = listeners;
        options->listener_count = 2;
    }
    harness_start(fixture.harness);
    char certificate[128];
    char key[128];
    snprintf(certificate, sizeof certificate, "%s/node2.pem", folder);
    snprintf(key, sizeof key, "%s/node2.key", folder);
    gnutls_certificate_allocate_credentials(&fixture.credentials);
    ck_assert_int_eq(gnutls_certificate_set_x509_key_file(fixture.credentials, certificate, key, GNUTLS_X509_FMT_PEM), 0);
}

static void tear_down(void) {
    for (size_t i = 0; i < fixture.count; i++) {
        close(gnutls_transport_get_int(fixture.clients[i]));
        gnutls_deinit(fixture.clients[i]);
    }
    gnutls_certificate_free_credentials(fixture.credentials);
    harness_end(fixture.harness);
    tls_close(fixture.tls);
    remove_files();
}

/* Connects from `host`, and sends nothing. */
static gnutls_session_t connect_client(const char *host, size_t listener, const char *protocol, const char *version) {
    int descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = inet_addr(host)};
    ck_assert_int_eq(bind(descriptor, (struct sockaddr *)&address, sizeof address), 0);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(fixture.harness->api->listeners[listener].port);
    ck_assert_int_eq(connect(descriptor, (struct sockaddr *)&address, sizeof address), 0);
    ck_assert_int_eq(fcntl(descriptor, F_SETFL, O_NONBLOCK), 0);
    ck_assert_int_eq(setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    gnutls_session_t client;
    gnutls_init(&client, GNUTLS_CLIENT | GNUTLS_NONBLOCK);
    gnutls_priority_set_direct(client, version, NULL);
    gnutls_credentials_set(client, GNUTLS_CRD_CERTIFICATE, fixture.credentials);
    gnutls_alpn_set_protocols(client, &(gnutls_datum_t){(unsigned char *)(uintptr_t)protocol, (unsigned)strlen(protocol)},
                              1, 0);
    gnutls_transport_set_int(client, descriptor);
    fixture.clients[fixture.count++] = client;
    return client;
}

static gnutls_session_t send_hello(const char *host, size_t listener, const char *protocol) {
    gnutls_session_t client = connect_client(host, listener, protocol, versions[0]);
    ck_assert_int_eq(gnutls_handshake(client), GNUTLS_E_AGAIN);
    return client;
}

static bool has_input(void *client) {
    return poll(&(struct pollfd){.fd = gnutls_transport_get_int(client), .events = POLLIN}, 1, 0) == 1;
}

static size_t count_clients_with_input(void) {
    size_t count = 0;
    for (size_t i = 0; i < fixture.count; i++) {
        count += has_input(fixture.clients[i]) ? 1 : 0;
    }
    return count;
}

static bool continue_handshake(void *client) {
    int result = gnutls_handshake(client);
    ck_assert_msg(result == 0 || result == GNUTLS_E_AGAIN, "%s", gnutls_strerror(result));
    return result == 0;
}

static bool is_crowd_accepted(void *acceptor) {
    return !acceptor_has_backlog(acceptor);
}

/* The bits of `_i` select the protocol, the version of TLS, and whether the hellos come only after the accept. */
START_TEST(each_turn_begins_a_share_of_the_handshakes) {
    set_up(false);
    while (fixture.count < CROWD) {
        connect_client(crowd_host, 0, protocols[_i & 1], versions[(_i >> 1) & 1]);
    }
    if ((_i & 4) != 0) {
        harness_until(fixture.harness, is_crowd_accepted, fixture.harness->api->acceptor);
    }
    for (size_t i = 0; i < CROWD; i++) {
        ck_assert(!continue_handshake(fixture.clients[i]));
    }
    for (size_t turns = 1; count_clients_with_input() < CROWD; turns++) { /* All handshakes stall meanwhile. */
        harness_turn(fixture.harness);
        ck_assert_uint_le(count_clients_with_input(), turns * SHARE);
    }
    harness_until(fixture.harness, continue_handshake, fixture.clients[CROWD / 2]);
    tear_down();
}
END_TEST

static void request_vote_from(const char *host) {
    static const char vote[] =
        "{\"cluster_id\":\"00112233445566778899aabbccddeeff\",\"from\":2,\"to\":1,"
        "\"from_incarnation\":\"0123456789abcdef0123456789abcdef\",\"to_incarnation\":\"0123456789abcdef0123456789abcdef\","
        "\"round\":5,\"term\":8,\"candidate_id\":2,\"last_log_index\":40,\"last_log_term\":7,\"pre_vote\":true}";
    char text[1024];
    int size =
        snprintf(text, sizeof text, "POST /raft/v1/request_vote HTTP/1.1\r\nHost: n\r\nContent-Length: %zu\r\n\r\n%s",
                 strlen(vote), vote);
    gnutls_session_t peer = send_hello(host, 0, protocols[0]);
    harness_until(fixture.harness, continue_handshake, peer);
    ck_assert_int_eq(gnutls_record_send(peer, text, (size_t)size), size);
    harness_until_calls(fixture.harness, 1);
}

static const struct {
    const char *host;
    size_t listener;
    bool is_known;
    size_t position; /* Connections that come before the peer's. */
} peers[] = {{"127.0.0.3", 0, true, CROWD / 2},
             {crowd_host, 1, false, CROWD / 2},
             {crowd_host, 0, true, CROWD - 1},
             {"127.0.0.3", 0, false, CROWD - 1}};

START_TEST(peer_overtakes_the_crowd) {
    set_up(peers[_i].listener == 1);
    if (peers[_i].is_known) {
        request_vote_from(peers[_i].host);
    }
    const size_t first = fixture.count;
    while (fixture.count < CROWD) {
        bool is_peer = fixture.count == peers[_i].position;
        connect_client(is_peer ? peers[_i].host : crowd_host, is_peer ? peers[_i].listener : 0, protocols[0], versions[0]);
    }
    harness_until(fixture.harness, is_crowd_accepted, fixture.harness->api->acceptor);
    for (size_t i = first; i < CROWD; i++) {
        ck_assert(!continue_handshake(fixture.clients[i]));
    }
    harness_until(fixture.harness, has_input, fixture.clients[peers[_i].position]);
    ck_assert_uint_lt(count_clients_with_input(), CROWD / 2);
    tear_down();
}
END_TEST

/* The crowd sends its certificates at the same moment, long after the acceptor has handed it over. */
START_TEST(call_overtakes_handshakes_that_continue_together) {
    set_up(false);
    struct caller *caller = caller_open_tls(fixture.harness, (const char *const[]){"h2", NULL}, SIZE_MAX / 2, NULL, NULL);
    check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    while (fixture.count < CROWD) {
        harness_until(fixture.harness, has_input, send_hello(crowd_host, 0, "h2"));
    }
    for (size_t i = 0; i < CROWD; i++) {
        continue_handshake(fixture.clients[i]);
    }
    const size_t begun = calls_seen.begun;
    caller_begin(caller, "/test.Echo/One", "hello", 5, true, NULL, NULL);
    gnutls_record_cork(caller->tls);
    const uint8_t *frame;
    for (ssize_t size; (size = nghttp2_session_mem_send(caller->session, &frame)) > 0;) {
        ck_assert(caller_send(caller, frame, (size_t)size));
    }
    ck_assert_int_gt(gnutls_record_uncork(caller->tls, 0), 0); /* Sends one record, which runs one turn. */
    ck_assert_uint_eq(calls_seen.begun, begun + 1);
    caller_close(caller);
    tear_down();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, each_turn_begins_a_share_of_the_handshakes, 0, 8);
    tcase_add_loop_test(tcase, peer_overtakes_the_crowd, 0, sizeof peers / sizeof peers[0]);
    tcase_add_test(tcase, call_overtakes_handshakes_that_continue_together);
}

CHECK_MAIN(add_tests)
