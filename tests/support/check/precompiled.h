/* The system headers that most unit tests include. gcc compiles them once for all tests (tests/tests.mk). */
#ifndef RAFTD_TESTS_PRECOMPILED_H
#define RAFTD_TESTS_PRECOMPILED_H

#include <check.h>
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#endif
