/* The limits of the entries that change the tokens. A follower rejects an entry beyond them, and with it all later ones. */
#include "server/sessions/token_entry.h"

#include "server/raft/raft.h"
#include "tests/support/check_main.h"

#define HASH "\"hash\":\"ab00000000000000000000000000000000000000000000000000000000000001\""

/* Also checks that a valid entry can be read back. */
static bool is_valid(const struct token_entry *entry) {
    if (!token_entry_is_valid(entry)) {
        return false;
    }
    struct json_writer text = {};
    token_entry_write(entry, &text);
    ck_assert(token_entry_read((struct json_span){text.data, text.size}, &(struct token_entry){}));
    json_writer_discard(&text);
    return true;
}

START_TEST(name_and_role_may_have_spaces_but_no_control_characters) {
    ck_assert(is_valid(&(struct token_entry){.kind = TOKEN_ENTRY_ISSUE, .name = "a b~", .role = "read"}));
    ck_assert(!is_valid(&(struct token_entry){.kind = TOKEN_ENTRY_ISSUE, .name = "a\x7f", .role = "read"}));
    ck_assert(!is_valid(&(struct token_entry){.kind = TOKEN_ENTRY_ISSUE, .role = "read\x1f"}));
}
END_TEST

START_TEST(numbers_end_at_the_largest_one_of_the_log) {
    const uint64_t number = RAFT_NUMBER_MAX + (uint64_t)_i;
    const struct token_entry entries[] = {
        {.kind = TOKEN_ENTRY_ISSUE, .role = "read", .expires_ms = number, .ttl_ms = 1},
        {.kind = TOKEN_ENTRY_ISSUE, .role = "read", .expires_ms = 1, .ttl_ms = number},
        {.kind = TOKEN_ENTRY_WITHDRAW, .index = number},
    };
    for (size_t i = 0; i < sizeof entries / sizeof *entries; i++) {
        ck_assert_msg(is_valid(&entries[i]) == (_i == 0), "entry %zu", i);
    }
}
END_TEST

START_TEST(only_the_exact_text_is_read) {
    static const char *const texts[] = {"{\"token\":\"revoke\"," HASH, "{" HASH ",\"token\":\"revoke\"}",
                                        "{\"token\":\"revoke\"," HASH "} "};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        ck_assert_msg(!token_entry_read(json_span_of(texts[i]), &(struct token_entry){}), "%s", texts[i]);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, name_and_role_may_have_spaces_but_no_control_characters);
    tcase_add_loop_test(tcase, numbers_end_at_the_largest_one_of_the_log, 0, 2);
    tcase_add_test(tcase, only_the_exact_text_is_read);
}

CHECK_MAIN(add_tests)
