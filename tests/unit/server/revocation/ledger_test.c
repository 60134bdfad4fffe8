/* Which lines a sequence of token files revokes. */
#include "server/revocation/ledger.h"

#include "tests/support/check_main.h"
#include "tests/support/guarded.h"

#define PEER          "peer peer-0123456789abcdef\n"
#define NEW_PEER      "peer peer-fedcba9876543210\n"
#define ADMIN         "admin admin-0123456789abcdef\n"
#define SHOP          "write shop-0123456789abcdef\n"
#define SHOP_AS_READ  "read shop-0123456789abcdef\n"
#define OTHER_CLUSTER "peer other-peer-0123456789\nadmin other-admin-0123456789\n"

static struct ledger ledger;

static void clear_ledger() {
    ledger_clear(&ledger);
}

static struct token_lines parse_file(const char *text) {
    struct token_lines lines;
    struct tokens_message message;
    ck_assert_msg(token_lines_read(&lines, text, strlen(text), "tokens", &message), "%s", message.text);
    return lines;
}

/* Passes the ledger through its text first, as a restart does. */
static bool load_file(const char *text) {
    struct json_writer stored = {};
    ledger_write(&ledger, &stored);
    ledger_clear(&ledger);
    ck_assert(ledger_read(&ledger, (struct json_span){stored.data, stored.size}));
    json_writer_discard(&stored);
    struct token_lines lines = parse_file(text);
    const bool has_changed = ledger_update(&ledger, &lines);
    token_lines_clear(&lines);
    return has_changed;
}

static size_t count_records(enum ledger_state state) {
    size_t count = 0;
    for (size_t i = 0; i < ledger.count; i++) {
        count += ledger.records[i].state == state;
    }
    return count;
}

/* Checks that the ledger revokes exactly this line, and its token if `is_removed`. */
static void expect_revocation(const char *line, bool is_removed) {
    struct token_lines lines = parse_file(line);
    const struct token_hash hashes[] = {token_lines_get(&lines, 0)->hash, token_lines_get(&lines, 0)->line_hash};
    token_lines_clear(&lines);
    for (size_t i = is_removed ? 0 : 1; i < 2; i++) {
        ck_assert(ledger_find_left(&ledger) != nullptr && token_hash_equals(ledger_find_left(&ledger), &hashes[i]));
        ledger_forget(&ledger, &hashes[i]);
    }
    ck_assert_ptr_null(ledger_find_left(&ledger));
}

START_TEST(first_file_neither_revokes_nor_withdraws) {
    ck_assert(load_file(PEER SHOP));
    ck_assert_uint_eq(count_records(LEDGER_PRESENT), ledger.count);
    ck_assert(!load_file("# In another order, with a name.\nwrite shop-0123456789abcdef shop\n" PEER));
}
END_TEST

START_TEST(removal_revokes_the_token_and_a_new_role_only_the_line) {
    load_file(PEER SHOP "certificate read reports\n");
    load_file(PEER SHOP);
    expect_revocation("certificate read reports", true);
    load_file(PEER SHOP_AS_READ);
    expect_revocation(SHOP, false);
    load_file(PEER);
    expect_revocation(SHOP_AS_READ, true);
}
END_TEST

START_TEST(file_without_peer_tokens_revokes_too) {
    load_file(SHOP);
    load_file(ADMIN);
    expect_revocation(SHOP, true);
}
END_TEST

START_TEST(line_that_returns_is_gained_and_survives_a_late_commit) {
    load_file(PEER SHOP);
    load_file(PEER);
    const struct token_hash proposed = *ledger_find_left(&ledger);
    load_file(PEER SHOP);
    ledger_forget(&ledger, &proposed);
    ck_assert_ptr_null(ledger_find_left(&ledger));
    ck_assert_uint_eq(count_records(LEDGER_GAINED), 2);
}
END_TEST

START_TEST(rotation_revokes_the_old_peer_token_in_its_last_round) {
    load_file(PEER ADMIN);
    load_file(PEER NEW_PEER ADMIN);
    load_file(NEW_PEER PEER ADMIN);
    ck_assert_ptr_null(ledger_find_left(&ledger));
    load_file(NEW_PEER ADMIN);
    expect_revocation(PEER, true);
}
END_TEST

START_TEST(file_of_another_cluster_revokes_nothing_when_it_comes_or_goes) {
    load_file(PEER ADMIN SHOP);
    load_file(OTHER_CLUSTER);
    ck_assert(!load_file(OTHER_CLUSTER));
    load_file(PEER ADMIN SHOP);
    ck_assert_uint_eq(count_records(LEDGER_PRESENT), 6);
    ck_assert_uint_eq(ledger.count, 6);
}
END_TEST

START_TEST(removal_beside_a_lost_peer_line_counts_once_that_returns) {
    load_file(PEER ADMIN SHOP);
    load_file(ADMIN);
    ck_assert_ptr_null(ledger_find_left(&ledger));
    load_file(PEER ADMIN);
    expect_revocation(SHOP, true);
}
END_TEST

START_TEST(file_that_replaces_all_tokens_revokes_its_own_lines_later) {
    load_file(PEER ADMIN);
    load_file(NEW_PEER SHOP);
    load_file(NEW_PEER);
    expect_revocation(SHOP, true);
}
END_TEST

START_TEST(any_truncation_or_changed_byte_is_damage) {
    load_file(PEER);
    struct json_writer text = {};
    ledger_write(&ledger, &text);
    ledger_clear(&ledger);
    for (size_t i = 0; i < text.size; i++) {
        ck_assert(!ledger_read(&ledger, (struct json_span){guarded_copy(text.data, i), i}) && ledger.count == 0);
        text.data[i] ^= 1;
        ck_assert(!ledger_read(&ledger, (struct json_span){text.data, text.size}));
        text.data[i] ^= 1;
    }
    json_writer_discard(&text);
}
END_TEST

#define LOW  "1111111111111111111111111111111111111111111111111111111111111111\n"
#define HIGH "2222222222222222222222222222222222222222222222222222222222222222\n"

/* Reads the records with their correct checksum, followed by `rest`. */
static bool read_sealed(const char *records, const char *rest) {
    char text[512];
    char *end = stpcpy(stpcpy(text, records), "sha256 ");
    const struct token_hash checksum = token_hash_compute(text, (size_t)(end - text));
    token_hash_format(&checksum, end);
    strcpy(stpcpy(end + TOKEN_HASH_DIGITS, "\n"), rest);
    ledger_clear(&ledger);
    return ledger_read(&ledger, json_span_of(text));
}

START_TEST(malformed_text_is_damage_despite_its_checksum) {
    ck_assert(read_sealed("present token " LOW "left line " HIGH, "") && ledger.count == 2);
    ck_assert(!read_sealed("present token " LOW, "\n"));
    static const char *const texts[] = {
        "present-token " LOW,
        "token " LOW,
        "present " LOW,
        "present token ",
        "present token 111111111111111111111111111111111111111111111111111111111111111g\n",
        "present token " LOW "left line " LOW,
        "present token " HIGH "left line " LOW,
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        ck_assert_msg(!read_sealed(texts[i], ""), "%s", texts[i]);
    }
}
END_TEST

START_TEST(file_that_gives_the_peer_token_another_role_is_foreign) {
    load_file(PEER SHOP);
    load_file(NEW_PEER "admin peer-0123456789abcdef\n");
    ck_assert_ptr_null(ledger_find_left(&ledger));
}
END_TEST

START_TEST(second_foreign_file_revokes_nothing_either) {
    load_file(PEER SHOP);
    load_file(OTHER_CLUSTER);
    load_file(NEW_PEER);
    ck_assert_ptr_null(ledger_find_left(&ledger));
}
END_TEST

START_TEST(file_with_only_a_retired_peer_token_is_foreign) {
    load_file(PEER NEW_PEER SHOP);
    load_file(NEW_PEER SHOP);
    load_file(PEER);
    ck_assert_ptr_null(ledger_find_left(&ledger));
}
END_TEST

START_TEST(file_that_stays_without_its_peer_line_revokes_later_removals) {
    load_file(PEER ADMIN SHOP);
    load_file(ADMIN SHOP);
    load_file(ADMIN);
    expect_revocation(SHOP, true);
}
END_TEST

/* The hashes of the two peer tokens come in either order. */
START_TEST(file_that_returns_after_a_foreign_one_revokes_what_it_lacks) {
    load_file(_i == 0 ? PEER SHOP : NEW_PEER SHOP);
    load_file(_i == 0 ? NEW_PEER : PEER);
    load_file(_i == 0 ? PEER : NEW_PEER);
    expect_revocation(SHOP, true);
}
END_TEST

START_TEST(late_commit_for_a_dropped_record_changes_nothing) {
    load_file(PEER);
    ledger_forget(&ledger, &(struct token_hash){});
    ck_assert_uint_eq(ledger.count, 2);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, nullptr, clear_ledger);
    tcase_add_test(tcase, first_file_neither_revokes_nor_withdraws);
    tcase_add_test(tcase, removal_revokes_the_token_and_a_new_role_only_the_line);
    tcase_add_test(tcase, file_without_peer_tokens_revokes_too);
    tcase_add_test(tcase, line_that_returns_is_gained_and_survives_a_late_commit);
    tcase_add_test(tcase, rotation_revokes_the_old_peer_token_in_its_last_round);
    tcase_add_test(tcase, file_of_another_cluster_revokes_nothing_when_it_comes_or_goes);
    tcase_add_test(tcase, removal_beside_a_lost_peer_line_counts_once_that_returns);
    tcase_add_test(tcase, file_that_replaces_all_tokens_revokes_its_own_lines_later);
    tcase_add_test(tcase, any_truncation_or_changed_byte_is_damage);
    tcase_add_test(tcase, malformed_text_is_damage_despite_its_checksum);
    tcase_add_test(tcase, file_that_gives_the_peer_token_another_role_is_foreign);
    tcase_add_test(tcase, second_foreign_file_revokes_nothing_either);
    tcase_add_test(tcase, file_with_only_a_retired_peer_token_is_foreign);
    tcase_add_test(tcase, file_that_stays_without_its_peer_line_revokes_later_removals);
    tcase_add_loop_test(tcase, file_that_returns_after_a_foreign_one_revokes_what_it_lacks, 0, 2);
    tcase_add_test(tcase, late_commit_for_a_dropped_record_changes_nothing);
}

CHECK_MAIN(add_tests)
