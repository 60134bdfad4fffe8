/* One statement as a command or query has it, {"sql":"...","args":[...]}, and its rows as JSON. */
#ifndef SQLITE_STATEMENT_H
#define SQLITE_STATEMENT_H

#include "connection.h"
#include "text.h"

enum {
    ROWS_MAX = 10000,                                   /* For one statement without a stamp. */
    ROWS_BYTES_MAX = 8 * 1024 * 1024,                   /* For all results of a command without a stamp. */
    RESULT_BYTES_MAX = MACHINE_RESULT_BYTES_MAX - 1024, /* For all results otherwise. The rest is for the closing JSON. */
    STATEMENTS_MAX = 1000                               /* For one batch. */
};

/* Returns true if the statement has the required members and valid arguments. Otherwise sets `why`. */
bool statement_check(struct json_span statement, struct text *why);
/* Runs the statement to completion, and appends its result to `result`: {"changes":...} and
 * {"columns":[...],"rows":[[...]]}. On an error, returns false and sets `why`, but does not revert the statement's
 * changes. */
bool statement_run(struct connection *connection, struct json_span statement, struct text *result, struct text *why);
/* Runs the first statement of the script at `*sql`, and moves `*sql` behind it. Adds a result only if it has columns. */
bool statement_run_next(struct connection *connection, const char **sql, struct text *result, struct text *why);

#endif
