/* Tokens in a cluster of three: their entries, and the requests that a revocation must stop (revocations.h). */
#include "server/node/clients/token_changes.h"

#include "server/sessions/token_records.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/unit/server/cluster_tokens.h"

static struct cluster *cluster;
static size_t leader, follower, third;

static void form() {
    for (size_t i = 0; i < 3; i++) {
        cluster_start(cluster, i);
    }
    leader = cluster_await_leader(cluster);
    follower = (leader + 1) % 3;
    third = (leader + 2) % 3;
}

static void set_up() {
    cluster = cluster_create(4, 1); /* The last one never starts. */
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].options.cluster = cluster_list(3);
    }
}

static void tear_down() {
    cluster_destroy(cluster);
}

static struct client *put(size_t at, const struct node_credential *credential) {
    return tokens_propose(cluster, at, PUT("a", "1"), nullptr, credential);
}

static enum node_credential_verdict check(size_t at, const struct node_credential *credential) {
    return node_check_credential(cluster_node(cluster, at), credential);
}

static void assert_everywhere(const struct node_credential *credential, enum node_credential_verdict verdict) {
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(check(i, credential), verdict);
    }
}

static void assert_unwritten() {
    assert_result(client_await(cluster_get(cluster, leader)), "{\"found\":false}");
}

static struct cluster_fate delay_appends_to_follower(void *, size_t, size_t to, enum message_kind kind, bool is_answer) {
    return (struct cluster_fate){.delay_ms = kind == MESSAGE_APPEND_ENTRIES && !is_answer && to == follower ? 500 : 0};
}

/* Revokes a token while the follower's entries are late. Its forwards still reach the leader at once. */
static void revoke_behind_follower(const struct node_credential *credential) {
    cluster->fate = delay_appends_to_follower;
    assert_result(client_await(tokens_revoke(cluster, leader, credential)), "null");
    ck_assert_int_eq(check(follower, credential), NODE_CREDENTIAL_VALID);
}

/* -- Changes -- */

START_TEST(any_node_issues_and_revokes) {
    form();
    const size_t at = _i == 0 ? leader : follower;
    const uint64_t generation = node_get_token_generation(cluster_node(cluster, third));
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_UNKNOWN);
    assert_result(client_await(tokens_issue(cluster, at, &ISSUED_TOKEN, 0)), "null");
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_VALID);
    ck_assert_uint_gt(node_get_token_generation(cluster_node(cluster, third)), generation);
    assert_result(client_await(put(at, &ISSUED_TOKEN)), "{}");
    assert_result(client_await(tokens_revoke(cluster, at, &ISSUED_TOKEN)), "null");
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_REVOKED);
    assert_problem(client_await(put(at, &ISSUED_TOKEN)), PROBLEM_UNAUTHORIZED, false);
}
END_TEST

START_TEST(invalid_entry_is_rejected) {
    form();
    const struct token_entry entry = {.kind = TOKEN_ENTRY_ISSUE, .name = "\xff", .role = "read"};
    assert_problem(client_await(tokens_change(cluster, follower, &entry, nullptr)), PROBLEM_BAD_REQUEST, false);
}
END_TEST

START_TEST(full_table_rejects_a_token_on_all_nodes) {
    form();
    for (size_t i = 0; i < 3; i++) {
        sessions_get_tokens(cluster_node(cluster, i)->applier.sessions)->issued_max = 0;
    }
    assert_problem(client_await(tokens_issue(cluster, follower, &ISSUED_TOKEN, 0)), PROBLEM_CONFLICT, false);
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_UNKNOWN);
}
END_TEST

START_TEST(older_member_keeps_tokens_out_of_the_log) {
    cluster_set_levels_unknown(cluster, 0, 1);
    form();
    const raft_index last = raft_last_index(cluster_node(cluster, leader)->core);
    for (size_t at = 0; at < 3; at++) {
        ck_assert(!node_has_token_level(cluster_node(cluster, at)));
        assert_problem(client_await(tokens_revoke(cluster, at, &FILE_TOKEN)), PROBLEM_LEVEL_TOO_LOW, false);
    }
    ck_assert_uint_eq(raft_last_index(cluster_node(cluster, leader)->core), last);
    cluster_upgrade(cluster);
    cluster_run(cluster, ELECTION_MS);
    assert_result(client_await(tokens_revoke(cluster, follower, &FILE_TOKEN)), "null");
}
END_TEST

static void fill_disks(uint64_t free_bytes) {
    for (size_t i = 0; i < 3; i++) {
        node_room(cluster_node(cluster, i), &(struct storage_room){.free_bytes = free_bytes});
    }
}

START_TEST(full_disks_and_the_quota_stop_no_change) {
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].options.limits.state_bytes_max = 1;
    }
    form();
    client_await(put(leader, nullptr));
    fill_disks(2 << 20);
    assert_problem(client_await(put(follower, nullptr)), PROBLEM_STORAGE_FULL, false);
    assert_result(client_await(tokens_issue(cluster, follower, &ISSUED_TOKEN, 0)), "null");
    fill_disks(4711);
    assert_problem(client_await(tokens_issue(cluster, follower, &FILE_TOKEN, 0)), PROBLEM_STORAGE_FULL, false);
    assert_result(client_await(tokens_revoke(cluster, follower, &ISSUED_TOKEN)), "null");
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_REVOKED);
}
END_TEST

START_TEST(expired_token_leaves_but_not_for_a_wrong_clock) {
    form();
    client_await(tokens_issue(cluster, leader, &ISSUED_TOKEN, member_utc_ms(&cluster->members[leader]) + 30'000));
    cluster->members[leader].utc_shift_ms = 1'000'000;
    cluster_run(cluster, 29'000);
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_VALID);
    cluster_run(cluster, 1000 + TOKEN_CHANGES_EXPIRY_MS);
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_UNKNOWN);
}
END_TEST

START_TEST(token_from_a_node_whose_clock_is_ahead_leaves_after_its_lifetime) {
    form();
    cluster->members[follower].utc_shift_ms = 86'400'000;
    client_await(tokens_issue(cluster, follower, &ISSUED_TOKEN, member_utc_ms(&cluster->members[follower]) + 5000));
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_VALID);
    cluster_run(cluster, 5000 + TOKEN_CHANGES_EXPIRY_MS);
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_UNKNOWN);
}
END_TEST

START_TEST(members_revocation_passes_to_the_others_when_it_leaves) {
    form();
    struct token_entry entry = {.kind = TOKEN_ENTRY_REVOKE_LINE, .hash = FILE_TOKEN.line};
    entry.index = client_await(tokens_change(cluster, third, &entry, nullptr))->lines[0].id.index;
    assert_everywhere(&FILE_TOKEN, NODE_CREDENTIAL_REPLACED);
    assert_problem(client_await(put(follower, &FILE_TOKEN)), PROBLEM_NOT_READY, false);
    const struct node *node = cluster_node(cluster, leader);
    ck_assert_uint_eq(node_find_revocation(cluster_node(cluster, third), &entry.hash, NODE_REVOKER_SELF), entry.index);
    ck_assert_uint_eq(node_find_revocation(node, &entry.hash, NODE_REVOKER_SELF), 0);
    ck_assert_uint_eq(node_find_revocation(node, &entry.hash, NODE_REVOKER_FORMER), 0);
    assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, third)), PROBLEM_NONE, false);
    ck_assert_uint_eq(node_find_revocation(node, &entry.hash, NODE_REVOKER_FORMER), entry.index);
    entry.kind = TOKEN_ENTRY_WITHDRAW;
    client_await(tokens_change(cluster, leader, &entry, nullptr));
    ck_assert_int_eq(check(leader, &FILE_TOKEN), NODE_CREDENTIAL_VALID);
}
END_TEST

START_TEST(snapshot_carries_the_table_to_a_follower_and_over_a_restart) {
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].options.snapshot_entries = 4;
    }
    form();
    cluster_kill(cluster, follower);
    client_await(tokens_issue(cluster, leader, &ISSUED_TOKEN, 0));
    const raft_index index = client_await(tokens_revoke(cluster, leader, &FILE_TOKEN))->lines[0].id.index;
    while (raft_base(cluster_node(cluster, leader)->core).index <= index) {
        client_await(put(leader, nullptr));
        cluster_run(cluster, ELECTION_MS);
    }
    cluster_start(cluster, follower);
    cluster_restart(cluster, third);
    cluster_run(cluster, 2 * ELECTION_MS);
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_VALID);
    assert_everywhere(&FILE_TOKEN, NODE_CREDENTIAL_REVOKED);
    assert_result(client_await(put(follower, &ISSUED_TOKEN)), "{\"previous\":1}");
}
END_TEST

START_TEST(snapshot_with_a_revocation_of_a_later_index_is_rejected) {
    form();
    sessions_get_tokens(cluster_node(cluster, follower)->applier.sessions)->last_revocation = 1000;
    assert_problem(client_await(cluster_snapshot(cluster, follower)), PROBLEM_NONE, false);
    cluster_kill(cluster, follower);
    struct storage_message message;
    ck_assert(!cluster_try_start(cluster, follower, &message));
    ck_assert_msg(strstr(message.text, "invalid table of tokens") != nullptr, "%s", message.text);
}
END_TEST

/* -- Requests with a revoked token -- */

START_TEST(follower_that_lacks_a_revocation_checks_its_writes_again) {
    form();
    client_await(tokens_issue(cluster, follower, &ISSUED_TOKEN, 0));
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_VALID);
    revoke_behind_follower(&FILE_TOKEN);
    struct client *revoked = put(follower, &FILE_TOKEN);
    struct client *valid = tokens_propose(cluster, follower, PUT("b", "1"), nullptr, &ISSUED_TOKEN);
    client_cancel(put(follower, &FILE_TOKEN));
    ck_assert(client_await(revoked)->lines[0].problem.code != PROBLEM_NONE && !revoked->lines[0].problem.outcome_unknown);
    assert_result(client_await(valid), "{}");
    assert_unwritten();
}
END_TEST

START_TEST(follower_that_lacks_a_revocation_checks_other_requests_again) {
    form();
    const raft_term term = raft_current_term(cluster_node(cluster, leader)->core);
    revoke_behind_follower(&FILE_TOKEN);
    const raft_index last = raft_last_index(cluster_node(cluster, leader)->core);
    const struct token_entry entry = {.kind = TOKEN_ENTRY_ISSUE, .role = "admin"};
    struct client *client = _i == 0   ? tokens_change(cluster, follower, &entry, &FILE_TOKEN)
                            : _i == 1 ? cluster_transfer(cluster, follower, third)
                                      : members_by_id(cluster, follower, CHANGE_REMOVE, third);
    if (_i > 0) {
        node_set_credential(cluster_node(cluster, follower), client->ticket, &FILE_TOKEN);
    }
    ck_assert(client_await(client)->lines[0].problem.code != PROBLEM_NONE && !client->lines[0].problem.outcome_unknown);
    ck_assert_uint_eq(raft_current_term(cluster_node(cluster, leader)->core), term);
    ck_assert_uint_eq(raft_last_index(cluster_node(cluster, leader)->core), last);
}
END_TEST

START_TEST(valid_change_of_the_members_waits_for_the_revocation) {
    form();
    revoke_behind_follower(&(struct node_credential){.source = NODE_CREDENTIAL_FILE, .token = ISSUED_TOKEN.token});
    struct client *client = members_by_id(cluster, follower, CHANGE_REMOVE, third);
    node_set_credential(cluster_node(cluster, follower), client->ticket, &FILE_TOKEN);
    assert_problem(client_await(client), PROBLEM_NONE, false);
}
END_TEST

START_TEST(revocation_ends_a_change_that_still_probes) {
    form();
    struct client *client = members_add_node(cluster, leader, 3, false);
    node_set_credential(cluster_node(cluster, leader), client->ticket, &FILE_TOKEN);
    cluster_settle(cluster);
    client_await(tokens_revoke(cluster, leader, &FILE_TOKEN));
    assert_problem(client_await(client), PROBLEM_NOT_READY, false);
}
END_TEST

START_TEST(leader_appends_no_write_behind_an_uncommitted_revocation) {
    form();
    cluster->members[follower].hold_writes = cluster->members[third].hold_writes = true;
    struct client *before = put(leader, &FILE_TOKEN); /* The revocation overtakes it in the queue. */
    struct client *revocation = tokens_revoke(cluster, leader, &FILE_TOKEN);
    assert_problem(client_await(before), PROBLEM_NOT_READY, false);
    assert_problem(client_await(put(leader, &FILE_TOKEN)), PROBLEM_NOT_READY, false);
    cluster->members[follower].hold_writes = cluster->members[third].hold_writes = false;
    assert_result(client_await(revocation), "null");
    assert_unwritten();
}
END_TEST

START_TEST(new_leader_that_has_not_replayed_its_log_knows_its_revocations) {
    form();
    client_await(tokens_revoke(cluster, leader, &FILE_TOKEN));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].options.cache_bytes = 0;
        cluster_restart_after_power_loss(cluster, i);
        cluster->members[i].hold_reads = true;
    }
    cluster_await_leader(cluster);
    assert_everywhere(&FILE_TOKEN, NODE_CREDENTIAL_PENDING);
    for (size_t i = 0; i < 3; i++) {
        assert_problem(client_await(put(i, &FILE_TOKEN)), PROBLEM_NOT_READY, false);
    }
}
END_TEST

START_TEST(revocation_that_is_truncated_has_no_effect) {
    form();
    const size_t former = leader;
    cluster_set_around(cluster, cluster->refused, former, true);
    tokens_revoke(cluster, former, &FILE_TOKEN);
    cluster_run(cluster, 4 * ELECTION_MS);
    ck_assert_int_eq(check(former, &FILE_TOKEN), NODE_CREDENTIAL_PENDING);
    cluster_set_around(cluster, cluster->refused, former, false);
    cluster_await_leader(cluster);
    assert_everywhere(&FILE_TOKEN, NODE_CREDENTIAL_VALID);
    assert_result(client_await(put(former, &FILE_TOKEN)), "{}");
}
END_TEST

static struct cluster_fate delay_forwards(void *, size_t, size_t, enum message_kind kind, bool) {
    return (struct cluster_fate){.delay_ms = kind == MESSAGE_PROPOSE ? 60'000 : 0};
}

/* The connection breaks before the first forward arrives, and the follower repeats that request. */
START_TEST(repeated_forward_is_checked_again) {
    form();
    const bool is_revoked = _i == 0;
    cluster->fate = delay_forwards;
    struct client *client = tokens_propose(cluster, follower, PUT("a", "1"), "key", &FILE_TOKEN);
    client_await(tokens_revoke(cluster, leader, is_revoked ? &FILE_TOKEN : &ISSUED_TOKEN));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    cluster->fate = nullptr;
    for (size_t i = 0; i < cluster->packet_count; i++) {
        if (cluster->packets[i]->kind == MESSAGE_PROPOSE) {
            packet_end(cluster, cluster->packets[i], TRANSPORT_BROKEN, "connection reset");
        }
    }
    ck_assert((client_await(client)->lines[0].problem.code != PROBLEM_NONE) == is_revoked);
    if (is_revoked) {
        assert_unwritten();
    }
}
END_TEST

START_TEST(halted_follower_forwards_only_changes_of_the_tokens) {
    form();
    cluster_node(cluster, follower)->fitness.failure.is_halted = true;
    ck_assert(client_await(put(follower, nullptr))->lines[0].problem.code != PROBLEM_NONE);
    assert_result(client_await(tokens_revoke(cluster, follower, &FILE_TOKEN)), "null");
    cluster_node(cluster, follower)->fitness.failure.is_halted = false;
}
END_TEST

/* -- Changes that must wait or fail -- */

START_TEST(node_decides_the_lifetime_and_the_expiry) {
    form();
    const struct token_entry lasting = {.kind = TOKEN_ENTRY_ISSUE, .role = "read", .ttl_ms = 5};
    assert_result(client_await(tokens_change(cluster, leader, &lasting, nullptr)), "null");
    assert_result(client_await(tokens_issue(cluster, leader, &ISSUED_TOKEN, 1)), "null"); /* Its time has passed. */
    const struct token_entry expiry = {.kind = TOKEN_ENTRY_EXPIRE};
    assert_problem(client_await(tokens_change(cluster, leader, &expiry, nullptr)), PROBLEM_BAD_REQUEST, false);
}
END_TEST

START_TEST(leader_appends_one_entry_for_an_expiry_and_none_before) {
    form();
    client_await(tokens_issue(cluster, leader, &ISSUED_TOKEN, member_utc_ms(&cluster->members[leader]) + 25'000));
    client_await(tokens_issue(cluster, leader, &FILE_TOKEN, 0));
    const struct node *node = cluster_node(cluster, leader);
    const uint64_t changes = node->applier.token_changes;
    cluster->network_ms = 20;
    cluster_run(cluster, 24'000);
    ck_assert_uint_eq(node->applier.token_changes, changes);
    cluster_run(cluster, 3 * TOKEN_CHANGES_EXPIRY_MS);
    ck_assert_uint_eq(node->applier.token_changes, changes + 1);
}
END_TEST

/* Makes a check for expired tokens due, and runs it. Returns the time for which the node then schedules a turn. */
static uint64_t check_expiry(struct node *node) {
    const uint64_t before_ms = *node->wake_ms;
    *node->wake_ms = UINT64_MAX;
    node->token_changes->expiry_ms = node->now_ms;
    token_changes_turn(node);
    const uint64_t wake_ms = *node->wake_ms;
    node_wake(node, before_ms);
    return wake_ms;
}

START_TEST(leader_wakes_for_the_expiry_only_if_it_has_tokens) {
    form();
    struct node *node = cluster_node(cluster, leader);
    client_await(put(leader, nullptr));
    ck_assert_uint_eq(check_expiry(node), UINT64_MAX);
    client_await(tokens_issue(cluster, leader, &ISSUED_TOKEN, member_utc_ms(&cluster->members[leader]) + 30'000));
    ck_assert_uint_eq(check_expiry(node), node->now_ms + TOKEN_CHANGES_EXPIRY_MS);
}
END_TEST

START_TEST(expiry_waits_for_earlier_terms_a_paused_clock_and_a_handover) {
    form();
    client_await(tokens_issue(cluster, leader, &ISSUED_TOKEN, member_utc_ms(&cluster->members[leader]) + 1000));
    cluster_run(cluster, 2000);
    struct node *node = cluster_node(cluster, leader);
    const raft_index last = raft_last_index(node->core);
    const raft_term term = raft_current_term(node->core);
    node->applier.applied.term = _i == 0 ? term - 1 : term;
    node->cluster_time->paused = _i == 1;
    node->handover->is_active = _i == 2;
    check_expiry(node);
    node->applier.applied.term = term;
    node->cluster_time->paused = node->handover->is_active = false;
    ck_assert_uint_eq(raft_last_index(node->core), last);
    check_expiry(node);
    ck_assert_uint_eq(raft_last_index(node->core), last + 1);
}
END_TEST

START_TEST(token_issues_no_heir_in_the_turn_of_its_revocation) {
    form();
    tokens_revoke(cluster, leader, &FILE_TOKEN);
    const struct token_entry heir = {.kind = TOKEN_ENTRY_ISSUE, .hash = ISSUED_TOKEN.token, .role = "admin"};
    assert_problem(client_await(tokens_change(cluster, leader, &heir, &FILE_TOKEN)), PROBLEM_NOT_READY, false);
    assert_everywhere(&ISSUED_TOKEN, NODE_CREDENTIAL_UNKNOWN);
}
END_TEST

START_TEST(change_follows_the_leadership_that_is_being_transferred) {
    form();
    cluster->network_ms = 20;
    cluster_transfer(cluster, leader, follower);
    cluster_settle(cluster);
    assert_result(client_await(tokens_revoke(cluster, leader, &FILE_TOKEN)), "null");
    ck_assert_uint_eq(cluster_leader(cluster), follower);
}
END_TEST

START_TEST(only_the_leader_accepts_a_change_before_the_level_is_committed) {
    cluster_set_levels_unknown(cluster, 0, 1);
    form();
    cluster->members[follower].hold_writes = cluster->members[third].hold_writes = true;
    cluster_upgrade(cluster);
    while (cluster_level_newest(cluster_node(cluster, follower)) < TOKEN_LEVEL) {
        cluster_run(cluster, 1);
    }
    struct client *accepted = tokens_revoke(cluster, leader, &FILE_TOKEN);
    assert_problem(client_await(tokens_revoke(cluster, follower, &ISSUED_TOKEN)), PROBLEM_NOT_READY, false);
    cluster->members[follower].hold_writes = cluster->members[third].hold_writes = false;
    assert_result(client_await(accepted), "null");
}
END_TEST

START_TEST(follower_that_may_have_missed_the_level_does_not_ask_for_an_upgrade) {
    cluster_set_levels_unknown(cluster, 0, 1);
    form();
    cluster_kill(cluster, leader);
    cluster_kill(cluster, third);
    struct node *node = cluster_node(cluster, follower);
    node->leader_commit = raft_last_index(node->core) + 1;
    assert_problem(client_await(tokens_revoke(cluster, follower, &FILE_TOKEN)), PROBLEM_NOT_READY, false);
    cluster_run(cluster, 3 * ELECTION_MS);
    assert_problem(client_await(tokens_revoke(cluster, follower, &FILE_TOKEN)), PROBLEM_NO_LEADER, false);
}
END_TEST

START_TEST(leader_asks_for_an_upgrade_whatever_its_predecessor_has_sent) {
    cluster_set_levels_unknown(cluster, 0, 1);
    form();
    struct node *node = cluster_node(cluster, leader);
    node->leader_commit = raft_last_index(node->core) + 1;
    assert_problem(client_await(tokens_revoke(cluster, leader, &FILE_TOKEN)), PROBLEM_LEVEL_TOO_LOW, false);
}
END_TEST

/* The change is queued before the node detects its removal. A removed node forwards to a leader that others report. */
START_TEST(removed_node_forwards_no_change_to_an_older_cluster) {
    cluster_set_levels_unknown(cluster, 0, 1);
    form();
    cluster_set_around(cluster, cluster->lost, follower, true);
    assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, follower)), PROBLEM_NONE, false);
    cluster_run(cluster, 3 * ELECTION_MS);
    struct client *client = tokens_revoke(cluster, follower, &FILE_TOKEN);
    cluster_set_around(cluster, cluster->lost, follower, false);
    cluster->fate = delay_forwards; /* The leader would reject it, but one of the previous release cannot read it. */
    assert_problem(client_await(client), PROBLEM_LEVEL_TOO_LOW, false);
    ck_assert(own_membership_is_removed(cluster_node(cluster, follower)));
}
END_TEST

START_TEST(withdrawn_change_never_takes_effect) {
    form();
    const struct token_entry entry = {.kind = TOKEN_ENTRY_REVOKE, .hash = FILE_TOKEN.token};
    struct node *node = cluster_node(cluster, leader);
    ck_assert(node_withdraw(node, node_change_tokens(node, &entry, nullptr, CLIENT_WAIT, client_proposed, nullptr)));
    assert_everywhere(&FILE_TOKEN, NODE_CREDENTIAL_VALID);
}
END_TEST

START_TEST(halted_leader_appends_no_change) {
    form();
    struct node *node = cluster_node(cluster, leader);
    const raft_index last = raft_last_index(node->core);
    tokens_revoke(cluster, leader, &FILE_TOKEN);
    node->fitness.failure.is_halted = true;
    token_changes_turn(node);
    node->fitness.failure.is_halted = false;
    ck_assert_uint_eq(raft_last_index(node->core), last);
}
END_TEST

START_TEST(restored_node_that_awaits_its_members_rejects_a_change) {
    form();
    struct node *node = cluster_node(cluster, leader);
    const enum node_founding founding = node->admission->kind;
    struct client *client = tokens_revoke(cluster, leader, &FILE_TOKEN);
    node->admission->kind = NODE_FOUNDING_RESTORED;
    token_changes_turn(node);
    node->admission->kind = founding;
    assert_problem(client_await(client), PROBLEM_NOT_READY, false);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, any_node_issues_and_revokes, 0, 2);
    tcase_add_test(tcase, invalid_entry_is_rejected);
    tcase_add_test(tcase, full_table_rejects_a_token_on_all_nodes);
    tcase_add_test(tcase, older_member_keeps_tokens_out_of_the_log);
    tcase_add_test(tcase, full_disks_and_the_quota_stop_no_change);
    tcase_add_test(tcase, expired_token_leaves_but_not_for_a_wrong_clock);
    tcase_add_test(tcase, token_from_a_node_whose_clock_is_ahead_leaves_after_its_lifetime);
    tcase_add_test(tcase, members_revocation_passes_to_the_others_when_it_leaves);
    tcase_add_test(tcase, snapshot_carries_the_table_to_a_follower_and_over_a_restart);
    tcase_add_test(tcase, snapshot_with_a_revocation_of_a_later_index_is_rejected);
    tcase_add_test(tcase, follower_that_lacks_a_revocation_checks_its_writes_again);
    tcase_add_loop_test(tcase, follower_that_lacks_a_revocation_checks_other_requests_again, 0, 3);
    tcase_add_test(tcase, valid_change_of_the_members_waits_for_the_revocation);
    tcase_add_test(tcase, revocation_ends_a_change_that_still_probes);
    tcase_add_test(tcase, leader_appends_no_write_behind_an_uncommitted_revocation);
    tcase_add_test(tcase, new_leader_that_has_not_replayed_its_log_knows_its_revocations);
    tcase_add_test(tcase, revocation_that_is_truncated_has_no_effect);
    tcase_add_loop_test(tcase, repeated_forward_is_checked_again, 0, 2);
    tcase_add_test(tcase, halted_follower_forwards_only_changes_of_the_tokens);
    tcase_add_test(tcase, node_decides_the_lifetime_and_the_expiry);
    tcase_add_test(tcase, leader_appends_one_entry_for_an_expiry_and_none_before);
    tcase_add_test(tcase, leader_wakes_for_the_expiry_only_if_it_has_tokens);
    tcase_add_loop_test(tcase, expiry_waits_for_earlier_terms_a_paused_clock_and_a_handover, 0, 3);
    tcase_add_test(tcase, token_issues_no_heir_in_the_turn_of_its_revocation);
    tcase_add_test(tcase, change_follows_the_leadership_that_is_being_transferred);
    tcase_add_test(tcase, only_the_leader_accepts_a_change_before_the_level_is_committed);
    tcase_add_test(tcase, follower_that_may_have_missed_the_level_does_not_ask_for_an_upgrade);
    tcase_add_test(tcase, leader_asks_for_an_upgrade_whatever_its_predecessor_has_sent);
    tcase_add_test(tcase, removed_node_forwards_no_change_to_an_older_cluster);
    tcase_add_test(tcase, withdrawn_change_never_takes_effect);
    tcase_add_test(tcase, halted_leader_appends_no_change);
    tcase_add_test(tcase, restored_node_that_awaits_its_members_rejects_a_change);
}

CHECK_MAIN(add_tests)
