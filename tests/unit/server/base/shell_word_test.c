#include "server/base/shell_word.h"

#include "tests/support/check_main.h"

#include <stdio.h>

static const char *const texts[] = {"plain",   "/tmp/backup (1).snapshot", "it's",          "'",
                                    "",        "$(rm -rf x) `y` $z !1",    "a\nb\t\\c",     "*?[a]{b,c}",
                                    "~/x;y&z", "http://[::1]:8001",        "J\xc3\xbcrgen", "#\"<>|"};

/* Checks that a shell reads the quoted word as the original text. */
static void assert_round_trip(const char *text, void (*write_word)(const char *text, char *out, size_t size)) {
    char word[256], command[512], got[256] = "";
    write_word(text, word, sizeof word);
    snprintf(command, sizeof command, "printf %%s %s", word);
    FILE *shell = popen(command, "r");
    ck_assert_ptr_nonnull(shell);
    size_t size = fread(got, 1, sizeof got - 1, shell);
    ck_assert_int_eq(pclose(shell), 0);
    ck_assert_uint_eq(size, strlen(text));
    ck_assert_str_eq(got, text);
}

START_TEST(shell_reads_each_text_as_one_word) {
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_round_trip(texts[i], shell_word);
        assert_round_trip(texts[i], shell_word_quoted);
    }
}
END_TEST

START_TEST(plain_text_is_not_quoted) {
    char word[SHELL_WORD_SIZE(32)];
    shell_word("/srv/a-1_b.snapshot", word, sizeof word);
    ck_assert_str_eq(word, "/srv/a-1_b.snapshot");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, shell_reads_each_text_as_one_word);
    tcase_add_test(tcase, plain_text_is_not_quoted);
}

CHECK_MAIN(add_tests)
