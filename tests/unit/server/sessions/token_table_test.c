#include "server/sessions/token_table.h"

#include "server/sessions/sessions.h"
#include "server/sessions/token_records.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#define FIRST  "11111111111111111111111111111111"
#define SECOND "22222222222222222222222222222222"
#define HASH   "\"hash\":\"ab00000000000000000000000000000000000000000000000000000000000001\""

static struct sessions *sessions;
static struct token_table *table;
static raft_index last_index;

static void set_up() {
    sessions = sessions_create();
    sessions_set_budget(sessions, SESSIONS_BUDGET_MAX);
    table = sessions_get_tokens(sessions);
    last_index = 0;
}

static void tear_down() {
    sessions_destroy(sessions);
}

static struct token_hash make_hash(uint64_t number) {
    struct token_hash hash = {};
    const uint64_t mixed = number * UINT64_C(0x9e3779b97f4a7c15);
    memcpy(hash.bytes, &mixed, sizeof mixed);
    return hash;
}

static bool apply(struct token_entry entry, uint64_t number) {
    entry.hash = make_hash(number);
    return token_table_apply(table, &entry, ++last_index, 1000);
}

static bool issue(uint64_t number) {
    return apply((struct token_entry){.kind = TOKEN_ENTRY_ISSUE, .name = "ci", .role = "write:web/"}, number);
}

static bool revoke_finally(uint64_t number) {
    return apply((struct token_entry){.kind = TOKEN_ENTRY_REVOKE}, number);
}

/* Returns the revocation's index, or 0 if it is rejected. */
static raft_index revoke_line(uint64_t number, const char *incarnation) {
    struct token_entry entry = {.kind = TOKEN_ENTRY_REVOKE_LINE};
    memcpy(entry.incarnation, incarnation, sizeof entry.incarnation);
    return apply(entry, number) ? last_index : 0;
}

static void withdraw(uint64_t number, raft_index index) {
    ck_assert(apply((struct token_entry){.kind = TOKEN_ENTRY_WITHDRAW, .index = index}, number));
}

static const struct issued_token *find(uint64_t number) {
    const struct token_hash hash = make_hash(number);
    return token_table_find(table, &hash);
}

static bool is_revoked(uint64_t number) {
    const struct token_hash hash = make_hash(number);
    return token_table_is_revoked(table, &hash);
}

static bool has_id(uint64_t number) {
    const struct token_hash hash = make_hash(number);
    struct token_hash found;
    return token_table_find_id(table, hash.bytes, &found) && memcmp(&found, &hash, sizeof hash) == 0;
}

static struct bytes write_snapshot(struct sessions *from) {
    struct bytes bytes = bytes_empty();
    void *frozen = sessions_freeze(from);
    ck_assert(sessions_write(frozen, bytes_output(&bytes)));
    sessions_release(from, frozen);
    return bytes;
}

/* Returns true if the bytes are accepted, and checks that they would then be written again. */
static bool is_accepted(const char *data, size_t size) {
    struct sessions *restored = sessions_create();
    struct source source = {.data = data, .size = size, .step = 7};
    struct bytes why = bytes_empty();
    const bool is_valid = sessions_restore(restored, source_input(&source), bytes_output(&why));
    ck_assert(is_valid == (why.size == 0));
    if (is_valid) {
        struct bytes again = write_snapshot(restored);
        ck_assert(again.size == size && memcmp(again.data, data, size) == 0);
        free(again.data);
    }
    free(why.data);
    sessions_destroy(restored);
    return is_valid;
}

/* -- Entries -- */

START_TEST(entries_have_exact_texts_and_public_ones_no_hash) {
    static const char *const rows[][2] = {
        {"{\"token\":\"issue\"," HASH ",\"name\":\"\\\"é\",\"role\":\"read\",\"expires_ms\":7,\"ttl_ms\":2}",
         "{\"token\":\"issue\",\"id\":\"ab0000000000\",\"name\":\"\\\"é\",\"role\":\"read\",\"expires_ms\":7,\"ttl_ms\":2}"},
        {"{\"token\":\"revoke\"," HASH "}", "{\"token\":\"revoke\",\"id\":\"ab0000000000\"}"},
        {"{\"token\":\"revoke_line\"," HASH ",\"incarnation\":\"" FIRST "\"}",
         "{\"token\":\"revoke_line\",\"incarnation\":\"" FIRST "\"}"},
        {"{\"token\":\"withdraw\"," HASH ",\"index\":5}", "{\"token\":\"withdraw\",\"index\":5}"},
        {"{\"token\":\"expire\"}", "{\"token\":\"expire\"}"}};
    struct token_entry entry;
    struct json_writer shown = {};
    ck_assert(token_entry_read(json_span_of(rows[_i][0]), &entry));
    token_entry_write_public(&entry, &shown);
    ck_assert(json_span_is((struct json_span){shown.data, shown.size}, rows[_i][1]));
    json_writer_discard(&shown);
}
END_TEST

START_TEST(other_texts_are_rejected) {
    static const char *const texts[] = {
        "7",
        "{\"token\":7}",
        ("{\"token\":\"renew\"," HASH "}"),
        "{\"token\":\"revoke\"}",
        "{\"token\":\"revoke\",\"hash\":\"ab\"}",
        "{\"token\":\"revoke\",\"hash\":7}",
        ("{\"token\":\"revoke\"," HASH ",\"more\":1}"),
        ("{\"token\":\"revoke_line\"," HASH ",\"incarnation\":\"\"}"),
        ("{\"token\":\"withdraw\"," HASH ",\"index\":0}"),
        ("{\"token\":\"issue\"," HASH ",\"name\":\"\",\"role\":\"\"}"),
        ("{\"token\":\"issue\"," HASH ",\"name\":\"a\\nb\",\"role\":\"read\"}"),
        ("{\"token\":\"issue\"," HASH ",\"name\":\"" FIRST SECOND "3\",\"role\":\"read\"}"),
        ("{\"token\":\"issue\"," HASH ",\"name\":\"\",\"role\":\"read\",\"expires_ms\":7}"),
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct token_entry entry;
        ck_assert_msg(!token_entry_read(json_span_of(texts[i]), &entry), "%s", texts[i]);
    }
    ck_assert(!token_entry_is_valid(&(struct token_entry){.kind = TOKEN_ENTRY_ISSUE, .name = "\xff", .role = "read"}));
}
END_TEST

/* -- The table -- */

START_TEST(full_table_lists_and_finds_all_tokens_and_rejects_another) {
    for (uint64_t i = 1; i <= TOKEN_TABLE_ISSUED_MAX; i++) {
        ck_assert(issue(i));
    }
    ck_assert(!issue(0) && find(0) == nullptr && !has_id(0));
    ck_assert(issue(1) && find(1)->index == 1); /* A retry. */
    size_t count = 0;
    for (const struct issued_token *token = nullptr; (token = token_table_next(table, token)) != nullptr; count++) {
        ck_assert(find(token->index) == token && has_id(token->index) && strcmp(token->role, "write:web/") == 0);
    }
    ck_assert_uint_eq(count, TOKEN_TABLE_ISSUED_MAX);
    ck_assert(revoke_finally(1) && issue(0));
}
END_TEST

START_TEST(final_revocation_survives_a_late_issue_and_a_withdrawal) {
    ck_assert(issue(1) && revoke_finally(1));
    const raft_index index = last_index;
    ck_assert(issue(1));
    withdraw(1, index);
    ck_assert(find(1) == nullptr && is_revoked(1) && has_id(1));
    ck_assert(revoke_finally(1));
    ck_assert_uint_eq(token_table_get_last_revocation(table), last_index);
}
END_TEST

START_TEST(line_is_revoked_until_all_members_withdraw_their_newest_revocations) {
    const raft_index outdated = revoke_line(1, FIRST);
    const raft_index second = revoke_line(1, SECOND);
    const raft_index first = revoke_line(1, FIRST);
    withdraw(1, second);
    withdraw(1, outdated);
    ck_assert(is_revoked(1) && !is_revoked(2) && has_id(1));
    withdraw(1, first);
    ck_assert(!is_revoked(1));
}
END_TEST

START_TEST(only_revocations_of_issued_tokens_are_dropped) {
    table->issued_max = table->revoked_max = 2;
    ck_assert(revoke_finally(100) && revoke_line(101, FIRST) != 0);
    for (uint64_t i = 1; i <= 5; i++) {
        ck_assert(issue(i) && revoke_finally(i));
    }
    ck_assert(!is_revoked(3) && find(3) == nullptr && is_revoked(4) && is_revoked(5) && is_revoked(100) && is_revoked(101));
    ck_assert(!revoke_finally(102) && revoke_line(101, SECOND) == 0 && revoke_line(101, FIRST) != 0);
}
END_TEST

START_TEST(token_leaves_once_its_lifetime_has_passed) {
    ck_assert(issue(0));
    for (uint64_t i = 1; i <= 9000; i++) {
        ck_assert(apply((struct token_entry){.kind = TOKEN_ENTRY_ISSUE, .role = "read", .expires_ms = 50, .ttl_ms = 7}, i));
    }
    ck_assert(!token_table_has_expired(table, 1006));
    ck_assert(token_table_has_expired(table, 1007));
    const struct token_entry entry = {.kind = TOKEN_ENTRY_EXPIRE};
    ck_assert(token_table_apply(table, &entry, ++last_index, 1006) && token_table_count(table) == 9001);
    ck_assert(token_table_apply(table, &entry, ++last_index, 1007) && token_table_count(table) == 1 && find(0) != nullptr);
}
END_TEST

/* -- Snapshots -- */

static void fill_table() {
    ck_assert(issue(1) && issue(2) && issue(3) && issue(4) && revoke_finally(3) && revoke_finally(4) && revoke_finally(5));
    ck_assert(revoke_line(6, FIRST) != 0 && revoke_line(6, SECOND) != 0);
}

START_TEST(snapshot_without_tokens_keeps_the_previous_version) {
    struct bytes before = write_snapshot(sessions);
    ck_assert(issue(1));
    struct bytes after = write_snapshot(sessions);
    ck_assert(before.data[11] == 3 && after.data[11] == 4);
    free(before.data);
    free(after.data);
}
END_TEST

#define NUMBER(last) "\0\0\0\0\0\0\0" last

/* Backups have these bytes, so they must never change. */
START_TEST(snapshot_has_the_documented_bytes) {
    static const char expected[] =
        NUMBER("\2") "\0\0\0\1" FIRST NUMBER("\1") NUMBER("\7") NUMBER("\5") "\0\2ci\0\4read"
                                                                             "\0\0\0\1" FIRST NUMBER("\2") "\0\0\40" SECOND;
    struct token_entry entry = {.name = "ci", .role = "read", .expires_ms = 7, .ttl_ms = 2, .incarnation = SECOND};
    memcpy(entry.hash.bytes, FIRST, TOKEN_HASH_SIZE);
    entry.kind = TOKEN_ENTRY_ISSUE;
    ck_assert(token_table_apply(table, &entry, 1, 3));
    entry.kind = TOKEN_ENTRY_REVOKE_LINE;
    ck_assert(token_table_apply(table, &entry, 2, 3));
    struct bytes bytes = write_snapshot(sessions);
    ck_assert_mem_eq(bytes.data + bytes.size - (sizeof expected - 1), expected, sizeof expected - 1);
    free(bytes.data);
}
END_TEST

START_TEST(frozen_table_ignores_later_changes) {
    fill_table();
    struct bytes before = write_snapshot(sessions);
    struct bytes after = bytes_empty();
    void *frozen = sessions_freeze(sessions);
    ck_assert(revoke_finally(1) && issue(7));
    ck_assert(sessions_write(frozen, bytes_output(&after)) && bytes_equal(&before, &after));
    sessions_release(sessions, frozen);
    free(before.data);
    free(after.data);
}
END_TEST

START_TEST(damaged_snapshot_is_rejected_or_describes_another_table) {
    fill_table();
    struct bytes bytes = write_snapshot(sessions);
    ck_assert(is_accepted(bytes.data, bytes.size));
    size_t rejected = 0;
    for (size_t i = 0; i < bytes.size; i++) {
        ck_assert(!is_accepted(bytes.data, i));
        for (unsigned bit = 0; bit < 8; bit++) {
            bytes.data[i] = (char)(bytes.data[i] ^ (1 << bit));
            rejected += is_accepted(bytes.data, bytes.size) ? 0 : 1;
            bytes.data[i] = (char)(bytes.data[i] ^ (1 << bit));
        }
    }
    ck_assert_uint_gt(rejected, bytes.size);
    free(bytes.data);
}
END_TEST

START_TEST(hash_that_begins_like_a_revoked_one_is_not_revoked) {
    const struct token_entry entry = {.kind = TOKEN_ENTRY_REVOKE, .hash = {{1, 2, 3, 4, 5, 7}}};
    ck_assert(token_table_apply(table, &entry, 1, 0));
    struct token_hash similar = {{1, 2, 3, 4, 5, 6}};
    ck_assert(!token_table_is_revoked(table, &similar) && !token_table_find_id(table, similar.bytes, &similar));
}
END_TEST

START_TEST(repeated_final_revocation_leaves_the_first_as_it_is) {
    table->revoked_max = 0;
    ck_assert(issue(1) && revoke_finally(1) && revoke_finally(1));
    const struct token_hash hash = make_hash(1);
    const struct token_revocation *revocation = token_table_next_revocation(table, &hash, nullptr);
    ck_assert(revocation->was_issued && revocation->index == 2);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, entries_have_exact_texts_and_public_ones_no_hash, 0, 5);
    tcase_add_test(tcase, other_texts_are_rejected);
    tcase_add_test(tcase, full_table_lists_and_finds_all_tokens_and_rejects_another);
    tcase_add_test(tcase, final_revocation_survives_a_late_issue_and_a_withdrawal);
    tcase_add_test(tcase, line_is_revoked_until_all_members_withdraw_their_newest_revocations);
    tcase_add_test(tcase, only_revocations_of_issued_tokens_are_dropped);
    tcase_add_test(tcase, token_leaves_once_its_lifetime_has_passed);
    tcase_add_test(tcase, snapshot_without_tokens_keeps_the_previous_version);
    tcase_add_test(tcase, snapshot_has_the_documented_bytes);
    tcase_add_test(tcase, frozen_table_ignores_later_changes);
    tcase_add_test(tcase, damaged_snapshot_is_rejected_or_describes_another_table);
    tcase_add_test(tcase, hash_that_begins_like_a_revoked_one_is_not_revoked);
    tcase_add_test(tcase, repeated_final_revocation_leaves_the_first_as_it_is);
}

CHECK_MAIN(add_tests)
