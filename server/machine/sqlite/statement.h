/* One statement as a command or query has it, {"sql":"...","args":[...]}, and its rows as JSON. */
#ifndef SQLITE_STATEMENT_H
#define SQLITE_STATEMENT_H

#include "connection.h"
#include "members.h"
#include "text.h"

enum {
    ROWS_MAX = 10000,                                   /* For one statement without a stamp. */
    ROWS_BYTES_MAX = 8 * 1024 * 1024,                   /* For all results of a command without a stamp. */
    RESULT_BYTES_MAX = MACHINE_RESULT_BYTES_MAX - 1024, /* For all results otherwise. The rest is for the closing JSON. */
    STATEMENTS_MAX = 1000                               /* For one batch. */
};

/* It starts as zeros. The caller frees `text`. */
struct statement {
    struct members members;
    char *text; /* The decoded SQL with a NUL; null unless `members.sql` is a valid string. */
    size_t size;
    bool is_repeated; /* The statement before it had the same SQL. */
};

constexpr size_t CACHED_STATEMENTS_MAX = 8;

/* The compiled statements of one batch. It starts as zeros, and must not outlast the command. */
struct statement_cache {
    struct cached_statement {
        sqlite3_stmt *compiled;
        struct json_span sql;  /* Borrows from the command. */
        int64_t compile_steps; /* Each run is charged these, as if it had compiled the statement. */
    } entries[CACHED_STATEMENTS_MAX];
    size_t added; /* The number of statements so far. Each replaces the oldest. */
};

/* Replaces the statement with the next one. Keeps the text if that has the same SQL. */
void statement_read(struct statement *statement, struct members members);
/* Returns true if the statement has the required members and valid arguments. Otherwise sets `why`. */
bool statement_check(const struct statement *statement, struct text *why);
/* Runs the statement to completion, and appends its result to `result`: {"changes":...} and
 * {"columns":[...],"rows":[[...]]}. On an error, returns false and sets `why`, but does not revert the statement's
 * changes. `cache` may be null. Only ROLE_TRIAL may have one, since it changes the counts of the budget a little. */
bool statement_run(struct connection *connection, struct statement_cache *cache, const struct statement *statement,
                   struct text *result, struct text *why);
void statement_clear_cache(struct statement_cache *cache);
/* Makes the next run of a query count its calls of LIKE and GLOB. Returns false if it would have done so anyway. */
bool statement_forget_indexed(struct connection *connection, const struct statement *statement);
/* Runs the first statement of the script at `*sql`, and moves `*sql` behind it. Adds a result only if it has columns. */
bool statement_run_next(struct connection *connection, const char **sql, struct text *result, struct text *why);

#endif
