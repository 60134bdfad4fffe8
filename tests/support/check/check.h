/* Check, without a system call for each assertion that holds: it would write down the line of each, for a test that dies
 * without a word. Sanitizers tell more. This took a third of the unit tests' time. */
#ifndef TESTS_CHECK_CHECK_H
#define TESTS_CHECK_CHECK_H

#include_next <check.h>
#include <string.h>

#define _mark_point(file, line) ((void)0)

static inline void assert_strings_equal(const char *file, int line, const char *code, const char *left, const char *right) {
    if (left == nullptr || right == nullptr || strcmp(left, right) != 0) {
        _ck_assert_failed(file, line, code, "Assertion '%s' failed: \"%s\" is not \"%s\"", code,
                          left != nullptr ? left : "(null)", right != nullptr ? right : "(null)");
    }
}

/* Check's own macro keeps its operands in variables, which dangle if one is an array in a struct that a call returns. */
#undef ck_assert_str_eq
#define ck_assert_str_eq(left, right) assert_strings_equal(__FILE__, __LINE__, #left " == " #right, left, right)

#endif
