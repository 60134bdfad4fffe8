/* A connection to the database that lets SQL do only what comes out the same on every node: see rules.c. And only so much
 * of it: work is counted in steps of SQLite's virtual machine, which are the same everywhere, too. A function that can take
 * long in one step is charged for as many as take as long: see functions.c. */
#ifndef SQLITE_CONNECTION_H
#define SQLITE_CONNECTION_H

#include "image.h"
#include "text.h"

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    STEPS_MAX = 20 * 1000 * 1000, /* Of one command or query. */
    NAME_STEPS = 30,              /* What it takes to compile a column, a function or a SELECT, also in a view. */
    STEPS_UNIT = 1000,            /* SQLite tells of so many at a time. */
    VALUE_BYTES_MAX = 1000000,    /* Of one text, blob or row. */
    SQL_BYTES_MAX = 100000,       /* Of one statement. */
    PARAMETERS_MAX = 1000,        /* Of one statement. */
    PAGE_BYTES = 4096,
    PAGES_MAX = 262144 /* Of the database: 1 GiB. */
};

struct connection {
    sqlite3 *db;
    sqlite3 *plain; /* Functions that are wrapped are asked of this one, which follows no rules. */
    bool reads;     /* Nothing is written through it. */
    bool free;      /* What runs is the machine's own. */
    bool counts;    /* Steps of what runs count. */
    int64_t steps;  /* Since connection_begin. */
    char why[200];  /* The rule that was broken; "": none. */

    bool inspects;       /* Statements are only compiled, so even a connection that reads allows writes. */
    bool trigger_writes; /* While `inspects` was set, a statement had a trigger that inserts or updates rows. */
};

/* False: it cannot be opened; `connection` is then good for connection_close only. */
bool connection_open(struct connection *connection, const struct image *image, bool reads);
void connection_close(struct connection *connection);
/* A command or query begins: nothing of earlier ones is left. */
void connection_begin(struct connection *connection);
/* Runs SQL of the machine's own. */
bool connection_run(struct connection *connection, const char *sql);
/* Counts steps. False: they are more than STEPS_MAX, and what runs must end. */
bool connection_spend(struct connection *connection, int64_t steps);
/* Whether that is SQLITE_OK, SQLITE_ROW or SQLITE_DONE. Ends the process when SQLite had no memory: this node alone would
 * refuse what the others do. */
bool went_well(int code);
/* What went wrong, for people. */
const char *connection_why(const struct connection *connection);
/* Appends connection_why to `why`, and marks it if a limit was hit. Returns false. */
bool connection_fail(const struct connection *connection, struct text *why);

/* rules.c: what the connection asks at each statement. False: this SQLite does not tell which functions it has. */
bool rules_install(struct connection *connection);
/* functions.c: wraps those that are looked at before they run. */
bool functions_install(struct connection *connection);

#endif
