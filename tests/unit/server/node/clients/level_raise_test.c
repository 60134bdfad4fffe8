/* Raising the feature level: probes of the members, held commands, and the level in logs, snapshots and new members. */
#include "tests/unit/server/cluster_members.h"
#include "tests/unit/server/leases.h"
#include "tests/support/check_main.h"

#define HOLD       "{\"op\":\"hold\",\"lease\":1,\"ttl_ms\":60000}"
#define HOLD_LATER "{\"op\":\"hold\",\"lease\":2,\"ttl_ms\":60000}"
#define RAISE      "{\"level\":7}"

static struct cluster *leases_cluster(size_t count, uint64_t seed) {
    struct cluster *cluster = cluster_create(count, seed);
    for (size_t i = 0; i < count; i++) {
        cluster->members[i].options.machine = machine_leases();
    }
    return cluster;
}

static struct client *upgrade(struct cluster *cluster, size_t at) {
    struct client *client = client_new(cluster, at);
    client->ticket = node_upgrade(cluster_node(cluster, at), CLIENT_WAIT, client_proposed, client);
    return client;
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

START_TEST(upgrade_through_any_node_raises_the_level_once) {
    struct cluster *cluster = leases_cluster(3, 1);
    size_t leader = cluster_form_old(cluster);
    assert_level(cluster, 0);
    assert_result(client_await(upgrade(cluster, (leader + (size_t)_i) % 3)), RAISE);
    assert_level(cluster, CLUSTER_LEVEL_NEWEST);
    assert_result(client_await(upgrade(cluster, 0)), RAISE);
    ck_assert_uint_eq(count_raises(cluster, leader, RAISE), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(level_is_not_raised_until_a_command_needs_it) {
    struct cluster *cluster = leases_cluster(3, 2);
    size_t leader = cluster_form_old(cluster);
    assert_result(client_await(cluster_propose(cluster, leader, PUT("a", "1"))), "{}");
    cluster_run(cluster, 60000);
    assert_level(cluster, 0);
    ck_assert_uint_eq(count_raises(cluster, leader, "{\"level\":1}"), 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(command_raises_the_level_only_as_far_as_it_needs) {
    struct cluster *cluster = leases_cluster(3, 3);
    size_t leader = cluster_form_old(cluster);
    size_t at = (leader + (size_t)_i) % 3;
    struct client *both = client_await(cluster_propose(cluster, at, PUT("a", "1") "\n" HOLD));
    ck_assert_uint_eq(both->count, 2);
    assert_line(both, 0, "{}");
    ck_assert_ptr_nonnull(strstr(both->lines[1].text, "\"held\":true"));
    assert_level(cluster, 1);
    ck_assert_ptr_nonnull(strstr(client_await(cluster_propose(cluster, at, HOLD_LATER))->lines[0].text, "\"held\":true"));
    assert_level(cluster, 2);
    ck_assert_uint_eq(count_raises(cluster, leader, "{\"level\":1}"), 1);
    ck_assert_uint_eq(count_raises(cluster, leader, "{\"level\":2}"), 1);
    cluster_destroy(cluster);
}
END_TEST

/* A cluster of two versions that both know level 1. */
START_TEST(unreachable_level_does_not_block_a_lower_one) {
    struct cluster *cluster = leases_cluster(3, 10);
    cluster->members[1].options.levels_unknown = CLUSTER_LEVEL_NEWEST - 1;
    size_t leader = cluster_form_old(cluster);
    size_t at = (leader + (size_t)_i) % 3;
    struct client *later = cluster_propose(cluster, at, HOLD_LATER);
    struct client *raise_request = upgrade(cluster, leader);
    cluster_run(cluster, (uint64_t)_i / 3); /* The higher level may have been requested already. */
    struct client *client = cluster_propose(cluster, at, HOLD);
    ck_assert_ptr_nonnull(strstr(client_await(client)->lines[0].text, "\"held\":true"));
    assert_problem(client_await(later), PROBLEM_LEVEL_TOO_LOW, false);
    ck_assert_ptr_nonnull(strstr(later->lines[0].problem.detail, "node 2 runs an older raftd"));
    assert_problem(client_await(raise_request), PROBLEM_LEVEL_TOO_LOW, false);
    assert_level(cluster, 1);
    cluster_destroy(cluster);
}
END_TEST

/* Asserts that a command and an upgrade are rejected, naming `blocker`, and that nothing enters the log. */
static void assert_blocked_by(struct cluster *cluster, size_t at, const char *blocker) {
    raft_index last = cluster_status(cluster, cluster_leader(cluster)).raft.last.index;
    struct client *client = client_await(cluster_propose(cluster, at, HOLD));
    assert_problem(client, PROBLEM_LEVEL_TOO_LOW, false);
    ck_assert_msg(strstr(client->lines[0].problem.detail, blocker) != NULL, "%s", client->lines[0].problem.detail);
    struct client *raise_request = client_await(upgrade(cluster, at));
    assert_problem(raise_request, PROBLEM_LEVEL_TOO_LOW, false);
    assert_level(cluster, 0);
    ck_assert_uint_eq(cluster_status(cluster, cluster_leader(cluster)).raft.last.index, last);
}

START_TEST(older_member_blocks_the_raise_and_is_named) {
    struct cluster *cluster = leases_cluster(3, 4);
    size_t leader = cluster_form_old(cluster);
    size_t old = cluster_other(cluster, leader);
    cluster->members[old].options.levels_unknown = CLUSTER_LEVEL_NEWEST;
    cluster_restart(cluster, old);
    leader = cluster_await_leader(cluster);
    char blocker[64];
    snprintf(blocker, sizeof blocker, "node %zu runs an older raftd", old + 1);
    assert_blocked_by(cluster, (leader + (size_t)_i) % 3, blocker);
    cluster->members[old].options.levels_unknown = 0;
    cluster_restart(cluster, old);
    cluster_await_leader(cluster);
    ck_assert_ptr_nonnull(strstr(client_await(cluster_propose(cluster, old, HOLD))->lines[0].text, "\"held\":true"));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_silent_member_counts_as_old) {
    struct cluster *cluster = leases_cluster(3, 5);
    size_t leader = cluster_form_old(cluster);
    size_t gone = cluster_other(cluster, leader);
    cluster_kill(cluster, gone);
    char blocker[64];
    snprintf(blocker, sizeof blocker, "node %zu does not respond", gone + 1);
    assert_blocked_by(cluster, leader, blocker);
    cluster_start(cluster, gone);
    assert_result(client_await(upgrade(cluster, leader)), RAISE);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(raise_up_to_the_founding_level_needs_no_probe_responses) {
    struct cluster *cluster = leases_cluster(3, 6);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].options.founding_level = 1;
    }
    size_t leader = cluster_form_old(cluster);
    cluster_kill(cluster, cluster_other(cluster, leader));
    ck_assert_ptr_nonnull(strstr(client_await(cluster_propose(cluster, leader, HOLD))->lines[0].text, "\"held\":true"));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(learners_count_and_an_older_program_cannot_join_afterwards) {
    struct cluster *cluster = cluster_create(2, 7);
    cluster->members[0].options.cluster = cluster_list(1);
    cluster->members[1].options.cluster = (struct members){0};
    cluster->members[1].options.join_url = cluster->members[0].url;
    cluster_set_levels_unknown(cluster, 0, CLUSTER_LEVEL_NEWEST);
    cluster_start(cluster, 0);
    cluster_await_leader(cluster);
    cluster_set_levels_unknown(cluster, 0, 0);
    cluster->members[1].options.levels_unknown = 1;
    cluster->members[1].options.learner = true;
    cluster_start(cluster, 1);
    cluster_run(cluster, 5000);
    assert_members(cluster, 0, "1+2");
    struct client *rejected = client_await(upgrade(cluster, 0));
    assert_problem(rejected, PROBLEM_LEVEL_TOO_LOW, false);
    assert_problem(client_await(members_by_id(cluster, 0, CHANGE_REMOVE, 1)), PROBLEM_NONE, false);
    assert_result(client_await(upgrade(cluster, 0)), RAISE);
    struct client *back = client_await(members_add_node(cluster, 0, 1, false));
    assert_problem(back, PROBLEM_CONFLICT, false);
    ck_assert_ptr_nonnull(strstr(back->problem.detail, "older raftd"));
    cluster_kill(cluster, 1);
    cluster->members[1].options.levels_unknown = 0;
    cluster_blank_disk(cluster, 1);
    cluster_start(cluster, 1);
    assert_problem(client_await(members_add_node(cluster, 0, 1, false)), PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

/* In run 0 the leader probes the new node. In run 1 it has accepted its level, and waits for a write of its own. */
START_TEST(raise_waits_for_an_older_node_that_is_being_added) {
    struct cluster *cluster = cluster_create(2, 11);
    cluster->members[0].options.cluster = cluster_list(1);
    cluster->members[1].options.cluster = (struct members){0};
    cluster->members[1].options.join_url = cluster->members[0].url;
    cluster->members[1].options.learner = true;
    cluster_set_levels_unknown(cluster, 0, CLUSTER_LEVEL_NEWEST);
    cluster_set_levels_unknown(cluster, 1, 1);
    cluster_start(cluster, 0);
    cluster_await_leader(cluster);
    cluster_set_levels_unknown(cluster, 0, 0);
    cluster->held[0][1] = _i == 0;
    cluster->members[0].hold_writes = _i == 1;
    cluster_start(cluster, 1);
    struct client *addition = members_add_node(cluster, 0, 1, false);
    cluster_settle(cluster);
    struct client *raise_request = upgrade(cluster, 0);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_level_newest(cluster_node(cluster, 0)), 0);
    cluster->held[0][1] = cluster->members[0].hold_writes = false;
    assert_result(client_await(addition), "1+2");
    assert_problem(client_await(raise_request), PROBLEM_LEVEL_TOO_LOW, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(level_is_restored_from_log_and_snapshot) {
    struct cluster *cluster = leases_cluster(3, 8);
    size_t leader = cluster_form_old(cluster);
    assert_result(client_await(upgrade(cluster, leader)), RAISE);
    cluster_run(cluster, HEARTBEAT_MS);
    for (size_t i = 0; i < 3; i++) {
        cluster_restart_after_power_loss(cluster, i); /* It applies nothing while it reads its log. */
        ck_assert_uint_eq(cluster->members[i].node->applier.level, 0);
        ck_assert_uint_eq(cluster_level_newest(cluster->members[i].node), CLUSTER_LEVEL_NEWEST);
    }
    leader = cluster_await_leader(cluster);
    assert_level(cluster, CLUSTER_LEVEL_NEWEST);
    assert_problem(client_await(cluster_snapshot(cluster, leader)), PROBLEM_NONE, false);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_restart_after_power_loss(cluster, leader);
    ck_assert_uint_eq(cluster->members[leader].node->applier.level, CLUSTER_LEVEL_NEWEST);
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
    assert_level(cluster, CLUSTER_LEVEL_NEWEST);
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

/* -- The secret for lease IDs -- */

#define GRANT "{\"grant\":{\"TTL\":600}}"

/* Returns the number of secrets in the log, and checks that no lease is created at level 4 before the first. */
static size_t count_secrets(struct cluster *cluster, size_t at) {
    struct client *log = client_await(cluster_read_log(cluster, at, 0, NODE_LOG_LIMIT_MAX));
    bool is_raised = false;
    size_t count = 0;
    for (size_t i = 0; i < log->count; i++) {
        is_raised = is_raised || strcmp(log->lines[i].text, RAISE) == 0;
        count += strstr(log->lines[i].text, "leasesecret") != NULL ? 1 : 0;
        ck_assert(!is_raised || count > 0 || strstr(log->lines[i].text, "\"grant\"") == NULL);
        ck_assert(is_raised || count == 0);
    }
    return count;
}

static struct cluster *create_etcd_cluster(void) {
    struct cluster *cluster = cluster_create(3, 13);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.machine = machine_etcd();
    }
    return cluster;
}

START_TEST(leader_appends_one_secret_before_the_first_lease) {
    static const char *const commands[] = {GRANT, "{\"within\":{},\"gr\\u0061nt\":{}}",
                                           ("{\"put\":{\"key\":\"YQ==\"}}\n" GRANT),
                                           "{\"putexpiring\":{\"key\":\"YQ==\",\"ttl_ms\":600000}}"};
    struct cluster *cluster = create_etcd_cluster();
    size_t leader = cluster_form(cluster);
    client_await(cluster_propose(cluster, leader, "{\"put\":{\"key\":\"YQ==\"}}"));
    ck_assert_uint_eq(count_secrets(cluster, leader), 0);
    cluster_propose(cluster, cluster_other(cluster, leader), commands[_i]);
    client_await(cluster_propose(cluster, leader, commands[_i]));
    ck_assert_uint_eq(count_secrets(cluster, leader), 1);
    cluster_kill(cluster, leader);
    leader = cluster_await_leader(cluster);
    client_await(cluster_propose(cluster, leader, "{\"put\":{\"key\":\"YQ==\"}}"));
    client_await(cluster_propose(cluster, leader, commands[_i]));
    ck_assert_uint_eq(count_secrets(cluster, leader), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(grant_gets_a_secret_after_its_leader_is_replaced) {
    struct cluster *cluster = create_etcd_cluster();
    size_t leader = cluster_form(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster->members[leader].paused = true;
    struct client *first = cluster_propose(cluster, (leader + 1) % 3, GRANT);
    assert_problem(client_await(cluster_propose(cluster, (leader + 2) % 3, GRANT)), PROBLEM_NONE, false);
    assert_problem(client_await(first), PROBLEM_NONE, false);
    ck_assert_uint_eq(count_secrets(cluster, (leader + 1) % 3), 1);
    cluster_destroy(cluster);
}
END_TEST

/* A single node appends the level and the grant in one turn. */
START_TEST(grant_keeps_the_level_and_gets_a_secret_right_after_a_raise) {
    struct cluster *cluster = cluster_create(1, 14);
    cluster->members[0].options.machine = machine_etcd();
    cluster->members[0].options.founding_level = CLUSTER_LEVEL_NEWEST;
    cluster_form_old(cluster);
    client_await(cluster_propose(cluster, 0, "{\"putexpiring\":{\"key\":\"YQ==\",\"ttl_ms\":600000}}"));
    client_await(cluster_propose(cluster, 0, GRANT));
    assert_level(cluster, MACHINE_LEVEL_EVENTS);
    upgrade(cluster, 0);
    node_turn(cluster_node(cluster, 0), member_now_ms(&cluster->members[0]));
    client_await(cluster_propose(cluster, 0, GRANT));
    assert_level(cluster, CLUSTER_LEVEL_NEWEST);
    ck_assert_uint_eq(count_secrets(cluster, 0), 1);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, upgrade_through_any_node_raises_the_level_once, 0, 3);
    tcase_add_test(tcase, level_is_not_raised_until_a_command_needs_it);
    tcase_add_loop_test(tcase, command_raises_the_level_only_as_far_as_it_needs, 0, 3);
    tcase_add_loop_test(tcase, unreachable_level_does_not_block_a_lower_one, 0, 9);
    tcase_add_loop_test(tcase, older_member_blocks_the_raise_and_is_named, 0, 3);
    tcase_add_test(tcase, a_silent_member_counts_as_old);
    tcase_add_test(tcase, raise_up_to_the_founding_level_needs_no_probe_responses);
    tcase_add_test(tcase, learners_count_and_an_older_program_cannot_join_afterwards);
    tcase_add_test(tcase, level_is_restored_from_log_and_snapshot);
    tcase_add_test(tcase, restored_state_gets_the_level_of_its_snapshot);
    tcase_add_test(tcase, unknown_level_is_reported_as_a_newer_version);
    tcase_add_loop_test(tcase, leader_appends_one_secret_before_the_first_lease, 0, 4);
    tcase_add_test(tcase, grant_gets_a_secret_after_its_leader_is_replaced);
    tcase_add_test(tcase, grant_keeps_the_level_and_gets_a_secret_right_after_a_raise);
    tcase_add_loop_test(tcase, raise_waits_for_an_older_node_that_is_being_added, 0, 2);
}

CHECK_MAIN(add_tests)
