/* Check, without a system call for each assertion that holds: it would write down the line of each, for a test that dies
 * without a word. Sanitizers tell more. This took a third of the unit tests' time. */
#ifndef TESTS_CHECK_CHECK_H
#define TESTS_CHECK_CHECK_H

#include_next <check.h>

#define _mark_point(file, line) ((void)0)

#endif
