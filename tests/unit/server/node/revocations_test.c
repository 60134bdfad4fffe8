/* What a node concludes from the revocations in its log. The tests report entries as the log would. */
#include "server/node/revocations.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_tokens.h"

static struct cluster *cluster;
static struct node *node;

static void set_up() {
    cluster = cluster_create(1, 1);
    cluster->members[0].options.snapshot_entries = 8;
    node = cluster_node(cluster, cluster_form(cluster));
}

static void tear_down() {
    cluster_destroy(cluster);
}

static void log_text(raft_index index, enum raft_entry_type type, struct json_span text) {
    revocations_on_logged(
        node, &(struct raft_entry){.id.index = index, .type = type, .data = text.data, .size = (uint32_t)text.size});
}

static void log_as(raft_index index, enum raft_entry_type type, enum token_entry_kind kind, unsigned char hash) {
    struct json_writer text = {};
    token_entry_write(&(struct token_entry){.kind = kind, .hash = {{hash}}, .role = "read", .index = 1}, &text);
    log_text(index, type, (struct json_span){text.data, text.size});
    json_writer_discard(&text);
}

static void log_entry(raft_index index, enum token_entry_kind kind, unsigned char hash) {
    log_as(index, RAFT_SESSION, kind, hash);
}

/* Commits and applies an entry. Returns its index. */
static raft_index commit(enum token_entry_kind kind, unsigned char hash) {
    const struct token_entry entry = {.kind = kind, .hash = {{hash}}, .role = "read", .index = 1};
    const struct client *client = client_await(tokens_change(cluster, 0, &entry, nullptr));
    assert_result(client, "null");
    return client->lines[0].id.index;
}

static bool is_pending(unsigned char hash) {
    const struct node_credential credential = {.source = NODE_CREDENTIAL_FILE, .token = {{hash}}, .line = {{0xff}}};
    return node_check_credential(node, &credential) == NODE_CREDENTIAL_PENDING;
}

/* Returns the index of the last revocation that a forwarding follower must have checked, or 0. */
static raft_index find_required() {
    raft_index unchecked_from = 1;
    while (!revocations_check(node, &(struct node_credential){}, unchecked_from, &(struct problem){})) {
        unchecked_from++;
    }
    return unchecked_from - 1;
}

START_TEST(truncation_drops_only_the_revocations_from_its_index_on) {
    log_entry(100, TOKEN_ENTRY_REVOKE, 1);
    log_entry(101, TOKEN_ENTRY_REVOKE, 2);
    log_entry(102, TOKEN_ENTRY_WITHDRAW, 9);
    ck_assert_uint_eq(find_required(), 101);
    log_entry(103, TOKEN_ENTRY_REVOKE, 3);
    ck_assert_uint_eq(find_required(), 103);
    const uint64_t generation = node_get_token_generation(node);
    revocations_on_truncated(node, 103);
    ck_assert(is_pending(1) && is_pending(2) && !is_pending(3) && node_get_token_generation(node) > generation);
    ck_assert_uint_eq(find_required(), 101);
    revocations_on_truncated(node, 101);
    ck_assert(is_pending(1) && !is_pending(2) && find_required() == 100);
    revocations_on_truncated(node, 100);
    ck_assert(!is_pending(1) && find_required() == 0);
}
END_TEST

START_TEST(entry_that_is_reported_again_replaces_those_from_its_index_on) {
    log_entry(100, TOKEN_ENTRY_REVOKE, 1);
    log_entry(101, TOKEN_ENTRY_REVOKE, 2);
    log_entry(100, TOKEN_ENTRY_REVOKE, 1);
    ck_assert(is_pending(1) && !is_pending(2));
}
END_TEST

START_TEST(no_other_entry_counts_as_a_revocation) {
    log_entry(100, TOKEN_ENTRY_ISSUE, 1);
    log_entry(101, TOKEN_ENTRY_EXPIRE, 1);
    log_entry(102, TOKEN_ENTRY_WITHDRAW, 1);
    log_as(103, RAFT_COMMAND, TOKEN_ENTRY_REVOKE, 1); /* Any client can write that. */
    log_text(104, RAFT_SESSION, json_span_of("{\"token\":\"revoke\"}"));
    ck_assert(!is_pending(1) && find_required() == 0);
}
END_TEST

START_TEST(revoked_credential_is_undecided_only_while_a_withdrawal_is_unapplied) {
    const unsigned char hash = (_i == 0 ? FILE_TOKEN.token : FILE_TOKEN.line).bytes[0];
    const enum node_credential_verdict verdict = _i == 0 ? NODE_CREDENTIAL_REVOKED : NODE_CREDENTIAL_REPLACED;
    commit(TOKEN_ENTRY_REVOKE_LINE, hash);
    commit(TOKEN_ENTRY_WITHDRAW, hash); /* It names another index. */
    log_entry(100, TOKEN_ENTRY_REVOKE, hash);
    ck_assert_int_eq(node_check_credential(node, &FILE_TOKEN), verdict);
    log_entry(101, TOKEN_ENTRY_WITHDRAW, hash);
    ck_assert_int_eq(node_check_credential(node, &FILE_TOKEN), NODE_CREDENTIAL_PENDING);
}
END_TEST

START_TEST(hash_that_a_credential_lacks_is_not_taken_for_zeros) {
    commit(TOKEN_ENTRY_ISSUE, ISSUED_TOKEN.token.bytes[0]);
    log_entry(100, TOKEN_ENTRY_REVOKE, 0);
    ck_assert_int_eq(node_check_credential(node, &ISSUED_TOKEN), NODE_CREDENTIAL_VALID);
    ck_assert_int_eq(node_check_credential(node, &(struct node_credential){}), NODE_CREDENTIAL_VALID);
}
END_TEST

START_TEST(final_revocation_is_no_members_to_withdraw) {
    commit(TOKEN_ENTRY_REVOKE, 1);
    ck_assert_uint_eq(node_find_revocation(node, &(struct token_hash){{1}}, NODE_REVOKER_FORMER), 0);
}
END_TEST

START_TEST(node_remembers_the_revocations_that_its_log_still_has) {
    const struct revocations *revocations = node->revocations;
    const raft_index first = commit(TOKEN_ENTRY_REVOKE, 1);
    for (unsigned char hash = 2; hash < 40; hash++) {
        cluster_run(cluster, ELECTION_MS);
        const raft_index oldest = MAX(first, raft_base(node->core).index + 1);
        const raft_index newest = commit(TOKEN_ENTRY_REVOKE, hash);
        ck_assert_uint_eq(revocations->count, newest - oldest + 1);
        ck_assert_uint_eq(revocations->logged[0].index, oldest);
    }
    ck_assert_uint_gt(revocations->logged[0].index, first);
}
END_TEST

START_TEST(node_knows_the_level_once_its_entry_is_committed) {
    const uint32_t applied = node->applier.level;
    const struct cluster_level level = node->cluster_level;
    const raft_index committed = node->served.commit_index;
    const struct {
        raft_index index;
        uint32_t logged;
        bool is_known;
    } cases[] = {{committed, TOKEN_LEVEL, true},
                 {committed + 1, TOKEN_LEVEL, false},
                 {committed, TOKEN_LEVEL - 1, false},
                 {0, TOKEN_LEVEL, false}};
    node->applier.level = TOKEN_LEVEL - 1;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        node->cluster_level.index = cases[i].index;
        node->cluster_level.logged = cases[i].logged;
        ck_assert_msg(node_has_token_level(node) == cases[i].is_known, "case %zu", i);
    }
    node->applier.level = applied;
    node->cluster_level = level;
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, truncation_drops_only_the_revocations_from_its_index_on);
    tcase_add_test(tcase, entry_that_is_reported_again_replaces_those_from_its_index_on);
    tcase_add_test(tcase, no_other_entry_counts_as_a_revocation);
    tcase_add_loop_test(tcase, revoked_credential_is_undecided_only_while_a_withdrawal_is_unapplied, 0, 2);
    tcase_add_test(tcase, hash_that_a_credential_lacks_is_not_taken_for_zeros);
    tcase_add_test(tcase, final_revocation_is_no_members_to_withdraw);
    tcase_add_test(tcase, node_remembers_the_revocations_that_its_log_still_has);
    tcase_add_test(tcase, node_knows_the_level_once_its_entry_is_committed);
}

CHECK_MAIN(add_tests)
