#include "server/base/command_line.h"

#include "tests/support/check_main.h"

#include <string.h>

struct small {
    const char *folder;
    const char *word;
    bool json;
};

/* What command_line_read answers to the arguments. */
static const char *read_small(struct small *small, const char *const *arguments) {
    const struct command_line_option few[] = {{"folder", &small->folder, NULL}, {"json", NULL, &small->json}};
    *small = (struct small){0};
    return command_line_read(arguments, few, 2, &small->word);
}

#define READ(small, ...) read_small(small, (const char *const[]){__VA_ARGS__, NULL})

START_TEST(a_value_stands_behind_its_option_or_an_equals_sign) {
    struct small small;
    ck_assert_ptr_null(READ(&small, "--folder", "a", "--json", "word"));
    ck_assert_str_eq(small.folder, "a");
    ck_assert_str_eq(small.word, "word");
    ck_assert(small.json);
    ck_assert_ptr_null(READ(&small, "--folder=b=c"));
    ck_assert_str_eq(small.folder, "b=c");
    ck_assert_ptr_null(small.word);
    ck_assert(!small.json);
}
END_TEST

START_TEST(the_word_that_cannot_be_is_named) {
    struct small small;
    ck_assert_str_eq(READ(&small, "--folder"), "--folder");
    ck_assert_str_eq(READ(&small, "--folder="), "--folder=");
    ck_assert_str_eq(READ(&small, "--json=yes"), "--json=yes");
    ck_assert_str_eq(READ(&small, "--fold", "a"), "--fold");
    ck_assert_str_eq(READ(&small, "one", "two"), "two");
    ck_assert_str_eq(READ(&small, "--help"), "--help");
    ck_assert(command_line_is_help("--help") && command_line_is_help("-h") && !command_line_is_help("help"));
}
END_TEST

START_TEST(a_variable_is_named_after_its_option_and_empty_ones_do_not_count) {
    char name[COMMAND_LINE_VARIABLE_SIZE];
    const char *const environment[] = {"RAFTD_DATA_DIRS=no", "RAFTD_DATA_DIR=a=b", "RAFTD_ID=", NULL};
    command_line_variable("RAFTD", "data-dir", name);
    ck_assert_str_eq(name, "RAFTD_DATA_DIR");
    ck_assert_str_eq(command_line_environment(environment, name), "a=b");
    ck_assert_ptr_null(command_line_environment(environment, "RAFTD_ID"));
    ck_assert_ptr_null(command_line_environment(environment, "RAFTD"));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_value_stands_behind_its_option_or_an_equals_sign);
    tcase_add_test(tcase, the_word_that_cannot_be_is_named);
    tcase_add_test(tcase, a_variable_is_named_after_its_option_and_empty_ones_do_not_count);
}

CHECK_MAIN(add_tests)
