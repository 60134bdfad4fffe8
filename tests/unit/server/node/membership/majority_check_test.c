/* A change of the members needs responses that are newer than its request. */
#include "tests/unit/server/cluster_members.h"
#include "tests/support/check_main.h"

enum request { REMOVE_FOLLOWER, REMOVE_LEADER, DEMOTE_FOLLOWER, PUT_TWO, REQUEST_COUNT };

static void assert_conflict(struct client *client, size_t silent) {
    char part[32];
    assert_problem(client_await(client), PROBLEM_CONFLICT, false);
    snprintf(part, sizeof part, "silent: %zu", silent + 1);
    const char *found = strstr(client->problem.detail, part);
    ck_assert_msg(found != NULL && strcmp(found, part) == 0, "%s", client->problem.detail);
}

/* Requests exactly the voters in the bit set `voters`. */
static struct client *put_voters(struct cluster *cluster, size_t at, unsigned voters) {
    struct change change = {.kind = CHANGE_PUT};
    for (size_t i = 0; i < cluster->count; i++) {
        const struct members_member member = members_at(cluster, i, true);
        if ((voters >> i & 1) != 0) {
            members_add(&change.members, &member);
        }
    }
    return members_change(cluster, at, &change, NODE_TIMEOUT_MAX_MS, true);
}

static struct client *send_request(struct cluster *cluster, enum request request, size_t leader, size_t healthy) {
    switch (request) {
    case REMOVE_FOLLOWER:
        return members_by_id(cluster, healthy, CHANGE_REMOVE, healthy);
    case REMOVE_LEADER:
        return members_by_id(cluster, leader, CHANGE_REMOVE, leader);
    case DEMOTE_FOLLOWER:
        return members_add_node(cluster, leader, healthy, false);
    default:
        return put_voters(cluster, leader, 7U & ~(1U << healthy));
    }
}

START_TEST(change_just_after_a_failure_is_rejected) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    const size_t leader = cluster_leader(cluster);
    const size_t failed = (leader + 1) % 3;
    const bool is_killed = _i % 2 == 0;
    if (is_killed) {
        cluster_kill(cluster, failed);
    } else {
        cluster_set_around(cluster, cluster->lost, failed, true);
    }
    struct client *client = send_request(cluster, (enum request)(_i / 2), leader, (leader + 2) % 3);
    assert_conflict(client, failed);
    ck_assert_uint_le(client->answered_ms - client->asked_ms, is_killed ? 0 : ELECTION_MS + HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_leader(cluster), leader);
    assert_members(cluster, leader, "1,2,3");
    assert_result(client_await(cluster_propose(cluster, leader, PUT("a", "1"))), "{}");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(response_to_an_earlier_heartbeat_does_not_count) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    const size_t leader = cluster_leader(cluster);
    const size_t failed = (leader + 1) % 3;
    cluster->held[failed][leader] = true;
    cluster_run(cluster, HEARTBEAT_MS);
    cluster->lost[leader][failed] = true;
    struct client *client = members_by_id(cluster, leader, CHANGE_REMOVE, (leader + 2) % 3);
    cluster_settle(cluster);
    cluster->held[failed][leader] = false;
    assert_conflict(client, failed);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(member_that_has_just_failed_is_removed_at_once) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    const size_t leader = cluster_leader(cluster);
    const size_t failed = (leader + 1) % 3;
    cluster_set_around(cluster, cluster->lost, failed, true);
    struct client *client = members_by_id(cluster, leader, CHANGE_REMOVE, failed);
    cluster_settle(cluster);
    assert_problem(client, PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(refused_connection_before_the_request_does_not_count) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    const size_t leader = cluster_leader(cluster);
    const size_t restarted = (leader + 1) % 3;
    cluster_kill(cluster, restarted);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster_start(cluster, restarted);
    assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, (leader + 2) % 3)), PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(removed_leader_hands_over_to_a_voter_that_responds) {
    struct cluster *cluster = members_cluster(5, 5, 1);
    const size_t leader = cluster_leader(cluster);
    cluster_kill(cluster, leader == 0 ? 1 : 0);
    assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, leader)), PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(learner_that_has_just_failed_is_not_promoted) {
    struct cluster *cluster = members_cluster(2, 1, 1);
    cluster->members[1].options.learner = true;
    cluster_start(cluster, 1);
    members_await(cluster, 1, "1+2");
    cluster_kill(cluster, 1);
    assert_conflict(members_by_id(cluster, 0, CHANGE_PROMOTE, 1), 1);
    cluster_destroy(cluster);
}
END_TEST

/* The future voters are a follower and a new node. The follower fails just before the new node has caught up. */
START_TEST(failure_during_catch_up_reverts_the_change) {
    struct cluster *cluster = members_cluster(4, 3, 1);
    const size_t leader = cluster_leader(cluster);
    const size_t failed = (leader + 1) % 3;
    cluster->members[3].options.learner = true;
    cluster_start(cluster, 3);
    members_await(cluster, 3, "1,2,3+4");
    cluster->members[3].hold_writes = true;
    struct client *client = put_voters(cluster, leader, 1U << failed | 1U << 3);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_kill(cluster, failed);
    cluster->members[3].hold_writes = false;
    assert_conflict(client, failed);
    assert_members(cluster, leader, "1,2,3+4");
    assert_result(client_await(cluster_propose(cluster, leader, PUT("a", "1"))), "{}");
    cluster_destroy(cluster);
}
END_TEST

/* -- Members that respond, but cannot write -- */

enum { FULL_AND_CURRENT, FULL_AND_BEHIND, STALLED_AND_CURRENT, STALLED_AND_BEHIND, DISK_COUNT };

static void fill_disk(struct cluster *cluster, size_t at) {
    node_room(cluster_node(cluster, at), &(struct storage_room){.free_bytes = 100});
}

static void assert_write(struct cluster *cluster, size_t at) {
    assert_problem(client_await(cluster_propose(cluster, at, PUT("a", "1"))), PROBLEM_NONE, false);
}

static void assert_unwritable(struct client *client, size_t at) {
    char part[48];
    assert_problem(client_await(client), PROBLEM_CONFLICT, false);
    snprintf(part, sizeof part, "disk of node %zu is full", at + 1);
    ck_assert_msg(strstr(client->problem.detail, part) != NULL, "%s", client->problem.detail);
}

START_TEST(change_that_needs_an_unwritable_voter_is_rejected) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    const size_t leader = cluster_leader(cluster);
    const size_t failed = (leader + 1) % 3;
    const int disk = _i % DISK_COUNT;
    if (disk == STALLED_AND_CURRENT || disk == STALLED_AND_BEHIND) {
        cluster->members[failed].hold_writes = true;
    } else {
        fill_disk(cluster, failed);
    }
    if (disk == FULL_AND_BEHIND || disk == STALLED_AND_BEHIND) {
        assert_write(cluster, leader);
    }
    assert_unwritable(send_request(cluster, (enum request)(_i / DISK_COUNT), leader, (leader + 2) % 3), failed);
    assert_write(cluster, leader);
    assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, failed)), PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(removal_beside_an_idle_leader_with_a_hung_disk_is_rejected) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    const size_t hung = cluster_leader(cluster);
    cluster->members[hung].hold_writes = true;
    /* The leader steps down, and falls silent because it cannot store the next term. */
    assert_conflict(members_by_id(cluster, (hung + 1) % 3, CHANGE_REMOVE, (hung + 2) % 3), hung);
    assert_write(cluster, (hung + 1) % 3);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(removal_waits_for_a_slow_voter_while_writes_continue) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    const size_t leader = cluster_leader(cluster);
    cluster->members[(leader + 1) % 3].hold_writes = true;
    assert_write(cluster, leader);
    struct client *client = members_by_id(cluster, leader, CHANGE_REMOVE, (leader + 2) % 3);
    cluster_run(cluster, MEMBER_CHANGE_LEADER_LAG_MS / 2);
    assert_write(cluster, leader);
    cluster->members[(leader + 1) % 3].hold_writes = false;
    assert_problem(client_await(client), PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

static struct cluster *create_with_learner(size_t voters, const char *members) {
    struct cluster *cluster = members_cluster(voters + 1, voters, 1);
    cluster->members[voters].options.learner = true;
    cluster_start(cluster, voters);
    members_await(cluster, voters, members);
    return cluster;
}

START_TEST(disk_that_fills_during_catch_up_reverts_the_change) {
    struct cluster *cluster = create_with_learner(1, "1+2");
    cluster->members[1].hold_writes = true;
    struct client *client = members_by_id(cluster, 0, CHANGE_PROMOTE, 1);
    cluster_run(cluster, HEARTBEAT_MS);
    fill_disk(cluster, 1);
    cluster->members[1].hold_writes = false;
    assert_unwritable(client, 1);
    assert_members(cluster, 0, "1+2");
    assert_write(cluster, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(promotion_that_cannot_be_committed_does_not_block_a_removal) {
    struct cluster *cluster = create_with_learner(2, "1,2+3");
    const size_t leader = cluster_leader(cluster);
    fill_disk(cluster, 1 - leader);
    client_await(cluster_propose(cluster, leader, PUT("a", "1")));
    assert_unwritable(members_by_id(cluster, leader, CHANGE_PROMOTE, 2), 1 - leader);
    assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, 1 - leader)), PROBLEM_NONE, false);
    assert_write(cluster, leader);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(voter_can_be_added_while_all_disks_are_full) {
    struct cluster *cluster = create_with_learner(2, "1,2+3");
    fill_disk(cluster, 0);
    fill_disk(cluster, 1);
    cluster_run(cluster, ELECTION_MS);
    assert_problem(client_await(members_by_id(cluster, 0, CHANGE_PROMOTE, 2)), PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(transfer_avoids_a_full_voter) {
    struct cluster *cluster = members_cluster(3, 3, 1);
    const size_t leader = cluster_leader(cluster);
    const size_t full = leader == 0 ? 1 : 0;
    const raft_term term = raft_current_term(cluster_node(cluster, leader)->core);
    fill_disk(cluster, full);
    cluster_run(cluster, HEARTBEAT_MS);
    if (_i == 0) {
        cluster_transfer(cluster, leader, CLUSTER_MAX);
    } else {
        node_shut_down(cluster_node(cluster, leader));
    }
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(raft_current_term(cluster_node(cluster, leader)->core), term + 1);
    assert_write(cluster, full);
    assert_unwritable(cluster_transfer(cluster, full, full), full);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, change_that_needs_an_unwritable_voter_is_rejected, 0, DISK_COUNT * REQUEST_COUNT);
    tcase_add_test(tcase, removal_beside_an_idle_leader_with_a_hung_disk_is_rejected);
    tcase_add_test(tcase, removal_waits_for_a_slow_voter_while_writes_continue);
    tcase_add_test(tcase, disk_that_fills_during_catch_up_reverts_the_change);
    tcase_add_test(tcase, promotion_that_cannot_be_committed_does_not_block_a_removal);
    tcase_add_test(tcase, voter_can_be_added_while_all_disks_are_full);
    tcase_add_loop_test(tcase, transfer_avoids_a_full_voter, 0, 2);
    tcase_add_loop_test(tcase, change_just_after_a_failure_is_rejected, 0, 2 * REQUEST_COUNT);
    tcase_add_test(tcase, response_to_an_earlier_heartbeat_does_not_count);
    tcase_add_test(tcase, member_that_has_just_failed_is_removed_at_once);
    tcase_add_test(tcase, refused_connection_before_the_request_does_not_count);
    tcase_add_test(tcase, removed_leader_hands_over_to_a_voter_that_responds);
    tcase_add_test(tcase, learner_that_has_just_failed_is_not_promoted);
    tcase_add_test(tcase, failure_during_catch_up_reverts_the_change);
}

CHECK_MAIN(add_tests)
