/* Bounds the work and the memory of one command or query, in a way that is the same on every node.
 *
 * SQLite has no limit for what a statement becomes when its views, triggers and aliases are expanded. But everything that
 * it builds comes from its allocator, so the budget counts there: the requested bytes, which do not depend on the heap.
 * Caches do change the counts. So only a new connection may reject a command; see `enum role` in connection.h. */
#ifndef SQLITE_BUDGET_H
#define SQLITE_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

enum {
    BUDGET_STEPS = 200 * 1000 * 1000,
    /* Memory for changed pages, journals, temporary files and values. A command gets half, plus twice the database. */
    BUDGET_BYTES = 1024 * 1024 * 1024,
    BUDGET_QUERY_BYTES = 256 * 1024 * 1024,
    BUDGET_COMPILE_BYTES = 64 * 1024 * 1024, /* To compile one statement. Also the limit of the compiled schema. */
    BUDGET_STACK_BYTES = 1024 * 1024,        /* SQLite recurses through nested views and triggers. */
    BUDGET_QUERY_SECONDS = 20,
    BUDGET_TRIAL_DIVISOR = 64 /* A trial has this fraction of the steps, the bytes and the stack. */
};

enum budget_kind { BUDGET_COMMAND, BUDGET_TRIAL, BUDGET_QUERY };

/* Replaces SQLite's allocator, and the seed of its generator, in this process. Returns false if SQLite is already in use.
 */
bool budget_install(void);
/* Charges everything that SQLite does on this thread to a new budget, until budget_end. */
void budget_begin(enum budget_kind kind, uint64_t database_bytes);
void budget_end(void);
/* Applies BUDGET_COMPILE_BYTES, counted from this call, or lifts it. */
void budget_set_compiling(bool is_compiling);
/* Charges steps, and bytes that are taken or, if negative, freed. Returns false once the budget is exceeded. */
bool budget_charge(int64_t steps, int64_t bytes);
/* Returns false once a query has passed its deadline. */
bool budget_check_deadline(void);
/* Returns the steps that have been charged since budget_begin. */
int64_t budget_get_steps(void);
/* Returns the limit that was exceeded as an error message, or NULL. */
const char *budget_get_error(void);

#endif
