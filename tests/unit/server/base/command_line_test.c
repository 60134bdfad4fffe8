#include "server/base/command_line.h"

#include "tests/support/check_main.h"

#include <stdlib.h>
#include <unistd.h>

#include <string.h>

struct parsed {
    const char *folder;
    const char *word;
    bool json;
};

/* Returns the result of command_line_read for the arguments. */
static const char *parse_arguments(struct parsed *parsed, const char *const *arguments) {
    const struct command_line_option options[] = {{"folder", &parsed->folder, NULL}, {"json", NULL, &parsed->json}};
    *parsed = (struct parsed){0};
    return command_line_read(arguments, options, 2, &parsed->word);
}

#define READ(parsed, ...) parse_arguments(parsed, (const char *const[]){__VA_ARGS__, NULL})

START_TEST(value_follows_option_or_equals_sign) {
    struct parsed parsed;
    ck_assert_ptr_null(READ(&parsed, "--folder", "a", "--json", "word"));
    ck_assert_str_eq(parsed.folder, "a");
    ck_assert_str_eq(parsed.word, "word");
    ck_assert(parsed.json);
    ck_assert_ptr_null(READ(&parsed, "--folder=b=c"));
    ck_assert_str_eq(parsed.folder, "b=c");
    ck_assert_ptr_null(parsed.word);
    ck_assert(!parsed.json);
}
END_TEST

START_TEST(invalid_argument_is_returned) {
    struct parsed parsed;
    ck_assert_str_eq(READ(&parsed, "--folder"), "--folder");
    ck_assert_str_eq(READ(&parsed, "--folder="), "--folder=");
    ck_assert_str_eq(READ(&parsed, "--json=maybe"), "--json=maybe");
    ck_assert_str_eq(READ(&parsed, "--fold", "a"), "--fold");
    ck_assert_str_eq(READ(&parsed, "one", "two"), "two");
    ck_assert_str_eq(READ(&parsed, "--help"), "--help");
    ck_assert(command_line_is_help("--help") && command_line_is_help("-h") && !command_line_is_help("help"));
}
END_TEST

START_TEST(variable_is_named_after_option_and_ignored_if_empty) {
    char name[COMMAND_LINE_VARIABLE_SIZE];
    const char *const environment[] = {"RAFTD_DATA_DIRS=no", "RAFTD_DATA_DIR=a=b", "RAFTD_ID=", NULL};
    command_line_variable("RAFTD", "data-dir", name);
    ck_assert_str_eq(name, "RAFTD_DATA_DIR");
    ck_assert_str_eq(command_line_environment(environment, name), "a=b");
    ck_assert_ptr_null(command_line_environment(environment, "RAFTD_ID"));
    ck_assert_ptr_null(command_line_environment(environment, "RAFTD"));
}
END_TEST

START_TEST(white_space_is_dropped_where_it_cannot_be_part_of_a_value) {
    static const struct {
        enum command_line_form form;
        const char *text;
        const char *value;
    } cases[] = {
        {COMMAND_LINE_LITERAL, " a, B\r\n", " a, B\r\n"},
        {COMMAND_LINE_PATH, " a, B \r\n", " a, B "},
        {COMMAND_LINE_PATH, "\r", ""},
        {COMMAND_LINE_WORD, "\n\t 1 MiB \r\n", "1 MiB"},
        {COMMAND_LINE_WORD, " ", ""},
        {COMMAND_LINE_KEYWORD, " JSON\r", "json"},
        {COMMAND_LINE_LIST, ", A b ,\n c,, ,d,\r\n", "A b,c,d"},
        {COMMAND_LINE_LIST, " , ,\n", ", ,"},
        {COMMAND_LINE_LIST, " \n", ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_str_eq(command_line_value(cases[i].text, cases[i].form), cases[i].value);
    }
}
END_TEST

START_TEST(unchanged_value_is_not_copied) {
    const char *const text = "word";
    ck_assert_ptr_eq(command_line_value(text, COMMAND_LINE_WORD), text);
}
END_TEST

START_TEST(line_end_stays_in_the_path_of_an_existing_file) {
    char path[] = "/tmp/raftd-option-XXXXXX\r";
    ck_assert_int_eq(close(mkstemps(path, 1)), 0);
    ck_assert_str_eq(command_line_value(path, COMMAND_LINE_PATH), path);
    ck_assert_int_eq(unlink(path), 0);
    ck_assert_uint_eq(strlen(command_line_value(path, COMMAND_LINE_PATH)), strlen(path) - 1);
}
END_TEST

START_TEST(switch_has_several_spellings) {
    static const char *const words[][2] = {{"False", "True"}, {"NO", "yes"}, {" off", "On "}, {"0\r", "1\n"}};
    bool on = true;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        ck_assert(command_line_switch(words[i][0], &on) && !on);
        ck_assert(command_line_switch(words[i][1], &on) && on);
    }
    ck_assert(!command_line_switch("", &on) && !command_line_switch("truer", &on) && on);
}
END_TEST

START_TEST(subcommands_and_their_variables_follow_the_same_rule) {
    struct parsed parsed;
    ck_assert_ptr_null(READ(&parsed, "--folder", "a \r", "--json=True", " word\n"));
    ck_assert_str_eq(parsed.folder, "a ");
    ck_assert_str_eq(parsed.word, "word");
    ck_assert(parsed.json);
    const char *const environment[] = {"A= a\r", "B=\r", NULL};
    ck_assert_str_eq(command_line_setting(environment, "A", COMMAND_LINE_WORD), "a");
    ck_assert_ptr_null(command_line_setting(environment, "B", COMMAND_LINE_PATH));
}
END_TEST

static void check_printed(const char *text, const char *expected) {
    char printed[512] = "";
    FILE *file = fmemopen(printed, sizeof printed, "w");
    command_line_print(file, "%s", text);
    fclose(file);
    ck_assert_str_eq(printed, expected);
}

#define TEN     "0123456789"
#define SEVENTY TEN TEN TEN TEN TEN TEN TEN

START_TEST(text_wraps_below_its_column_and_not_before_a_dash) {
    check_printed("", "\n");
    check_printed("  --a  " SEVENTY " 80\n\nend", "  --a  " SEVENTY " 80\n\nend\n");
    check_printed("  --a  " SEVENTY " 081", "  --a  " SEVENTY "\n       081\n");
    check_printed("    " SEVENTY " with --b", "    " SEVENTY "\n    with --b\n");
    check_printed(SEVENTY SEVENTY " end", SEVENTY SEVENTY "\nend\n");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, text_wraps_below_its_column_and_not_before_a_dash);
    tcase_add_test(tcase, value_follows_option_or_equals_sign);
    tcase_add_test(tcase, invalid_argument_is_returned);
    tcase_add_test(tcase, white_space_is_dropped_where_it_cannot_be_part_of_a_value);
    tcase_add_test(tcase, unchanged_value_is_not_copied);
    tcase_add_test(tcase, line_end_stays_in_the_path_of_an_existing_file);
    tcase_add_test(tcase, switch_has_several_spellings);
    tcase_add_test(tcase, subcommands_and_their_variables_follow_the_same_rule);
    tcase_add_test(tcase, variable_is_named_after_option_and_ignored_if_empty);
}

CHECK_MAIN(add_tests)
