/* One statement as a command or query has it, {"sql":"...","args":[...]}, and its rows as JSON. */
#ifndef SQLITE_STATEMENT_H
#define SQLITE_STATEMENT_H

#include "connection.h"
#include "text.h"

enum {
    ROWS_MAX = 10000,                                   /* Of one statement without a stamp. */
    ROWS_BYTES_MAX = 8 * 1024 * 1024,                   /* Of all results of a command without a stamp. */
    RESULT_BYTES_MAX = MACHINE_RESULT_BYTES_MAX - 1024, /* Of all results otherwise. The rest is for what closes them. */
    STATEMENTS_MAX = 1000                               /* Of a batch. */
};

/* Whether it has the members that it needs, and no wrong arguments. False: `why` says what is wrong. */
bool statement_check(struct json_span statement, struct text *why);
/* Runs it to its end and adds its result to `result`: {"changes":...} and {"columns":[...],"rows":[[...]]}. False: `why`
 * says what went wrong; what it changed stands. */
bool statement_run(struct connection *connection, struct json_span statement, struct text *result, struct text *why);
/* Runs the first statement of the script at `*sql`, and moves `*sql` behind it. Adds a result only if it has columns. */
bool statement_run_next(struct connection *connection, const char **sql, struct text *result, struct text *why);

#endif
