/* A command {"script":"..."}: the text of a .sql file, as SQLite's shell would run it. */
#ifndef SQLITE_SCRIPT_H
#define SQLITE_SCRIPT_H

#include "connection.h"
#include "text.h"

/* Returns false, with the reason in `why`, if the script is not a text. */
bool script_check(struct json_span script, struct text *why);
/* Runs all statements, and adds {"results":[...],"changes":...} to `result`. Returns false at the first error. */
bool script_run(struct connection *connection, struct json_span script, struct text *result, struct text *why);

#endif
