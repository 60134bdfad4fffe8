/* The short form of a test program, which has fewer seeds or cases. `make test` selects it with TEST_SHORT=1.
 * `make test-full` runs each program that includes this header again, in full. */
#ifndef TESTS_SHORT_FORM_H
#define TESTS_SHORT_FORM_H

#include "tests/support/number_from.h"

#include <stdbool.h>

static inline bool is_short_form(void) {
    return number_from("TEST_SHORT", 0) != 0;
}

#endif
