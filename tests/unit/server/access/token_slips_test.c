#include "server/access/token_slips.h"

#include "tests/support/check_main.h"
#include "tests/support/guarded.h"

#include <string.h>

static bool is_random(const char *word) {
    return token_slips_is_random(guarded_copy(word, strlen(word)), strlen(word));
}

static bool joins_lines(const char *word, const char *next) {
    return token_slips_joins_lines(word, strlen(word), next, strlen(next));
}

START_TEST(long_word_is_random_if_digits_and_cases_alternate_often) {
    static const char *const words[] = {"XqTmKpRwZnBvHsLd", "kq1zr2vx3mwpdhtn", "K1qR2zV3xmwpdhtn", "1Kqz2Rvx3Mwp4Dht"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        ck_assert_msg(is_random(words[i]), "%s", words[i]);
    }
}
END_TEST

START_TEST(short_words_camel_case_and_separators_are_not_random) {
    static const char *const words[] = {"a1b2c3d4e5f6g7h", "OurShopMailWorkerForTheWest", "eu_a_prod_db_read_only",
                                        "10~20~30~40~50~60"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        ck_assert_msg(!is_random(words[i]), "%s", words[i]);
    }
}
END_TEST

START_TEST(generated_word_is_random_even_without_letters) {
    ck_assert(is_random("12345678901234567890123456789012"));
    ck_assert(!is_random("1234567890123456789012345678901"));
}
END_TEST

START_TEST(bytes_after_the_word_are_ignored) {
    const char *const camel_case = "kqzrvxmwpd1h2tNet";
    ck_assert(!is_random(camel_case));
    ck_assert(token_slips_is_random(camel_case, strlen(camel_case) - 1));
    ck_assert(!token_slips_ends_in_role("shopread:", strlen("shopr")));
}
END_TEST

START_TEST(only_a_list_may_continue_after_its_role) {
    ck_assert(token_slips_ends_in_role("shopread:a/", strlen("shopread:a/")));
    ck_assert(!token_slips_ends_in_role("shopreader", strlen("shopreader")));
}
END_TEST

START_TEST(lines_are_joined_only_where_a_word_runs_into_a_keyword) {
    ck_assert(joins_lines("shopcertificate", "read"));
    ck_assert(!joins_lines("kubernetes-operator", "read"));
    ck_assert(joins_lines("shopwrite", "XqTmKpRwZnBvHsLd"));
    ck_assert(!joins_lines("shop", "XqTmKpRwZnBvHsLd"));
}
END_TEST

START_TEST(first_and_last_digits_and_letters_count) {
    static const char *const words[] = {"b0b9b0bbbbbbbbbb", "5a5z5a5555555555", "5A5Z5A5555555555"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        ck_assert_msg(is_random(words[i]), "%s", words[i]);
    }
}
END_TEST

START_TEST(capitalized_word_at_the_end_adds_no_change) {
    ck_assert(!is_random("1kqzrvxmwp1h2tNet"));
}
END_TEST

START_TEST(generated_word_may_continue) {
    ck_assert(is_random("12345678901234567890123456789012-old") && is_random("123456789012345678901234567890123"));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, long_word_is_random_if_digits_and_cases_alternate_often);
    tcase_add_test(tcase, short_words_camel_case_and_separators_are_not_random);
    tcase_add_test(tcase, generated_word_is_random_even_without_letters);
    tcase_add_test(tcase, bytes_after_the_word_are_ignored);
    tcase_add_test(tcase, only_a_list_may_continue_after_its_role);
    tcase_add_test(tcase, lines_are_joined_only_where_a_word_runs_into_a_keyword);
    tcase_add_test(tcase, first_and_last_digits_and_letters_count);
    tcase_add_test(tcase, capitalized_word_at_the_end_adds_no_change);
    tcase_add_test(tcase, generated_word_may_continue);
}

CHECK_MAIN(add_tests)
