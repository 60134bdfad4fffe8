/* A connection to the database that allows only SQL with the same result on every node: see rules.c. It also limits the
 * work, which is counted in steps of SQLite's virtual machine. These are the same on every node too. Some functions are
 * charged further steps: see functions.c. */
#ifndef SQLITE_CONNECTION_H
#define SQLITE_CONNECTION_H

#include "budget.h"
#include "image.h"
#include "text.h"

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    STEPS_MAX = 20 * 1000 * 1000, /* The limit for one command without a stamp. */
    NAME_STEPS = 30,              /* The cost of compiling a column, a function or a SELECT, also in a view. */
    PAGE_STEPS = 4,               /* The cost of searching a cached page. */
    STEPS_UNIT = 1000,            /* SQLite calls the progress handler once for so many steps. */
    VALUE_BYTES_MAX = 1000000,    /* The limit for one text, blob or row. */
    SQL_BYTES_MAX = 100000,       /* The limit for one statement. */
    ARGUMENTS_MAX = 100,          /* The most arguments that a function takes. */
    PATTERN_BYTES_MAX = 1000,     /* The limit for a pattern of LIKE or GLOB. */
    PARAMETERS_MAX = 1000,        /* The limit for one statement. */
    PAGES_MAX = 262144            /* The limit of the database for a command without a stamp: 1 GiB. */
};

constexpr size_t INDEXED_QUERIES_MAX = 64;

/* The feature level from which commands call SQLite's own functions, and a table may have the name of a virtual one. */
enum { LEVEL_NATIVE_SQL = 6 };

/* No result may depend on a connection's past, which differs between nodes. But opening a connection takes far longer than
 * a small write. So a command is first tried on a lasting one, and is repeated on a new one if the past could matter. */
enum role {
    ROLE_UNSTAMPED, /* Applies commands from below feature level 4, exactly as release 0.3.0 did. */
    ROLE_TRIAL,     /* Lasts. Applies commands that only read and write rows, far within the budget. */
    ROLE_SINGLE,    /* Applies one command, and is closed with its settings and temporary tables. */
    ROLE_READER     /* Lasts, and runs queries. */
};

struct connection {
    sqlite3 *db;
    sqlite3 *plain; /* A connection without rules, on which the wrappers call SQLite's own functions. */
    const struct image *image;
    enum role role;
    uint32_t level;      /* The feature level whose rules apply. */
    bool is_native;      /* The connection has only the wrappers of LEVEL_NATIVE_SQL. */
    bool is_exact;       /* The rules of MACHINE_LEVEL_SQL apply, which follow SQLite more closely. */
    bool is_strict;      /* The rules of MACHINE_LEVEL_STRICT apply: SQL has its documented effect, or is rejected. */
    bool is_plain_utf16; /* `plain` has the encoding of a database in UTF-16. */
    bool free;           /* The running SQL is the state machine's own. */
    bool counts;         /* The steps of the running SQL are counted. */
    int64_t steps;       /* Since connection_begin, for ROLE_UNSTAMPED. The matcher counts up to STEPS_UNIT. */
    char why[200];       /* The rule that was broken; "": none. */

    struct {
        uint8_t seed[MACHINE_SEED_BYTES];
        uint64_t blocks; /* The number of blocks that were derived from the seed. */
    } random;

    struct image_frozen *before; /* The database before a command that may have to be reverted after its commit; or NULL. */
    bool needs_single;           /* The trial has ended because the command needs ROLE_SINGLE. */
    bool extends_schema;         /* The command has created or altered something. */
    bool has_inserted;           /* The command has inserted a row, or has run an INSERT. */
    bool adds_writes;            /* The command has tried to create or alter a table, an index or a trigger. */
    bool foreign_keys;           /* The setting for the next statement. */
    bool had_foreign_keys;       /* The script's last setting outside a transaction, which SQLite would have. */
    bool runs_script;            /* BEGIN, COMMIT and savepoints are allowed. */
    bool in_script_transaction;  /* The script has begun a transaction, and not ended it. */

    bool has_rowid_zero; /* The command has inserted a row with the rowid 0. */
    bool has_written;    /* A statement that may write has ended, so changes() describes this command. */
    bool prepares_later; /* The running statement changes a setting or creates something temporary. */
    bool has_unused;     /* Such a statement has run, and no statement that could use it has followed. */
    bool has_ordinary;   /* Some other statement has run. */

    /* For orphans.h. */
    bool allows_orphans;  /* The script's last PRAGMA foreign_keys was OFF. */
    bool enforces_keys;   /* The script is repeated as a check, with foreign keys wherever it allows no orphans. */
    bool rebuilds_tables; /* The script has dropped a table, or has set legacy_alter_table. */
    struct text
        unchecked_tables;  /* Owned. The tables that it wrote without foreign keys or that pragma, each with a NUL. */
    uint64_t changes_hash; /* Covers the number of rows that each of its statements has changed. */

    /* For ROLE_READER. SQLite uses an index only for its own LIKE and GLOB, but their calls cannot be charged. */
    bool has_native_patterns; /* The connection does not wrap them: see connection_open_matcher. */
    bool defers_patterns;     /* A statement that names them is denied, and sets `needs_matcher`. */
    bool needs_matcher;
    uint64_t indexed_queries[INDEXED_QUERIES_MAX]; /* Hashes of SQL whose last plan had no such call; 0: unused. */

    bool inspects;       /* Statements are only compiled, so even a connection that reads allows writes. */
    bool trigger_writes; /* While `inspects` was set, a statement had a trigger that inserts or updates rows. */
    int updated_columns; /* While `inspects` was set, a statement assigned so many, also through foreign keys. */
    uint64_t row_copies; /* The most b-trees that one table has, with its indexes. */
    bool has_triggers;   /* The schema has had a trigger. */
    bool has_actions;    /* The schema may have had a foreign key with ON UPDATE. */
    bool is_surveyed;    /* The three members above are current. */
};

/* Returns false on an error. The caller must then only call connection_close. */
bool connection_open(struct connection *connection, const struct image *image, enum role role, uint32_t level);
/* Opens a reader that has SQLite's own LIKE and GLOB, and checks its deadline every few steps. The level must be at least
 * LEVEL_NATIVE_SQL. Returns false as connection_open does. */
bool connection_open_matcher(struct connection *connection, const struct image *image, uint32_t level);
void connection_close(struct connection *connection);
/* Resets the connection for a new command or query. `stamp` may be NULL. */
void connection_begin(struct connection *connection, const struct machine_stamp *stamp);
/* Runs SQL of the machine's own. */
bool connection_run(struct connection *connection, const char *sql);
/* Counts steps. Returns false if they exceed the limit, so that the running SQL must end. */
bool connection_spend(struct connection *connection, int64_t steps);
/* Returns true for SQLITE_OK, SQLITE_ROW and SQLITE_DONE. Ends the process if SQLite ran out of memory, because this node
 * alone would reject a command that the others apply. An exceeded budget is an ordinary error. */
bool went_well(int code);
/* Returns the message of the last error. */
const char *connection_why(const struct connection *connection);
/* Appends connection_why to `why`, and marks it if a limit was hit. Returns false. */
bool connection_fail(const struct connection *connection, struct text *why);

/* rules.c: installs the checks that run for each statement. Returns false if this SQLite cannot list its functions. */
bool rules_install(struct connection *connection);
/* functions.c: returns true if the first `size` bytes of `name` are "like" or "glob". */
bool functions_is_pattern(const char *name, size_t size);
/* functions.c: wraps the functions whose calls are checked before they run. */
bool functions_install(struct connection *connection);
/* unistr.c: supplies unistr() if SQLite lacks it. Returns false on error. */
bool unistr_install(struct connection *connection);

#endif
