#include "server/node/membership/joining.h"
#include "server/node/membership/member_requests.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/support/check_main.h"

static const char *why_waits(struct cluster *cluster, size_t at) {
    static struct node_status status;
    status = cluster_status(cluster, at);
    ck_assert_int_eq(status.role, NODE_WAITING);
    ck_assert_uint_gt(status.waiting_count, 0);
    return status.waiting[0].why;
}

static void assert_waits_because(struct cluster *cluster, size_t at, const char *part) {
    const char *why = why_waits(cluster, at);
    ck_assert_msg(strstr(why, part) != NULL, "'%s' does not say %s", why, part);
}

START_TEST(whoever_is_asked_in_vain_is_asked_again) {
    struct cluster *cluster = cluster_create(2, 1);
    cluster->members[0].options.cluster = cluster_list(1);
    cluster->members[1].options.cluster = (struct members){0};
    cluster->members[1].options.join_url = cluster->members[0].url;
    cluster_start(cluster, 1);
    cluster_settle(cluster);
    assert_waits_because(cluster, 1, "connection refused");
    ck_assert_str_eq(cluster_status(cluster, 1).waiting[0].url, "http://node1:8001");
    cluster_run(cluster, 60000);
    cluster_start(cluster, 0);
    members_await(cluster, 1, "1,2");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_node_that_is_asked_while_its_own_cluster_forms_is_asked_again) {
    struct cluster *cluster = cluster_create(3, 2);
    for (size_t i = 0; i < 2; i++) {
        cluster->members[i].options.cluster = cluster_list(2);
    }
    cluster->members[2].options.cluster = (struct members){0};
    cluster->members[2].options.join_url = cluster->members[0].url;
    cluster_start(cluster, 0);
    cluster_start(cluster, 2);
    cluster_run(cluster, 1000);
    assert_waits_because(cluster, 2, "not in a cluster yet");
    cluster_start(cluster, 1);
    members_await(cluster, 2, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(the_members_it_has_heard_of_are_asked_when_the_first_is_gone) {
    struct cluster *cluster = members_cluster(4, 3, 3);
    size_t leader = cluster_leader(cluster);
    client_await(cluster_transfer(cluster, leader, leader == 0 ? 1 : leader));
    cluster_await_leader(cluster);
    cluster_start(cluster, 3);
    cluster->lost[1][3] = cluster->lost[2][3] = true; /* No leader's call comes. */
    cluster_run(cluster, 1);
    cluster_kill(cluster, 0);
    cluster->lost[1][3] = cluster->lost[2][3] = false;
    members_await(cluster, 3, "1,2,3,4");
    cluster_destroy(cluster);
}
END_TEST

/* Cuts the first node off from the other founders in the turn in which it appends a change. */
static void isolate_before_change(void *context, const struct member *member) {
    (void)context;
    for (size_t i = 1; i < 3 && member->node->member_change_leader->state == MEMBER_CHANGE_LEADER_RUNNING; i++) {
        member->cluster->lost[0][i] = member->cluster->lost[i][0] = true;
    }
}

/* The first node leads, hears nobody but the fourth, which asks it to get in, and dies: the entry that took the fourth in
 * dies with it. `claimed`: the fourth has not even got that. */
static struct cluster *die_with_the_entry(bool learner, bool claimed) {
    struct cluster *cluster = members_cluster(4, 3, 21);
    client_await(cluster_transfer(cluster, cluster_leader(cluster), 0));
    ck_assert_uint_eq(cluster_await_leader(cluster), 0);
    cluster->members[3].options.learner = learner;
    cluster_run(cluster, HEARTBEAT_MS);
    cluster->turned = isolate_before_change;
    cluster_start(cluster, 3);
    cluster->members[3].hold_writes = claimed;
    cluster_run(cluster, ELECTION_MS / 2);
    cluster->turned = NULL;
    ck_assert_uint_gt(cluster_status(cluster, 0).members_index, cluster_status(cluster, 0).raft.commit_index);
    cluster_kill(cluster, 0);
    cluster->members[3].hold_writes = false;
    return cluster;
}

START_TEST(who_was_taken_in_by_a_leader_that_died_with_the_entry_asks_the_next) {
    bool learner = _i % 2 == 1;
    struct cluster *cluster = die_with_the_entry(learner, _i >= 2);
    members_await(cluster, 1, learner ? "1,2,3+4" : "1,2,3,4");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(who_never_got_in_was_not_removed_by_a_later_change) {
    struct cluster *cluster = die_with_the_entry(true, false);
    while (cluster_leader(cluster) == CLUSTER_MAX) {
        cluster_run(cluster, 1);
    }
    assert_problem(client_await(members_by_id(cluster, cluster_leader(cluster), CHANGE_REMOVE, 0)), PROBLEM_NONE, false);
    members_await(cluster, 1, "2,3+4");
    cluster_destroy(cluster);
}
END_TEST

/* At another node's URL, as 127.0.0.1 is one on each machine, or at nobody's. */
START_TEST(who_is_not_where_it_says_is_told_of_advertise) {
    struct cluster *cluster = members_cluster(4, 3, 15);
    size_t follower = (cluster_leader(cluster) + 1) % 3;
    cluster->members[3].options.url = _i == 0 ? cluster->members[follower].url : "http://nowhere:8001";
    cluster_start(cluster, 3);
    cluster_run(cluster, 1000 + RAFT_CATCH_UP_SILENCE_MS);
    assert_waits_because(cluster, 3,
                         _i == 0 ? ", not node 4; start the new node with --advertise"
                                 : "; start the new node with --advertise");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(another_machine_is_a_reason_to_wait) {
    struct cluster *cluster = members_cluster(4, 3, 4);
    cluster->members[3].options.machine = machine_by_name("register");
    cluster_start(cluster, 3);
    cluster_run(cluster, 1000);
    assert_waits_because(cluster, 3, "runs --machine hashmap");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(an_id_that_is_taken_is_a_reason_to_wait_and_the_cure_is_named) {
    struct cluster *cluster = members_cluster(3, 3, 5);
    size_t lost = (cluster_leader(cluster) + 1) % 3;
    size_t other = (lost + 1) % 3;
    cluster_kill(cluster, lost);
    cluster_blank_disk(cluster, lost);
    cluster->members[lost].options.cluster = (struct members){0};
    cluster->members[lost].options.join_url = cluster->members[other].url;
    cluster_start(cluster, lost);
    cluster_run(cluster, 3000);
    assert_waits_because(cluster, lost, "--replace");
    cluster_destroy(cluster);
}
END_TEST

/* Begun from an old backup by a node that was cut off, it takes blank nodes of its list in. */
START_TEST(a_lost_disk_does_not_come_back_in_a_second_cluster) {
    struct cluster *cluster = members_cluster(4, 3, (uint64_t)_i);
    const struct members all = cluster_list(4);
    struct node_options *second = &cluster->members[3].options;
    second->join_url = NULL;
    second->cluster = (struct members){.count = 1, .list = {all.list[3]}};
    cluster_start(cluster, 3);
    cluster_run(cluster, 3000);
    second->cluster = all;
    second->founding = NODE_FOUNDING_RESTORED;
    cluster_restart(cluster, 3);
    cluster_kill(cluster, 2);
    cluster_blank_disk(cluster, 2);
    cluster_run(cluster, 3000);
    cluster->members[2].options.cluster = all;
    cluster_start(cluster, 2);
    cluster_run(cluster, 10000);
    ck_assert_ptr_null(cluster_node(cluster, 2)->core);
    ck_assert_ptr_nonnull(strstr(cluster_status(cluster, 2).waiting[0].why, "--replace"));
    assert_members(cluster, 3, "4");
    cluster_destroy(cluster);
}
END_TEST

/* Between the leader's first request and its snapshot, the node has no members. */
START_TEST(a_node_that_joins_a_restored_cluster_does_not_miss_its_leader) {
    struct cluster *cluster = members_cluster(3, 1, 1);
    const struct members all = cluster_list(3);
    cluster->members[0].options.cluster = all;
    cluster->members[0].options.founding = NODE_FOUNDING_RESTORED;
    cluster_restart(cluster, 0);
    cluster->members[1].options.join_url = nullptr;
    cluster->members[1].options.cluster = all;
    cluster->members[1].options.founding = NODE_FOUNDING_RESTORED;
    cluster_start(cluster, 1);
    bool was_empty = false;
    for (int i = 0; i < 3000; i++) {
        cluster_run(cluster, 1);
        const struct node *node = cluster_node(cluster, 1);
        if (node->core != nullptr) {
            struct problem problem;
            admission_problem(node, &problem);
            ck_assert_msg(strstr(problem.detail, "node 1 (") == nullptr, "%s", problem.detail);
            was_empty = was_empty || node_members(node)->count == 0;
        }
    }
    ck_assert(was_empty);
    cluster_destroy(cluster);
}
END_TEST

/* By --join or by --cluster, alike. */
START_TEST(a_blank_disk_takes_the_place_of_a_lost_one) {
    struct cluster *cluster = members_cluster(3, 3, 6 + (uint64_t)_i);
    assert_result(client_await(cluster_propose(cluster, 0, PUT("a", "1"))), "{}");
    size_t lost = (cluster_leader(cluster) + 1) % 3;
    size_t other = (lost + 1) % 3;
    cluster_kill(cluster, lost);
    cluster_blank_disk(cluster, lost);
    if (_i == 0) {
        cluster->members[lost].options.cluster = (struct members){0};
        cluster->members[lost].options.join_url = cluster->members[other].url;
    }
    cluster->members[lost].options.replace = true;
    cluster_start(cluster, lost);
    members_await(cluster, lost, "1,2,3");
    ck_assert_int_eq(cluster_status(cluster, lost).role, NODE_FOLLOWER);
    const struct members_member *self =
        members_history_self(&cluster_node(cluster, lost)->members_history, lost + 1, cluster->members[lost].incarnation);
    ck_assert_ptr_nonnull(self);
    assert_result(client_await(cluster_get(cluster, lost)), "{\"found\":true,\"value\":1}");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(who_was_removed_and_wiped_is_told_the_cure_first_and_comes_back_by_it) {
    struct cluster *cluster = members_cluster(3, 3, 13);
    size_t removed = (cluster_leader(cluster) + 1) % 3;
    size_t other = (removed + 1) % 3;
    client_await(members_by_id(cluster, other, CHANGE_REMOVE, removed));
    cluster_kill(cluster, removed);
    cluster_blank_disk(cluster, removed);
    cluster_start(cluster, removed);
    cluster_run(cluster, 3000);
    assert_waits_because(cluster, removed, "start this node with --replace");
    char why[PROBLEM_DETAIL_SIZE];
    ck_assert(!node_ready(cluster_node(cluster, removed), why, sizeof why));
    ck_assert_msg(strstr(why, "start this node with --replace") != NULL, "%s", why);
    cluster_kill(cluster, removed);
    cluster->members[removed].options.replace = true;
    cluster_start(cluster, removed);
    members_await(cluster, removed, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

/* Removes a follower, and starts it on an empty disk with --join. Returns its position. */
static size_t remove_and_empty(struct cluster *cluster, size_t contact) {
    const size_t removed = 3 - contact - cluster_leader(cluster);
    assert_problem(client_await(members_by_id(cluster, cluster_leader(cluster), CHANGE_REMOVE, removed)), PROBLEM_NONE,
                   false);
    cluster_kill(cluster, removed);
    cluster_blank_disk(cluster, removed);
    cluster->members[removed].options.cluster = (struct members){0};
    cluster->members[removed].options.join_url = cluster->members[contact].url;
    cluster_start(cluster, removed);
    return removed;
}

START_TEST(removed_id_waits_until_a_client_adds_it) {
    struct cluster *cluster = members_cluster(3, 3, 13);
    const size_t leader = cluster_leader(cluster);
    const size_t removed = remove_and_empty(cluster, (leader + 1) % 3);
    cluster_run(cluster, 3 * JOINING_PAUSE_MAX_MS);
    ck_assert_ptr_null(cluster_node(cluster, removed)->core);
    assert_waits_because(cluster, removed, "raftctl members add");
    assert_result(client_await(members_add_node(cluster, leader, removed, true)), "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

/* A node of an earlier release sends this request, as does one that has probed an outdated member. */
START_TEST(leader_rejects_the_join_of_a_removed_id) {
    struct cluster *cluster = members_cluster(3, 3, 13);
    const size_t leader = cluster_leader(cluster);
    const size_t removed = remove_and_empty(cluster, (leader + 1) % 3);
    const struct message_request join = member_requests_own_request(cluster_node(cluster, removed), CHANGE_ADD, 0);
    assert_problem(client_await(members_change(cluster, leader, &join.change.change, NODE_TIMEOUT_DEFAULT_MS, true)),
                   PROBLEM_CONFLICT, false);
    cluster_destroy(cluster);
}
END_TEST

/* Whatever else there is to say, and however long its URL is. */
START_TEST(there_is_room_for_the_cure_of_a_lost_disk) {
    struct cluster *cluster = members_cluster(3, 3, 14);
    size_t lost = (cluster_leader(cluster) + 1) % 3;
    cluster_kill(cluster, lost);
    cluster_blank_disk(cluster, lost);
    cluster->members[lost].options.url = "http://raftd-0.raftd.production.svc.cluster.example.com:8001";
    cluster_start(cluster, lost);
    cluster_run(cluster, 3000);
    char why[PROBLEM_DETAIL_SIZE];
    ck_assert(!node_ready(cluster_node(cluster, lost), why, sizeof why));
    ck_assert_msg(strncmp(why, "kept out of the cluster; ", 25) == 0, "%s", why);
    ck_assert_msg(strstr(why, "with --replace, or bring its old data directory back") != NULL, "%s", why);
    ck_assert_msg(strstr(why, "must not vote in its place") != NULL, "%s", why);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(what_there_is_no_room_for_is_left_out_and_not_cut) {
    struct cluster *cluster = members_cluster(3, 3, 14);
    size_t lost = (cluster_leader(cluster) + 1) % 3;
    cluster_kill(cluster, lost);
    cluster_blank_disk(cluster, lost);
    cluster_start(cluster, lost);
    cluster_run(cluster, 3000);
    char why[PROBLEM_DETAIL_SIZE];
    struct node_status status;
    ck_assert(!node_ready(cluster_node(cluster, lost), why, sizeof why));
    node_status(cluster_node(cluster, lost), &status);
    bool whole = false;
    for (size_t i = 0; i < status.waiting_count; i++) {
        size_t size = strlen(status.waiting[i].why);
        whole = whole || (size <= strlen(why) && strcmp(why + strlen(why) - size, status.waiting[i].why) == 0);
    }
    ck_assert_msg(whole, "%s", why);
    cluster_destroy(cluster);
}
END_TEST

/* Node 2 alone, its log beginning with a cluster of which node 1 was the only voter; node 1, blank, is to join it. */
static struct cluster *without_its_founder(uint64_t seed) {
    struct cluster *cluster = members_cluster(2, 1, seed);
    cluster->members[1].options.batch_entries = 1;
    cluster_start(cluster, 1);
    members_await(cluster, 1, "1,2");
    client_await(members_by_id(cluster, 1, CHANGE_REMOVE, 0));
    members_await(cluster, 1, "2");
    cluster_kill(cluster, 0);
    cluster_blank_disk(cluster, 0);
    cluster->members[0].options.cluster = (struct members){0};
    cluster->members[0].options.join_url = cluster->members[1].url;
    cluster->members[0].options.replace = true;
    return cluster;
}

/* Returns a cluster whose leader has aborted the replacement of node 1. That node has begun its log, and is cut off. */
static struct cluster *abort_replacement() {
    struct cluster *cluster = without_its_founder(36);
    cluster->network_ms = 20;
    cluster_start(cluster, 0);
    for (unsigned ms = 0; cluster_node(cluster, 0)->core == nullptr; ms++) {
        ck_assert_uint_lt(ms, 20000);
        cluster_run(cluster, 1);
    }
    cluster_set_around(cluster, cluster->lost, 0, true);
    cluster_run(cluster, 3 * RAFT_CATCH_UP_SILENCE_MS);
    assert_members(cluster, 1, "2");
    return cluster;
}

START_TEST(aborted_replacement_of_a_removed_id_is_repeated) {
    struct cluster *cluster = abort_replacement();
    cluster_set_around(cluster, cluster->lost, 0, false);
    members_await(cluster, 0, "1,2");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(removed_id_stays_out_after_a_restart_without_replace) {
    struct cluster *cluster = abort_replacement();
    cluster->members[0].options.replace = false;
    cluster_restart(cluster, 0);
    cluster_set_around(cluster, cluster->lost, 0, false);
    cluster_run(cluster, 30 * ELECTION_MS);
    assert_members(cluster, 1, "2");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(who_reads_of_the_disk_that_was_lost_does_not_stand_for_it) {
    struct cluster *cluster = without_its_founder(36);
    cluster->members[0].options.learner = true;
    cluster_start(cluster, 0);
    struct storage_state state = {0};
    cluster->network_ms = 20;
    for (unsigned ms = 0; state.last.index == 0; ms++) {
        ck_assert_uint_lt(ms, 20000);
        cluster_run(cluster, 1);
        storage_state(cluster->members[0].storage, &state);
    }
    cluster_set_around(cluster, cluster->lost, 0, true);
    assert_members(cluster, 0, "1");
    cluster_restart(cluster, 0);
    cluster_run(cluster, 20 * ELECTION_MS);
    ck_assert(!node_is_leader(cluster_node(cluster, 0)));
    ck_assert_uint_eq(raft_last_index(cluster_node(cluster, 0)->core), state.last.index);
    cluster_set_around(cluster, cluster->lost, 0, false);
    members_await(cluster, 0, "2+1");
    cluster_destroy(cluster);
}
END_TEST

static bool entries_are_on_their_way(const struct cluster *cluster, size_t to) {
    for (size_t i = 0; i < cluster->packet_count; i++) {
        const struct packet *packet = cluster->packets[i];
        if (packet->to == to && packet->state == PACKET_SENT && packet->kind == MESSAGE_APPEND_ENTRIES &&
            strstr(packet->text, "\"entries\":[{") != NULL) {
            return true;
        }
    }
    return false;
}

/* The same, told of it while it stood still for longer than an election time-out: it has read the time, but not the log. */
START_TEST(who_stood_still_while_it_was_told_of_the_disk_that_was_lost_does_not_stand_for_it) {
    struct cluster *cluster = without_its_founder(37);
    cluster_start(cluster, 0);
    const struct node *node = cluster_node(cluster, 0);
    cluster->network_ms = 20;
    for (unsigned ms = 0; !entries_are_on_their_way(cluster, 0); ms++) {
        ck_assert_uint_lt(ms, 20000);
        cluster_run(cluster, 1);
    }
    ck_assert_uint_eq(raft_last_index(node->core), 0);
    cluster->members[0].paused = true;
    cluster_run(cluster, 3 * ELECTION_MS);
    cluster->members[0].paused = false;
    network_deliver(cluster);
    ck_assert_uint_gt(raft_last_index(node->core), 0);
    node_turn(cluster_node(cluster, 0), cluster->now_ms);
    ck_assert_int_eq(raft_role(node->core), RAFT_FOLLOWER);
    members_await(cluster, 0, "1,2");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(who_takes_a_learners_place_is_a_learner) {
    struct cluster *cluster = members_cluster(4, 3, 12);
    cluster->members[3].options.learner = true;
    cluster_start(cluster, 3);
    members_await(cluster, 3, "1,2,3+4");
    cluster_kill(cluster, 3);
    cluster_blank_disk(cluster, 3);
    cluster->members[3].options.learner = false;
    cluster->members[3].options.replace = true;
    cluster_run(cluster, 2 * ELECTION_MS);
    cluster_start(cluster, 3);
    members_await(cluster, 3, "1,2,3+4");
    cluster_run(cluster, 10 * ELECTION_MS);
    assert_members(cluster, 3, "1,2,3+4");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(nobodys_place_is_taken_while_it_is_heard) {
    struct cluster *cluster = members_cluster(4, 3, 9);
    size_t leader = cluster_leader(cluster);
    struct change change = {.kind = CHANGE_REPLACE, .own = true, .members = {.count = 1}};
    for (size_t i = 0; i < 3; i++) {
        change.members.list[0] = members_at(cluster, i, true);
        snprintf(change.members.list[0].incarnation, sizeof change.members.list[0].incarnation,
                 "ffffffffffffffffffffffffffffffff");
        struct client *client = members_change(cluster, leader, &change, 5000, true);
        assert_problem(client_await(client), PROBLEM_CONFLICT, false);
        ck_assert_ptr_nonnull(strstr(client->problem.detail, "responded a moment ago"));
    }
    assert_members(cluster, leader, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(of_two_voters_the_rest_is_no_majority_and_that_is_said) {
    struct cluster *cluster = members_cluster(2, 2, 10);
    cluster_kill(cluster, 1);
    cluster_blank_disk(cluster, 1);
    cluster->members[1].options.replace = true;
    cluster_start(cluster, 1);
    cluster_run(cluster, 20000);
    char why[PROBLEM_DETAIL_SIZE];
    ck_assert(!node_ready(cluster_node(cluster, 1), why, sizeof why)); /* It has room for the first reason. */
    ck_assert_msg(strncmp(why, "waiting to join", 15) == 0 && strstr(why, "not a majority") != NULL, "%s", why);
    struct node_status status = cluster_status(cluster, 1);
    for (size_t i = 0; i < status.waiting_count; i++) { /* Nobody is told to do what was done. */
        ck_assert_ptr_null(strstr(status.waiting[i].why, "start this node with --replace"));
    }
    assert_members(cluster, 0, "1,2");
    cluster_destroy(cluster);
}
END_TEST

/* The leader dies after it has taken the old one out: the blank one's own request brings it in. */
START_TEST(a_replacement_goes_on_under_the_next_leader) {
    struct cluster *cluster = members_cluster(5, 5, 11);
    size_t leader = cluster_leader(cluster);
    size_t lost = (leader + 1) % 5;
    cluster_kill(cluster, lost);
    cluster_blank_disk(cluster, lost);
    cluster->members[lost].options.replace = true;
    cluster->network_ms = 10;
    cluster_start(cluster, lost);
    while (cluster_status(cluster, leader).members.count == 5) {
        cluster_run(cluster, 1);
        ck_assert_uint_lt(cluster->now_ms, 1000000 + 60000);
    }
    cluster_kill(cluster, leader);
    members_await(cluster, lost, "1,2,3,4,5");
    cluster_destroy(cluster);
}
END_TEST

/* The leader, or both, stand still for longer than a new member may make no progress: a machine that sleeps. */
START_TEST(who_is_given_up_on_its_way_in_asks_again) {
    struct cluster *cluster = members_cluster(2, 1, 5);
    cluster->members[0].options.batch_entries = 1;
    cluster_restart(cluster, 0);
    cluster_await_leader(cluster);
    for (int i = 0; i < 200; i++) {
        client_await(cluster_propose(cluster, 0, PUT("a", "1")));
    }
    cluster->network_ms = 20;
    cluster_start(cluster, 1);
    const struct node *node = cluster_node(cluster, 1);
    for (unsigned ms = 0; node->core == NULL || raft_last_index(node->core) < 50; ms++) {
        ck_assert_uint_lt(ms, 20000);
        cluster_run(cluster, 1);
    }
    cluster->members[0].paused = true;
    cluster->members[1].paused = _i == 1;
    cluster_run(cluster, 15000);
    cluster->members[0].paused = cluster->members[1].paused = false;
    members_await(cluster, 0, "1,2");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(who_dies_after_the_leaders_first_call_gets_in_when_it_is_back) {
    struct cluster *cluster = members_cluster(3, 2, 5);
    cluster->members[2].options.batch_entries = 1;
    cluster_start(cluster, 2);
    struct storage_state state = {0};
    for (unsigned ms = 0; !state.identity.formed; ms++) {
        ck_assert_uint_lt(ms, 20000);
        cluster_run(cluster, 1);
        storage_state(cluster->members[2].storage, &state);
    }
    cluster_kill(cluster, 2);
    cluster_run(cluster, 15000);
    assert_members(cluster, 0, "1,2");
    cluster_start(cluster, 2);
    members_await(cluster, 2, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

/* That snapshot does not know it; nor would one of its own, had it been removed (leaderless_test.c). */
START_TEST(who_dies_after_the_leaders_snapshot_gets_in_when_it_is_back) {
    struct cluster *cluster = members_cluster(3, 2, 5);
    for (size_t i = 0; i < 2; i++) {
        cluster->members[i].options.snapshot_entries = 100;
        cluster->members[i].options.batch_entries = 1;
        cluster_restart(cluster, i);
    }
    size_t leader = cluster_await_leader(cluster);
    for (int i = 0; i < 250; i++) {
        client_await(cluster_propose(cluster, leader, PUT("a", "1")));
    }
    cluster->network_ms = 20;
    cluster_start(cluster, 2);
    struct storage_state state = {0};
    for (unsigned ms = 0; state.snapshot.length == 0; ms++) {
        ck_assert_uint_lt(ms, 20000);
        cluster_run(cluster, 1);
        storage_state(cluster->members[2].storage, &state);
    }
    cluster_kill(cluster, 2);
    cluster_run(cluster, 15000);
    assert_members(cluster, leader, "1,2");
    cluster_start(cluster, 2);
    members_await(cluster, 2, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

/* What the options of a node that runs say of others in vain; "": nothing. */
static const char *passes_over(struct cluster *cluster, size_t at) {
    cluster_restart(cluster, at);
    const char *option = node_ignored_option(cluster_node(cluster, at));
    return option == NULL ? "" : option;
}

START_TEST(a_cluster_of_one_joins_no_other_and_that_is_told) {
    struct cluster *cluster = members_cluster(2, 1, 40);
    struct node_options *options = &cluster->members[0].options;
    ck_assert_str_eq(passes_over(cluster, 0), "");
    options->cluster = cluster_list(2);
    ck_assert_str_eq(passes_over(cluster, 0), "--cluster");
    options->founding = NODE_FOUNDING_RECOVERED; /* It takes its list in. */
    ck_assert_str_eq(passes_over(cluster, 0), "");
    options->founding = NODE_FOUNDING_NONE;
    options->cluster = (struct members){0};
    options->discover = "raftd:8001";
    options->expect = 3;
    ck_assert_str_eq(passes_over(cluster, 0), "--discover");
    options->expect = 1; /* It was to found alone. */
    ck_assert_str_eq(passes_over(cluster, 0), "");
    options->expect = 0;
    options->join_url = cluster->members[1].url;
    ck_assert_str_eq(passes_over(cluster, 0), "--join");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(who_is_to_join_or_has_joined_does_what_it_was_told) {
    struct cluster *cluster = members_cluster(2, 1, 41);
    ck_assert_ptr_nonnull(cluster->members[1].options.join_url);
    cluster_start(cluster, 1);
    ck_assert_ptr_null(node_ignored_option(cluster_node(cluster, 1)));
    members_await(cluster, 1, "1,2");
    ck_assert_str_eq(passes_over(cluster, 1), "");
    cluster_destroy(cluster);
}
END_TEST

/* The leader's URL leads to no node, or with `_i` 1 to the new node itself. */
START_TEST(node_stays_out_until_it_can_call_the_leader) {
    struct cluster *cluster = members_cluster(2, 1, 1);
    cluster->members[0].options.url = _i == 0 ? "http://localhost:8001" : cluster->members[1].url;
    cluster_restart(cluster, 0);
    cluster_run(cluster, 5 * (uint64_t)ELECTION_MS);
    cluster_start(cluster, 1);
    cluster_run(cluster, 5 * (uint64_t)ELECTION_MS);
    assert_waits_because(cluster, 1, "cannot call node 1 at http://");
    assert_waits_because(cluster, 1, _i == 0 ? "loopback" : "another node responds");
    ck_assert_int_ne(client_await(members_add_node(cluster, 0, 1, true))->problem.code, PROBLEM_NONE);
    assert_members(cluster, 0, "1");

    cluster->members[0].options.url = cluster->members[0].url;
    cluster_restart(cluster, 0);
    members_await(cluster, 1, "1,2");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(new_url_is_listed_only_once_it_works) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster->members[2].options.url = "http://late:8001";
    cluster_restart(cluster, 2);
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    ck_assert_str_eq(node_member_url(cluster_node(cluster, 0), 3), "http://node3:8001");
    ck_assert_str_eq(node_url_problem(cluster_node(cluster, 2)),
                     "node 1 cannot call node 3 at http://late:8001: connection refused");

    strcpy(cluster->members[2].url, "http://late:8001");
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    ck_assert_str_eq(node_member_url(cluster_node(cluster, 0), 3), "http://late:8001");
    ck_assert_str_eq(node_url_problem(cluster_node(cluster, 2)), "");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(leader_lists_its_rejected_url_only_if_the_old_one_fails) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster->members[2].options.url = "http://late:8001";
    cluster_restart(cluster, 2);
    cluster_run(cluster, 5 * (uint64_t)ELECTION_MS);
    client_await(cluster_transfer(cluster, 0, 2));
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    ck_assert_str_eq(node_member_url(cluster_node(cluster, 0), 3), "http://node3:8001");
    ck_assert_uint_eq(cluster_leader(cluster), 2);

    strcpy(cluster->members[2].url, "http://late:8001");
    cluster_run(cluster, 3 * (uint64_t)ELECTION_MS);
    ck_assert_str_eq(node_member_url(cluster_node(cluster, 0), 3), "http://late:8001");
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, leader_lists_its_rejected_url_only_if_the_old_one_fails);
    tcase_add_loop_test(tcase, node_stays_out_until_it_can_call_the_leader, 0, 2);
    tcase_add_test(tcase, new_url_is_listed_only_once_it_works);
    tcase_add_loop_test(tcase, who_was_taken_in_by_a_leader_that_died_with_the_entry_asks_the_next, 0, 4);
    tcase_add_test(tcase, who_never_got_in_was_not_removed_by_a_later_change);
    tcase_add_test(tcase, whoever_is_asked_in_vain_is_asked_again);
    tcase_add_test(tcase, a_node_that_is_asked_while_its_own_cluster_forms_is_asked_again);
    tcase_add_test(tcase, the_members_it_has_heard_of_are_asked_when_the_first_is_gone);
    tcase_add_loop_test(tcase, who_is_not_where_it_says_is_told_of_advertise, 0, 2);
    tcase_add_test(tcase, another_machine_is_a_reason_to_wait);
    tcase_add_test(tcase, an_id_that_is_taken_is_a_reason_to_wait_and_the_cure_is_named);
    tcase_add_loop_test(tcase, a_lost_disk_does_not_come_back_in_a_second_cluster, 0, 5);
    tcase_add_test(tcase, a_node_that_joins_a_restored_cluster_does_not_miss_its_leader);
    tcase_add_loop_test(tcase, a_blank_disk_takes_the_place_of_a_lost_one, 0, 2);
    tcase_add_test(tcase, who_was_removed_and_wiped_is_told_the_cure_first_and_comes_back_by_it);
    tcase_add_test(tcase, removed_id_waits_until_a_client_adds_it);
    tcase_add_test(tcase, leader_rejects_the_join_of_a_removed_id);
    tcase_add_test(tcase, aborted_replacement_of_a_removed_id_is_repeated);
    tcase_add_test(tcase, removed_id_stays_out_after_a_restart_without_replace);
    tcase_add_test(tcase, there_is_room_for_the_cure_of_a_lost_disk);
    tcase_add_test(tcase, what_there_is_no_room_for_is_left_out_and_not_cut);
    tcase_add_test(tcase, who_reads_of_the_disk_that_was_lost_does_not_stand_for_it);
    tcase_add_test(tcase, who_stood_still_while_it_was_told_of_the_disk_that_was_lost_does_not_stand_for_it);
    tcase_add_test(tcase, who_takes_a_learners_place_is_a_learner);
    tcase_add_test(tcase, nobodys_place_is_taken_while_it_is_heard);
    tcase_add_test(tcase, of_two_voters_the_rest_is_no_majority_and_that_is_said);
    tcase_add_test(tcase, a_replacement_goes_on_under_the_next_leader);
    tcase_add_loop_test(tcase, who_is_given_up_on_its_way_in_asks_again, 0, 2);
    tcase_add_test(tcase, who_dies_after_the_leaders_first_call_gets_in_when_it_is_back);
    tcase_add_test(tcase, who_dies_after_the_leaders_snapshot_gets_in_when_it_is_back);
    tcase_add_test(tcase, a_cluster_of_one_joins_no_other_and_that_is_told);
    tcase_add_test(tcase, who_is_to_join_or_has_joined_does_what_it_was_told);
}

CHECK_MAIN(add_tests)
