#include "server/members/members_history.h"

#include "tests/support/check_main.h"

#include <string.h>

#define VOTERS(ids) "{\"voters\":[" ids "]}"
#define MEMBER(id)  "{\"id\":" id ",\"url\":\"http://node" id ":8001\",\"incarnation\":\"" INCARNATION "\"}"
#define INCARNATION "00000000000000000000000000000001"
#define OTHER       "00000000000000000000000000000002"

static bool append(struct members_history *history, raft_index index, const char *text) {
    return members_history_append(
        history,
        &(struct raft_entry){.id = {index, 1}, .type = RAFT_CONFIGURATION, .size = (uint32_t)strlen(text), .data = text});
}

START_TEST(new_history_has_no_members) {
    struct members_history history;
    members_history_init(&history);
    ck_assert_uint_eq(members_history_current(&history)->index, 0);
    ck_assert_uint_eq(members_history_current(&history)->members.count, 0);
    members_history_clear(&history);
}
END_TEST

START_TEST(the_newest_configuration_is_in_effect) {
    struct members_history history;
    members_history_init(&history);
    ck_assert(append(&history, 1, VOTERS(MEMBER("1"))));
    ck_assert(append(&history, 5, VOTERS(MEMBER("1") "," MEMBER("2"))));
    ck_assert_uint_eq(members_history_current(&history)->index, 5);
    ck_assert_uint_eq(members_history_current(&history)->members.count, 2);
    ck_assert_str_eq(members_history_current(&history)->members.list[1].url, "http://node2:8001");
    ck_assert_str_eq(members_history_current(&history)->members.list[1].incarnation, INCARNATION);
    members_history_clear(&history);
}
END_TEST

START_TEST(truncation_restores_the_previous_configuration) {
    struct members_history history;
    members_history_init(&history);
    ck_assert(append(&history, 1, VOTERS(MEMBER("1"))));
    ck_assert(append(&history, 5, VOTERS(MEMBER("1") "," MEMBER("2"))));
    ck_assert(append(&history, 6, VOTERS(MEMBER("2"))));
    members_history_truncate(&history, 7);
    ck_assert_uint_eq(members_history_current(&history)->index, 6);
    members_history_truncate(&history, 6);
    ck_assert_uint_eq(members_history_current(&history)->index, 5);
    members_history_truncate(&history, 2);
    ck_assert_uint_eq(members_history_current(&history)->index, 1);
    ck_assert_uint_eq(members_history_current(&history)->members.count, 1);
    members_history_truncate(&history, 1);
    ck_assert_uint_eq(members_history_current(&history)->index, 0);
    members_history_clear(&history);
}
END_TEST

START_TEST(former_member_is_known_until_compaction) {
    struct members_history history;
    members_history_init(&history);
    ck_assert(append(&history, 1, VOTERS(MEMBER("1") "," MEMBER("2"))));
    ck_assert(append(&history, 5, VOTERS(MEMBER("1"))));
    ck_assert(members_history_was_member(&history, 2, INCARNATION, UINT64_MAX));
    ck_assert(!members_history_was_member(&history, 2, "00000000000000000000000000000000", UINT64_MAX));
    ck_assert(!members_history_was_member(&history, 3, INCARNATION, UINT64_MAX));
    members_history_compact(&history, 5);
    ck_assert(!members_history_was_member(&history, 2, INCARNATION, UINT64_MAX));
    members_history_clear(&history);
}
END_TEST

START_TEST(invalid_configuration_changes_nothing) {
    static const char *const texts[] = {"", "{", "[]", "{}", "{\"voters\":1}", VOTERS(MEMBER("1") "," MEMBER("1"))};
    struct members_history history;
    members_history_init(&history);
    ck_assert(append(&history, 1, VOTERS(MEMBER("1"))));
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        ck_assert_msg(!append(&history, 2, texts[i]), "%s", texts[i]);
        ck_assert_uint_eq(members_history_current(&history)->index, 1);
    }
    members_history_clear(&history);
}
END_TEST

START_TEST(as_of_returns_newest_configuration_at_or_before_index) {
    struct members_history history;
    members_history_init(&history);
    ck_assert(append(&history, 3, VOTERS(MEMBER("1"))));
    ck_assert(append(&history, 7, VOTERS(MEMBER("1") "," MEMBER("2"))));
    static const raft_index expected[] = {0, 0, 0, 3, 3, 3, 3, 7, 7};
    for (raft_index index = 0; index <= 8; index++) {
        ck_assert_uint_eq(members_history_as_of(&history, index)->index, expected[index]);
    }
    members_history_clear(&history);
}
END_TEST

START_TEST(compaction_keeps_the_configuration_in_effect) {
    struct members_history history;
    members_history_init(&history);
    ck_assert(append(&history, 3, VOTERS(MEMBER("1"))));
    ck_assert(append(&history, 7, VOTERS(MEMBER("1") "," MEMBER("2"))));
    ck_assert(append(&history, 9, VOTERS(MEMBER("2"))));
    members_history_compact(&history, 2);
    ck_assert_uint_eq(history.count, 4);
    members_history_compact(&history, 8);
    ck_assert_uint_eq(history.count, 2);
    ck_assert_uint_eq(members_history_as_of(&history, 8)->index, 7);
    members_history_truncate(&history, 9);
    ck_assert_uint_eq(members_history_current(&history)->members.count, 2);
    members_history_compact(&history, 100);
    ck_assert_uint_eq(members_history_current(&history)->index, 7);
    members_history_clear(&history);
}
END_TEST

START_TEST(reset_installs_snapshot_members_and_keeps_later_ones) {
    struct members_history history;
    struct members members = {0};
    ck_assert(members_add(&members, &(struct members_member){.id = 9, .voter = true}));
    members_history_init(&history);
    ck_assert(append(&history, 3, VOTERS(MEMBER("1"))));
    ck_assert(append(&history, 7, VOTERS(MEMBER("1") "," MEMBER("2"))));
    members_history_reset(&history, 5, 5, &members);
    ck_assert_uint_eq(history.count, 2);
    ck_assert_uint_eq(members_history_as_of(&history, 6)->members.list[0].id, 9);
    ck_assert_uint_eq(members_history_current(&history)->index, 7);
    members_history_truncate(&history, 6);
    ck_assert_uint_eq(members_history_current(&history)->index, 5);
    ck_assert(append(&history, 6, VOTERS(MEMBER("1"))));
    members_history_reset(&history, 6, 6, &members);
    ck_assert_uint_eq(history.count, 1);
    ck_assert_uint_eq(members_history_current(&history)->members.list[0].id, 9);
    members_history_clear(&history);
}
END_TEST

START_TEST(reset_discards_uncommitted_configuration) {
    struct members_history history;
    struct members members = {0};
    ck_assert(members_add(&members, &(struct members_member){.id = 9, .voter = true}));
    members_history_init(&history);
    ck_assert(append(&history, 3, VOTERS(MEMBER("1"))));
    ck_assert(append(&history, 7, VOTERS(MEMBER("1") "," MEMBER("2"))));
    members_history_reset(&history, 8, 3, &members);
    ck_assert_uint_eq(history.count, 1);
    ck_assert_uint_eq(members_history_current(&history)->index, 3);
    ck_assert_uint_eq(members_history_current(&history)->members.list[0].id, 9);
    members_history_clear(&history);
}
END_TEST

START_TEST(find_returns_latest_version_of_removed_or_readded_member) {
    struct members_history history;
    members_history_init(&history);
    ck_assert_ptr_null(members_history_find(&history, 2));
    ck_assert(append(&history, 1, VOTERS(MEMBER("1") "," MEMBER("2"))));
    ck_assert(append(&history, 5, VOTERS(MEMBER("1"))));
    ck_assert_str_eq(members_history_find(&history, 2)->incarnation, INCARNATION);
    ck_assert_ptr_null(members_history_self(&history, 2, INCARNATION));
    ck_assert_ptr_nonnull(members_history_self(&history, 1, INCARNATION));
    ck_assert(append(&history, 7, VOTERS(MEMBER("1") ",{\"id\":2,\"url\":\"http://new\",\"incarnation\":\"" OTHER "\"}")));
    ck_assert_str_eq(members_history_find(&history, 2)->url, "http://new");
    ck_assert_ptr_null(members_history_self(&history, 2, INCARNATION));
    ck_assert_ptr_nonnull(members_history_self(&history, 2, OTHER));
    members_history_clear(&history);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, find_returns_latest_version_of_removed_or_readded_member);
    tcase_add_test(tcase, as_of_returns_newest_configuration_at_or_before_index);
    tcase_add_test(tcase, compaction_keeps_the_configuration_in_effect);
    tcase_add_test(tcase, reset_installs_snapshot_members_and_keeps_later_ones);
    tcase_add_test(tcase, reset_discards_uncommitted_configuration);
    tcase_add_test(tcase, new_history_has_no_members);
    tcase_add_test(tcase, the_newest_configuration_is_in_effect);
    tcase_add_test(tcase, truncation_restores_the_previous_configuration);
    tcase_add_test(tcase, former_member_is_known_until_compaction);
    tcase_add_test(tcase, invalid_configuration_changes_nothing);
}

CHECK_MAIN(add_tests)
