#include "api/raftctl/keys/variables.h"

#include "tests/support/check_main.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

START_TEST(key_shorter_than_the_prefix_is_rejected) {
    static const char *const arguments[] = {"true", nullptr};
    struct cow_tree keys = {};
    pair_release(cow_tree_put(&keys, pair_create("app/A", 5, json_span_of("1"))));
    char **variables = variables_create(&keys, 4, arguments);
    ck_assert_ptr_nonnull(variables);
    variables_destroy(variables);
    pair_release(cow_tree_put(&keys, pair_create("b", 1, json_span_of("long enough"))));
    char message[256] = "";
    FILE *errors = tmpfile();
    const int original = dup(STDERR_FILENO);
    dup2(fileno(errors), STDERR_FILENO);
    variables = variables_create(&keys, 4, arguments);
    dup2(original, STDERR_FILENO);
    close(original);
    ck_assert_ptr_null(variables);
    ck_assert_int_gt(pread(fileno(errors), message, sizeof message - 1, 0), 0);
    ck_assert_str_eq(message, "raftctl: the key 'b' cannot be a variable: it does not begin with the prefix\n");
    fclose(errors);
    cow_tree_clear(&keys);
}
END_TEST

/* Linux counts each text with its terminator and its pointer. Three paths need space, too. */
START_TEST(variables_and_arguments_may_fill_the_limit_exactly) {
    char **const inherited = environ;
    environ = (char *[]){nullptr};
    struct cow_tree keys = {};
    pair_release(cow_tree_put(&keys, pair_create("app/A", 5, json_span_of("1"))));
    const size_t size = (size_t)sysconf(_SC_ARG_MAX) - (3 * PATH_MAX) - sizeof "A=1" - (2 * sizeof(char *));
    char *argument = calloc(size + 1, 1);
    const char *const arguments[] = {argument, nullptr};
    memset(argument, 'x', size - 1);
    char **fitting = variables_create(&keys, 4, arguments);
    argument[size - 1] = 'x';
    char **too_large = variables_create(&keys, 4, arguments);
    environ = inherited;
    ck_assert_ptr_nonnull(fitting);
    ck_assert_ptr_null(too_large);
    variables_destroy(fitting);
    free(argument);
    cow_tree_clear(&keys);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, variables_and_arguments_may_fill_the_limit_exactly);
    tcase_add_test(tcase, key_shorter_than_the_prefix_is_rejected);
}

CHECK_MAIN(add_tests)
