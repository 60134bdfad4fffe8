/* Raising the feature level: the migration of older data, a level that waits for the members, and the level in logs,
 * snapshots and new clusters. */
#include "server/node/clients/level_raise.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/unit/server/leases.h"

#define HOLD       "{\"op\":\"hold\",\"lease\":1,\"ttl_ms\":60000}" /* Needs level 1. */
#define HOLD_LATER "{\"op\":\"hold\",\"lease\":2,\"ttl_ms\":60000}" /* Needs level 2. */
#define RAISE      "{\"level\":8}"

constexpr uint32_t WAIT_MS = 3000;

static struct cluster *leases_cluster(size_t count, uint64_t seed) {
    struct cluster *cluster = cluster_create(count, seed);
    for (size_t i = 0; i < count; i++) {
        cluster->members[i].options.machine = machine_leases();
    }
    return cluster;
}

static void assert_level(struct cluster *cluster, uint32_t level) {
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].node != NULL) {
            ck_assert_uint_eq(cluster->members[i].node->applier.level, level);
        }
    }
}

static size_t count_raises(struct cluster *cluster, size_t at, const char *text) {
    struct client *log = client_await(cluster_read_log(cluster, at, 0, NODE_LOG_LIMIT_MAX));
    size_t count = 0;
    for (size_t i = 0; i < log->count; i++) {
        count += strcmp(log->lines[i].text, text) == 0 ? 1 : 0;
    }
    return count;
}

static void assert_held(const struct client *client) {
    ck_assert_ptr_nonnull(strstr(client->lines[0].text, "\"held\":true"));
}

struct wait {
    unsigned responses;
    struct problem problem;
    uint32_t level;
};

static void on_level(void *context, const struct problem *problem, uint32_t level) {
    struct wait *wait = context;
    *wait = (struct wait){wait->responses + 1, *problem, level};
}

static struct wait await_level(struct cluster *cluster, size_t at) {
    struct wait wait = {};
    node_await_level(cluster_node(cluster, at), WAIT_MS, on_level, &wait);
    cluster_run(cluster, WAIT_MS);
    ck_assert_uint_eq(wait.responses, 1);
    return wait;
}

/* -- The previous release's level -- */

/* One member is down, and the other has no reason to report its level. */
START_TEST(new_leader_appends_the_level_once_ahead_of_its_first_command) {
    struct cluster *cluster = leases_cluster(3, 1);
    cluster_form_old(cluster);
    for (size_t i = 0; i < 3; i++) {
        cluster_kill(cluster, i);
    }
    cluster_upgrade(cluster);
    cluster_start(cluster, 0);
    cluster_start(cluster, 1);
    struct client *clients[] = {cluster_propose(cluster, 0, HOLD), cluster_propose(cluster, 1, HOLD_LATER)};
    assert_held(client_await(clients[0]));
    assert_held(client_await(clients[1]));
    cluster_start(cluster, 2);
    cluster_restart(cluster, cluster_await_leader(cluster));
    const size_t leader = cluster_await_leader(cluster);
    cluster_run(cluster, WAIT_MS);
    assert_level(cluster, LEVEL_NEWEST);
    ck_assert_uint_eq(count_raises(cluster, leader, "{\"level\":7}"), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(next_leader_appends_the_level_if_the_entry_is_lost) {
    struct cluster *cluster = leases_cluster(3, 2);
    const size_t first = cluster_form_old(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_set_around(cluster, cluster->lost, first, true);
    cluster_set_levels_unknown(cluster, first, 0);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_level_newest(cluster_node(cluster, first)), LEVEL_PREVIOUS);
    cluster_run(cluster, 5 * (uint64_t)ELECTION_MS);
    cluster_set_around(cluster, cluster->lost, first, false);
    cluster_run(cluster, ELECTION_MS);
    ck_assert_uint_eq(cluster_level_newest(cluster_node(cluster, first)), 0);
    client_await(cluster_transfer(cluster, first, first));
    assert_level(cluster, LEVEL_PREVIOUS);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(restored_cluster_has_the_level_before_its_members_join) {
    struct cluster *cluster = leases_cluster(3, 3);
    cluster->members[0].options.cluster = cluster_list(1);
    cluster_set_levels_unknown(cluster, 0, LEVEL_NEWEST);
    cluster_start(cluster, 0);
    client_await(cluster_propose(cluster, cluster_await_leader(cluster), PUT("a", "1")));
    cluster_kill(cluster, 0);
    cluster_upgrade(cluster);
    cluster->members[0].options.cluster = cluster_list(3);
    cluster->members[0].options.founding = _i == 0 ? NODE_FOUNDING_RESTORED : NODE_FOUNDING_RECOVERED;
    cluster_start(cluster, 0);
    cluster_await_leader(cluster);
    assert_level(cluster, LEVEL_NEWEST);
    cluster_destroy(cluster);
}
END_TEST

/* -- A newer level -- */

/* Returns a cluster of the previous release, which here has level 1. The next one has the newest level. */
static struct cluster *create_previous(size_t count, uint64_t seed) {
    struct cluster *cluster = leases_cluster(count, seed);
    for (size_t i = 0; i < count; i++) {
        cluster->members[i].options.levels_unknown = LEVEL_NEWEST - 1;
        cluster->members[i].options.levels_unshared = LEVEL_PREVIOUS - 1;
    }
    return cluster;
}

/* Asserts that a command of level 2 and a wait fail with the name of `obstacle`, and that nothing enters the log. */
static void assert_held_up(struct cluster *cluster, size_t at, const char *obstacle) {
    cluster_run(cluster, WAIT_MS);
    const raft_index last = cluster_status(cluster, cluster_leader(cluster)).raft.last.index;
    const struct client *client = client_await(cluster_propose(cluster, at, HOLD_LATER));
    assert_problem(client, PROBLEM_LEVEL_TOO_LOW, false);
    ck_assert_str_eq(strstr(client->lines[0].problem.detail, "but ") + strlen("but "), obstacle);
    const struct wait wait = await_level(cluster, at);
    ck_assert_int_eq(wait.problem.code, PROBLEM_LEVEL_TOO_LOW);
    ck_assert_str_eq(wait.problem.detail, client->lines[0].problem.detail);
    assert_level(cluster, 1);
    ck_assert_uint_eq(cluster_status(cluster, cluster_leader(cluster)).raft.last.index, last);
}

START_TEST(level_rises_by_itself_once_the_last_member_is_upgraded) {
    struct cluster *cluster = create_previous(3, 4);
    cluster_form(cluster);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster_set_levels_unknown(cluster, 0, 0);
    assert_held_up(cluster, 0, "node 2 runs an older raftd, node 3 runs an older raftd");
    cluster_set_levels_unknown(cluster, 1, 0);
    assert_held_up(cluster, 1, "node 3 runs an older raftd");
    cluster_kill(cluster, 2);
    cluster_set_levels_unknown(cluster, 2, 0);
    assert_held_up(cluster, 1, "node 3 does not respond");
    cluster_start(cluster, 2);
    cluster_run(cluster, WAIT_MS);
    assert_level(cluster, LEVEL_NEWEST);
    assert_held(client_await(cluster_propose(cluster, 2, HOLD_LATER)));
    ck_assert_uint_eq(count_raises(cluster, 0, RAISE), 1);
    cluster_destroy(cluster);
}
END_TEST

/* The member may have gone back to the previous release since. */
START_TEST(report_of_a_member_that_has_stopped_responding_does_not_count) {
    struct cluster *cluster = create_previous(3, 5);
    cluster_form(cluster);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster_set_levels_unknown(cluster, 0, 0);
    cluster_set_levels_unknown(cluster, 1, 0);
    cluster_run(cluster, WAIT_MS);
    cluster_kill(cluster, 1);
    cluster_run(cluster, WAIT_MS);
    cluster_set_levels_unknown(cluster, 2, 0);
    assert_held_up(cluster, 0, "node 2 does not respond");
    cluster_destroy(cluster);
}
END_TEST

/* The follower forwards both requests together. */
START_TEST(only_the_rest_of_the_request_that_needs_the_level_is_rejected) {
    struct cluster *cluster = create_previous(3, 6);
    const size_t leader = cluster_form(cluster);
    const size_t at = (leader + (size_t)_i) % 3;
    cluster_set_levels_unknown(cluster, leader, 0);
    cluster_run(cluster, HEARTBEAT_MS);
    struct client *batch = cluster_propose(cluster, at, PUT("a", "1") "\n" HOLD_LATER "\n" PUT("b", "1"));
    struct client *other = cluster_propose(cluster, at, HOLD);
    assert_line(client_await(batch), 0, "{}");
    ck_assert_int_eq(batch->lines[1].problem.code, PROBLEM_LEVEL_TOO_LOW);
    ck_assert_int_eq(batch->lines[2].problem.code, PROBLEM_LEVEL_TOO_LOW);
    assert_held(client_await(other));
    cluster_destroy(cluster);
}
END_TEST

/* The leader's state machine takes the command for one of its own level. */
START_TEST(follower_forwards_no_newer_command_to_a_leader_of_the_previous_release) {
    struct machine previous = *machine_leases();
    previous.level = nullptr;
    struct cluster *cluster = create_previous(3, 13);
    cluster->members[0].options.machine = &previous;
    cluster_form(cluster);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster_set_levels_unknown(cluster, 1, 0);
    assert_held_up(cluster, 1, "node 1 runs an older raftd, node 3 runs an older raftd");
    assert_held(client_await(cluster_propose(cluster, 1, HOLD)));
    cluster_destroy(cluster);
}
END_TEST

/* The leader does not respond to the probes, and the entry that the follower lacks may raise the level. */
START_TEST(lagging_follower_does_not_ask_for_an_upgrade) {
    struct cluster *cluster = create_previous(3, 14);
    const size_t leader = cluster_form(cluster);
    const size_t follower = cluster_other(cluster, leader);
    cluster_set_around(cluster, cluster->lost, leader, true);
    cluster_upgrade(cluster);
    struct node *node = cluster_node(cluster, follower);
    node->leader_commit = raft_last_index(node->core) + 1;
    assert_problem(client_await(cluster_propose(cluster, follower, HOLD_LATER)), PROBLEM_NOT_READY, false);
    cluster_destroy(cluster);
}
END_TEST

/* Returns a cluster of node 1, which node 2 joins as a learner once it starts. */
static struct cluster *create_with_learner(uint64_t seed) {
    struct cluster *cluster = create_previous(2, seed);
    cluster->members[0].options.cluster = cluster_list(1);
    cluster->members[1].options.cluster = (struct members){};
    cluster->members[1].options.join_url = cluster->members[0].url;
    cluster->members[1].options.learner = true;
    cluster_start(cluster, 0);
    cluster_await_leader(cluster);
    return cluster;
}

START_TEST(learners_count_and_an_older_release_cannot_join_afterwards) {
    struct cluster *cluster = create_with_learner(7);
    cluster_start(cluster, 1);
    members_await(cluster, 0, "1+2");
    cluster_set_levels_unknown(cluster, 0, 0);
    assert_held_up(cluster, 0, "node 2 runs an older raftd");
    assert_problem(client_await(members_by_id(cluster, 0, CHANGE_REMOVE, 1)), PROBLEM_NONE, false);
    ck_assert_uint_eq(await_level(cluster, 0).level, LEVEL_NEWEST);
    const struct client *back = client_await(members_add_node(cluster, 0, 1, false));
    assert_problem(back, PROBLEM_CONFLICT, false);
    ck_assert_ptr_nonnull(strstr(back->problem.detail, "older raftd"));
    cluster_destroy(cluster);
}
END_TEST

/* In run 0 the leader probes the new node. In run 1 it has accepted its level, and waits for a write of its own. */
START_TEST(raise_waits_for_an_older_node_that_is_being_added) {
    struct cluster *cluster = create_with_learner(8);
    cluster->held[0][1] = _i == 0;
    cluster->members[0].hold_writes = _i == 1;
    cluster_start(cluster, 1);
    struct client *addition = members_add_node(cluster, 0, 1, false);
    cluster_settle(cluster);
    cluster_set_levels_unknown(cluster, 0, 0);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_level_newest(cluster_node(cluster, 0)), 1);
    cluster->held[0][1] = cluster->members[0].hold_writes = false;
    assert_result(client_await(addition), "1+2");
    assert_held_up(cluster, 0, "node 2 runs an older raftd");
    cluster_destroy(cluster);
}
END_TEST

/* -- Waiting for the level -- */

START_TEST(wait_ends_when_the_level_rises_and_changes_nothing) {
    struct cluster *cluster = leases_cluster(3, 9);
    const size_t follower = cluster_other(cluster, cluster_form_old(cluster));
    cluster_set_levels_unknown(cluster, follower, 0);
    struct wait waits[2] = {};
    node_await_level(cluster_node(cluster, follower), WAIT_MS, on_level, &waits[0]);
    node_cancel(cluster_node(cluster, follower),
                node_await_level(cluster_node(cluster, follower), WAIT_MS, on_level, &waits[1]));
    cluster_run(cluster, WAIT_MS / 2);
    ck_assert_uint_eq(waits[0].responses, 0);
    assert_level(cluster, 0);
    cluster_upgrade(cluster);
    assert_level(cluster, LEVEL_NEWEST);
    ck_assert(waits[0].responses == 1 && waits[0].problem.code == PROBLEM_NONE && waits[0].level == LEVEL_NEWEST);
    ck_assert_uint_eq(waits[1].responses, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(wait_fails_without_a_leader_and_at_a_shutdown) {
    struct cluster *cluster = leases_cluster(3, 10);
    cluster_start(cluster, 0);
    ck_assert_int_eq(await_level(cluster, 0).problem.code, PROBLEM_NO_LEADER);
    struct wait wait = {};
    node_await_level(cluster_node(cluster, 0), WAIT_MS, on_level, &wait);
    node_shut_down(cluster_node(cluster, 0));
    cluster_run(cluster, 1);
    ck_assert_int_eq(wait.problem.code, PROBLEM_SHUTTING_DOWN);
    cluster_destroy(cluster);
}
END_TEST

/* -- New clusters -- */

START_TEST(new_cluster_has_the_newest_level_before_its_first_noop) {
    struct cluster *cluster = cluster_create((size_t)_i, (uint64_t)_i);
    const size_t leader = cluster_form(cluster);
    const struct client *log = client_await(cluster_read_log(cluster, leader, 0, 10));
    ck_assert_str_eq(log->lines[1].text, RAISE);
    ck_assert_int_eq(log->lines[2].type, RAFT_NOOP);
    ck_assert_uint_eq(count_raises(cluster, leader, RAISE), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(founder_of_the_previous_release_limits_the_level) {
    struct cluster *cluster = create_previous(3, 11);
    cluster_set_levels_unknown(cluster, ((size_t)_i + 1) % 3, 0);
    cluster_set_levels_unknown(cluster, ((size_t)_i + 2) % 3, 0);
    cluster_form(cluster);
    cluster_run(cluster, WAIT_MS);
    assert_level(cluster, 1);
    cluster_destroy(cluster);
}
END_TEST

/* The founding log on the disks has no level in run 0. */
START_TEST(founding_that_an_earlier_release_has_begun_is_completed) {
    struct cluster *cluster = cluster_create(3, 12);
    for (size_t i = 0; i < 3; i++) {
        cluster_set_levels_unknown(cluster, i, LEVEL_NEWEST - (uint32_t)_i);
    }
    cluster->members[2].hold_writes = true;
    cluster_start_all(cluster);
    cluster_run(cluster, 1000);
    cluster_upgrade(cluster);
    for (size_t i = 0; i < 3; i++) {
        cluster_restart(cluster, i);
    }
    cluster->members[2].hold_writes = false;
    cluster_await_leader(cluster);
    assert_level(cluster, LEVEL_NEWEST);
    cluster_destroy(cluster);
}
END_TEST

/* -- Logs and snapshots -- */

START_TEST(level_is_restored_from_log_and_snapshot) {
    struct cluster *cluster = leases_cluster(3, 8);
    cluster_form_old(cluster);
    cluster_upgrade(cluster);
    assert_level(cluster, LEVEL_NEWEST);
    for (size_t i = 0; i < 3; i++) {
        cluster_restart_after_power_loss(cluster, i); /* It applies nothing while it reads its log. */
        ck_assert_uint_eq(cluster->members[i].node->applier.level, 0);
        ck_assert_uint_eq(cluster_level_newest(cluster->members[i].node), LEVEL_NEWEST);
    }
    const size_t leader = cluster_await_leader(cluster);
    assert_level(cluster, LEVEL_NEWEST);
    assert_problem(client_await(cluster_snapshot(cluster, leader)), PROBLEM_NONE, false);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_restart_after_power_loss(cluster, leader);
    ck_assert_uint_eq(cluster->members[leader].node->applier.level, LEVEL_NEWEST);
    cluster_destroy(cluster);
}
END_TEST

static void raise_to_level_1(void *state, uint32_t level, uint64_t index) {
    (void)level;
    machine_hashmap()->raise(state, 1, index);
}

/* Node 0 restores a snapshot whose state does not record the level. The others replay the log. */
START_TEST(restored_state_gets_the_level_of_its_snapshot) {
    struct machine earlier = *machine_hashmap();
    earlier.raise = raise_to_level_1;
    struct cluster *cluster = cluster_create(3, 12);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.machine = &earlier;
    }
    cluster_form(cluster);
    assert_level(cluster, LEVEL_NEWEST);
    client_await(cluster_snapshot(cluster, 0));
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.machine = machine_hashmap();
        cluster_restart(cluster, i);
    }
    size_t leader = cluster_await_leader(cluster);
    assert_result(client_await(cluster_propose(cluster, leader, "{\"op\":\"add\",\"key\":\"a\",\"by\":1}")),
                  "{\"value\":1}");
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    for (size_t i = 0; i < cluster->count; i++) {
        assert_result(client_await(QUERY(cluster, i, .text = GET("a"))), "{\"found\":true,\"value\":1}");
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(unknown_level_is_reported_as_a_newer_version) {
    struct cluster *cluster = leases_cluster(1, 9);
    cluster_form_old(cluster);
    cluster_kill(cluster, 0);
    struct member *member = &cluster->members[0];
    struct storage_state state;
    struct storage_message message;
    storage_state(member->storage, &state);
    const struct raft_entry entry = {
        .id = {state.last.index + 1, state.last.term}, .type = RAFT_SESSION, .data = "{\"level\":5711}", .size = 14};
    const struct storage_write write = {.entries = &entry, .entry_count = 1};
    ck_assert_int_eq(storage_write(member->storage, &write, &message), STORAGE_OK);
    const struct node_io io = {.snapshots = member->snapshots, .random = fill_random, .random_context = member};
    ck_assert_ptr_null(node_create(&member->options, &io, member->storage, member_now_ms(member), &message));
    ck_assert_msg(strstr(message.text, "written by a newer version of raftd") != NULL, "%s", message.text);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, new_leader_appends_the_level_once_ahead_of_its_first_command);
    tcase_add_test(tcase, next_leader_appends_the_level_if_the_entry_is_lost);
    tcase_add_loop_test(tcase, restored_cluster_has_the_level_before_its_members_join, 0, 2);
    tcase_add_test(tcase, level_rises_by_itself_once_the_last_member_is_upgraded);
    tcase_add_test(tcase, report_of_a_member_that_has_stopped_responding_does_not_count);
    tcase_add_loop_test(tcase, only_the_rest_of_the_request_that_needs_the_level_is_rejected, 0, 2);
    tcase_add_test(tcase, follower_forwards_no_newer_command_to_a_leader_of_the_previous_release);
    tcase_add_test(tcase, lagging_follower_does_not_ask_for_an_upgrade);
    tcase_add_test(tcase, learners_count_and_an_older_release_cannot_join_afterwards);
    tcase_add_loop_test(tcase, raise_waits_for_an_older_node_that_is_being_added, 0, 2);
    tcase_add_test(tcase, wait_ends_when_the_level_rises_and_changes_nothing);
    tcase_add_test(tcase, wait_fails_without_a_leader_and_at_a_shutdown);
    tcase_add_loop_test(tcase, new_cluster_has_the_newest_level_before_its_first_noop, 1, 4);
    tcase_add_loop_test(tcase, founder_of_the_previous_release_limits_the_level, 0, 3);
    tcase_add_loop_test(tcase, founding_that_an_earlier_release_has_begun_is_completed, 0, LEVEL_NEWEST + 1);
    tcase_add_test(tcase, level_is_restored_from_log_and_snapshot);
    tcase_add_test(tcase, restored_state_gets_the_level_of_its_snapshot);
    tcase_add_test(tcase, unknown_level_is_reported_as_a_newer_version);
}

CHECK_MAIN(add_tests)
