/* What SQL may do here. A statement must do the same on every node, whatever the node did before: so no time or randomness
 * but the stamp's, no file, nothing that depends on the connection's past. Anything not listed below is rejected. */
#include "connection.h"

#include "orphans.h"
#include "server/base/memory.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { UNDECIDED = -1 };

/* The functions for every role. */
static const char functions[] =
    "-> ->> abs avg ceil ceiling char coalesce count cume_dist date datetime dense_rank first_value floor format glob "
    "group_concat hex ifnull iif instr json json_array json_array_length json_each json_extract json_group_array "
    "json_group_object json_insert json_object json_patch json_quote json_remove json_replace json_set json_tree "
    "json_type json_valid julianday lag last_insert_rowid last_value lead length like likelihood likely lower ltrim "
    "max min nth_value ntile nullif percent_rank printf quote rank replace round row_number rtrim sign strftime "
    "substr substring sum time total trim trunc typeof unicode unixepoch unlikely upper zeroblob";
/* Further functions with a stamp. Some exist only in newer versions of SQLite. */
static const char stamped_functions[] =
    "concat concat_ws current_date current_time current_timestamp degrees if json_array_insert json_error_position "
    "json_pretty jsonb jsonb_array jsonb_array_insert jsonb_extract jsonb_group_array jsonb_group_object jsonb_insert "
    "jsonb_object jsonb_patch jsonb_remove jsonb_replace jsonb_set mod octet_length pi radians random randomblob "
    "soundex sqrt string_agg subtype timediff unhex unistr unistr_quote";
static const char counting_functions[] = "changes total_changes";
/* Further functions for queries. The last digit of libm's results depends on the processor. */
static const char query_functions[] =
    "acos acosh asin asinh atan atan2 atanh cos cosh exp ln log log10 log2 pow power sin sinh tan tanh "
    "sqlite_compileoption_get sqlite_compileoption_used sqlite_source_id sqlite_version";

/* Pragmas that only read, with any argument. */
static const char reading_pragmas[] =
    "collation_list database_list foreign_key_check foreign_key_list freelist_count index_info index_list index_xinfo "
    "integrity_check page_count quick_check table_info table_list table_xinfo";
/* Pragmas that a command may set: in the database, or until it ends. */
static const char stored_pragmas[] = "application_id user_version";
static const char setting_pragmas[] =
    "defer_foreign_keys foreign_keys ignore_check_constraints legacy_alter_table recursive_triggers";
/* Pragmas that can be read, and whose new value is ignored. */
static const char tuning_pragmas[] =
    "analysis_limit auto_vacuum automatic_index busy_timeout cache_size cache_spill cell_size_check "
    "checkpoint_fullfsync count_changes default_cache_size empty_result_callbacks encoding full_column_names "
    "fullfsync journal_mode journal_size_limit legacy_file_format locking_mode max_page_count mmap_size page_size "
    "read_uncommitted schema_version secure_delete short_column_names synchronous temp_store threads trusted_schema "
    "wal_autocheckpoint writable_schema";
static const char maintenance_pragmas[] = "incremental_vacuum optimize shrink_memory wal_checkpoint";
static const char query_pragmas[] = "compile_options function_list module_list pragma_list";
static const char off_values[] = "0 off no false";

static bool is_listed(const char *list, const char *name) {
    return has_word(list, name, strlen(name));
}

static bool may_call(enum role role, const char *name) {
    /* SQLite's own, for ALTER TABLE; a statement cannot call them. */
    bool is_internal = sqlite3_strnicmp(name, "sqlite_rename_", 14) == 0 || is_listed("sqlite_drop_column", name);
    return is_listed(functions, name) || is_internal || (role != ROLE_UNSTAMPED && is_listed(stamped_functions, name)) ||
           ((role == ROLE_SINGLE || role == ROLE_READER) && is_listed(counting_functions, name)) ||
           (role == ROLE_READER && is_listed(query_functions, name));
}

/* Returns true if SQL may read the table. Among SQLite's virtual tables, json_each and json_tree are allowed, because they
 * depend only on their arguments. */
static bool may_read(const struct connection *connection, const char *table) {
    if (connection->level >= LEVEL_NATIVE_SQL) { /* rules_install has dropped the others, so this is a user's table. */
        return true;
    }
    return !is_listed("bytecode completion dbstat fts3tokenize sqlite_dbpage sqlite_stmt sqlite_memstat tables_used",
                      table) &&
           (connection->role != ROLE_UNSTAMPED ||
            sqlite3_strnicmp(table, "pragma_", 7) != 0); /* The pragma is authorized, too. */
}

static int refuse(struct connection *connection, const char *what, const char *name) {
    if (connection->why[0] == '\0') {
        snprintf(connection->why, sizeof connection->why, "%s%s%.40s may not be used: not the same on every node", what,
                 name != NULL ? " " : "", name != NULL ? name : "");
    }
    return SQLITE_DENY;
}

static int deny(struct connection *connection, const char *why) {
    snprintf(connection->why, sizeof connection->why, "%s", why);
    return SQLITE_DENY;
}

static int deny_write(struct connection *connection) {
    return deny(connection, "a query changes nothing: propose this at /v1/propose");
}

static bool is_on(const char *value) {
    return is_listed("on yes true", value) || strtol(value, nullptr, 0) > 0;
}

/* Rejects the values of tuning_pragmas that do more than tune. Returns SQLITE_IGNORE for the others. */
static int authorize_tuning(struct connection *connection, const char *name, const char *value) {
    static const struct {
        const char *name;
        const char *harmless_values;
        const char *advice;
    } rules[] = {
        {"count_changes", off_values, "each result has \"changes\""},
        {"encoding", "utf-8 utf8", "only --restore of a database file sets the encoding"},
        {"full_column_names", off_values, "name the columns with AS"},
        {"max_page_count", "0", "--max-state-bytes limits the size"},
        {"schema_version", "", "store your own number in user_version"},
        {"secure_delete", off_values, "deleted rows stay in the log and in backups anyway"},
        {"short_column_names", "1 on yes true", "name the columns with AS"},
    };
    for (size_t i = 0; i < sizeof rules / sizeof rules[0] && connection->is_strict; i++) {
        if (is_listed(rules[i].name, name) && !is_listed(rules[i].harmless_values, value)) {
            (void)snprintf(connection->why, sizeof connection->why, "PRAGMA %s would have no effect. Remove it: %s",
                           rules[i].name, rules[i].advice);
            return SQLITE_DENY;
        }
    }
    return SQLITE_IGNORE;
}

static void set_foreign_keys(struct connection *connection, const char *value) {
    /* SQLite ignores this pragma in a transaction, so a script that turns it on there expects no cascades. One that
     * turns it off there expects none either, and would lose rows. */
    bool may_be_on = connection->is_exact ? connection->had_foreign_keys : connection->foreign_keys;
    connection->had_foreign_keys = connection->in_script_transaction ? may_be_on : is_on(value);
    connection->allows_orphans = is_listed(off_values, value);
    connection->foreign_keys =
        connection->enforces_keys ? !connection->allows_orphans : is_on(value) && connection->had_foreign_keys;
}

static int authorize_pragma(struct connection *connection, const char *name, const char *value) {
    bool is_reader = connection->role == ROLE_READER;
    if (is_listed(reading_pragmas, name) || (is_reader && is_listed(query_pragmas, name))) {
        return SQLITE_OK;
    }
    if (is_listed(maintenance_pragmas, name)) {
        return SQLITE_IGNORE;
    }
    if (is_listed(tuning_pragmas, name)) {
        return value == NULL ? SQLITE_OK : authorize_tuning(connection, name, value);
    }
    if (!is_listed(stored_pragmas, name) && !is_listed(setting_pragmas, name)) {
        snprintf(connection->why, sizeof connection->why, "PRAGMA %.40s is not supported", name);
        return SQLITE_DENY;
    }
    if (value != NULL && is_reader) {
        return deny_write(connection);
    }
    if (value != nullptr && connection->enforces_keys && is_listed("defer_foreign_keys", name) && !is_on(value)) {
        return SQLITE_IGNORE; /* SQLite would forget the violations that it has deferred. */
    }
    if (value != nullptr && is_listed(setting_pragmas, name)) {
        const bool is_foreign_keys = is_listed("foreign_keys", name);
        connection->prepares_later |= is_on(value) != is_foreign_keys; /* Only that one is on in the next command. */
        connection->rebuilds_tables |= is_listed("legacy_alter_table", name);
        if (is_foreign_keys) {
            set_foreign_keys(connection, value);
        }
    }
    return SQLITE_OK;
}

/* Below MACHINE_LEVEL_SQL, the proposal is the only real transaction. */
static int authorize_transaction(struct connection *connection, const char *verb) {
    bool begins = strcmp(verb, "BEGIN") == 0;
    if (strcmp(verb, "ROLLBACK") == 0) {
        return deny(connection, "ROLLBACK ends the script, and nothing has changed");
    }
    if (begins == connection->in_script_transaction) {
        return deny(connection, begins ? "BEGIN follows a BEGIN without COMMIT" : "COMMIT has no BEGIN");
    }
    connection->in_script_transaction = begins;
    return connection->is_exact ? SQLITE_OK : SQLITE_IGNORE;
}

/* Returns true if the action leaves nothing in the connection. A connection caches the schema and the statistics. */
static bool is_for_trial(int action, const char *table) {
    if (action == SQLITE_INSERT || action == SQLITE_UPDATE || action == SQLITE_DELETE) {
        return sqlite3_strnicmp(table, "sqlite_stat", 11) != 0;
    }
    return action == SQLITE_SELECT || action == SQLITE_RECURSIVE || action == SQLITE_READ || action == SQLITE_FUNCTION;
}

/* Returns the decision on an action that has other rules with a stamp or in a query, or else UNDECIDED. */
static int authorize_stamped(struct connection *connection, int action, const char *first, const char *second) {
    if (connection->role == ROLE_TRIAL &&
        (!is_for_trial(action, first) || (action == SQLITE_FUNCTION && is_listed(counting_functions, second)))) {
        connection->needs_single = true;
        return SQLITE_DENY;
    }
    switch (action) {
    case SQLITE_PRAGMA:
        return authorize_pragma(connection, first, second);
    case SQLITE_TRANSACTION:
        return connection->runs_script ? authorize_transaction(connection, first) : UNDECIDED;
    case SQLITE_SAVEPOINT:
        return connection->runs_script ? SQLITE_OK : UNDECIDED;
    case SQLITE_UPDATE: /* SQLite reports this when it declares a table such as json_each. */
        return strcmp(first, "sqlite_master") == 0 ? SQLITE_OK : UNDECIDED;
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TRIGGER:
    case SQLITE_CREATE_VIEW:
    case SQLITE_ALTER_TABLE:
        connection->extends_schema = true;
        return UNDECIDED;
    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TEMP_TRIGGER:
    case SQLITE_CREATE_TEMP_VIEW:
    case SQLITE_DROP_TEMP_INDEX:
    case SQLITE_DROP_TEMP_TABLE:
    case SQLITE_DROP_TEMP_TRIGGER:
    case SQLITE_DROP_TEMP_VIEW:
    case SQLITE_ANALYZE:
        return connection->role == ROLE_SINGLE ? SQLITE_OK : deny_write(connection);
    default:
        return UNDECIDED;
    }
}

/* Before a request has written, changes() and total_changes() can only mean an earlier command. In a trigger, they describe
 * its own statements. */
static int authorize_function(struct connection *connection, const char *name, const char *inside) {
    if (connection->is_strict && !connection->has_written && !connection->inspects &&
        (inside == nullptr || connection->role == ROLE_READER) && is_listed(counting_functions, name)) {
        return deny(connection, "changes() and total_changes() last for one proposal, and this request has not written "
                                "yet: send them in a batch after the write, or use \"changes\" in its result");
    }
    if (connection->defers_patterns && functions_is_pattern(name, strlen(name))) {
        connection->needs_matcher = true;
        return SQLITE_DENY;
    }
    return may_call(connection->role, name) ? SQLITE_OK : refuse(connection, "the function", name);
}

static void record_action(struct connection *connection, int action, const char *first, const char *second,
                          const char *database) {
    connection->adds_writes |= action == SQLITE_CREATE_TABLE || action == SQLITE_CREATE_INDEX ||
                               action == SQLITE_CREATE_TRIGGER || action == SQLITE_ALTER_TABLE;
    connection->prepares_later |= action == SQLITE_INSERT && sqlite3_stricmp(database, "temp") == 0 &&
                                  sqlite3_strnicmp(first, "sqlite_", 7) == 0; /* A temporary object enters its schema. */
    orphans_record_action(connection, action, first, second, database);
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
    record_action(connection, action, first, second, database);
    int decision = connection->role != ROLE_UNSTAMPED ? authorize_stamped(connection, action, first, second) : UNDECIDED;
    if (decision != UNDECIDED) {
        return decision;
    }
    switch (action) {
    case SQLITE_SELECT:
    case SQLITE_RECURSIVE:
        return SQLITE_OK;
    case SQLITE_FUNCTION:
        return authorize_function(connection, second, inside);
    case SQLITE_READ:
        return may_read(connection, first) ? SQLITE_OK : refuse(connection, "the table", first);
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
            connection->updated_columns += action == SQLITE_UPDATE;
            connection->trigger_writes |= inside != NULL && (action == SQLITE_INSERT || action == SQLITE_UPDATE);
            return SQLITE_OK;
        }
        if (connection->role != ROLE_UNSTAMPED) {
            return connection->role == ROLE_READER ? deny_write(connection) : SQLITE_OK;
        }
        /* ALTER TABLE scans the temporary schema, which is empty. A client's UPDATE cannot name that table. */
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

/* Rejects the largest rowid, after which SQLite would choose rowids at random. */
static void check_rowid(void *context, int action, const char *database, const char *table, sqlite3_int64 rowid) {
    struct connection *connection = context;
    (void)database;
    connection->has_inserted |= action == SQLITE_INSERT;
    connection->has_rowid_zero |= action == SQLITE_INSERT && rowid == 0;
    if (rowid == INT64_MAX && connection->why[0] == '\0') {
        snprintf(connection->why, sizeof connection->why,
                 "the rowid 9223372036854775807 may not be used (in %.40s): rowids after it are random", table);
    }
}

/* -- Functions that bypass the authorizer: SQLite does not call it for the default of a column -- */

struct rejection {
    struct connection *connection;
    char name[41];
};

static void call_refused(sqlite3_context *context, int count, sqlite3_value **values) {
    const struct rejection *rejection = sqlite3_user_data(context);
    (void)count, (void)values;
    /* SQLite drops the message when ADD COLUMN checks the rows, so the connection keeps it from MACHINE_LEVEL_SQL on. */
    struct connection *holder = rejection->connection->is_exact ? rejection->connection : &(struct connection){0};
    refuse(holder, "the function", rejection->name);
    sqlite3_result_error(context, holder->why, -1);
}

static void call_on_single(sqlite3_context *context, int count, sqlite3_value **values) {
    (void)count, (void)values;
    ((struct connection *)sqlite3_user_data(context))->needs_single = true;
    sqlite3_result_error_code(context, SQLITE_ERROR);
}

static bool refuse_functions(struct connection *connection) {
    sqlite3_stmt *list = NULL;
    int code = sqlite3_prepare_v2(connection->plain, "SELECT name, narg, flags FROM pragma_function_list", -1, &list, NULL);
    size_t found = 0;
    while (code == SQLITE_OK && sqlite3_step(list) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(list, 0);
        found++;
        /* Newer versions list -3 or -4 for a minimum number of arguments, which sqlite3_create_function rejects. */
        int count = sqlite3_column_int(list, 1) < 0 ? -1 : sqlite3_column_int(list, 1);
        /* A restored database may have the function in an index, and must still open. */
        int flags =
            SQLITE_UTF8 | (connection->role != ROLE_UNSTAMPED ? sqlite3_column_int(list, 2) & SQLITE_DETERMINISTIC : 0);
        if (connection->role == ROLE_TRIAL && is_listed(counting_functions, name)) {
            code = sqlite3_create_function(connection->db, name, count, flags, connection, call_on_single, NULL, NULL);
        } else if (!may_call(connection->role, name)) {
            struct rejection *rejection = memory_zalloc(sizeof *rejection);
            rejection->connection = connection;
            (void)snprintf(rejection->name, sizeof rejection->name, "%s", name);
            code =
                sqlite3_create_function_v2(connection->db, name, count, flags, rejection, call_refused, NULL, NULL, free);
        }
    }
    sqlite3_finalize(list);
    return went_well(code) && found > 50;
}

bool rules_install(struct connection *connection) {
    static const char *kept_modules[] = {"json_each", "json_tree", NULL};
    /* The authorizer sees no USING columns, and cannot distinguish a virtual table from a user's table of that name. */
    if (connection->role == ROLE_TRIAL || connection->role == ROLE_SINGLE || connection->level >= LEVEL_NATIVE_SQL) {
        sqlite3_drop_modules(connection->db, kept_modules);
    }
    sqlite3_set_authorizer(connection->db, authorize, connection);
    sqlite3_update_hook(connection->db, check_rowid, connection);
    return functions_install(connection) && refuse_functions(connection);
}
