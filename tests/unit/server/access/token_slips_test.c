#include "server/access/token_slips.h"

#include "tests/support/check_main.h"

#include <string.h>

static bool is_random(const char *word) {
    return token_slips_is_random(word, strlen(word));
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

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, long_word_is_random_if_digits_and_cases_alternate_often);
    tcase_add_test(tcase, short_words_camel_case_and_separators_are_not_random);
    tcase_add_test(tcase, generated_word_is_random_even_without_letters);
    tcase_add_test(tcase, bytes_after_the_word_are_ignored);
    tcase_add_test(tcase, only_a_list_may_continue_after_its_role);
    tcase_add_test(tcase, lines_are_joined_only_where_a_word_runs_into_a_keyword);
}

CHECK_MAIN(add_tests)
