#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

#include <fcntl.h>
#include <unistd.h>

/* Sends the node's log into a pipe; answers where to read. */
static int listen_to(struct cluster *cluster, size_t at) {
    int ends[2];
    ck_assert_int_eq(pipe(ends), 0);
    ck_assert_int_eq(fcntl(ends[0], F_SETFL, O_NONBLOCK), 0);
    ck_assert_int_eq(fcntl(ends[1], F_SETFL, O_NONBLOCK), 0);
    cluster->members[at].diagnostics.descriptor = ends[1];
    cluster->members[at].diagnostics.level = DIAGNOSTICS_INFO;
    cluster_node(cluster, at)->io.diagnostics = &cluster->members[at].diagnostics;
    return ends[0];
}

static size_t count(const char *text, const char *words) {
    size_t found = 0;
    for (const char *at = text; (at = strstr(at, words)) != NULL; at++) {
        found++;
    }
    return found;
}

/* What was logged since the last time. */
static const char *logged(int descriptor, char *text, size_t size) {
    ssize_t got = read(descriptor, text, size - 1);
    text[got > 0 ? got : 0] = '\0';
    return text;
}

START_TEST(a_peer_that_falls_silent_and_comes_back_is_two_lines) {
    struct cluster *cluster = cluster_create(3, 1);
    size_t leader = cluster_form(cluster);
    size_t other = cluster_other(cluster, leader);
    int descriptor = listen_to(cluster, leader);
    char text[65536];
    cluster_run(cluster, 10000);
    ck_assert_uint_eq(count(logged(descriptor, text, sizeof text), "peers"), 0);
    cluster_kill(cluster, other);
    cluster_run(cluster, ELECTION_MS - 1);
    ck_assert_uint_eq(count(logged(descriptor, text, sizeof text), "peers"), 0);
    cluster_run(cluster, 20000);
    logged(descriptor, text, sizeof text);
    ck_assert_uint_eq(count(text, "peers"), 1);
    char line[384];
    snprintf(line, sizeof line, " warning peers node %zu (%s) does not respond: connection refused\n", other + 1,
             cluster->members[other].url);
    ck_assert_msg(strstr(text, line) != NULL, "%s", text);
    cluster_start(cluster, other);
    cluster_run(cluster, 20000);
    logged(descriptor, text, sizeof text);
    ck_assert_uint_eq(count(text, "peers"), 1);
    snprintf(line, sizeof line, " info peers node %zu (%s) answers again\n", other + 1, cluster->members[other].url);
    ck_assert_msg(strstr(text, line) != NULL, "%s", text);
    cluster_destroy(cluster);
}
END_TEST

/* How often the log has said so since the last time. */
static size_t told(int descriptor, const char *why) {
    char text[65536];
    char line[128];
    snprintf(line, sizeof line, " does not respond: %s\n", why);
    logged(descriptor, text, sizeof text);
    ck_assert_uint_eq(count(text, line), count(text, "does not respond"));
    return count(text, line);
}

START_TEST(another_reason_for_the_silence_is_told_too) {
    struct cluster *cluster = cluster_create(3, 3);
    size_t leader = cluster_form(cluster);
    size_t other = cluster_other(cluster, leader);
    int descriptor = listen_to(cluster, leader);
    struct node *node = cluster_node(cluster, leader);
    cluster_kill(cluster, other);
    cluster_run(cluster, ELECTION_MS + ELECTION_MS / 2);
    ck_assert_uint_eq(told(descriptor, "connection refused"), 1);
    contacts_failed(node, other + 1, "name not resolved"); /* So soon it may be chance. */
    ck_assert_uint_eq(told(descriptor, "name not resolved"), 0);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_eq(told(descriptor, "connection refused"), 0);
    contacts_failed(node, other + 1, "name not resolved");
    ck_assert_uint_eq(told(descriptor, "name not resolved"), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(reasons_that_take_turns_make_few_lines) {
    struct cluster *cluster = cluster_create(3, 4);
    size_t leader = cluster_form(cluster);
    size_t other = cluster_other(cluster, leader);
    int descriptor = listen_to(cluster, leader);
    char text[65536];
    cluster_kill(cluster, other);
    for (int i = 0; i < 1000; i++) { /* Refused meanwhile. */
        cluster_run(cluster, ELECTION_MS / 2);
        contacts_failed(cluster_node(cluster, leader), other + 1, "timed out");
    }
    size_t lines = count(logged(descriptor, text, sizeof text), "does not respond");
    ck_assert_msg(lines >= 2 && lines <= 10, "%zu lines", lines); /* 500 time-outs are less than 2 to the 9th. */
    cluster_destroy(cluster);
}
END_TEST

/* All that `to` has answered `from` becomes a refusal at its gate. */
static void refuse_all(struct cluster *cluster, size_t from, size_t to, unsigned status, const char *problem) {
    for (size_t i = 0; i < cluster->packet_count; i++) {
        struct packet *packet = cluster->packets[i];
        if (packet->from == from && packet->to == to && packet->state == PACKET_ANSWERED) {
            free(packet->text);
            packet->size = strlen(problem);
            packet->text = memory_text(problem, packet->size);
            packet->status = status;
            packet_answer(cluster, packet);
        }
    }
}

START_TEST(who_refuses_a_token_or_a_certificate_is_told_with_that) {
    static const struct {
        unsigned status;
        const char *problem;
        const char *why;
    } gates[] = {{401, "{\"code\":\"unauthorized\",\"detail\":\"this token is not one of this node's\"}",
                  "it refuses this node's token"},
                 {403, "{\"code\":\"forbidden\",\"detail\":\"the certificate has expired\"}",
                  "it refuses this node: the certificate has expired"},
                 {404, "{\"code\":\"not_found\",\"detail\":\"a page\"}", "another node answered"}};
    struct cluster *cluster = cluster_create(3, 5);
    size_t leader = cluster_form(cluster);
    size_t other = cluster_other(cluster, leader);
    int descriptor = listen_to(cluster, leader);
    cluster->held[other][leader] = true;
    for (unsigned ms = 0; ms < 2 * ELECTION_MS; ms++) {
        cluster_run(cluster, 1);
        refuse_all(cluster, leader, other, gates[_i].status, gates[_i].problem);
    }
    ck_assert_uint_eq(told(descriptor, gates[_i].why), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(while_forming_formation_tells_who_is_missing) {
    struct cluster *cluster = cluster_create(2, 2);
    cluster_start(cluster, 0);
    int descriptor = listen_to(cluster, 0);
    char text[65536];
    cluster_run(cluster, 10000);
    logged(descriptor, text, sizeof text);
    ck_assert_uint_eq(count(text, "peers"), 0);
    ck_assert_uint_eq(count(text, "formation node 2: connection refused"), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(returning_member_logs_that_the_leader_cannot_call_it) {
    struct cluster *cluster = cluster_create(3, 1);
    struct member *member = &cluster->members[cluster_other(cluster, cluster_form(cluster))];
    member->options.url = member->options.cluster.list[member->at].url;
    strcpy(member->url, "http://unlisted:8001");
    cluster_restart(cluster, member->at);
    int descriptor = listen_to(cluster, member->at);
    char text[65536];
    cluster_run(cluster, 20000);
    ck_assert_uint_eq(count(logged(descriptor, text, sizeof text), "cannot call this node at http://node"), 1);
    cluster_destroy(cluster);
}
END_TEST

/* -- A member that moves to the listed URL of another one, which has announced no new URL -- */

static struct members_member move_to_url_of(const struct node *node, size_t mover, size_t other) {
    struct members_member moved = *members_find(node_members(node), mover + 1);
    snprintf(moved.url, sizeof moved.url, "%s", node_member_url(node, other + 1));
    return moved;
}

/* Advances the node's clock without a turn, so that no request gets a response or fails. */
static void pass_time(struct cluster *cluster, struct node *node, uint64_t ms) {
    cluster->now_ms += ms;
    node_tick(node, cluster->now_ms);
}

static const struct {
    bool announces_that_url;
    bool is_called_there;
    uint64_t responded_ago_ms;
    bool is_other_gone;
} moves[] = {
    {true, true, ELECTION_MS - 1, true},
    {true, true, ELECTION_MS, false},
    {true, false, 0, false},
    {false, true, 0, false},
};

START_TEST(member_has_left_its_url_only_if_the_mover_has_recently_responded_there) {
    struct cluster *cluster = cluster_create(3, 1);
    const size_t leader = cluster_form(cluster);
    const size_t mover = cluster_other(cluster, leader);
    const size_t other = cluster_other(cluster, mover);
    struct node *node = cluster_node(cluster, leader);
    const struct members_member moved = move_to_url_of(node, mover, other);
    struct members_member announced = moved;
    if (!moves[_i].announces_that_url) {
        strcpy(announced.url, "http://unlisted:8001");
    }
    contacts_moved(node, &announced);
    if (!moves[_i].is_called_there) {
        contacts_prefer_listed(node, moved.id);
    }
    contacts_answered(node, moved.id, 0);
    pass_time(cluster, node, moves[_i].responded_ago_ms);
    ck_assert_uint_eq(contacts_gone(node, node_members(node), &moved), moves[_i].is_other_gone ? other + 1 : 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(leader_takes_the_url_of_a_member_only_after_an_election_timeout_without_a_response) {
    struct cluster *cluster = cluster_create(3, 1);
    const size_t leader = cluster_form(cluster);
    const size_t other = cluster_other(cluster, leader);
    struct node *node = cluster_node(cluster, leader);
    const struct members_member moved = move_to_url_of(node, leader, other);
    contacts_prefer_listed(node, other + 1);
    contacts_answered(node, other + 1, 0);
    pass_time(cluster, node, ELECTION_MS - 1);
    ck_assert_uint_eq(contacts_gone(node, node_members(node), &moved), 0);
    pass_time(cluster, node, 1);
    ck_assert_uint_eq(contacts_gone(node, node_members(node), &moved), other + 1);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, returning_member_logs_that_the_leader_cannot_call_it);
    tcase_add_test(tcase, a_peer_that_falls_silent_and_comes_back_is_two_lines);
    tcase_add_test(tcase, another_reason_for_the_silence_is_told_too);
    tcase_add_test(tcase, reasons_that_take_turns_make_few_lines);
    tcase_add_loop_test(tcase, who_refuses_a_token_or_a_certificate_is_told_with_that, 0, 3);
    tcase_add_test(tcase, while_forming_formation_tells_who_is_missing);
    tcase_add_loop_test(tcase, member_has_left_its_url_only_if_the_mover_has_recently_responded_there, 0,
                        sizeof moves / sizeof moves[0]);
    tcase_add_test(tcase, leader_takes_the_url_of_a_member_only_after_an_election_timeout_without_a_response);
}

CHECK_MAIN(add_tests)
