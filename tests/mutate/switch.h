/* Stands before each source that has mutants (mutants.py), so that one build serves for all of them.
 *
 * MUTANT is the number of the active mutant. MUTANT_REACHED names a file with one byte for each mutant, which is set when
 * the mutant could make a difference. */

/* These passes of GCC take a variable for undefined despite -ftrivial-auto-var-init, and so undo a dropped assignment.
 */
#pragma GCC optimize("no-tree-fre", "no-tree-pre")

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

static long mutant_number = -1;
static char *mutant_reached = MAP_FAILED;

__attribute__((constructor)) static void mutant_read_environment(void) {
    const char *number = getenv("MUTANT");
    const char *path = getenv("MUTANT_REACHED");
    if (number != NULL) {
        mutant_number = atol(number);
    }
    FILE *file = path == NULL ? NULL : fopen(path, "r+"); /* unistd.h would conflict with a source's own write(). */
    if (file != NULL) {
        fseek(file, 0, SEEK_END);
        mutant_reached = mmap(NULL, (size_t)ftell(file), PROT_READ | PROT_WRITE, MAP_SHARED, fileno(file), 0);
        fclose(file);
    }
}

static inline int mutant_is_active(long number, int differs) {
    if (mutant_reached != MAP_FAILED && differs) {
        mutant_reached[number] = 1;
    }
    return __builtin_expect(number == mutant_number, 0);
}

static inline int mutant_condition(long number, int forced, int value) {
    return mutant_is_active(number, value != forced) ? forced : value;
}

/* Adding 0 promotes a bit-field, which __auto_type rejects. */
#define MUTANT_BOUND(number, original, moved, left, right)                                                                 \
    __extension__({                                                                                                        \
        __auto_type left_##number = left + 0;                                                                              \
        __auto_type right_##number = right + 0;                                                                            \
        mutant_is_active(number, left_##number == right_##number) ? left_##number moved right_##number                     \
                                                                  : left_##number original right_##number;                 \
    })

/* The right operand is skipped if the left one is true for ||, or false for &&. */
#define MUTANT_LOGIC(number, is_or, left, right)                                                                           \
    __extension__({                                                                                                        \
        const int left_##number = !!left;                                                                                  \
        left_##number == (is_or ^ mutant_is_active(number, 1)) ? left_##number : !!right;                                  \
    })

#define MUTANT_OPERAND(number, error, operand) (operand + (mutant_is_active(number, 1) ? error : 0))
