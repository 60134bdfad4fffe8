#include "api/routes/cluster/cluster.h"

#include "api/http/internal.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Node 2 is a second server. Node 3 has no server unless a test changes its URL. */
struct pair {
    struct harness *first;
    struct harness *second;
};

static struct pair start_pair(void) {
    struct pair pair = {harness_begin(), harness_create()};
    pair.second->node->status.id = 2;
    harness_start(pair.second);
    pair.first->other = pair.second;
    struct members *members = &pair.first->node->status.members;
    snprintf(members->list[1].url, sizeof members->list[1].url, "http://127.0.0.1:%u", api_port(pair.second->api));
    strcpy(members->list[2].url, "http://127.0.0.1:1"); /* Nothing listens on this port. */
    return pair;
}

static void stop_pair(struct pair *pair) {
    harness_end(pair->first);
    harness_end(pair->second);
}

/* Checks the "nodes" in the response to GET /v1/trace/57. */
static void check_nodes(struct harness *harness, const char *nodes) {
    char body[1024];
    struct reply reply = get(harness, "/v1/trace/57");
    snprintf(body, sizeof body, "{\"index\":57,\"nodes\":[%s]}", nodes);
    check_reply(&reply, 200, body);
}

#define CLUSTER "\"cluster_id\":\"00112233445566778899aabbccddeeff\""
#define SECOND                                                                                                             \
    "{\"id\":2," CLUSTER ",\"state\":\"traced\",\"term\":7,\"steps\":[{\"step\":\"received\",\"node\":1,\"at_us\":0},"     \
    "{\"step\":\"stored\",\"at_us\":1500}]}"

START_TEST(trace_lists_steps_or_state_of_each_member) {
    struct pair pair = start_pair();
    struct trace trace = {.id = {.index = 57, .term = 7}, .count = 2};
    trace.steps[0] = (struct trace_step){.at_us = 9000000, .node = 1, .kind = TRACE_RECEIVED};
    trace.steps[1] = (struct trace_step){.at_us = 9001500, .kind = TRACE_STORED};
    pair.second->node->trace = &trace;
    check_nodes(pair.first, "{\"id\":1," CLUSTER ",\"state\":\"untraced\",\"term\":0,\"steps\":[]}," SECOND
                            ",{\"id\":3,\"state\":\"silent\"}");
    /* Node 3 lacks the path. A response from another node does not count for node 2. */
    struct members *members = &pair.first->node->status.members;
    snprintf(members->list[2].url, sizeof members->list[2].url, "http://127.0.0.1:%u/elsewhere",
             api_port(pair.second->api));
    pair.second->node->status.id = 4;
    check_nodes(pair.first, "{\"id\":1," CLUSTER ",\"state\":\"untraced\",\"term\":0,\"steps\":[]},"
                            "{\"id\":2,\"state\":\"refused\"},{\"id\":3,\"state\":\"refused\"}");
    ck_assert_uint_eq(pair.first->api->traces, 0);
    stop_pair(&pair);
}
END_TEST

static int send_trace_request(struct harness *harness) {
    int client = client_open(harness);
    client_send_text(harness, client, "GET /v1/trace/57 HTTP/1.1\r\nHost: localhost\r\n\r\n");
    return client;
}

static bool is_at_trace_limit(void *context) {
    return ((struct harness *)context)->api->traces == API_TRACES_MAX;
}

START_TEST(concurrent_traces_are_limited_and_disconnect_frees_slot) {
    struct pair pair = start_pair();
    int silent = silent_open(pair.first->node->status.members.list[2].url);
    int clients[API_TRACES_MAX];
    for (size_t i = 0; i < API_TRACES_MAX; i++) {
        clients[i] = send_trace_request(pair.first);
    }
    harness_until(pair.first, is_at_trace_limit, pair.first);
    struct reply reply = get(pair.first, "/v1/trace/57");
    check_problem(&reply, 429, "overloaded", NULL);
    harness_hang_up(pair.first, clients[0]);
    ck_assert_uint_lt(pair.first->api->traces, API_TRACES_MAX);
    for (size_t i = 1; i < API_TRACES_MAX; i++) {
        close(clients[i]);
    }
    close(silent);
    stop_pair(&pair);
}
END_TEST

START_TEST(index_zero_is_400) {
    struct harness *harness = harness_begin();
    struct reply reply = get(harness, "/v1/trace/0");
    check_problem(&reply, 400, "bad_request", NULL);
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, trace_lists_steps_or_state_of_each_member);
    tcase_add_test(tcase, concurrent_traces_are_limited_and_disconnect_frees_slot);
    tcase_add_test(tcase, index_zero_is_400);
}

CHECK_MAIN(add_tests)
