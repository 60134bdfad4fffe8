#include "api/raftctl/options.h"

#include "tests/support/check_main.h"

#include <stdlib.h>
#include <string.h>

static char *printed(enum options_command command) {
    char *text;
    size_t size;
    FILE *file = open_memstream(&text, &size);
    options_print_help(file, command, false);
    fclose(file);
    return text;
}

/* Calls `each` with every option named at the beginning of a line. */
static void for_each_option(char *text, void (*each)(const char *option)) {
    for (char *line = strtok(text, "\n"); line != NULL; line = strtok(NULL, "\n")) {
        if (strncmp(line, "  --", 4) == 0) {
            line[2 + strcspn(line + 2, " ")] = '\0';
            each(line + 2);
        }
    }
}

/* Returns the name with which the command's help begins. */
static const char *find_name(enum options_command command) {
    static char name[32];
    char text[8192] = "";
    FILE *file = fmemopen(text, sizeof text - 1, "w");
    options_print_help(file, command, true);
    fclose(file);
    ck_assert_int_eq(sscanf(text, " raftctl %31s", name), 1);
    struct options options;
    char message[512];
    options_read((const char *const[]){name, "--help", NULL}, (const char *const[]){NULL}, &options, message,
                 sizeof message);
    ck_assert_int_eq(options.command, command);
    return name;
}

static bool known_to(const char *option, enum options_command command) {
    /* Whatever the value: an option that is known is wrong in another way, if at all. */
    const char *const arguments[] = {find_name(command), option, "1", NULL}, *const none[] = {NULL};
    struct options options;
    char message[512] = "";
    options_read(arguments, none, &options, message, sizeof message);
    return strstr(message, "unknown option") == NULL && strstr(message, "is not an option of") == NULL;
}

static unsigned counted;

static void is_known(const char *option) {
    bool known = false;
    counted++;
    for (enum options_command command = 0; command < OPTIONS_COMMANDS; command++) {
        known = known || known_to(option, command);
    }
    ck_assert_msg(known, "%s", option);
}

START_TEST(every_option_in_the_help_is_one) {
    char *text = printed(OPTIONS_COMMANDS);
    counted = 0;
    for_each_option(text, is_known);
    ck_assert_uint_ge(counted, 22);
    free(text);
}
END_TEST

static enum options_command command_of_help;

static void is_known_to_command(const char *option) {
    ck_assert_msg(known_to(option, command_of_help), "%s %s", find_name(command_of_help), option);
}

START_TEST(the_help_of_a_command_has_its_usage_and_only_options_that_it_knows) {
    for (command_of_help = 0; command_of_help < OPTIONS_COMMANDS; command_of_help++) {
        char usage[64], *text = printed(command_of_help), *all = printed(OPTIONS_COMMANDS);
        snprintf(usage, sizeof usage, "  raftctl %s", find_name(command_of_help));
        ck_assert_ptr_nonnull(strstr(text, usage));
        ck_assert_ptr_nonnull(strstr(all, usage));
        ck_assert_ptr_nonnull(strstr(text, "--endpoints"));
        for_each_option(text, is_known_to_command);
        free(text);
        free(all);
    }
}
END_TEST

START_TEST(bench_lists_the_option_that_it_shares_with_query) {
    char *text = printed(OPTIONS_BENCH);
    ck_assert_ptr_nonnull(strstr(text, "\n  --consistency LEVEL "));
    free(text);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, bench_lists_the_option_that_it_shares_with_query);
    tcase_add_test(tcase, every_option_in_the_help_is_one);
    tcase_add_test(tcase, the_help_of_a_command_has_its_usage_and_only_options_that_it_knows);
}

CHECK_MAIN(add_tests)
