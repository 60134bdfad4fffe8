/* The connections for AppendEntries with TLS. The test moves the clock, and its server has a thread for each connection. */
#include "server/peers/peer_socket.h"
#include "tests/support/check_main.h"
#include "tests/support/fake_tls.h"
#include "tests/unit/server/peers_side.h"

#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/syscall.h>

enum { CONNECTIONS_MAX = 64, REQUEST_MAX = 24 << 20, PADDING = 3000 };

static const char wrong_node[] = "its certificate does not name that node (URI:raftd://node/ID)";

static atomic_uint_fast64_t clock_ms = 1000000;

/* Replaces the monotonic clock, also that of libcurl. */
int clock_gettime(clockid_t clock, struct timespec *now) { // NOLINT(readability-inconsistent-declaration-parameter-name)
    if (clock != CLOCK_MONOTONIC && clock != CLOCK_MONOTONIC_RAW) {
        return (int)syscall(SYS_clock_gettime, clock, now);
    }
    const uint64_t ms = clock_ms;
    *now = (struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
    return 0;
}

/* -- The server -- */

struct connection {
    int socket;
    unsigned node; /* The node whose certificate it shows. */
    pthread_t thread;
};

static struct {
    struct fake_tls files;
    gnutls_certificate_credentials_t credentials[3]; /* By node. */
    char url[64];
    int listener;
    pthread_t thread;
    struct connection connections[CONNECTIONS_MAX];
    atomic_uint node; /* Of new connections. */
    atomic_uint accepted, ended;
    atomic_uint reads[3];    /* Those that have brought bytes, by node. */
    pthread_mutex_t reading; /* While the test holds it, no request is read beyond its first record. */
    _Atomic(char *) request; /* The last complete one. Owned. */
} server = {.reading = PTHREAD_MUTEX_INITIALIZER};

/* Returns NULL at the end of the connection. */
static char *read_request(gnutls_session_t session, unsigned node) {
    char *text = memory_alloc(REQUEST_MAX + 1);
    for (size_t size = 0, total = REQUEST_MAX; size < total;) {
        const ssize_t got = gnutls_record_recv(session, text + size, total - size);
        if (got <= 0) {
            free(text);
            return NULL;
        }
        server.reads[node]++;
        text[size + (size_t)got] = '\0';
        if (size == 0) { /* The first record has the whole head. */
            const size_t body_size = strtoul(strstr(text, "Content-Length:") + strlen("Content-Length:"), NULL, 10);
            total = (size_t)(strstr(text, "\r\n\r\n") + 4 - text) + body_size;
        }
        size += (size_t)got;
        pthread_mutex_lock(&server.reading);
        pthread_mutex_unlock(&server.reading);
    }
    return text;
}

/* The response is one record, and longer than the client's first read. */
static void *serve(void *context) {
    const struct connection *connection = context;
    char response[PADDING + sizeof REFUSAL + 16];
    const char *fields = strstr(REFUSAL, "\r\n");
    const int size = snprintf(response, sizeof response, "HTTP/1.1 503 No\r\nPadding: %0*d%s", PADDING, 0, fields);
    gnutls_session_t session;
    gnutls_init(&session, GNUTLS_SERVER | GNUTLS_NO_SIGNAL);
    gnutls_set_default_priority(session);
    gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, server.credentials[connection->node]);
    gnutls_transport_set_int(session, connection->socket);
    if (gnutls_handshake(session) == 0) {
        for (char *request; (request = read_request(session, connection->node)) != NULL;) {
            free(atomic_exchange(&server.request, request));
            gnutls_record_send(session, response, (size_t)size);
        }
    }
    gnutls_deinit(session);
    server.ended++;
    return NULL;
}

static void *accept_connections(void *context) {
    for (int socket; server.accepted < CONNECTIONS_MAX && (socket = accept(server.listener, NULL, NULL)) >= 0;) {
        struct connection *connection = &server.connections[server.accepted++];
        *connection = (struct connection){.socket = socket, .node = server.node};
        pthread_create(&connection->thread, NULL, serve, connection);
    }
    return context;
}

/* -- The client, which is node 1 -- */

static char paths[3][128];
static struct tls_files files;
static struct side *side;

/* Puts the test's authority in the place of the system's. */
CURLMcode curl_multi_add_handle(CURLM *multi_handle, CURL *curl_handle) {
    CURLMcode (*real)(CURLM *, CURL *);
    void *symbol = dlsym(RTLD_NEXT, "curl_multi_add_handle");
    memcpy(&real, &symbol, sizeof real);
    if (files.authority == NULL) {
        (void)curl_easy_setopt(curl_handle, CURLOPT_CAPATH, NULL);
        ck_assert_int_eq(curl_easy_setopt(curl_handle, CURLOPT_CAINFO, paths[2]), CURLE_OK);
    }
    return real(multi_handle, curl_handle);
}

static void start(void) {
    fake_tls_make_files(&server.files);
    for (unsigned node = 2; node >= 1; node--) {
        snprintf(paths[0], sizeof paths[0], "%s/node%u.pem", server.files.folder, node);
        snprintf(paths[1], sizeof paths[1], "%s/node%u.key", server.files.folder, node);
        gnutls_certificate_allocate_credentials(&server.credentials[node]);
        ck_assert_int_eq(
            gnutls_certificate_set_x509_key_file(server.credentials[node], paths[0], paths[1], GNUTLS_X509_FMT_PEM), 0);
    }
    snprintf(paths[2], sizeof paths[2], "%s/ca.pem", server.files.folder);
    files = (struct tls_files){.certificate = paths[0], .key = paths[1], .authority = paths[2]};
    char plain_url[64];
    server.listener = fake_peer_listen("127.0.0.1", 0, CONNECTIONS_MAX, plain_url, sizeof plain_url);
    snprintf(server.url, sizeof server.url, "https://127.0.0.1:%u", fake_peer_port(plain_url));
    server.node = 2;
    server.accepted = server.ended = server.reads[1] = server.reads[2] = 0;
    ck_assert_int_eq(pthread_create(&server.thread, NULL, accept_connections, NULL), 0);
    side = side_start_tls(&files);
}

static void stop(void) {
    side_stop(side);
    shutdown(server.listener, SHUT_RDWR);
    pthread_join(server.thread, NULL);
    close(server.listener);
    for (unsigned i = 0; i < server.accepted; i++) {
        pthread_join(server.connections[i].thread, NULL);
        close(server.connections[i].socket);
    }
    free(atomic_exchange(&server.request, NULL));
    gnutls_certificate_free_credentials(server.credentials[1]);
    gnutls_certificate_free_credentials(server.credentials[2]);
    fake_tls_remove_files(&server.files);
}

static void send_entries(uint64_t to, const struct raft_entry *entries, size_t count) {
    const struct message_request request = {
        .kind = MESSAGE_APPEND_ENTRIES,
        .address = {.cluster_id = CLUSTER, .from = 1, .from_incarnation = ONE, .to = to, .to_incarnation = TWO},
        .raft = {.type = RAFT_APPEND_ENTRIES, .term = 7, .append_entries = {.entries = entries, .entry_count = count}}};
    side->transport.send(side->transport.context, server.url, &request, LONG_MS, 0);
}

static const struct end *wait_for_end(void) {
    turn_until_ends(side, side->end_count + 1);
    return &side->ends[0];
}

static const struct end *heartbeat(uint64_t to) {
    send_entries(to, NULL, 0);
    return wait_for_end();
}

/* libcurl names itself, an append connection does not. */
static bool came_directly(void) {
    return strstr(server.request, "\r\nUser-Agent: ") == NULL;
}

static void open_append_connection(void) {
    do {
        assert_end(heartbeat(2), TRANSPORT_ANSWERED, "");
    } while (!came_directly());
}

/* Returns once a connection has ended, or has brought a byte to a server with the certificate of node 1. */
static void send_until_ended(unsigned ended) {
    while (server.ended < ended && server.reads[1] == 0) {
        assert_end(heartbeat(2), TRANSPORT_ANSWERED, "");
    }
}

/* -- Tests -- */

START_TEST(request_has_the_host_and_the_token) {
    start();
    peers_set_token(side->peers, "secret");
    open_append_connection();
    char head[128];
    snprintf(head, sizeof head, "POST /raft/v1/append_entries HTTP/1.1\r\nHost: %s\r\n", server.url + strlen("https://"));
    ck_assert_int_eq(strncmp(server.request, head, strlen(head)), 0);
    ck_assert_ptr_nonnull(strstr(server.request, "\r\nAuthorization: Bearer secret\r\n"));
    stop();
}
END_TEST

START_TEST(message_that_fills_the_socket_arrives_whole) {
    enum { COUNT = 2000, COMMAND_SIZE = 8000 };
    static struct raft_entry entries[COUNT];
    start();
    open_append_connection();
    for (size_t i = 0; i < COUNT; i++) {
        char command[COMMAND_SIZE + 1];
        snprintf(command, sizeof command, "\"%0*zu\"", COMMAND_SIZE - 2, i);
        struct buffer *buffer = buffer_copy(command, COMMAND_SIZE);
        entries[i] = (struct raft_entry){
            .id = {i + 1, 7}, .type = RAFT_COMMAND, .data = buffer->data, .size = COMMAND_SIZE, .buffer = buffer};
    }
    pthread_mutex_lock(&server.reading);
    send_entries(2, entries, COUNT);
    turn(side);
    pthread_mutex_unlock(&server.reading);
    assert_end(wait_for_end(), TRANSPORT_ANSWERED, "");
    ck_assert(came_directly());
    const char *rest = server.request;
    const char *end = rest + strlen(rest);
    for (size_t i = 0; i < COUNT; i++) {
        rest = memmem(rest, (size_t)(end - rest), entries[i].data, COMMAND_SIZE);
        ck_assert_msg(rest != NULL, "entry %zu", i);
        buffer_release(entries[i].buffer);
    }
    stop();
}
END_TEST

START_TEST(another_node_gets_no_byte_and_is_not_tried_again_at_once) {
    start();
    assert_end(ask(side, server.url, MESSAGE_READ_INDEX, 1, LONG_MS), TRANSPORT_ANSWERED, "");
    server.node = 1;
    send_until_ended(1);
    for (int i = 0; i < 10; i++) {
        assert_end(heartbeat(2), TRANSPORT_ANSWERED, "");
    }
    ck_assert_uint_eq(server.reads[1], 0);
    ck_assert_uint_eq(server.accepted, 2);
    server.node = 2;
    clock_ms += 1000;
    open_append_connection();
    stop();
}
END_TEST

START_TEST(connection_serves_only_the_node_that_was_checked) {
    start();
    open_append_connection();
    /* It is used, while libcurl's own connection gets too old. */
    for (int i = 0; i < 2; i++) {
        clock_ms += 20000;
        assert_end(heartbeat(2), TRANSPORT_ANSWERED, "");
    }
    assert_end(heartbeat(3), TRANSPORT_BROKEN, wrong_node);
    stop();
}
END_TEST

/* Keeps an append connection in use until its lifetime is over. No turn of the event loop follows. */
static void use_for_lifetime(void) {
    for (int i = 0; i < 3; i++) {
        assert_end(heartbeat(2), TRANSPORT_ANSWERED, "");
        ck_assert(came_directly());
        clock_ms += TLS_CONNECTION_MS / 3;
    }
}

START_TEST(replaced_certificate_counts_after_the_lifetime) {
    start();
    open_append_connection();
    server.node = 1;
    use_for_lifetime();
    assert_end(heartbeat(2), TRANSPORT_BROKEN, wrong_node);
    while (server.ended < server.accepted) {
        turn(side);
    }
    ck_assert_uint_eq(server.reads[1], 0);
    stop();
}
END_TEST

START_TEST(replaced_authority_counts_after_the_lifetime) {
    start();
    open_append_connection();
    char command[512];
    snprintf(command, sizeof command, "server/certs.sh %s/other 0 >/dev/null 2>&1 && cp %s/other/ca.pem %s",
             server.files.folder, server.files.folder, paths[2]);
    ck_assert_int_eq(system(command), 0);
    use_for_lifetime();
    ck_assert_int_eq(heartbeat(2)->end, TRANSPORT_BROKEN);
    ck_assert_ptr_nonnull(strstr(side->ends[0].why, "its certificate"));
    stop();
}
END_TEST

START_TEST(message_of_a_broken_connection_goes_through_libcurl) {
    start();
    open_append_connection();
    for (unsigned i = 0; i < server.accepted; i++) {
        shutdown(server.connections[i].socket, SHUT_RDWR);
    }
    assert_end(heartbeat(2), TRANSPORT_ANSWERED, "");
    ck_assert(!came_directly());
    stop();
}
END_TEST

/* Checks that a series of messages shares libcurl's connection. */
static void assert_no_append_connection(enum message_kind kind) {
    for (uint64_t token = 0; token < 20; token++) {
        assert_end(ask(side, server.url, kind, token, LONG_MS), TRANSPORT_ANSWERED, "");
    }
    ck_assert_uint_eq(server.accepted, 1);
}

START_TEST(other_messages_open_no_append_connection) {
    start();
    assert_no_append_connection(MESSAGE_READ_INDEX);
    stop();
}
END_TEST

/* Each would hold a copy of them. In run 1 the node has no certificate of its own. */
START_TEST(authorities_of_the_system_rule_out_append_connections) {
    start();
    side_stop(side);
    files.authority = NULL;
    side = side_start_with((struct peers_options){.tls = _i == 0 ? &files : NULL, .tls_optional = _i == 1});
    assert_no_append_connection(MESSAGE_APPEND_ENTRIES);
    stop();
}
END_TEST

START_TEST(peer_without_tls_needs_no_certificate_where_tls_is_optional) {
    start();
    struct fake_peer *peer = fake_peer_start(FAKE_PEER_ANSWERS, READ_INDEX_ANSWER);
    struct side *lenient = side_start_with((struct peers_options){.tls = &files, .tls_optional = true});
    assert_end(ask(lenient, peer->url, MESSAGE_READ_INDEX, 0, LONG_MS), TRANSPORT_ANSWERED, "");
    side_stop(lenient);
    fake_peer_stop(peer);
    stop();
}
END_TEST

/* Returns an exchange in `multi` that has completed its handshake with node 2. */
static struct peers_exchange *connect_to_server(CURLM *multi) {
    const struct peers_options options = {.connect_timeout_ms = LONG_MS, .answer_bytes_max = ANSWER_MAX, .tls = &files};
    struct peers_exchange *exchange = peers_exchange_create(&options);
    exchange->to = 2;
    peers_exchange_connect(exchange, server.url, LONG_MS);
    ck_assert_int_eq(curl_multi_add_handle(multi, exchange->handle), CURLM_OK);
    for (int running; curl_multi_perform(multi, &running) == CURLM_OK && running > 0;) {
        curl_multi_poll(multi, NULL, 0, 20, NULL);
    }
    ck_assert_int_ge(peers_exchange_socket(exchange), 0);
    return exchange;
}

START_TEST(socket_is_closed_if_its_server_has_hung_up_after_the_handshake) {
    start();
    CURLM *multi = curl_multi_init();
    for (unsigned i = 0; i < 2; i++) {
        const bool hangs_up = i == 1;
        struct peers_exchange *exchange = connect_to_server(multi);
        if (hangs_up) {
            struct pollfd end = {.fd = peers_exchange_socket(exchange), .events = POLLRDHUP};
            shutdown(server.connections[i].socket, SHUT_WR);
            ck_assert_int_eq(poll(&end, 1, -1), 1);
        }
        struct peer_socket socket = peer_socket_open(multi, exchange);
        ck_assert_int_eq(socket.descriptor < 0, hangs_up);
        peer_socket_close(&socket);
    }
    curl_multi_cleanup(multi);
    stop();
}
END_TEST

/* Without an authority of the cluster, libcurl's own check is enough. */
START_TEST(socket_is_closed_if_libcurl_has_skipped_a_necessary_check_of_the_server) {
    const bool needs_check = _i == 0;
    start();
    files.authority = needs_check ? files.authority : NULL;
    CURLM *multi = curl_multi_init();
    struct peers_exchange *exchange = connect_to_server(multi);
    exchange->has_passed_check = false;
    struct peer_socket socket = peer_socket_open(multi, exchange);
    ck_assert_int_eq(socket.descriptor < 0, needs_check);
    peer_socket_close(&socket);
    curl_multi_cleanup(multi);
    stop();
}
END_TEST

START_TEST(send_reports_the_end_of_the_connection) {
    char bytes[] = "{}";
    signal(SIGPIPE, SIG_IGN);
    start();
    CURLM *multi = curl_multi_init();
    struct peer_socket socket = peer_socket_open(multi, connect_to_server(multi));
    ck_assert_int_eq(shutdown(socket.descriptor, SHUT_WR), 0);
    ck_assert_int_eq(peer_socket_send(&socket, &(struct iovec){bytes, 2}, 1), -1);
    peer_socket_close(&socket);
    curl_multi_cleanup(multi);
    stop();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, request_has_the_host_and_the_token);
    tcase_add_test(tcase, message_that_fills_the_socket_arrives_whole);
    tcase_add_test(tcase, another_node_gets_no_byte_and_is_not_tried_again_at_once);
    tcase_add_test(tcase, connection_serves_only_the_node_that_was_checked);
    tcase_add_test(tcase, replaced_certificate_counts_after_the_lifetime);
    tcase_add_test(tcase, replaced_authority_counts_after_the_lifetime);
    tcase_add_test(tcase, message_of_a_broken_connection_goes_through_libcurl);
    tcase_add_test(tcase, socket_is_closed_if_its_server_has_hung_up_after_the_handshake);
    tcase_add_test(tcase, other_messages_open_no_append_connection);
    tcase_add_loop_test(tcase, authorities_of_the_system_rule_out_append_connections, 0, 2);
    tcase_add_test(tcase, peer_without_tls_needs_no_certificate_where_tls_is_optional);
    tcase_add_loop_test(tcase, socket_is_closed_if_libcurl_has_skipped_a_necessary_check_of_the_server, 0, 2);
    tcase_add_test(tcase, send_reports_the_end_of_the_connection);
}

CHECK_MAIN(add_tests)
