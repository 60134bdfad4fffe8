/* Tests gRPC over TLS: protocol selection, fragmented handshakes and client certificates. */
#include "api/grpc/grpc.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/grpc/calls.h"
#include "tests/unit/server/access/certificates.h"

#include "server/base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <time.h>

struct secured {
    struct tls *tls;
    struct tokens *tokens;
    struct harness *harness;
};

/* Starts a server with TLS. `lines` is the content of the token file, or NULL for none. */
static void start_with_tokens(struct secured *secured, const char *lines) {
    make_files();
    *secured = (struct secured){.tls = open_files(), .harness = calls_create()};
    secured->harness->options.tls = secured->tls;
    if (lines != NULL) {
        char path[128];
        struct tokens_message message;
        snprintf(path, sizeof path, "%s/tokens", folder);
        FILE *file = fopen(path, "we");
        fputs(lines, file);
        fclose(file);
        secured->tokens = tokens_open(path, &message);
        ck_assert_msg(secured->tokens != NULL, "%s", message.text);
        secured->harness->options.tokens = secured->tokens;
    }
    harness_start(secured->harness);
}

static void start_server(struct secured *secured) {
    start_with_tokens(secured, NULL);
}

static void stop_server(struct secured *secured) {
    harness_end(secured->harness);
    tokens_close(secured->tokens);
    tls_close(secured->tls);
    remove_files();
}

static const char *const http2[] = {"h2", NULL};
static const size_t chunk_sizes[] = {SIZE_MAX / 2, 100, 1};

START_TEST(offering_only_h2_selects_http_2_at_any_chunk_size) {
    struct secured secured;
    start_server(&secured);
    struct caller *caller = caller_open_tls(secured.harness, http2, chunk_sizes[_i], NULL, NULL);
    gnutls_datum_t chosen = {0};
    ck_assert_int_eq(gnutls_alpn_get_selected_protocol(caller->tls, &chosen), 0);
    ck_assert_uint_eq(chosen.size, 2);
    check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    caller_close(caller);
    stop_server(&secured);
}
END_TEST

START_TEST(large_message_is_echoed_over_tls) {
    struct secured secured;
    start_server(&secured);
    struct caller *caller = caller_open_tls(secured.harness, http2, SIZE_MAX / 2, NULL, NULL);
    char *message = memory_zalloc(GRPC_MESSAGE_MAX);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/One", message, GRPC_MESSAGE_MAX, true, NULL, NULL);
    caller_await(caller, reply);
    ck_assert_uint_eq(reply->size, GRPC_MESSAGE_MAX + 5);
    ck_assert_str_eq(reply->status, "0");
    free(message);
    caller_close(caller);
    stop_server(&secured);
}
END_TEST

static const char *const http1_offers[][4] = {{"h2", "http/1.1", NULL}, {"http/1.1", NULL}, {NULL}};

/* Checks that the client is served over HTTP/1, and closes it. */
static void check_health_and_close(struct harness *harness, struct caller *caller) {
    static const char request[] = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n";
    ck_assert(caller_send(caller, request, sizeof request - 1));
    char response[13] = "";
    while (caller_receive(caller, response, sizeof response - 1) < 0) {
        ck_assert_int_eq(errno, EAGAIN);
        harness_turn(harness);
    }
    ck_assert_str_eq(response, "HTTP/1.1 200");
    caller_close(caller);
}

/* Checks that a TLS client that offers these protocols is served over HTTP/1. */
static void check_http(struct harness *harness, const char *const *protocols) {
    check_health_and_close(harness, caller_open_tls(harness, protocols, 50, NULL, NULL));
}

START_TEST(burst_of_handshakes_beyond_the_limit_gets_time_for_its_requests) {
    enum { MAXIMUM = 2, CLIENTS = 8 };
    make_files();
    struct secured secured = {.tls = open_files(), .harness = calls_create()};
    secured.harness->options.tls = secured.tls;
    secured.harness->options.limits.connections_max = MAXIMUM;
    harness_start(secured.harness);
    struct caller *callers[CLIENTS];
    for (size_t i = 0; i < CLIENTS; i++) {
        callers[i] = caller_open_tls(secured.harness, http1_offers[1], SIZE_MAX / 2, NULL, NULL);
        harness_turn(secured.harness); /* Leaves no bytes unread. */
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        check_health_and_close(secured.harness, callers[i]);
    }
    stop_server(&secured);
}
END_TEST

START_TEST(offering_http_1_or_nothing_selects_http_1) {
    struct secured secured;
    start_server(&secured);
    check_http(secured.harness, http1_offers[_i]);
    stop_server(&secured);
}
END_TEST

START_TEST(prefer_http2_selects_http_2_if_both_are_offered) {
    struct secured secured;
    start_server(&secured);
    secured.harness->api->options.prefer_http2 = true;
    struct caller *caller = caller_open_tls(secured.harness, http1_offers[0], SIZE_MAX / 2, NULL, NULL);
    check_call(caller, "/test.Echo/One", "hello", "0", "hello");
    caller_close(caller);
    check_http(secured.harness, http1_offers[1]);
    check_http(secured.harness, http1_offers[2]);
    stop_server(&secured);
}
END_TEST

static bool selects_http2(struct harness *harness, const char *const *protocols) {
    struct caller *caller = caller_open_tls(harness, protocols, SIZE_MAX / 2, NULL, NULL);
    gnutls_datum_t chosen = {0};
    const bool is_http2 = gnutls_alpn_get_selected_protocol(caller->tls, &chosen) == 0 && chosen.size == strlen("h2");
    caller_close(caller);
    return is_http2;
}

static bool has_rejected_version(void *context) {
    const struct api *api = context;
    return api->limit_hits[LIMIT_HTTP_VERSION].count > 0;
}

static const struct {
    bool has_etcd_options;
    enum listener_kind kind;
    bool switches;
} ports[] = {{true, LISTENER_CLIENT, true}, {false, LISTENER_CLIENT, false}, {true, LISTENER_PEER, false}};

/* MinIO's gRPC client lists http/1.1 first, and sends the preface of HTTP/2 whichever protocol is selected. */
START_TEST(client_port_of_etcd_switches_to_http_2_after_a_misplaced_preface) {
    static const char *const http1_first[] = {"http/1.1", "h2", NULL};
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    const struct listener listener = {.kind = ports[_i].kind, .host = "127.0.0.1", .tls = true};
    make_files();
    struct secured secured = {.tls = open_files(), .harness = calls_create()};
    struct harness *harness = secured.harness;
    harness->options.tls = harness->options.peer_tls = secured.tls;
    harness->options.listeners = &listener;
    harness->options.listener_count = 1;
    harness->options.has_etcd_options = ports[_i].has_etcd_options;
    harness_start(harness);
    ck_assert(!selects_http2(harness, http1_first));

    struct caller *caller = caller_open_tls(harness, http1_first, SIZE_MAX / 2, NULL, NULL);
    ck_assert(caller_send(caller, preface, sizeof preface - 1));
    harness_until(harness, has_rejected_version, harness->api);
    caller_close(caller);
    ck_assert_int_eq(selects_http2(harness, http1_first), ports[_i].switches);
    ck_assert(!selects_http2(harness, http1_offers[0]));
    stop_server(&secured);
}
END_TEST

START_TEST(plaintext_call_is_rejected_if_tls_is_required) {
    struct secured secured;
    start_server(&secured);
    struct caller *caller = caller_open(secured.harness);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/One", "hello", 5, true, NULL, NULL);
    caller_await(caller, reply);
    ck_assert(caller->ended);
    ck_assert_uint_eq(calls_seen.begun, 0);
    caller_close(caller);
    stop_server(&secured);
}
END_TEST

/* The client sends the start of a ClientHello, and then nothing. */
START_TEST(incomplete_client_hello_times_out_without_busy_loop) {
    struct secured secured;
    start_server(&secured);
    struct harness *harness = secured.harness;
    int client = client_open(harness);
    client_send(harness, client, "\x16\x03\x01\x02\x00\x01", 6);
    ck_assert(client_is_open(harness, client));
    ck_assert_uint_gt(api_timeout_ms(harness->api, harness->now_ms), 5000);
    harness->now_ms += 10001;
    ck_assert(client_sees_end(harness, client));
    close(client);
    stop_server(&secured);
}
END_TEST

/* The client has no token. Its certificate must be signed by the CA and listed in the token file. */
static const struct {
    const char *certificate;
    const char *status;
    const char *text;
} certificates[] = {
    {"client", "0", ""},
    {"stranger", "3",
     "etcdserver: user name is empty: this needs a token with the role admin, or a certificate: the presented certificate is not listed in the token file; its names: \"stranger\""},
    {NULL, "3", "etcdserver: user name is empty"}};

START_TEST(listed_certificate_replaces_a_token) {
    struct secured secured;
    start_with_tokens(&secured, "certificate admin kube-apiserver\nread r-token-01234567\n");
    issue_to("/CN=kube-apiserver", "client", "extendedKeyUsage=clientAuth", "-days 2");
    issue_to("/CN=stranger", "stranger", "extendedKeyUsage=clientAuth", "-days 2");
    char certificate[128];
    char key[128];
    snprintf(certificate, sizeof certificate, "%s/%s.pem", folder, certificates[_i].certificate);
    snprintf(key, sizeof key, "%s/%s.key", folder, certificates[_i].certificate);
    struct caller *caller = caller_open_tls(secured.harness, http2, SIZE_MAX / 2,
                                            certificates[_i].certificate != NULL ? certificate : NULL, key);
    for (int i = 0; i < 2; i++) {
        struct call_reply *reply = caller_begin(caller, "/test.Echo/Admin", "hello", 5, true, NULL, NULL);
        caller_await(caller, reply);
        ck_assert_str_eq(reply->status, certificates[_i].status);
        ck_assert_str_eq(reply->text, certificates[_i].text);
        reply = caller_request(caller, "GET", "/v1/status", NULL, NULL, true);
        caller_await(caller, reply);
        ck_assert_str_eq(reply->http_status, _i == 0 ? "200" : "401");
    }
    ck_assert_str_eq(calls_seen.last.principal.name, _i == 0 ? "kube-apiserver" : "");
    caller_close(caller);
    stop_server(&secured);
}
END_TEST

static const struct {
    const char *command;
    const char *status;
    const char *text;
} revocations[] = {{"echo certificate read other >tokens", "3", "is not listed in the token file"},
                   {"cp node1.key other.key; openssl req -x509 -new -key other.key -subj /CN=other -out ca.pem", "14",
                    "is no longer valid"}};

START_TEST(stream_ends_when_its_certificate_is_no_longer_accepted) {
    struct secured secured;
    start_with_tokens(&secured, "certificate read shop\n");
    issue_to("/CN=shop", "shop", "extendedKeyUsage=clientAuth", "-days 2");
    char certificate[128];
    char key[128];
    snprintf(certificate, sizeof certificate, "%s/shop.pem", folder);
    snprintf(key, sizeof key, "%s/shop.key", folder);
    struct caller *caller = caller_open_tls(secured.harness, http2, SIZE_MAX / 2, certificate, key);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/Stream", "hello", 5, false, NULL, NULL);
    caller_await_bytes(caller, reply, 10);
    run("%s", revocations[_i].command);
    if (_i == 0) {
        ck_assert_int_eq(tokens_refresh(secured.tokens, NULL), REFRESHED_NOTHING);
        ck_assert_int_eq(tokens_refresh(secured.tokens, NULL), REFRESHED);
    } else {
        run("%s", "cp other.key ca.key");
        issue("node1", "subjectAltName=URI:raftd://node/1", "-days 2");
        ck_assert_int_eq(tls_refresh(secured.tls, secured.harness->now_ms, 0, NULL), REFRESHED);
        for (int i = 0; i < TLS_CHECKED_MS / API_RECHECK_MS; i++) {
            secured.harness->now_ms += API_RECHECK_MS;
            caller_turn(caller);
            caller_turn(caller);
        }
    }
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, revocations[_i].status);
    ck_assert(caller->got_goaway == (_i == 1));
    ck_assert_msg(strstr(reply->text, revocations[_i].text) != NULL, "%s", reply->text);
    caller_close(caller);
    stop_server(&secured);
}
END_TEST

static time_t in_three_days(time_t *out_time) {
    time_t later = time(NULL) + (time_t)3 * 24 * 60 * 60;
    if (out_time != NULL) {
        *out_time = later;
    }
    return later;
}

static struct caller *connect_as(struct harness *harness, const char *name, const char *const *protocols) {
    char certificate[128];
    char key[128];
    snprintf(certificate, sizeof certificate, "%s/%s.pem", folder, name);
    snprintf(key, sizeof key, "%s/%s.key", folder, name);
    return caller_open_tls(harness, protocols, SIZE_MAX / 2, certificate, key);
}

static bool has_reached_node(const struct caller *caller) {
    return caller->harness->node->call_count > 0;
}

START_TEST(certificate_that_ends_a_watch_is_logged) {
    int ends[2];
    ck_assert_int_eq(pipe2(ends, O_NONBLOCK), 0);
    struct diagnostics diagnostics = {.descriptor = ends[1], .level = DIAGNOSTICS_WARNING};
    struct secured secured;
    start_with_tokens(&secured, "certificate read shop\n");
    secured.harness->api->options.diagnostics = &diagnostics;
    secured.harness->node->hold = true;
    issue_to("/CN=shop", "shop", "extendedKeyUsage=clientAuth", "-days 2");
    struct caller *caller = connect_as(secured.harness, "shop", http2);
    struct call_reply *reply = caller_request(caller, "GET", "/v1/watch", NULL, NULL, true);
    caller_until(caller, has_reached_node);
    static const char lines[] = "certificate read other\n";
    ck_assert(tokens_load(secured.tokens, lines, strlen(lines), &(struct tokens_message){}));
    caller_await(caller, reply);
    ck_assert_str_eq(reply->http_status, "401");
    char log[4096] = "";
    ck_assert_int_gt(read(ends[0], log, sizeof log - 1), 0);
    ck_assert_msg(strstr(log, "is not listed in the token file; its names: \"shop\"") != NULL, "%s", log);
    caller_close(caller);
    stop_server(&secured);
    close(ends[0]);
    close(ends[1]);
}
END_TEST

static bool has_ended(const struct caller *caller) {
    return caller->ended;
}

/* Returns true if the response to an HTTP/1 request has the status, and closes the connection. */
static bool closes_with(struct caller *caller, const char *status) {
    static const char request[] = "GET /v1/members HTTP/1.1\r\nHost: localhost\r\n\r\n";
    ck_assert(caller_send(caller, request, sizeof request - 1));
    char response[4096] = "";
    while (strstr(response, "HTTP/1.1") == NULL) { /* It skips the body of an earlier response. */
        memset(response, 0, sizeof response);
        ck_assert(caller_receive(caller, response, sizeof response - 1) > 0 || errno == EAGAIN);
        harness_turn(caller->harness);
    }
    ck_assert_msg(strstr(response, status) != NULL, "%s", response);
    return strstr(response, "Connection: close") != NULL;
}

START_TEST(connection_closes_when_its_certificate_expires) {
    struct secured secured;
    start_with_tokens(&secured, "certificate read shop\n");
    struct harness *harness = secured.harness;
    issue_to("/CN=shop", "old", "extendedKeyUsage=clientAuth", "-days 2");
    issue_to("/CN=shop", "new", "extendedKeyUsage=clientAuth", "-days 9");
    struct caller *used = connect_as(harness, "old", http2);
    struct caller *idle = connect_as(harness, "old", http2);
    struct caller *http1 = connect_as(harness, "old", http1_offers[1]);
    check_call(used, "/test.Echo/One", "hello", "0", "hello");
    check_call(idle, "/test.Echo/One", "hello", "0", "hello");
    ck_assert(!closes_with(http1, "HTTP/1.1 200"));
    gnutls_global_set_time_function(in_three_days);
    for (int i = 0; i < TLS_CHECKED_MS / API_RECHECK_MS; i++) {
        ck_assert(!closes_with(http1, "HTTP/1.1 200"));
        check_call(used, "/test.Echo/One", "hello", "0", "hello");
        caller_turn(idle);
        harness->now_ms += API_RECHECK_MS;
    }
    struct call_reply *reply = caller_begin(used, "/test.Echo/One", "hello", 5, true, NULL, NULL);
    caller_await(used, reply);
    ck_assert_uint_eq(reply->error, NGHTTP2_REFUSED_STREAM);
    ck_assert_int_lt(used->goaway_id, reply->id);
    ck_assert(closes_with(http1, "HTTP/1.1 401"));
    ck_assert(!idle->got_goaway);
    harness->now_ms += (uint64_t)3 * 24 * 60 * 60 * 1000;
    caller_until(idle, has_ended);
    ck_assert(idle->got_goaway);

    /* A client that has not renewed its certificate yet learns why, and may try again after a pause. */
    struct caller *late = connect_as(harness, "old", http2);
    reply = caller_begin(late, "/test.Echo/One", "hello", 5, true, NULL, NULL);
    caller_until(late, has_ended);
    ck_assert_msg(strcmp(reply->status, "3") == 0 && strstr(reply->text, "expired") != NULL, "%s", reply->text);
    struct caller *again = connect_as(harness, "old", http2);
    struct caller *renewed = connect_as(harness, "new", http2);
    caller_turn(again);
    check_call(renewed, "/test.Echo/One", "hello", "0", "hello");
    caller_turn(again);
    ck_assert(!again->got_settings);
    gnutls_global_set_time_function(time);
    struct caller *callers[] = {used, idle, http1, late, again, renewed};
    for (size_t i = 0; i < sizeof callers / sizeof callers[0]; i++) {
        caller_close(callers[i]);
    }
    stop_server(&secured);
}
END_TEST

static bool has_handshakes(void *context) {
    return api_has_handshakes(context);
}

START_TEST(shutdown_waits_for_a_slow_handshake_and_then_sends_goaway) {
    struct secured secured;
    start_server(&secured);
    struct harness *harness = secured.harness;
    ck_assert(!api_has_handshakes(harness->api));
    int silent = client_open(harness);
    harness_until(harness, has_handshakes, harness->api);
    api_drain(harness->api);
    struct caller *caller = caller_open_tls(harness, http2, SIZE_MAX / 2, NULL, NULL);
    struct call_reply *reply = caller_begin(caller, "/test.Echo/One", "hello", 5, true, NULL, NULL);
    close(silent);
    while (api_has_handshakes(harness->api)) {
        caller_turn(caller);
    }
    ck_assert(!caller->got_settings && api_is_drained(harness->api));
    api_stop_accepting(harness->api);
    caller_await(caller, reply);
    ck_assert(caller->got_goaway && caller->goaway_id == 0 && calls_seen.begun == 0);
    caller_close(caller);
    stop_server(&secured);
}
END_TEST

/* While a cluster migrates to TLS, one port serves HTTP/1 and gRPC both with and without TLS. */
START_TEST(optional_tls_serves_plaintext_and_tls) {
    struct secured secured = {0};
    make_files();
    secured.tls = open_files();
    secured.harness = calls_create();
    secured.harness->options.tls = secured.tls;
    tls_make_optional(secured.tls);
    harness_start(secured.harness);
    struct caller *plain = caller_open(secured.harness);
    struct caller *encrypted = caller_open_tls(secured.harness, http2, 100, NULL, NULL);
    check_call(plain, "/test.Echo/One", "hello", "0", "hello");
    check_call(encrypted, "/test.Echo/One", "hello", "0", "hello");
    for (int i = 0; i < 3; i++) {
        struct reply reply = get(secured.harness, "/healthz");
        check_reply(&reply, 200, "{\"status\":\"ok\"}");
        check_http(secured.harness, http1_offers[i]);
    }
    ck_assert_uint_eq(tls_plain(secured.tls), 4); /* One gRPC and three HTTP/1 connections. */
    caller_close(plain);
    caller_close(encrypted);
    stop_server(&secured);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, certificate_that_ends_a_watch_is_logged);
    tcase_add_test(tcase, connection_closes_when_its_certificate_expires);
    tcase_add_test(tcase, shutdown_waits_for_a_slow_handshake_and_then_sends_goaway);
    tcase_add_loop_test(tcase, offering_only_h2_selects_http_2_at_any_chunk_size, 0, 3);
    tcase_add_test(tcase, large_message_is_echoed_over_tls);
    tcase_add_loop_test(tcase, offering_http_1_or_nothing_selects_http_1, 0, 3);
    tcase_add_loop_test(tcase, listed_certificate_replaces_a_token, 0, sizeof certificates / sizeof certificates[0]);
    tcase_add_loop_test(tcase, stream_ends_when_its_certificate_is_no_longer_accepted, 0, 2);
    tcase_add_test(tcase, optional_tls_serves_plaintext_and_tls);
    tcase_add_test(tcase, burst_of_handshakes_beyond_the_limit_gets_time_for_its_requests);
    tcase_add_test(tcase, prefer_http2_selects_http_2_if_both_are_offered);
    tcase_add_loop_test(tcase, client_port_of_etcd_switches_to_http_2_after_a_misplaced_preface, 0,
                        sizeof ports / sizeof ports[0]);
    tcase_add_test(tcase, plaintext_call_is_rejected_if_tls_is_required);
    tcase_add_test(tcase, incomplete_client_hello_times_out_without_busy_loop);
}

CHECK_MAIN(add_tests)
