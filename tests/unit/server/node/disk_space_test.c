#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/support/check_main.h"

#include <errno.h>

enum { PLENTY = 100 * 1024 * 1024, NONE = 0 };

struct setting {
    struct cluster *cluster;
    size_t leader;
    size_t follower;
    size_t third;
};

/* The disk of this member says what it has room for. */
static void tell(struct setting *now, size_t at, uint64_t for_commands, uint64_t for_entries) {
    struct storage_room room = {.free_bytes = 4711, .for_commands = for_commands, .for_entries = for_entries};
    node_room(cluster_node(now->cluster, at), &room);
    cluster_run(now->cluster, 2 * HEARTBEAT_MS);
}

static struct setting begin(uint64_t seed) {
    struct cluster *cluster = cluster_create(3, seed);
    size_t leader = cluster_form(cluster);
    size_t follower = cluster_other(cluster, leader);
    struct setting now = {cluster, leader, follower, cluster_other(cluster, follower)};
    for (size_t i = 0; i < 3; i++) {
        tell(&now, i, PLENTY, PLENTY);
    }
    return now;
}

static struct client *put(struct setting *now, size_t at) {
    return client_await(cluster_propose(now->cluster, at, PUT("a", "1")));
}

static void assert_full(const struct client *client, const char *why) {
    assert_problem(client, PROBLEM_STORAGE_FULL, false);
    ck_assert_msg(strstr(client->lines[0].problem.detail, why) != NULL, "%s", client->lines[0].problem.detail);
}

/* A full follower that rejected the entry would hold up the no-op beside it, and with that every read. */
START_TEST(full_disks_take_the_entry_that_raises_the_level) {
    struct setting now = {.cluster = cluster_create(3, 1)};
    now.leader = cluster_form_old(now.cluster);
    for (size_t i = 0; i < 3; i++) {
        tell(&now, i, NONE, NONE);
    }
    cluster_upgrade(now.cluster);
    cluster_run(now.cluster, 2 * HEARTBEAT_MS);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_uint_eq(cluster_node(now.cluster, i)->applier.level, LEVEL_NEWEST);
    }
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(a_leader_without_room_refuses_commands_whoever_was_asked_and_answers_queries) {
    struct setting now = begin(1);
    assert_result(put(&now, now.leader), "{}");
    tell(&now, now.third, NONE, PLENTY); /* So that handing over would help nobody. */
    tell(&now, now.leader, NONE, NONE);
    raft_index last = cluster_status(now.cluster, now.leader).raft.last.index;
    assert_full(put(&now, now.leader), "no room is left");
    assert_full(put(&now, now.follower), "no room is left");
    ck_assert_uint_eq(cluster_status(now.cluster, now.leader).raft.last.index, last);
    ck_assert(cluster_status(now.cluster, now.leader).disk.full);
    ck_assert_uint_eq(cluster_status(now.cluster, now.leader).disk.free_bytes, 4711);
    for (size_t i = 0; i < 3; i++) {
        assert_result(client_await(cluster_get(now.cluster, i)), "{\"found\":true,\"value\":1}");
    }
    tell(&now, now.leader, PLENTY, PLENTY);
    assert_result(put(&now, now.follower), "{\"previous\":1}");
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(a_leader_without_room_hands_over_to_one_that_has_and_nobody_is_refused) {
    /* With five voters, one other full one must not be the next. */
    struct cluster *cluster = cluster_create(5, 10);
    struct setting now = {.cluster = cluster, .leader = cluster_form(cluster)};
    size_t full = cluster_other(cluster, now.leader);
    tell(&now, full, NONE, PLENTY);
    raft_term term = cluster_status(cluster, now.leader).raft.hard_state.term;
    struct storage_room none = {0};
    node_room(cluster_node(cluster, now.leader), &none);
    struct client *client = put(&now, now.leader); /* Held meanwhile, then forwarded. */
    assert_result(client, "{}");
    size_t next = cluster_await_leader(cluster);
    ck_assert_uint_ne(next, now.leader);
    ck_assert_uint_ne(next, full);
    ck_assert_uint_eq(cluster_status(cluster, next).raft.hard_state.term, term + 1);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_eq(cluster_status(cluster, next).raft.hard_state.term, term + 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(what_is_on_its_way_to_the_disk_counts) {
    struct setting now = begin(2);
    now.cluster->members[now.leader].hold_writes = true;
    tell(&now, now.leader, 1000, PLENTY);
    struct client *clients[20];
    size_t refused = 0;
    for (size_t i = 0; i < 20; i++) {
        clients[i] = cluster_propose(now.cluster, now.leader, PUT("a", "1"));
    }
    cluster_run(now.cluster, 1);
    for (size_t i = 0; i < 20; i++) {
        refused += clients[i]->answers == 1 && clients[i]->lines[0].problem.code == PROBLEM_STORAGE_FULL ? 1 : 0;
    }
    /* About 160 bytes each: six fit, in one turn ... */
    ck_assert_uint_eq(refused, 14);
    /* ... and no more in later ones, until the disk has told anew. */
    assert_full(put(&now, now.leader), "has no room for");
    now.cluster->members[now.leader].hold_writes = false;
    cluster_run(now.cluster, 1);
    assert_problem(put(&now, now.leader), PROBLEM_NONE, false);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(one_full_follower_is_no_reason_to_refuse_two_are) {
    struct setting now = begin(3);
    tell(&now, now.follower, NONE, PLENTY);
    assert_result(put(&now, now.leader), "{}");
    tell(&now, now.third, NONE, PLENTY);
    assert_full(put(&now, now.leader), "no majority");
    assert_full(put(&now, now.third), "no majority");
    assert_result(client_await(cluster_get(now.cluster, now.third)), "{\"found\":true,\"value\":1}");
    tell(&now, now.third, PLENTY, PLENTY);
    assert_result(put(&now, now.leader), "{\"previous\":1}");
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(a_silent_voter_has_no_room_either) {
    struct setting now = begin(4);
    tell(&now, now.follower, NONE, PLENTY);
    cluster_kill(now.cluster, now.third);
    cluster_run(now.cluster, 2 * ELECTION_MS);
    assert_full(put(&now, now.leader), "no majority");
    tell(&now, now.follower, PLENTY, PLENTY);
    assert_result(put(&now, now.leader), "{}");
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(a_full_follower_that_falls_silent_is_forgotten) {
    struct setting now = begin(5);
    tell(&now, now.follower, NONE, PLENTY);
    cluster_kill(now.cluster, now.follower);
    cluster_run(now.cluster, 2 * ELECTION_MS);
    assert_result(put(&now, now.leader), "{}");
    cluster_start(now.cluster, now.follower); /* And says nothing of a full disk now. */
    cluster_run(now.cluster, 2 * ELECTION_MS);
    tell(&now, now.third, NONE, PLENTY);
    assert_result(put(&now, now.leader), "{\"previous\":1}");
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(a_follower_at_its_end_stores_no_more_commands_and_catches_up_later) {
    struct setting now = begin(6);
    cluster_run(now.cluster, HEARTBEAT_MS);
    tell(&now, now.follower, NONE, NONE);
    raft_index last = cluster_status(now.cluster, now.follower).raft.last.index;
    assert_result(put(&now, now.leader), "{}");
    cluster_run(now.cluster, 5 * HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_status(now.cluster, now.follower).raft.last.index, last);
    ck_assert_uint_eq(node_leader(cluster_node(now.cluster, now.follower)), now.leader + 1); /* Heartbeats are answered. */
    tell(&now, now.follower, PLENTY, PLENTY);
    cluster_run(now.cluster, 5 * HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_status(now.cluster, now.follower).applied_index,
                      cluster_status(now.cluster, now.leader).applied_index);
    assert_machines_equal(now.cluster);
    cluster_destroy(now.cluster);
}
END_TEST

static bool is_ready(struct setting *now, size_t at) {
    char why[128];
    return node_ready(cluster_node(now->cluster, at), why, sizeof why);
}

START_TEST(who_has_no_room_is_not_ready) {
    struct setting now = begin(11);
    tell(&now, now.follower, NONE, PLENTY);
    ck_assert(!is_ready(&now, now.follower));
    ck_assert(is_ready(&now, now.leader) && is_ready(&now, now.third));
    tell(&now, now.third, NONE, PLENTY);
    assert_full(put(&now, now.leader), "no majority");
    ck_assert(!is_ready(&now, now.leader) && !is_ready(&now, now.third));
    tell(&now, now.third, PLENTY, PLENTY);
    ck_assert(is_ready(&now, now.leader) && is_ready(&now, now.third));
    tell(&now, now.follower, PLENTY, NONE); /* Only what is committed finds no room now. */
    ck_assert(is_ready(&now, now.follower));
    assert_result(put(&now, now.leader), "{}");
    cluster_run(now.cluster, 2 * HEARTBEAT_MS);
    ck_assert(!is_ready(&now, now.follower));
    ck_assert(is_ready(&now, now.leader) && is_ready(&now, now.third));
    tell(&now, now.follower, PLENTY, PLENTY);
    cluster_run(now.cluster, 2 * HEARTBEAT_MS);
    ck_assert(is_ready(&now, now.follower));
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(elections_go_on_when_all_are_full) {
    struct setting now = begin(7);
    assert_result(put(&now, now.leader), "{}");
    cluster_run(now.cluster, 2 * HEARTBEAT_MS);
    for (size_t i = 0; i < 3; i++) {
        tell(&now, i, NONE, NONE);
    }
    cluster_kill(now.cluster, now.leader);
    size_t next = cluster_await_leader(now.cluster);
    ck_assert_uint_ne(next, now.leader);
    assert_result(client_await(cluster_get(now.cluster, next)), "{\"found\":true,\"value\":1}");
    assert_full(put(&now, next), "no room is left");
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(a_peer_that_took_no_more_is_sent_nothing_until_it_has_room) {
    struct setting now = begin(8);
    tell(&now, now.follower, NONE, NONE);
    put(&now, now.leader);
    cluster_run(now.cluster, 3 * HEARTBEAT_MS);
    ck_assert(disk_space_refuses(cluster_node(now.cluster, now.leader), now.follower + 1));
    ck_assert(!disk_space_refuses(cluster_node(now.cluster, now.leader), now.third + 1));
    tell(&now, now.follower, PLENTY, PLENTY);
    ck_assert(!disk_space_refuses(cluster_node(now.cluster, now.leader), now.follower + 1));
    cluster_destroy(now.cluster);
}
END_TEST

static enum node_outage_cause outage_of(struct setting *now, size_t at) {
    const struct node_outage *outage = node_outage(cluster_node(now->cluster, at));
    return outage != NULL ? outage->cause : NODE_OUTAGE_NONE;
}

START_TEST(full_follower_has_an_outage_and_ends_the_queries_that_wait) {
    struct setting now = begin(12);
    tell(&now, now.follower, NONE, NONE);
    cluster_run(now.cluster, NODE_OUTAGE_MS - 3 * HEARTBEAT_MS);
    ck_assert_int_eq(outage_of(&now, now.follower), NODE_OUTAGE_NONE);
    cluster_run(now.cluster, 2 * HEARTBEAT_MS);
    ck_assert_int_eq(outage_of(&now, now.follower), NODE_OUTAGE_DISK_LOW);
    assert_result(client_await(cluster_get(now.cluster, now.follower)), "{\"found\":false}");
    assert_result(put(&now, now.leader), "{}");
    assert_problem(client_await(cluster_get(now.cluster, now.follower)), PROBLEM_NOT_READY, false);
    ck_assert_int_eq(outage_of(&now, now.follower), NODE_OUTAGE_DISK_FULL);
    ck_assert(outage_of(&now, now.leader) == NODE_OUTAGE_NONE && outage_of(&now, now.third) == NODE_OUTAGE_NONE);
    tell(&now, now.follower, PLENTY, PLENTY);
    cluster_run(now.cluster, 2 * HEARTBEAT_MS);
    ck_assert_int_eq(outage_of(&now, now.follower), NODE_OUTAGE_NONE);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(no_node_has_an_outage_if_most_are_full) {
    struct setting now = begin(13);
    tell(&now, now.follower, NONE, PLENTY);
    tell(&now, now.third, NONE, PLENTY);
    cluster_run(now.cluster, 2 * NODE_OUTAGE_MS);
    for (size_t i = 0; i < 3; i++) {
        ck_assert(!is_ready(&now, i));
        ck_assert_int_eq(outage_of(&now, i), NODE_OUTAGE_NONE);
    }
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(every_node_lists_a_full_member) {
    struct setting now = begin(14);
    for (size_t full = 2; full-- > 0;) {
        tell(&now, now.follower, full == 1 ? NONE : PLENTY, PLENTY);
        cluster_run(now.cluster, 2 * HEARTBEAT_MS);
        for (size_t i = 0; i < 3; i++) {
            raft_node_id ids[RAFT_MEMBERS_MAX];
            ck_assert_uint_eq(node_full_members(cluster_node(now.cluster, i), ids), full);
            ck_assert(full == 0 || ids[0] == now.follower + 1);
        }
    }
    cluster_destroy(now.cluster);
}
END_TEST

static void report_error(struct setting *now, size_t at, int error) {
    const struct storage_room room = {.free_bytes = PLENTY, .for_commands = PLENTY, .for_entries = PLENTY, .error = error};
    node_room(cluster_node(now->cluster, at), &room);
    cluster_run(now->cluster, 4 * HEARTBEAT_MS);
}

/* In run 0 the leader has the error, and in run 1 a follower. The third node is full. */
START_TEST(every_node_names_a_disk_error_and_lists_only_full_members) {
    struct setting now = begin(15);
    const size_t faulty = _i == 0 ? now.leader : now.follower;
    tell(&now, now.third, NONE, PLENTY);
    report_error(&now, faulty, EROFS);
    char cause[PROBLEM_DETAIL_SIZE];
    snprintf(cause, sizeof cause, "node %zu cannot write to its data directory (Read-only file system)", faulty + 1);
    for (size_t i = 0; i < 3; i++) {
        assert_full(put(&now, i), cause);
        char why[PROBLEM_DETAIL_SIZE];
        ck_assert(!node_ready(cluster_node(now.cluster, i), why, sizeof why));
        ck_assert_msg((strstr(why, cause) != NULL) == (i != now.third), "%s", why);
        raft_node_id ids[RAFT_MEMBERS_MAX];
        ck_assert_uint_eq(node_full_members(cluster_node(now.cluster, i), ids), 1);
        ck_assert_uint_eq(ids[0], now.third + 1);
    }
    report_error(&now, faulty, 0);
    assert_result(put(&now, now.follower), "{}");
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(leader_with_a_disk_error_hands_over) {
    struct setting now = begin(16);
    report_error(&now, now.leader, EACCES);
    assert_result(put(&now, now.leader), "{}");
    ck_assert_int_eq(cluster_status(now.cluster, now.leader).role, NODE_FOLLOWER);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(only_the_follower_with_a_disk_error_is_not_ready) {
    struct setting now = begin(17);
    report_error(&now, now.follower, EROFS);
    ck_assert(!is_ready(&now, now.follower));
    ck_assert(is_ready(&now, now.leader) && is_ready(&now, now.third));
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(rejection_does_not_blame_the_disk_error_of_a_learner) {
    struct setting now = begin(18);
    assert_problem(client_await(members_add_node(now.cluster, now.leader, now.third, false)), PROBLEM_NONE, false);
    report_error(&now, now.third, EROFS);
    tell(&now, now.follower, NONE, PLENTY);
    assert_full(put(&now, now.leader), "no majority of the voters has disk space");
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(command_waits_for_freeable_space_unless_the_disk_has_an_error) {
    struct setting now = begin(19);
    struct node *node = cluster_node(now.cluster, now.leader);
    node_room(node, &(struct storage_room){.for_commands = NONE, .error = _i == 0 ? 0 : EROFS});
    disk_space_set_freeable(node, true);
    ck_assert(!disk_space_is_awaited(node));
    ck_assert_int_eq(disk_space_defer(node, 1, 100), _i == 0);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(expired_report_names_no_full_member_and_does_not_hide_the_leaders_full_disk) {
    struct setting now = begin(20);
    const struct node *node = cluster_node(now.cluster, now.leader);
    raft_node_id ids[RAFT_MEMBERS_MAX];
    tell(&now, now.follower, NONE, PLENTY);
    cluster_kill(now.cluster, now.follower);
    cluster_run(now.cluster, ELECTION_MS);
    ck_assert_uint_eq(node_full_members(node, ids), 0);
    ck_assert(!disk_space_majority_is_full(node));
    tell(&now, now.leader, NONE, PLENTY);
    ck_assert(disk_space_majority_is_full(node));
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(full_majority_bars_commands_and_excludes_only_a_member_that_rejects_entries) {
    struct setting now = begin(21);
    const struct node *node = cluster_node(now.cluster, now.leader);
    tell(&now, now.follower, NONE, NONE);
    assert_result(put(&now, now.leader), "{}");
    ck_assert(!disk_space_bars_commands(node));
    tell(&now, now.third, NONE, PLENTY);
    ck_assert(disk_space_bars_commands(node));
    ck_assert(disk_space_excludes(node, now.follower + 1));
    ck_assert(!disk_space_excludes(node, now.third + 1));
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(leader_chooses_its_successor_only_if_a_follower_is_full) {
    struct setting now = begin(22);
    const struct node *node = cluster_node(now.cluster, now.leader);
    ck_assert_uint_eq(disk_space_choose_successor(node), 0);
    tell(&now, now.follower, NONE, PLENTY);
    ck_assert_uint_eq(disk_space_choose_successor(node), now.third + 1);
    cluster_destroy(now.cluster);
}
END_TEST

static struct cluster_fate lose_append_entries(void *context, size_t from, size_t to, enum message_kind kind,
                                               bool is_answer) {
    (void)context, (void)from, (void)to, (void)is_answer;
    return (struct cluster_fate){.lost = kind == MESSAGE_APPEND_ENTRIES};
}

static bool has_leader(struct cluster *cluster) {
    return cluster_leader(cluster) != CLUSTER_MAX;
}

START_TEST(report_of_a_full_majority_ends_with_its_term) {
    struct setting now = begin(23);
    tell(&now, now.follower, NONE, PLENTY);
    tell(&now, now.third, NONE, PLENTY);
    cluster_run(now.cluster, HEARTBEAT_MS);
    ck_assert(disk_space_majority_is_full(cluster_node(now.cluster, now.follower)));
    ck_assert(disk_space_majority_is_full(cluster_node(now.cluster, now.third)));
    now.cluster->fate = lose_append_entries;
    cluster_kill(now.cluster, now.leader);
    ck_assert(cluster_run_until(now.cluster, has_leader, 30 * (uint64_t)ELECTION_MS));
    const size_t voter = cluster_leader(now.cluster) == now.follower ? now.third : now.follower;
    ck_assert(!disk_space_majority_is_full(cluster_node(now.cluster, voter)));
    cluster_destroy(now.cluster);
}
END_TEST

static void check_turn_in_term_0(void *context, const struct member *member) {
    if (member->node->core != NULL && raft_current_term(member->node->core) == 0) {
        ck_assert(!disk_space_majority_is_full(member->node));
        *(bool *)context = true;
    }
}

START_TEST(new_member_assumes_no_full_majority_before_its_first_term) {
    struct cluster *cluster = members_cluster(2, 1, 24);
    bool was_checked = false;
    cluster->turned = check_turn_in_term_0;
    cluster->turned_context = &was_checked;
    cluster_start(cluster, 1);
    members_await(cluster, 1, "1,2");
    ck_assert(was_checked);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, every_node_names_a_disk_error_and_lists_only_full_members, 0, 2);
    tcase_add_test(tcase, leader_with_a_disk_error_hands_over);
    tcase_add_test(tcase, only_the_follower_with_a_disk_error_is_not_ready);
    tcase_add_test(tcase, rejection_does_not_blame_the_disk_error_of_a_learner);
    tcase_add_loop_test(tcase, command_waits_for_freeable_space_unless_the_disk_has_an_error, 0, 2);
    tcase_add_test(tcase, full_follower_has_an_outage_and_ends_the_queries_that_wait);
    tcase_add_test(tcase, no_node_has_an_outage_if_most_are_full);
    tcase_add_test(tcase, every_node_lists_a_full_member);
    tcase_add_test(tcase, full_disks_take_the_entry_that_raises_the_level);
    tcase_add_test(tcase, a_leader_without_room_refuses_commands_whoever_was_asked_and_answers_queries);
    tcase_add_test(tcase, a_leader_without_room_hands_over_to_one_that_has_and_nobody_is_refused);
    tcase_add_test(tcase, what_is_on_its_way_to_the_disk_counts);
    tcase_add_test(tcase, one_full_follower_is_no_reason_to_refuse_two_are);
    tcase_add_test(tcase, a_silent_voter_has_no_room_either);
    tcase_add_test(tcase, a_full_follower_that_falls_silent_is_forgotten);
    tcase_add_test(tcase, a_follower_at_its_end_stores_no_more_commands_and_catches_up_later);
    tcase_add_test(tcase, who_has_no_room_is_not_ready);
    tcase_add_test(tcase, elections_go_on_when_all_are_full);
    tcase_add_test(tcase, a_peer_that_took_no_more_is_sent_nothing_until_it_has_room);
    tcase_add_test(tcase, expired_report_names_no_full_member_and_does_not_hide_the_leaders_full_disk);
    tcase_add_test(tcase, full_majority_bars_commands_and_excludes_only_a_member_that_rejects_entries);
    tcase_add_test(tcase, leader_chooses_its_successor_only_if_a_follower_is_full);
    tcase_add_test(tcase, report_of_a_full_majority_ends_with_its_term);
    tcase_add_test(tcase, new_member_assumes_no_full_majority_before_its_first_term);
}

CHECK_MAIN(add_tests)
