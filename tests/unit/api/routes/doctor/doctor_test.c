/* What the doctor asks of whom, and when; what is made of the answers, checkup_test has. */
#include "api/routes/doctor/doctor.h"

#include "api/routes/doctor/checkup.h"
#include "api/http/acceptor.h"
#include "api/http/internal.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Node 2 is a second server; at node 3's address nobody listens. */
struct two_nodes {
    struct harness *first;
    struct harness *second;
};

static void know_each_other(struct harness *harness, const struct two_nodes *pair) {
    struct members *members = &harness->node->status.members;
    snprintf(members->list[0].url, sizeof members->list[0].url, "http://127.0.0.1:%u", api_port(pair->first->api));
    snprintf(members->list[1].url, sizeof members->list[1].url, "http://127.0.0.1:%u", api_port(pair->second->api));
    strcpy(members->list[2].url, "http://127.0.0.1:1");
    for (size_t i = 0; i < 3; i++) {
        members->list[i].incarnation[0] = '\0';
    }
    harness->node->status.disk = (struct node_disk_status){.free_bytes = UINT64_MAX};
    /* The harness reports one slow write, which must not count as recent. */
    harness->api->troubles.list[TROUBLE_DISK_PAUSED] = (struct trouble_state){.count = 1};
}

static struct two_nodes begin_with_tokens(struct tokens *of_second) {
    struct two_nodes pair = {harness_begin(), harness_create()};
    pair.second->node->status.id = 2;
    pair.second->options.tokens = of_second;
    harness_start(pair.second);
    pair.first->other = pair.second;
    know_each_other(pair.first, &pair);
    know_each_other(pair.second, &pair);
    return pair;
}

static struct two_nodes begin(void) {
    return begin_with_tokens(NULL);
}

static void end(struct two_nodes *pair) {
    harness_end(pair->first);
    harness_end(pair->second);
}

static bool waits_for_its_time(void *context) {
    struct harness *harness = context;
    return api_timeout_ms(harness->api, harness->now_ms) <= CHECKUP_APART_MS;
}

/* An answer, with the time that must pass between the two looks. */
static struct reply ask_doctor_at(struct harness *harness, const char *host) {
    char request[256];
    snprintf(request, sizeof request, "GET /v1/doctor HTTP/1.1\r\nHost: %s\r\n\r\n", host);
    int client = client_open(harness);
    client_send_text(harness, client, request);
    harness_until(harness, waits_for_its_time, harness);
    for (int i = 0; i < 100; i++) { /* Of two milliseconds each at most, and of 20 by the test's clock. */
        harness->now_ms += 20;
        harness_turn(harness);
    }
    struct reply reply = client_read(harness, client);
    close(client);
    return reply;
}

static struct reply ask_doctor(struct harness *harness) {
    return ask_doctor_at(harness, "localhost");
}

static bool has(const struct reply *reply, const char *part) {
    return strstr(reply->body, part) != NULL;
}

static bool all_are_in(void *context) {
    return ((struct harness *)context)->api->doctors == API_DOCTORS_MAX;
}

static bool none_is_in(void *context) {
    return ((struct harness *)context)->api->doctors == 0;
}

START_TEST(members_are_asked_and_what_is_wrong_is_told) {
    struct two_nodes pair = begin();
    struct reply reply = ask_doctor(pair.first);
    ck_assert_uint_eq(reply.status, 200);
    const char begin_of_it[] = "{\"node\":1,\"leader\":2,\"term\":7,\"healthy\":false,\"findings\":[{";
    ck_assert_msg(strncmp(reply.body, begin_of_it, strlen(begin_of_it)) == 0, "%s", reply.body);
    ck_assert_msg(has(&reply, "\"severity\":\"problem\",\"code\":\"member_silent\",\"node\":3,"), "%s", reply.body);
    ck_assert_msg(has(&reply, "(asked by node 1, node 2)"), "%s", reply.body);
    ck_assert_msg(!has(&reply, "\"node\":2,"), "%s", reply.body);
    reply_free(&reply);
    end(&pair);
}
END_TEST

/* Inside a network of containers, and outside of it. */
START_TEST(commands_name_the_node_as_who_asks_reaches_it) {
    struct two_nodes pair = begin();
    struct node_status *leader = &pair.second->node->status;
    leader->role = NODE_LEADER;
    leader->raft.peer_count = 1;
    leader->raft.peers[0] = (struct raft_peer_status){.id = 3, .match_index = 41};
    pair.second->now_ms += CHECKUP_LOST_MS;
    harness_turn(pair.second);
    struct reply reply = ask_doctor(pair.first);
    ck_assert_msg(has(&reply, "curl -X DELETE http://client1.test:8001/v1/members/3"), "%s", reply.body);
    reply_free(&reply);
    reply = ask_doctor_at(pair.first, "node1.test:8001");
    ck_assert_msg(has(&reply, "curl -X DELETE http://node1.test:8001/v1/members/3"), "%s", reply.body);
    reply_free(&reply);
    end(&pair);
}
END_TEST

START_TEST(a_stranger_at_a_members_address_is_told) {
    struct two_nodes pair = begin();
    strcpy(pair.second->node->status.cluster_id, "ffffffffffffffffffffffffffffffff");
    struct reply reply = ask_doctor(pair.first);
    ck_assert_msg(has(&reply, "\"code\":\"other_cluster\",\"node\":2,"), "%s", reply.body);
    reply_free(&reply);
    end(&pair);
}
END_TEST

/* Node 1 was recovered and waits for node 2, which goes on in the old cluster. */
START_TEST(who_is_awaited_is_asked_too_and_may_be_in_a_cluster_that_serves) {
    struct two_nodes pair = begin();
    struct node_status *status = &pair.first->node->status;
    status->waiting_count = 1;
    status->waiting[0] = (struct node_waiting){.id = 2, .why = "should join this cluster"};
    strcpy(status->waiting[0].url, status->members.list[1].url);
    status->members.count = 1;
    pair.first->node->leader = 1;
    struct reply reply = ask_doctor(pair.first);
    ck_assert_msg(!has(&reply, "\"node\":2,"), "%s", reply.body);
    ck_assert_msg(has(&reply, "\"code\":\"waiting\",\"node\":1,"), "%s", reply.body);
    reply_free(&reply);
    strcpy(pair.second->node->status.cluster_id, "ffffffffffffffffffffffffffffffff");
    reply = ask_doctor(pair.first);
    ck_assert_msg(has(&reply, "\"code\":\"other_cluster\",\"node\":2,\"problem\":\"two clusters are serving"), "%s",
                  reply.body);
    pair.second->node->leader = 0; /* Nobody leads there: it is awaited, and no more. */
    reply_free(&reply);
    reply = ask_doctor(pair.first);
    ck_assert_msg(!has(&reply, "other_cluster"), "%s", reply.body);
    reply_free(&reply);
    end(&pair);
}
END_TEST

static struct tokens *open_tokens(const char *text) {
    char path[] = "/tmp/raftd-doctor-XXXXXX";
    int descriptor = mkstemp(path);
    ck_assert_int_eq((int)write(descriptor, text, strlen(text)), (int)strlen(text));
    close(descriptor);
    struct tokens_message message;
    struct tokens *tokens = tokens_open(path, &message);
    unlink(path);
    return tokens;
}

START_TEST(who_refuses_the_token_of_this_node_is_told_as_that) {
    struct tokens *tokens = open_tokens("peer another-token-01\n");
    struct two_nodes pair = begin_with_tokens(tokens);
    struct reply reply = ask_doctor(pair.first);
    ck_assert_msg(has(&reply, "\"code\":\"refused\",\"node\":2,"), "%s", reply.body);
    ck_assert_msg(has(&reply, "answers 401 without a status (asked by node 1)"), "%s", reply.body);
    reply_free(&reply);
    end(&pair);
    tokens_close(tokens);
}
END_TEST

static bool has_metric(struct harness *harness, const char *text) {
    struct reply reply = get(harness, "/metrics");
    const bool is_found = has(&reply, text);
    reply_free(&reply);
    return is_found;
}

static bool reports_other_tokens(void *harness) {
    return has_metric(harness, "raftd_member_tokens_differ{member=\"2\",bundle_host=\"\"} 1");
}

START_TEST(tokens_of_the_members_that_respond_are_compared) {
    struct tokens *own = open_tokens("peer p-1-0123456789ab\n");
    struct tokens *other = open_tokens("peer p-1-0123456789ab\nwrite revoked-01234567\n");
    struct two_nodes pair = begin_with_tokens(other);
    tokens_make_optional(own);
    pair.first->api->credentials.file = pair.first->api->options.tokens = own;
    peers_set_token(pair.first->peers, "p-1-0123456789ab");
    struct reply reply = ask_doctor(pair.first);
    ck_assert_msg(has(&reply, "\"code\":\"tokens_differ\",\"node\":2,"), "%s", reply.body);
    reply_free(&reply);

    struct node_status *status = &pair.first->node->status;
    status->role = NODE_LEADER;
    harness_until(pair.first, reports_other_tokens, pair.first);
    ck_assert(!has_metric(pair.first, "member=\"3\""));
    status->role = NODE_FOLLOWER;
    ck_assert(!has_metric(pair.first, "raftd_member_tokens_differ"));
    status->role = NODE_LEADER;
    status->raft.hard_state.term++; /* The result is from an earlier leadership. */
    ck_assert(!has_metric(pair.first, "raftd_member_tokens_differ"));
    end(&pair);
    tokens_close(own);
    tokens_close(other);
}
END_TEST

START_TEST(nobody_is_asked_by_a_node_that_is_alone) {
    struct harness *harness = harness_begin();
    harness->node->status.disk = (struct node_disk_status){.free_bytes = UINT64_MAX};
    harness->node->status.members.count = 1;
    harness->node->leader = 1;
    harness->node->status.members.list[0].incarnation[0] = '\0';
    for (size_t i = 0; i < 5; i++) {
        harness->node->events[i] = (struct event){.at_ms = i, .kind = EVENT_LEADER, .term = i + 1, .subject = 1};
    }
    harness->node->event_count = 5;
    harness->node->events_ms = 1000;
    struct reply reply = get(harness, "/v1/doctor");
    ck_assert_uint_eq(reply.status, 200);
    ck_assert_msg(has(&reply, "\"code\":\"one_voter\",\"node\":null,"), "%s", reply.body);
    ck_assert_msg(has(&reply, "\"code\":\"leader_changes\",\"node\":null,"), "%s", reply.body);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(whose_disk_stalled_is_asked_when_leaders_hand_over_again_and_again) {
    struct two_nodes pair = begin();
    for (size_t i = 0; i < 5; i++) {
        pair.first->node->events[i] =
            (struct event){.at_ms = i, .kind = EVENT_FOLLOWS, .handed_over = true, .term = i + 1, .subject = 2};
    }
    pair.first->node->event_count = 5;
    pair.first->node->events_ms = 1000;
    struct reply reply = ask_doctor(pair.first);
    ck_assert_msg(!has(&reply, "leader_changes"), "%s", reply.body);
    reply_free(&reply);
    pair.second->node->events[0] = (struct event){.kind = EVENT_DISK_STALLED};
    pair.second->node->event_count = 1;
    reply = ask_doctor(pair.first);
    ck_assert_msg(has(&reply, "\"code\":\"leader_changes\",\"node\":null,"), "%s", reply.body);
    reply_free(&reply);
    end(&pair);
}
END_TEST

START_TEST(a_node_that_waits_is_told_with_its_reason) {
    struct harness *harness = harness_begin();
    struct node_status *status = &harness->node->status;
    status->disk = (struct node_disk_status){.free_bytes = UINT64_MAX};
    status->members.count = 0;
    status->cluster_id[0] = '\0';
    status->role = NODE_WAITING;
    status->waiting_count = 1;
    status->waiting[0] = (struct node_waiting){.id = 3, .url = "http://node3.test:8001", .why = "connection refused"};
    struct reply reply = get(harness, "/v1/doctor");
    ck_assert_msg(has(&reply, "\"code\":\"waiting\",\"node\":1,"), "%s", reply.body);
    ck_assert_msg(has(&reply, "node 3: connection refused"), "%s", reply.body);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(a_client_that_hangs_up_leaves_nothing_behind) {
    for (int turns = 0; turns < 40; turns += 3) {
        struct two_nodes pair = begin();
        int client = client_open(pair.first);
        client_send_text(pair.first, client, "GET /v1/doctor HTTP/1.1\r\nHost: localhost\r\n\r\n");
        for (int i = 0; i < turns; i++) {
            harness_turn(pair.first);
        }
        close(client);
        for (int i = 0; i < 40; i++) {
            pair.first->now_ms += 100;
            harness_turn(pair.first);
        }
        harness_until(pair.first, none_is_in, pair.first);
        end(&pair);
    }
}
END_TEST

static bool is_checkup_queued(void *context) {
    return ((struct harness *)context)->api->next_survey != nullptr;
}

static void send_doctor_requests(struct harness *harness, int *clients, int count) {
    for (int i = 0; i < count; i++) {
        clients[i] = client_open(harness);
        client_send_text(harness, clients[i], "GET /v1/doctor HTTP/1.1\r\nHost: localhost\r\n\r\n");
    }
}

/* Lets time pass until all checkups are over. */
static bool are_checkups_over(void *context) {
    struct harness *harness = context;
    ck_assert_uint_le(harness->api->doctors, API_DOCTORS_MAX);
    harness->now_ms += 20;
    return harness->api->doctors == 0;
}

START_TEST(further_requests_share_the_next_checkup) {
    struct two_nodes pair = begin();
    int clients[3 * API_DOCTORS_MAX];
    send_doctor_requests(pair.first, clients, API_DOCTORS_MAX);
    harness_until(pair.first, all_are_in, pair.first);
    send_doctor_requests(pair.first, clients + API_DOCTORS_MAX, 2 * API_DOCTORS_MAX);
    harness_until(pair.first, is_checkup_queued, pair.first);
    harness_hang_up(pair.first, clients[API_DOCTORS_MAX]); /* The others do not depend on the first that waits. */
    harness_until(pair.first, are_checkups_over, pair.first);
    for (int i = 0; i < 3 * API_DOCTORS_MAX; i++) {
        if (i != API_DOCTORS_MAX) {
            struct reply reply = client_read(pair.first, clients[i]);
            ck_assert_uint_eq(reply.status, 200);
            ck_assert(has(&reply, "\"findings\":["));
            reply_free(&reply);
            close(clients[i]);
        }
    }
    end(&pair);
}
END_TEST

START_TEST(clients_that_hang_up_end_their_checkups) {
    struct two_nodes pair = begin();
    int clients[API_DOCTORS_MAX + 2];
    for (int round = 0; round < 2; round++) {
        send_doctor_requests(pair.first, clients, API_DOCTORS_MAX + 2);
        harness_until(pair.first, is_checkup_queued, pair.first);
        for (int i = 0; i < API_DOCTORS_MAX + 2; i++) { /* In the second round, those that wait leave first. */
            harness_hang_up(pair.first, clients[round == 0 ? i : API_DOCTORS_MAX + 1 - i]);
        }
        harness_until(pair.first, none_is_in, pair.first);
        ck_assert(!is_checkup_queued(pair.first));
    }
    end(&pair);
}
END_TEST

START_TEST(whom_a_node_reaches_is_told_to_its_peers) {
    struct two_nodes pair = begin();
    struct reply reply = get(pair.first, "/raft/v1/reach");
    check_reply(
        &reply, 200,
        "{\"id\":1,\"reach\":[{\"id\":2,\"reachable\":true},{\"id\":3,\"reachable\":false,\"why\":\"connection refused\",\"failure\":3}]}");
    pair.second->node->status.id = 3;
    reply = get(pair.first, "/raft/v1/reach");
    ck_assert_msg(has(&reply, "{\"id\":2,\"reachable\":false,\"why\":\"another node responds\""), "%s", reply.body);
    reply_free(&reply);
    snprintf(pair.first->node->status.members.list[1].url, MEMBERS_URL_SIZE, "http://127.0.0.1:%u/elsewhere",
             api_port(pair.second->api));
    reply = get(pair.first, "/raft/v1/reach");
    ck_assert_msg(has(&reply, "{\"id\":2,\"reachable\":false,\"why\":\"answers 404\",\"failure\":0}"), "%s", reply.body);
    reply_free(&reply);
    pair.first->node->status.members.count = 1;
    reply = get(pair.first, "/raft/v1/reach");
    check_reply(&reply, 200, "{\"id\":1,\"reach\":[]}");
    end(&pair);
}
END_TEST

START_TEST(status_is_fetched_from_the_secure_url) {
    struct two_nodes pair = begin();
    pair.first->node->secure_url = "https://127.0.0.1:1";
    struct reply reply = get(pair.first, "/raft/v1/reach");
    ck_assert_msg(has(&reply, "{\"id\":2,\"reachable\":false,\"why\":\"not asked: its URL is https"), "%s", reply.body);
    reply_free(&reply);
    end(&pair);
}
END_TEST

START_TEST(member_that_accepts_no_new_connection_is_reported) {
    struct two_nodes pair = begin();
    struct reply reply = ask_doctor(pair.first);
    reply_free(&reply);
    acceptor_close(pair.second->api->acceptor, pair.second->now_ms);
    reply = get(pair.first, "/raft/v1/reach");
    ck_assert_msg(has(&reply, "{\"id\":2,\"reachable\":false,\"why\":\"new connections fail"), "%s", reply.body);
    reply_free(&reply);
    reply = ask_doctor(pair.first);
    ck_assert_msg(has(&reply, "node 1 cannot call node 2 at") && has(&reply, "new connections fail"), "%s", reply.body);
    reply_free(&reply);
    end(&pair);
}
END_TEST

START_TEST(steps_are_served_only_on_request) {
    struct harness *harness = harness_begin();
    harness->node->status.disk = (struct node_disk_status){.free_bytes = UINT64_MAX, .stalled = true};
    harness->node->status.members.count = 1;
    struct reply reply = get(harness, "/v1/doctor");
    ck_assert_msg(has(&reply, "\"command\":\"on its machine: iostat -x 1; dmesg | tail\"}"), "%s", reply.body);
    reply_free(&reply);
    reply = get(harness, "/v1/doctor?steps=true");
    ck_assert_msg(has(&reply, "dmesg | tail\",\"steps\":[{\"words\":\"on its machine\","
                              "\"command\":\"iostat -x 1; dmesg | tail\",\"runnable\":true}]}"),
                  "%s", reply.body);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, steps_are_served_only_on_request);
    tcase_add_test(tcase, member_that_accepts_no_new_connection_is_reported);
    tcase_add_test(tcase, status_is_fetched_from_the_secure_url);
    tcase_add_test(tcase, members_are_asked_and_what_is_wrong_is_told);
    tcase_add_test(tcase, commands_name_the_node_as_who_asks_reaches_it);
    tcase_add_test(tcase, a_stranger_at_a_members_address_is_told);
    tcase_add_test(tcase, who_is_awaited_is_asked_too_and_may_be_in_a_cluster_that_serves);
    tcase_add_test(tcase, who_refuses_the_token_of_this_node_is_told_as_that);
    tcase_add_test(tcase, tokens_of_the_members_that_respond_are_compared);
    tcase_add_test(tcase, nobody_is_asked_by_a_node_that_is_alone);
    tcase_add_test(tcase, whose_disk_stalled_is_asked_when_leaders_hand_over_again_and_again);
    tcase_add_test(tcase, a_node_that_waits_is_told_with_its_reason);
    tcase_add_test(tcase, a_client_that_hangs_up_leaves_nothing_behind);
    tcase_add_test(tcase, further_requests_share_the_next_checkup);
    tcase_add_test(tcase, clients_that_hang_up_end_their_checkups);
    tcase_add_test(tcase, whom_a_node_reaches_is_told_to_its_peers);
}

CHECK_MAIN(add_tests)
