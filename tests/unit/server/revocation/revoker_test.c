/* How the revocations of a cluster of three follow the token files of its nodes. */
#include "server/revocation/revoker.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/unit/server/cluster_tokens.h"

#define PEER     "peer peer-0123456789abcdef\n"
#define NEW_PEER "peer peer-fedcba9876543210\n"
#define SHOP     "write shop-0123456789abcdef\n"
#define MAIL     "write mail-0123456789abcdef\n"

enum { STEP_MS = 10, RETRY_MS = 1000 };

static struct cluster *cluster;
static struct revoker revokers[3];
static size_t leader, follower, third;

static void load_file(size_t at, const char *text) {
    (void)tokens_load(revokers[at].tokens, text, strlen(text), &(struct tokens_message){});
}

/* Runs the cluster and the revokers. The caller stands in for the ledger's file. */
static void run(uint64_t ms) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += STEP_MS) {
        for (size_t i = 0; i < 3; i++) {
            revoker_turn(&revokers[i], cluster_node(cluster, i), cluster->now_ms);
        }
        cluster_run(cluster, STEP_MS);
    }
}

static void form(const char *file) {
    leader = cluster_form(cluster);
    follower = (leader + 1) % 3;
    third = (leader + 2) % 3;
    for (size_t i = 0; i < 3; i++) {
        load_file(i, file);
    }
    run(2 * HEARTBEAT_MS);
}

/* Replaces a node's file, and waits for less than the interval of the periodic check. */
static void change_file(size_t at, const char *text) {
    load_file(at, text);
    run(3 * HEARTBEAT_MS);
}

static void set_up() {
    cluster = cluster_create(3, 1);
    for (size_t i = 0; i < 3; i++) {
        revokers[i] = (struct revoker){.tokens = tokens_create("tokens")};
    }
}

static void tear_down() {
    cluster_destroy(cluster);
    for (size_t i = 0; i < 3; i++) {
        ledger_clear(&revokers[i].ledger);
        tokens_close(revokers[i].tokens);
    }
}

/* Returns the leader's verdict on a line of a file. */
static enum node_credential_verdict check_line(const char *text) {
    struct token_lines lines;
    ck_assert(token_lines_read(&lines, text, strlen(text), "tokens", &(struct tokens_message){}));
    const struct token *line = token_lines_get(&lines, 0);
    const struct node_credential credential = {
        .source = NODE_CREDENTIAL_FILE, .token = line->hash, .line = line->line_hash};
    token_lines_clear(&lines);
    return node_check_credential(cluster_node(cluster, leader), &credential);
}

static raft_index get_last_index() {
    return raft_last_index(cluster_node(cluster, leader)->core);
}

/* Returns true if the ledger was to be stored. */
static bool save_ledger(size_t at) {
    const bool was_unsaved = revokers[at].is_unsaved;
    revokers[at].is_unsaved = false;
    return was_unsaved;
}

START_TEST(line_is_revoked_while_it_is_missing_from_one_file) {
    form(PEER SHOP MAIL);
    cluster->network_ms = 20; /* Several turns pass during each proposal. */
    const raft_index before = get_last_index();
    load_file(follower, PEER MAIL);
    run(5 * HEARTBEAT_MS);
    ck_assert(check_line(SHOP) == NODE_CREDENTIAL_REVOKED && check_line(MAIL) == NODE_CREDENTIAL_VALID);
    run(2 * RETRY_MS);
    ck_assert_uint_eq(get_last_index(), before + 2); /* The token and its line. */
    load_file(follower, PEER SHOP MAIL);
    run(5 * HEARTBEAT_MS);
    ck_assert_int_eq(check_line(SHOP), NODE_CREDENTIAL_VALID);
    run(2 * RETRY_MS);
    ck_assert_uint_eq(get_last_index(), before + 4);
}
END_TEST

START_TEST(ledger_is_stored_after_each_change_and_only_then) {
    form(PEER SHOP);
    ck_assert(save_ledger(follower));
    change_file(follower, "# A comment.\n" PEER SHOP);
    ck_assert(!save_ledger(follower));
    static const char *const files[] = {PEER, PEER SHOP};
    for (size_t i = 0; i < 2; i++) {
        load_file(follower, files[i]);
        revoker_read_file(&revokers[follower]);
        ck_assert(save_ledger(follower));
        run(3 * HEARTBEAT_MS);
        ck_assert_msg(save_ledger(follower), "the ledger no longer awaits an entry");
        run(2 * RETRY_MS);
        ck_assert(!save_ledger(follower));
    }
}
END_TEST

START_TEST(unusable_or_truncated_file_revokes_nothing) {
    static const char *const files[][2] = {{PEER SHOP, ""}, {SHOP, ""}, {MAIL PEER SHOP, MAIL "peer pe"}};
    form(files[_i][0]);
    change_file(follower, files[_i][1]);
    ck_assert_int_eq(check_line(SHOP), NODE_CREDENTIAL_VALID);
}
END_TEST

START_TEST(revocation_is_repeated_until_it_is_committed) {
    form(PEER SHOP);
    cluster->lost[follower][leader] = true;
    load_file(follower, PEER);
    run(20 * RETRY_MS);
    ck_assert_int_eq(check_line(SHOP), NODE_CREDENTIAL_VALID);
    cluster->lost[follower][leader] = false;
    run(10 * RETRY_MS);
    ck_assert_int_eq(check_line(SHOP), NODE_CREDENTIAL_REVOKED);
}
END_TEST

START_TEST(revocation_waits_for_the_feature_level) {
    cluster_set_levels_unknown(cluster, 0, 1);
    form(PEER SHOP);
    load_file(follower, PEER);
    revoker_turn(&revokers[follower], cluster_node(cluster, follower), cluster->now_ms);
    ck_assert(!revokers[follower].is_proposing);
    cluster_upgrade(cluster);
    run(ELECTION_MS + RETRY_MS);
    ck_assert_int_eq(check_line(SHOP), NODE_CREDENTIAL_REVOKED);
}
END_TEST

START_TEST(only_a_file_that_gains_the_line_withdraws_a_former_members_revocation) {
    form(PEER SHOP);
    change_file(follower, PEER SHOP MAIL);
    change_file(follower, PEER MAIL);
    change_file(third, PEER SHOP MAIL);
    change_file(third, PEER);
    assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, third)), PROBLEM_NONE, false);
    run(2 * RETRY_MS);
    ck_assert(check_line(SHOP) == NODE_CREDENTIAL_REVOKED && check_line(MAIL) == NODE_CREDENTIAL_REVOKED);
    change_file(follower, PEER SHOP MAIL);
    ck_assert(check_line(SHOP) == NODE_CREDENTIAL_VALID && check_line(MAIL) == NODE_CREDENTIAL_REVOKED);
}
END_TEST

START_TEST(removed_member_revokes_nothing) {
    form(PEER SHOP);
    assert_problem(client_await(members_by_id(cluster, leader, CHANGE_REMOVE, third)), PROBLEM_NONE, false);
    run(2 * HEARTBEAT_MS);
    load_file(third, PEER);
    revoker_turn(&revokers[third], cluster_node(cluster, third), cluster->now_ms);
    ck_assert(!revokers[third].is_proposing);
}
END_TEST

START_TEST(node_stops_sending_a_peer_token_that_another_has_revoked) {
    form(PEER NEW_PEER);
    change_file(follower, NEW_PEER);
    ck_assert_str_eq(tokens_peer(revokers[third].tokens), "peer-fedcba9876543210");
    change_file(follower, PEER NEW_PEER);
    run(4 * RETRY_MS);
    ck_assert_str_eq(tokens_peer(revokers[third].tokens), "peer-0123456789abcdef");
}
END_TEST

START_TEST(line_that_leaves_during_its_withdrawal_is_revoked_again) {
    form(PEER SHOP);
    change_file(follower, PEER);
    load_file(follower, PEER SHOP);
    revoker_turn(&revokers[follower], cluster_node(cluster, follower), cluster->now_ms);
    load_file(follower, PEER);
    run(3 * HEARTBEAT_MS);
    ck_assert_uint_eq(token_table_count_revocations(node_get_tokens(cluster_node(cluster, leader))), 2);
}
END_TEST

START_TEST(commit_of_one_revocation_keeps_the_ledger_due) {
    form(PEER SHOP);
    load_file(follower, PEER);
    revoker_turn(&revokers[follower], cluster_node(cluster, follower), cluster->now_ms);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(!revokers[follower].is_proposing && save_ledger(follower));
}
END_TEST

START_TEST(node_without_a_leader_proposes_nothing) {
    form(PEER SHOP);
    cluster_set_around(cluster, cluster->refused, follower, true);
    run(3 * ELECTION_MS);
    change_file(follower, PEER);
    ck_assert(!revokers[follower].is_proposing);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, line_is_revoked_while_it_is_missing_from_one_file);
    tcase_add_test(tcase, ledger_is_stored_after_each_change_and_only_then);
    tcase_add_loop_test(tcase, unusable_or_truncated_file_revokes_nothing, 0, 3);
    tcase_add_test(tcase, revocation_is_repeated_until_it_is_committed);
    tcase_add_test(tcase, revocation_waits_for_the_feature_level);
    tcase_add_test(tcase, only_a_file_that_gains_the_line_withdraws_a_former_members_revocation);
    tcase_add_test(tcase, removed_member_revokes_nothing);
    tcase_add_test(tcase, node_stops_sending_a_peer_token_that_another_has_revoked);
    tcase_add_test(tcase, line_that_leaves_during_its_withdrawal_is_revoked_again);
    tcase_add_test(tcase, commit_of_one_revocation_keeps_the_ledger_due);
    tcase_add_test(tcase, node_without_a_leader_proposes_nothing);
}

CHECK_MAIN(add_tests)
