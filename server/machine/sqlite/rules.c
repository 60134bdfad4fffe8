/* What SQL may do here. A statement must do the same on every node, whatever the node did before: so no randomness, no time
 * of day, no file, nothing that looks at the connection's past, nothing that another SQLite might not have. What is not on
 * a list below is refused. */
#include "connection.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Sorted by bytes. Left out on purpose: random, randomblob, changes, total_changes, sqlite_version and its like,
 * load_extension, functions of libm, whose last digit a processor may choose. last_insert_rowid begins at 0 with each
 * command. */
static const char *const functions[] = {
    "->",
    "->>",
    "abs",
    "avg",
    "ceil",
    "ceiling",
    "char",
    "coalesce",
    "count",
    "cume_dist",
    "date",
    "datetime",
    "dense_rank",
    "first_value",
    "floor",
    "format",
    "glob",
    "group_concat",
    "hex",
    "ifnull",
    "iif",
    "instr",
    "json",
    "json_array",
    "json_array_length",
    "json_each",
    "json_extract",
    "json_group_array",
    "json_group_object",
    "json_insert",
    "json_object",
    "json_patch",
    "json_quote",
    "json_remove",
    "json_replace",
    "json_set",
    "json_tree",
    "json_type",
    "json_valid",
    "julianday",
    "lag",
    "last_insert_rowid",
    "last_value",
    "lead",
    "length",
    "like",
    "likelihood",
    "likely",
    "lower",
    "ltrim",
    "max",
    "min",
    "nth_value",
    "ntile",
    "nullif",
    "percent_rank",
    "printf",
    "quote",
    "rank",
    "replace",
    "round",
    "row_number",
    "rtrim",
    "sign",
    "strftime",
    "substr",
    "substring",
    "sum",
    "time",
    "total",
    "trim",
    "trunc",
    "typeof",
    "unicode",
    "unixepoch",
    "unlikely",
    "upper",
    "zeroblob",
};

static int compare(const void *name, const void *entry) {
    return strcmp(name, *(const char *const *)entry);
}

static bool may_call(const char *name) {
    char small[40];
    size_t size = strlen(name);
    if (size >= sizeof small) {
        return false;
    }
    for (size_t i = 0; i <= size; i++) {
        small[i] = name[i] >= 'A' && name[i] <= 'Z' ? (char)(name[i] - 'A' + 'a') : name[i];
    }
    /* The second half are SQLite's own, for ALTER TABLE; nobody else can call them. */
    return bsearch(small, functions, sizeof functions / sizeof functions[0], sizeof functions[0], compare) != NULL ||
           strncmp(small, "sqlite_rename_", 14) == 0 || strcmp(small, "sqlite_drop_column") == 0;
}

/* Tables that SQLite makes up: of those json_each and json_tree depend on nothing but what they are given. */
static bool may_read(const char *table) {
    static const char *const made_up[] = {"bytecode",      "completion",  "dbstat",         "fts3tokenize",
                                          "sqlite_dbpage", "sqlite_stmt", "sqlite_memstat", "tables_used"};
    for (size_t i = 0; i < sizeof made_up / sizeof made_up[0]; i++) {
        if (sqlite3_stricmp(table, made_up[i]) == 0) {
            return false;
        }
    }
    return sqlite3_strnicmp(table, "pragma_", 7) != 0;
}

static int refuse(struct connection *connection, const char *what, const char *name) {
    if (connection->why[0] == '\0') {
        snprintf(connection->why, sizeof connection->why, "%s%s%.40s may not be used: not the same on every node", what,
                 name != NULL ? " " : "", name != NULL ? name : "");
    }
    return SQLITE_DENY;
}

static int authorize(void *context, int action, const char *first, const char *second, const char *database,
                     const char *inside) {
    struct connection *connection = context;
    if (connection->free) {
        return SQLITE_OK;
    }
    if (!connection_spend(connection, NAME_STEPS)) {
        return SQLITE_DENY;
    }
    switch (action) {
    case SQLITE_SELECT:
    case SQLITE_RECURSIVE:
        return SQLITE_OK;
    case SQLITE_FUNCTION:
        return may_call(second) ? SQLITE_OK : refuse(connection, "the function", second);
    case SQLITE_READ:
        return may_read(first) ? SQLITE_OK : refuse(connection, "the table", first);
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TRIGGER:
    case SQLITE_CREATE_VIEW:
    case SQLITE_DELETE:
    case SQLITE_DROP_INDEX:
    case SQLITE_DROP_TABLE:
    case SQLITE_DROP_TRIGGER:
    case SQLITE_DROP_VIEW:
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_ALTER_TABLE:
    case SQLITE_REINDEX:
        if (connection->inspects) {
            connection->trigger_writes |= inside != NULL && (action == SQLITE_INSERT || action == SQLITE_UPDATE);
            return SQLITE_OK;
        }
        if (connection->reads) {
            snprintf(connection->why, sizeof connection->why, "a query changes nothing: propose this at /v1/propose");
            return SQLITE_DENY;
        }
        /* ALTER TABLE looks through the temporary schema, which is empty; nobody can name it in an UPDATE of his own. */
        if (action == SQLITE_UPDATE && sqlite3_strnicmp(first, "sqlite_temp_", 12) == 0) {
            return SQLITE_OK;
        }
        return database == NULL || sqlite3_stricmp(database, "temp") != 0 ? SQLITE_OK
                                                                          : refuse(connection, "what is temporary", NULL);
    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TEMP_TRIGGER:
    case SQLITE_CREATE_TEMP_VIEW:
        return refuse(connection, "what is temporary", NULL);
    case SQLITE_PRAGMA:
        return refuse(connection, "PRAGMA", first);
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
        return refuse(connection, "other databases", NULL);
    case SQLITE_TRANSACTION:
    case SQLITE_SAVEPOINT:
        return refuse(connection, "transactions of one's own (each proposal is one; see batch)", NULL);
    case SQLITE_CREATE_VTABLE:
    case SQLITE_DROP_VTABLE:
        return refuse(connection, "virtual tables", NULL);
    case SQLITE_ANALYZE:
        return refuse(connection, "ANALYZE", NULL);
    default:
        return refuse(connection, "this statement", NULL);
    }
}

/* With the largest rowid in a table SQLite would draw those that follow at random. */
static void look_at_rowid(void *context, int action, const char *database, const char *table, sqlite3_int64 rowid) {
    struct connection *connection = context;
    (void)action, (void)database;
    if (rowid == INT64_MAX && connection->why[0] == '\0') {
        snprintf(connection->why, sizeof connection->why,
                 "the rowid 9223372036854775807 may not be used (in %.40s): rowids after it are random", table);
    }
}

/* -- Functions that nobody is asked about: SQLite does not authorize those in the default of a column -- */

static void call_refused(sqlite3_context *context, int count, sqlite3_value **values) {
    char why[120];
    (void)count, (void)values;
    snprintf(why, sizeof why, "the function %.40s may not be used: not the same on every node",
             (const char *)sqlite3_user_data(context));
    sqlite3_result_error(context, why, -1);
}

static bool refuse_functions(struct connection *connection) {
    sqlite3_stmt *list = NULL;
    int code =
        sqlite3_prepare_v2(connection->plain, "SELECT DISTINCT name, narg FROM pragma_function_list", -1, &list, NULL);
    size_t found = 0;
    while (code == SQLITE_OK && sqlite3_step(list) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(list, 0);
        found++;
        if (!may_call(name)) {
            code = sqlite3_create_function_v2(connection->db, name, sqlite3_column_int(list, 1), SQLITE_UTF8, strdup(name),
                                              call_refused, NULL, NULL, free);
        }
    }
    sqlite3_finalize(list);
    return went_well(code) && found > 50;
}

bool rules_install(struct connection *connection) {
    sqlite3_set_authorizer(connection->db, authorize, connection);
    sqlite3_update_hook(connection->db, look_at_rowid, connection);
    return functions_install(connection) && refuse_functions(connection);
}
