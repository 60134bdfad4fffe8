/* Deadlines, hang-ups and the limit, on a clock that the test moves. */
#include "api/http/connections.h"
#include "api/http/http.h"

#include "server/base/work.h"
#include "tests/support/check_main.h"
#include "tests/support/fake_tls.h"
#include "tests/unit/api/harness.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { SWEEP_MS = 200 }; /* Deadlines are kept at least this exactly. */

/* Lets the server see what has been sent or accepted. */
static void settle(struct harness *harness) {
    for (int i = 0; i < 5; i++) {
        harness_turn(harness);
    }
}

static void check_closed_after(struct harness *harness, int client, uint64_t milliseconds) {
    settle(harness);
    harness->now_ms += milliseconds - 1;
    ck_assert(client_is_open(harness, client));
    harness->now_ms += SWEEP_MS;
    ck_assert(client_sees_end(harness, client));
    close(client);
}

START_TEST(a_connection_that_says_nothing_is_closed_after_ten_seconds) {
    struct harness *harness = harness_begin();
    check_closed_after(harness, client_open(harness), CONNECTIONS_HEAD_MS);
    check_limit_hits(harness, LIMIT_HEADER_TIME, 0); /* Peers and browsers open connections in advance. */
    harness_end(harness);
}
END_TEST

START_TEST(a_drip_feeder_of_the_head_is_closed_though_it_goes_on) {
    struct harness *harness = harness_begin();
    int client = client_open(harness);
    client_send_text(harness, client, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n");
    for (int i = 0; i < 9; i++) {
        settle(harness);
        harness->now_ms += 1000;
        ck_assert(client_send_text(harness, client, "X-Drip: 1\r\n"));
    }
    ck_assert(client_is_open(harness, client));
    harness->now_ms += 1000 + SWEEP_MS;
    ck_assert(client_sees_end(harness, client));
    close(client);
    check_limit_hits(harness, LIMIT_HEADER_TIME, 1);
    harness_end(harness);
}
END_TEST

START_TEST(a_kept_connection_may_be_idle_for_longer_than_load_balancers_keep_it) {
    struct harness *harness = harness_begin();
    int client = client_open(harness);
    client_send_text(harness, client, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
    struct reply reply = client_read(harness, client);
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    check_closed_after(harness, client, 75000);
    check_limit_hits(harness, LIMIT_HEADER_TIME, 0);
    check_limit_hits(harness, LIMIT_READ_TIME, 0);
    harness_end(harness);
}
END_TEST

START_TEST(a_kept_connection_may_be_idle_for_as_long_as_told) {
    struct harness *harness = harness_create();
    harness->options.limits.idle_timeout_ms = 620000;
    harness_start(harness);
    int client = client_open(harness);
    client_send_text(harness, client, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
    struct reply reply = client_read(harness, client);
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    check_closed_after(harness, client, 620000);
    harness_end(harness);
}
END_TEST

START_TEST(a_body_has_half_a_minute_and_a_second_for_each_64_kib) {
    struct harness *harness = harness_begin();
    int client = client_open(harness);
    client_send_text(harness, client, "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n1");
    check_closed_after(harness, client, CONNECTIONS_BYTES_MS);
    client = client_open(harness);
    client_send_text(harness, client,
                     "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\n"
                     "Content-Length: 655360\r\n\r\n1");
    check_closed_after(harness, client, CONNECTIONS_BYTES_MS + 10000);
    check_limit_hits(harness, LIMIT_BODY_TIME, 2);
    harness_end(harness);
}
END_TEST

START_TEST(a_chunked_body_earns_its_time_by_what_it_sends) {
    struct harness *harness = harness_begin();
    int client = client_open(harness);
    client_send_text(harness, client,
                     "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\n"
                     "Transfer-Encoding: chunked\r\n\r\n20000\r\n");
    char *bytes = malloc(131072);
    memset(bytes, '1', 131072);
    client_send(harness, client, bytes, 131072);
    free(bytes);
    check_closed_after(harness, client, CONNECTIONS_BYTES_MS + 2000);
    harness_end(harness);
}
END_TEST

START_TEST(whoever_does_not_read_its_answer_is_closed) {
    struct harness *harness = harness_begin();
    size_t size = 16 << 20;
    char *result = malloc(size + 1);
    memset(result, '1', size);
    result[size] = '\0';
    harness->node->result = result;
    int client = client_open(harness);
    client_send_text(harness, client, "POST /v1/query HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
    harness_until_calls(harness, 1);
    settle(harness);
    harness->now_ms += CONNECTIONS_BYTES_MS + 256 * 1000 - 1;
    ck_assert(client_is_open(harness, client));
    harness->now_ms += 2 * SWEEP_MS;
    settle(harness);
    ck_assert(!client_sees_end(harness, client)); /* Part of the answer, then the end. */
    close(client);
    check_limit_hits(harness, LIMIT_READ_TIME, 1);
    harness_end(harness);
    free(result);
}
END_TEST

START_TEST(a_request_that_waits_has_no_deadline_here) {
    struct harness *harness = harness_begin();
    harness->node->hold = true;
    int client = client_open(harness);
    client_send_text(harness, client, "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
    harness_until_calls(harness, 1);
    harness->now_ms += 3600 * 1000;
    ck_assert(client_is_open(harness, client));
    harness->node->hold = false;
    struct reply reply = client_read(harness, client);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    close(client);
    harness_end(harness);
}
END_TEST

START_TEST(whoever_waits_for_long_is_not_asked_about_all_the_time) {
    struct harness *harness = harness_begin();
    harness->node->hold = true;
    int client = client_open(harness);
    client_send_text(harness, client, "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
    harness_until_calls(harness, 1);
    /* Given a request that is looked at again every millisecond, since most answers come soon */
    ck_assert_uint_le(api_timeout_ms(harness->api, harness->now_ms), 1);
    /* When its answer does not */
    for (int i = 0; i < 100; i++) {
        harness->now_ms++;
        harness_turn(harness);
    }
    /* Then the next turn may be long after, and the answer still gets to the client */
    ck_assert_uint_gt(api_timeout_ms(harness->api, harness->now_ms), 1000);
    harness->node->hold = false;
    struct reply reply = client_read(harness, client);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    close(client);
    harness_end(harness);
}
END_TEST

static bool is_cancelled(void *context) {
    return fake_node_last(context)->cancelled;
}

START_TEST(a_client_that_hangs_up_while_it_waits_is_cancelled) {
    struct harness *harness = harness_begin();
    harness->node->hold = true;
    int client = client_open(harness);
    client_send_text(harness, client, "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
    harness_until_calls(harness, 1);
    ck_assert(!fake_node_last(harness->node)->cancelled);
    close(client);
    settle(harness);
    harness->now_ms += CONNECTIONS_FAREWELL_MS + SWEEP_MS;
    harness_until(harness, is_cancelled, harness->node);
    settle(harness);
    harness_until_idle(harness);
    harness_end(harness);
}
END_TEST

static size_t count_hang_ups(const struct connections *connections) {
    size_t count = 0;
    for (size_t i = 0; i < connections->slot_count; i++) {
        count += connections->slots[i] != NULL && connections->slots[i]->hung_up;
    }
    return count;
}

START_TEST(many_hang_ups_are_handled_in_slices) {
    enum { CLIENTS = 100 };
    struct harness *harness = harness_begin();
    struct connections *connections = http_connections(harness->api->http);
    int clients[CLIENTS];
    harness->node->hold = true;
    for (size_t i = 0; i < CLIENTS; i++) {
        clients[i] = client_open(harness);
        client_send_text(harness, clients[i], "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
        harness_until_calls(harness, i + 1);
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        close(clients[i]);
    }
    work_slice = 1;
    connections_collect_hang_ups(connections);
    ck_assert_uint_lt(count_hang_ups(connections), CLIENTS);
    work_slice = WORK_SLICE;
    while (count_hang_ups(connections) < CLIENTS) {
        harness_turn(harness);
    }
    harness->now_ms += CONNECTIONS_FAREWELL_MS + SWEEP_MS;
    harness_until_idle(harness);
    harness_end(harness);
}
END_TEST

START_TEST(a_client_that_hung_up_before_its_request_was_read_is_cancelled_too) {
    struct harness *harness = harness_begin();
    harness->node->hold = true;
    int client = client_open(harness);
    settle(harness);
    const char *text = "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1";
    ck_assert_int_eq(send(client, text, strlen(text), 0), (ssize_t)strlen(text));
    shutdown(client, SHUT_WR);
    harness_until_calls(harness, 1);
    settle(harness);
    harness->now_ms += CONNECTIONS_FAREWELL_MS + SWEEP_MS;
    harness_until(harness, is_cancelled, harness->node);
    close(client);
    harness_end(harness);
}
END_TEST

START_TEST(a_client_that_ended_in_the_middle_of_its_body_is_let_go_soon) {
    struct harness *harness = harness_begin();
    int client = client_open(harness);
    settle(harness);
    const char *text = "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n1";
    ck_assert_int_eq(send(client, text, strlen(text), 0), (ssize_t)strlen(text));
    close(client); /* Text and end come together. */
    settle(harness);
    harness->now_ms += CONNECTIONS_FAREWELL_MS + SWEEP_MS;
    settle(harness);
    harness_until_idle(harness);
    harness_end(harness);
}
END_TEST

/* A chunk's extension, which the library reads only as a whole, and has no room for. Behind an answer that took long, it
 * does not look at the connection's descriptor meanwhile. */
static const char *const before_endless[] = {"",
                                             "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1"};

static int open_endless(struct harness *harness, const char *before) {
    enum { SIZE = 60000 };
    char *bytes = malloc(SIZE);
    int client = client_open(harness);
    int head = snprintf(bytes, SIZE,
                        "%sPOST /v1/propose HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n2;", before);
    memset(bytes + head, 'e', (size_t)(SIZE - head));
    ck_assert_int_eq(send(client, bytes, SIZE, MSG_NOSIGNAL),
                     SIZE); /* At once, so that no read finds less than it could. */
    free(bytes);
    if (before[0] != '\0') {
        harness->node->hold = true;
        harness_until_calls(harness, 1);
        for (int i = 0; i < 100; i++) {
            harness->now_ms++;
            harness_turn(harness);
        }
        harness->node->hold = false;
        struct reply reply = client_read(harness, client);
        ck_assert_uint_eq(reply.status, 200);
        reply_free(&reply);
    }
    return client;
}

enum { TURNS_IN_MS = 100 };

/* Turns that the server asks for at once, in half a second of its clock. */
static unsigned count_hurried(struct harness *harness) {
    unsigned count = 0;
    for (uint64_t end_ms = harness->now_ms + 500; harness->now_ms < end_ms; harness_turn(harness)) {
        bool hurried = api_timeout_ms(harness->api, harness->now_ms) == 0;
        count += hurried ? 1 : 0;
        harness->now_ms += !hurried || count % TURNS_IN_MS == 0 ? 1 : 0;
    }
    return count;
}

START_TEST(what_cannot_be_read_to_its_end_is_refused_and_keeps_nobody_busy) {
    struct harness *harness = harness_begin();
    int client = open_endless(harness, before_endless[_i]);
    ck_assert_uint_lt(count_hurried(harness), 250 * TURNS_IN_MS);
    struct reply reply = client_read(harness, client);
    if (library_refuses()) {
        check_library_refusal(&reply, 0);
    } else {
        check_problem(&reply, 413, "too_large", "rejected");
    }
    harness_until_idle(harness);
    close(client);
    harness_end(harness);
}
END_TEST

START_TEST(whoever_leaves_in_the_middle_of_it_keeps_nobody_busy_either) {
    struct harness *harness = harness_begin();
    int client = open_endless(harness, before_endless[_i]);
    shutdown(client, SHUT_WR);
    ck_assert_uint_lt(count_hurried(harness), 250 * TURNS_IN_MS);
    harness_until_idle(harness);
    ck_assert_uint_gt(api_timeout_ms(harness->api, harness->now_ms), 0);
    close(client);
    harness_end(harness);
}
END_TEST

START_TEST(who_is_slow_to_shake_hands_for_tls_keeps_nobody_busy) {
    struct fake_tls files;
    fake_tls_make_files(&files);
    char certificate[96];
    char key[96];
    snprintf(certificate, sizeof certificate, "%s/node1.pem", files.folder);
    snprintf(key, sizeof key, "%s/node1.key", files.folder);
    struct tls_message message;
    struct tls *tls =
        tls_open(&(struct tls_files){.certificate = certificate, .key = key}, &(struct tls_owner){1, true}, &message);
    ck_assert_msg(tls != NULL, "%s", message.text);
    struct harness *harness = harness_create();
    harness->options.tls = tls;
    harness_start(harness);
    int client = client_open(harness);
    client_send(harness, client, "\x16\x03\x01\x02\x00\x01", 6); /* The beginning of a first message. */
    ck_assert_uint_lt(count_hurried(harness), 250 * TURNS_IN_MS);
    ck_assert(client_is_open(harness, client));
    close(client);
    harness_end(harness);
    tls_close(tls);
    fake_tls_remove_files(&files);
}
END_TEST

static const char *const half_closed[] = {
    "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1",
    "POST /v1/query HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1",
    "GET /v1/query?q=1 HTTP/1.1\r\nHost: localhost\r\n\r\n",
    "GET /v1/sessions/7 HTTP/1.1\r\nHost: localhost\r\n\r\n",
};

START_TEST(a_client_that_only_has_nothing_more_to_say_gets_its_answer) {
    struct harness *harness = harness_begin();
    harness->node->hold = true;
    int client = client_open(harness);
    client_send_text(harness, client, half_closed[_i]);
    harness_until_calls(harness, 1);
    shutdown(client, SHUT_WR);
    settle(harness);
    harness->now_ms += CONNECTIONS_FAREWELL_MS - 1;
    settle(harness);
    harness->node->hold = false;
    struct reply reply = client_read(harness, client);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    ck_assert(client_sees_end(harness, client));
    close(client);
    harness_end(harness);
}
END_TEST

static bool exchange(struct harness *harness, int client, const char *text) {
    if (!client_send_text(harness, client, text)) {
        return false;
    }
    struct reply reply = client_read(harness, client);
    bool answered = reply.status != 0;
    reply_free(&reply);
    return answered;
}

#define HEALTH "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"

START_TEST(beyond_the_limit_the_longest_idle_client_goes) {
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 3;
    harness_start(harness);
    int clients[4];
    for (int i = 0; i < 3; i++) {
        clients[i] = client_open(harness);
        ck_assert(exchange(harness, clients[i], HEALTH));
        harness->now_ms += 1000;
    }
    ck_assert(exchange(harness, clients[0], HEALTH)); /* Now the second one is the longest idle. */
    clients[3] = client_open(harness);
    ck_assert(exchange(harness, clients[3], HEALTH));
    ck_assert(client_sees_end(harness, clients[1]));
    ck_assert(exchange(harness, clients[0], HEALTH));
    ck_assert(exchange(harness, clients[2], HEALTH));
    ck_assert(exchange(harness, clients[3], HEALTH));
    for (int i = 0; i < 4; i++) {
        close(clients[i]);
    }
    check_limit_hits(harness, LIMIT_IDLE_CONNECTIONS, 1);
    check_limit_hits(harness, LIMIT_CONNECTIONS, 0);
    harness_end(harness);
}
END_TEST

static void check_healthy(struct harness *harness, int client) {
    struct reply reply = client_read(harness, client);
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
}

/* Sends a request without running the server. */
static void send_unseen(int client) {
    ck_assert_int_eq(send(client, HEALTH, strlen(HEALTH), 0), (ssize_t)strlen(HEALTH));
}

START_TEST(burst_beyond_the_limit_is_read_before_any_of_it_is_closed) {
    enum { MAXIMUM = 3, CLIENTS = 100 };
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = MAXIMUM;
    harness_start(harness);
    int clients[CLIENTS];
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = client_open(harness);
        send_unseen(clients[i]);
    }
    for (int i = 0; i < CLIENTS; i++) {
        check_healthy(harness, clients[i]);
    }
    settle(harness);
    ck_assert_uint_eq(capacity_used(http_connections(harness->api->http)), MAXIMUM);
    for (int i = 0; i < CLIENTS; i++) {
        close(clients[i]);
    }
    harness_end(harness);
}
END_TEST

/* The writes of a burst get a moment to finish. With `_i` they take longer, and the limit applies again. */
START_TEST(burst_of_writes_is_closed_only_if_it_lasts) {
    enum { MAXIMUM = 3, CLIENTS = 100 };
    static const char request[] = "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1";
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = MAXIMUM;
    harness_start(harness);
    harness->node->hold = true;
    int clients[CLIENTS];
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = client_open(harness);
        ck_assert_int_eq(send(clients[i], request, sizeof request - 1, 0), sizeof request - 1);
    }
    harness_until_calls(harness, CLIENTS);
    const int probe = client_open(harness); /* It needs a second round trip, as in a TLS handshake. */
    ck_assert(client_send_text(harness, probe, "GET /healthz HTTP/1.1\r\n"));
    settle(harness);
    ck_assert(exchange(harness, probe, "Host: localhost\r\n\r\n"));
    close(probe);
    harness->now_ms += _i == 0 ? CONNECTIONS_FRESH_MS - 1 : CONNECTIONS_FRESH_MS;
    settle(harness);
    harness->node->hold = false;
    unsigned served = 0;
    for (int i = 0; i < CLIENTS; i++) {
        struct reply reply = client_read(harness, clients[i]);
        served += reply.status == 200 ? 1 : 0;
        reply_free(&reply);
        close(clients[i]);
    }
    ck_assert_uint_eq(served, _i == 0 ? CLIENTS : 2 * MAXIMUM);
    harness_end(harness);
}
END_TEST

START_TEST(burst_exceeds_the_limit_only_while_the_account_can_afford_it) {
    enum { MAXIMUM = 3, AFFORDABLE = 20, CLIENTS = 100 };
    static const char request[] = "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1";
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = MAXIMUM;
    harness_start(harness);
    harness->node->hold = true;
    const struct connections *connections = http_connections(harness->api->http);
    harness->api->account.size = 2 * connections->capacity.connection_bytes * AFFORDABLE;
    int clients[CLIENTS];
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = client_open(harness);
        ck_assert_int_eq(send(clients[i], request, sizeof request - 1, 0), sizeof request - 1);
    }
    settle(harness);
    ck_assert_uint_gt(capacity_used(connections), 0);
    ck_assert_uint_le(capacity_used(connections), AFFORDABLE + 1);
    for (int i = 0; i < CLIENTS; i++) {
        close(clients[i]);
    }
    harness->node->hold = false;
    harness_end(harness);
}
END_TEST

START_TEST(unread_request_does_not_stop_the_freeing_of_memory) {
    enum { CLIENTS = 4 };
    struct harness *harness = harness_create();
    harness_start(harness);
    int clients[CLIENTS];
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = client_open(harness);
        ck_assert(exchange(harness, clients[i], HEALTH));
    }
    settle(harness);
    send_unseen(clients[0]);
    struct connections *connections = http_connections(harness->api->http);
    struct account *account = &harness->api->account;
    account->size = connections->capacity.connection_bytes;
    account_set_allowance(account, 0);
    connections_free_memory(connections);
    ck_assert_uint_le(account->used, account->size);
    for (int i = 0; i < CLIENTS; i++) {
        close(clients[i]);
    }
    harness_end(harness);
}
END_TEST

START_TEST(kept_connection_with_an_unread_request_is_not_idle) {
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 2;
    harness_start(harness);
    int clients[3];
    for (int i = 0; i < 2; i++) {
        clients[i] = client_open(harness);
        ck_assert(exchange(harness, clients[i], HEALTH));
        harness->now_ms += 1000;
    }
    clients[2] = client_open(harness);
    send_unseen(clients[2]);
    send_unseen(clients[0]);
    check_healthy(harness, clients[0]);
    check_healthy(harness, clients[2]);
    ck_assert(client_sees_end(harness, clients[1]));
    for (int i = 0; i < 3; i++) {
        close(clients[i]);
    }
    harness_end(harness);
}
END_TEST

START_TEST(unread_request_postpones_an_eviction_only_while_the_account_can_afford_it) {
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 2;
    harness_start(harness);
    int clients[2];
    for (int i = 0; i < 2; i++) {
        clients[i] = client_open(harness);
        ck_assert(exchange(harness, clients[i], HEALTH));
    }
    settle(harness);
    send_unseen(clients[0]);
    struct connections *connections = http_connections(harness->api->http);
    harness->api->options.limits.connections_max = 1;
    connections_evict_excess(connections, -1);
    ck_assert_uint_eq(capacity_used(connections), 2);
    harness->api->account.size = harness->api->account.buffers;
    connections_evict_postponed(connections);
    ck_assert_uint_eq(capacity_used(connections), 1);
    for (int i = 0; i < 2; i++) {
        close(clients[i]);
    }
    harness_end(harness);
}
END_TEST

/* Requests that are refused, whose bodies come slowly, are no reason to close who has not come to its request yet. */
START_TEST(beyond_the_limit_who_is_refused_goes_before_newcomers) {
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 3;
    harness_start(harness);
    int clients[4];
    for (int i = 0; i < 4; i++) {
        clients[i] = client_open(harness);
        ck_assert(client_send_text(harness, clients[i],
                                   i == 0 ? "POST /v1/propose HTTP/1.1\r\nHost: elsewhere\r\nContent-Length: 9\r\n\r\n"
                                          : "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n"));
        settle(harness);
        harness->now_ms += 1000;
    }
    ck_assert(client_sees_end(harness, clients[0]));
    for (int i = 1; i < 4; i++) {
        ck_assert(client_is_open(harness, clients[i]));
    }
    for (int i = 0; i < 4; i++) {
        close(clients[i]);
    }
    harness_end(harness);
}
END_TEST

#define VOTE                                                                                                               \
    "{\"cluster_id\":\"00112233445566778899aabbccddeeff\",\"from\":2,\"from_incarnation\":"                                \
    "\"0123456789abcdef0123456789abcdef\",\"to\":1,\"to_incarnation\":\"0123456789abcdef0123456789abcdef\","               \
    "\"round\":5,\"term\":8,\"candidate_id\":2,\"last_log_index\":40,\"last_log_term\":7,\"pre_vote\":true}"

static void send_vote(struct harness *harness, int client) {
    char text[1024];
    snprintf(text, sizeof text, "POST /raft/v1/request_vote HTTP/1.1\r\nHost: n\r\nContent-Length: %zu\r\n\r\n%s",
             strlen(VOTE), VOTE);
    ck_assert(exchange(harness, client, text));
}

START_TEST(each_kept_connection_that_a_peer_closes_is_reported) {
    struct harness *harness = harness_begin();
    int peers[2] = {client_open(harness), client_open(harness)};
    for (int i = 0; i < 4; i++) {
        send_vote(harness, peers[i % 2]);
    }
    int client = client_open(harness);
    ck_assert(exchange(harness, client, HEALTH));
    close(client);
    close(peers[0]);
    settle(harness);
    ck_assert_uint_eq(harness->node->gone_count, 1);
    int once = client_open(harness); /* It says nothing, one way or the other. */
    send_vote(harness, once);
    close(peers[1]);
    settle(harness);
    close(once);
    settle(harness);
    ck_assert_uint_eq(harness->node->gone_count, 2);
    ck_assert_uint_eq(harness->node->gone[0], 2);
    /* What its last request asks still reaches the node before. */
    int last = client_open(harness);
    send_vote(harness, last);
    harness->node->hold = true;
    char text[1024];
    snprintf(text, sizeof text, "POST /raft/v1/request_vote HTTP/1.1\r\nHost: n\r\nContent-Length: %zu\r\n\r\n%s",
             strlen(VOTE), VOTE);
    size_t calls = harness->node->call_count;
    client_send_text(harness, last, text);
    close(last);
    settle(harness);
    ck_assert_uint_eq(harness->node->call_count, calls + 1);
    ck_assert_uint_eq(harness->node->gone_count, 3);
    harness_end(harness);
}
END_TEST

START_TEST(a_connection_for_one_request_says_nothing_of_the_peer) {
    struct harness *harness = harness_begin();
    for (int i = 0; i < 3; i++) {
        int peer = client_open(harness);
        send_vote(harness, peer);
        close(peer);
        settle(harness);
    }
    ck_assert_uint_eq(harness->node->gone_count, 0);
    harness_end(harness);
}
END_TEST

START_TEST(a_connection_that_this_side_closes_says_nothing_of_the_peer) {
    struct harness *harness = harness_begin();
    int peer = client_open(harness);
    send_vote(harness, peer);
    send_vote(harness, peer);
    check_closed_after(harness, peer, CONNECTIONS_PEER_IDLE_MS);
    ck_assert_uint_eq(harness->node->gone_count, 0);
    harness_end(harness);
}
END_TEST

START_TEST(a_peer_is_never_closed_to_make_room_and_may_be_idle_for_longer) {
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 2;
    harness_start(harness);
    int peer = client_open(harness);
    send_vote(harness, peer);
    for (int i = 0; i < 10; i++) {
        harness->now_ms += 1;
        int client = client_open(harness);
        ck_assert(exchange(harness, client, HEALTH));
        close(client);
        settle(harness);
    }
    int clients[4];
    for (int i = 0; i < 4; i++) {
        harness->now_ms += 1;
        clients[i] = client_open(harness);
        ck_assert(exchange(harness, clients[i], HEALTH));
    }
    ck_assert(client_is_open(harness, peer));
    for (int i = 0; i < 4; i++) {
        close(clients[i]);
    }
    send_vote(harness, peer);
    check_closed_after(harness, peer, CONNECTIONS_PEER_IDLE_MS);
    harness_end(harness);
}
END_TEST

START_TEST(when_all_are_busy_twice_the_limit_is_where_waiting_clients_go) {
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 2;
    harness_start(harness);
    harness->node->hold = true;
    int clients[5];
    for (int i = 0; i < 4; i++) {
        harness->now_ms += 1;
        clients[i] = client_open(harness);
        client_send_text(harness, clients[i], "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
        harness_until_calls(harness, (size_t)i + 1);
    }
    for (int i = 0; i < 4; i++) {
        ck_assert(client_is_open(harness, clients[i]));
    }
    harness->now_ms += 1;
    clients[4] = client_open(harness);
    ck_assert(exchange(harness, clients[4], HEALTH));
    ck_assert(client_sees_end(harness, clients[0]));
    settle(harness);
    ck_assert(harness->node->calls[0].cancelled);
    for (int i = 0; i < 5; i++) {
        close(clients[i]);
    }
    check_limit_hits(harness, LIMIT_CONNECTIONS, 1);
    harness_end(harness);
}
END_TEST

/* So few that the library takes 114 connections; idle ones or waiting ones want them all. */
START_TEST(with_few_descriptors_newcomers_are_served_all_the_same) {
    enum { CLIENTS = 120, DESCRIPTORS = 280 };
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 1000;
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS, before.rlim_max}), 0);
    harness_start(harness);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0); /* The clients need some as well. */
    harness->node->hold = true;
    int clients[CLIENTS];
    for (int i = 0; i < CLIENTS; i++) {
        harness->now_ms += 1;
        clients[i] = client_open(harness);
        if (_i == 1) {
            client_send_text(harness, clients[i], "GET /v1/query?q=1 HTTP/1.1\r\nHost: localhost\r\n\r\n");
        }
        settle(harness);
    }
    int newcomer = client_open(harness);
    ck_assert(exchange(harness, newcomer, HEALTH));
    close(newcomer);
    for (int i = 0; i < CLIENTS; i++) {
        close(clients[i]);
    }
    harness_end(harness);
}
END_TEST

START_TEST(three_hundred_idle_connections_slow_nobody) {
    struct harness *harness = harness_create();
    harness->options.limits.connections_max = 1000;
    harness_start(harness);
    int clients[300];
    for (int i = 0; i < 300; i++) {
        clients[i] = client_open(harness);
        if (i % 2 == 0) {
            client_send_text(harness, clients[i], "POST /v1/propose HTTP/1.1\r\nHost: loc");
        }
    }
    for (int i = 0; i < 100; i++) {
        struct reply reply = post(harness, "/v1/propose", "1");
        ck_assert_uint_eq(reply.status, 200);
        reply_free(&reply);
    }
    for (int i = 0; i < 300; i++) {
        close(clients[i]);
    }
    harness_end(harness);
}
END_TEST

START_TEST(small_node_closes_idle_connections_first) {
    enum { CLIENTS = 16 };
    struct harness *harness = harness_create();
    harness->options.limits.account_bytes = 9 * (size_t)API_HTTP_BYTES + 1024;
    harness_start(harness);
    int peer = client_open(harness);
    send_vote(harness, peer);
    harness->node->hold = true;
    int waiting = client_open(harness);
    size_t calls = harness->node->call_count;
    client_send_text(harness, waiting, "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
    harness_until_calls(harness, calls + 1);
    int clients[CLIENTS];
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = client_open(harness);
        ck_assert(exchange(harness, clients[i], HEALTH));
    }
    check_limit_hits(harness, LIMIT_IDLE_CONNECTIONS, CLIENTS / 2);
    for (int i = 0; i < CLIENTS; i++) {
        ck_assert(i < CLIENTS / 2 ? client_sees_end(harness, clients[i]) : client_is_open(harness, clients[i]));
        close(clients[i]);
    }
    ck_assert(client_is_open(harness, peer) && client_is_open(harness, waiting));
    close(peer);
    close(waiting);
    harness_end(harness);
}
END_TEST

START_TEST(large_node_limits_connections_only_by_their_number) {
    struct harness *harness = harness_begin();
    ck_assert_uint_eq(harness->api->account.allowance, SIZE_MAX);
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_connection_that_says_nothing_is_closed_after_ten_seconds);
    tcase_add_test(tcase, a_drip_feeder_of_the_head_is_closed_though_it_goes_on);
    tcase_add_test(tcase, a_kept_connection_may_be_idle_for_longer_than_load_balancers_keep_it);
    tcase_add_test(tcase, a_kept_connection_may_be_idle_for_as_long_as_told);
    tcase_add_test(tcase, a_body_has_half_a_minute_and_a_second_for_each_64_kib);
    tcase_add_test(tcase, a_chunked_body_earns_its_time_by_what_it_sends);
    tcase_add_test(tcase, whoever_does_not_read_its_answer_is_closed);
    tcase_add_test(tcase, a_request_that_waits_has_no_deadline_here);
    tcase_add_test(tcase, whoever_waits_for_long_is_not_asked_about_all_the_time);
    tcase_add_test(tcase, a_client_that_hangs_up_while_it_waits_is_cancelled);
    tcase_add_test(tcase, many_hang_ups_are_handled_in_slices);
    tcase_add_test(tcase, a_client_that_hung_up_before_its_request_was_read_is_cancelled_too);
    tcase_add_test(tcase, a_client_that_ended_in_the_middle_of_its_body_is_let_go_soon);
    tcase_add_loop_test(tcase, what_cannot_be_read_to_its_end_is_refused_and_keeps_nobody_busy, 0,
                        (int)(sizeof before_endless / sizeof *before_endless));
    tcase_add_loop_test(tcase, whoever_leaves_in_the_middle_of_it_keeps_nobody_busy_either, 0,
                        (int)(sizeof before_endless / sizeof *before_endless));
    tcase_add_test(tcase, who_is_slow_to_shake_hands_for_tls_keeps_nobody_busy);
    tcase_add_loop_test(tcase, a_client_that_only_has_nothing_more_to_say_gets_its_answer, 0,
                        (int)(sizeof half_closed / sizeof *half_closed));
    tcase_add_test(tcase, beyond_the_limit_the_longest_idle_client_goes);
    tcase_add_test(tcase, burst_beyond_the_limit_is_read_before_any_of_it_is_closed);
    tcase_add_loop_test(tcase, burst_of_writes_is_closed_only_if_it_lasts, 0, 2);
    tcase_add_test(tcase, burst_exceeds_the_limit_only_while_the_account_can_afford_it);
    tcase_add_test(tcase, unread_request_does_not_stop_the_freeing_of_memory);
    tcase_add_test(tcase, kept_connection_with_an_unread_request_is_not_idle);
    tcase_add_test(tcase, unread_request_postpones_an_eviction_only_while_the_account_can_afford_it);
    tcase_add_test(tcase, beyond_the_limit_who_is_refused_goes_before_newcomers);
    tcase_add_test(tcase, each_kept_connection_that_a_peer_closes_is_reported);
    tcase_add_test(tcase, a_connection_for_one_request_says_nothing_of_the_peer);
    tcase_add_test(tcase, a_connection_that_this_side_closes_says_nothing_of_the_peer);
    tcase_add_test(tcase, a_peer_is_never_closed_to_make_room_and_may_be_idle_for_longer);
    tcase_add_test(tcase, when_all_are_busy_twice_the_limit_is_where_waiting_clients_go);
    tcase_add_loop_test(tcase, with_few_descriptors_newcomers_are_served_all_the_same, 0, 2);
    tcase_add_test(tcase, three_hundred_idle_connections_slow_nobody);
    tcase_add_test(tcase, small_node_closes_idle_connections_first);
    tcase_add_test(tcase, large_node_limits_connections_only_by_their_number);
}

CHECK_MAIN(add_tests)
