#include "statement.h"

#include "orphans.h"
#include "server/base/fnv.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/text.h"
#include "server/json/span.h"
#include "server/json/utf8.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { EXPLAINS_QUERY_PLAN = 2 /* A result of sqlite3_stmt_isexplain. */ };
constexpr int EXPLAIN_P4_COLUMN = 5;          /* For a call, it has the function: "like(2)". */
constexpr int NATIVE_PATTERN_BYTES_MAX = 400; /* For all calls in a statement together. */

/* -- Arguments -- */

/* Digits without fraction and exponent are an INTEGER, if 64 bits hold them; any other number is a REAL. */
static bool bind_number(sqlite3_stmt *statement, int place, struct json_span number, struct text *why) {
    if (number.size > 1000) {
        return text_fail(why, "an argument has more than 1000 digits");
    }
    uint64_t natural;
    if (json_number_uint64(number, INT64_MAX, &natural)) {
        return statement == nullptr || went_well(sqlite3_bind_int64(statement, place, (int64_t)natural));
    }
    char text[1001];
    memcpy(text, number.data, number.size);
    text[number.size] = '\0';
    if (strpbrk(text, ".eE") != NULL) {
        return statement == NULL || went_well(sqlite3_bind_double(statement, place, strtod(text, NULL)));
    }
    errno = 0;
    long long integer = strtoll(text, NULL, 10);
    if (errno != 0) {
        return text_fail(why, "an argument does not fit into 64 bits: write it as a text, or with a fraction as a REAL");
    }
    return statement == NULL || went_well(sqlite3_bind_int64(statement, place, integer));
}

static bool bind_text(sqlite3_stmt *statement, int place, struct json_span string, struct text *why) {
    struct json_span text = json_string_inside(string);
    char *decoded = nullptr;
    if (memchr(text.data, '\\', text.size) != nullptr) {
        text.data = decoded = value_text(string, &text.size);
        if (decoded == nullptr) {
            return text_fail(why, "a text has half a pair of surrogates");
        }
    }
    const bool bound = statement == nullptr || went_well(sqlite3_bind_text64(statement, place, text.data, text.size,
                                                                             SQLITE_TRANSIENT, SQLITE_UTF8));
    free(decoded);
    return bound;
}

static bool bind_blob(sqlite3_stmt *statement, int place, struct json_span argument, struct text *why) {
    struct json_span hex;
    if (!value_member(argument, "blob", &hex) || hex.data[0] != '"' || hex.size % 2 != 0) {
        return text_fail(why, "an argument is null, true, false, a number, a string, or {\"blob\":\"hexadecimal digits\"}");
    }
    size_t size = (hex.size - 2) / 2;
    unsigned char *bytes = memory_zalloc(size);
    for (size_t i = 0; i < size; i++) {
        int high = text_hex_digit(hex.data[1 + 2 * i]), low = text_hex_digit(hex.data[2 + 2 * i]);
        if (high < 0 || low < 0) {
            free(bytes);
            return text_fail(why, "a blob is written in hexadecimal digits");
        }
        bytes[i] = (unsigned char)(high << 4 | low);
    }
    bool bound = statement == NULL || went_well(sqlite3_bind_blob64(statement, place, bytes, size, SQLITE_TRANSIENT));
    free(bytes);
    return bound;
}

/* With `statement` NULL: could it be bound? */
static bool bind(sqlite3_stmt *statement, int place, struct json_span argument, struct text *why) {
    switch (argument.data[0]) {
    case 'n':
        return statement == NULL || went_well(sqlite3_bind_null(statement, place));
    case 't':
    case 'f':
        return statement == NULL || went_well(sqlite3_bind_int(statement, place, argument.data[0] == 't'));
    case '"':
        return bind_text(statement, place, argument, why);
    case '{':
    case '[':
        return bind_blob(statement, place, argument, why);
    default:
        return bind_number(statement, place, argument, why);
    }
}

static bool bind_all(sqlite3_stmt *statement, struct json_span arguments, int *out_count, struct text *why) {
    struct json_span argument;
    *out_count = 0;
    if (arguments.size == 0) {
        return true;
    }
    if (arguments.data[0] != '[') {
        return text_fail(why, "args is an array");
    }
    for (struct json_cursor cursor = json_open(arguments); json_next_element(&cursor, &argument);) {
        if (++*out_count > PARAMETERS_MAX) {
            return text_fail_at_limit(why, "more than 1000 arguments");
        }
        if (!bind(statement, *out_count, argument, why)) {
            return why->size > 0 ? false : text_fail_at_limit(why, "an argument is too large");
        }
    }
    return true;
}

void statement_read(struct statement *statement, struct members members) {
    statement->is_repeated = statement->text != nullptr && json_span_equal(statement->members.sql, members.sql);
    statement->members = members;
    if (!statement->is_repeated) {
        free(statement->text);
        statement->text =
            members.sql.size > 0 && members.sql.data[0] == '"' ? value_text(members.sql, &statement->size) : nullptr;
    }
}

bool statement_check(const struct statement *statement, struct text *why) {
    const struct json_span sql = statement->members.sql;
    int count;
    if (sql.size == 0 || sql.data[0] != '"') {
        return text_fail(why, "a statement is {\"sql\":\"...\",\"args\":[...]}");
    }
    bool whole = statement->text != NULL && strlen(statement->text) == statement->size && statement->size <= SQL_BYTES_MAX;
    return whole ? bind_all(NULL, statement->members.args, &count, why)
                 : text_fail_at_limit(why, "sql is a text of at most 100,000 bytes");
}

/* -- Rows -- */

static void add_hex(struct text *result, const unsigned char *bytes, size_t size) {
    text_say(result, "{\"blob\":\"");
    for (size_t i = 0; i < size; i++) {
        char digits[2] = {"0123456789abcdef"[bytes[i] >> 4], "0123456789abcdef"[bytes[i] & 15]};
        text_add(result, digits, 2);
    }
    text_say(result, "\"}");
}

/* So that it is read as the same REAL again, and as no INTEGER. */
static void add_real(struct text *result, double real) {
    char text[40];
    if (isinf(real)) {
        text_say(result, real > 0 ? "1e999" : "-1e999");
        return;
    }
    int digits = 15;
    do {
        snprintf(text, sizeof text, "%.*g", digits++, real);
    } while (digits <= 17 && strtod(text, NULL) != real);
    text_say(result, text);
    if (strpbrk(text, ".e") == NULL) {
        text_say(result, ".0");
    }
}

static void add_value(struct text *result, sqlite3_stmt *statement, int column) {
    const void *bytes;
    size_t size;
    switch (sqlite3_column_type(statement, column)) {
    case SQLITE_INTEGER:
        text_add_integer(result, sqlite3_column_int64(statement, column));
        return;
    case SQLITE_FLOAT:
        add_real(result, sqlite3_column_double(statement, column));
        return;
    case SQLITE_TEXT:
        bytes = sqlite3_column_text(statement, column);
        size = (size_t)sqlite3_column_bytes(statement, column);
        went_well(bytes == NULL ? SQLITE_NOMEM : SQLITE_OK);
        if (bytes != NULL && json_is_utf8((struct json_span){bytes, size})) {
            text_add_string(result, bytes, size);
        } else {
            add_hex(result, bytes, bytes != NULL ? size : 0);
        }
        return;
    case SQLITE_BLOB:
        bytes = sqlite3_column_blob(statement, column);
        size = (size_t)sqlite3_column_bytes(statement, column);
        went_well(bytes == NULL && size > 0 ? SQLITE_NOMEM : SQLITE_OK);
        add_hex(result, bytes, bytes != NULL ? size : 0);
        return;
    default:
        text_say(result, "null");
    }
}

static void add_columns(struct text *result, sqlite3_stmt *statement) {
    text_say(result, "\"columns\":[");
    for (int i = 0; i < sqlite3_column_count(statement); i++) {
        const char *name = sqlite3_column_name(statement, i);
        text_say(result, i == 0 ? "" : ",");
        text_add_string(result, name, json_is_utf8(json_span_of(name)) ? strlen(name) : 0);
    }
    text_say(result, "],\"rows\":[");
}

/* SQLite reports the column of the query with which ALTER TABLE checks the existing rows. */
static int count_columns(const struct connection *connection, sqlite3_stmt *statement) {
    int count = sqlite3_column_count(statement);
    return count > 0 && connection->role == ROLE_SINGLE && starts_with(sqlite3_sql(statement), "ALTER") ? 0 : count;
}

static bool is_too_large(const struct connection *connection, const struct text *result) {
    return connection->role != ROLE_UNSTAMPED && result->size > RESULT_BYTES_MAX;
}

static bool step_all(struct connection *connection, sqlite3_stmt *statement, struct text *result, struct text *why) {
    int columns = count_columns(connection, statement), code, rows = 0;
    if (columns > 0) {
        add_columns(result, statement);
    }
    connection->counts = true;
    while ((code = sqlite3_step(statement)) == SQLITE_ROW && !is_too_large(connection, result)) {
        rows++;
        if (connection->role == ROLE_UNSTAMPED && (rows > ROWS_MAX || result->size > ROWS_BYTES_MAX)) {
            connection->counts = false;
            text_format(why, "more than %d rows or %d bytes: use LIMIT", ROWS_MAX, ROWS_BYTES_MAX);
            why->is_limit = true;
            return false;
        }
        text_say(result, rows == 1 ? "[" : ",[");
        for (int i = 0; i < columns && !is_too_large(connection, result); i++) {
            text_say(result, i == 0 ? "" : ",");
            add_value(result, statement, i);
        }
        text_say(result, "]");
    }
    connection->counts = false;
    if (columns > 0) {
        text_say(result, "]");
    }
    if (is_too_large(connection, result)) {
        return text_fail_at_limit(why, "the result has more than 16 MiB: use LIMIT");
    }
    /* What a hook has found, it found after the fact. */
    return went_well(code) && connection->why[0] == '\0' && budget_get_error() == NULL ? true
                                                                                       : connection_fail(connection, why);
}

static bool compile(struct connection *connection, const char *sql, int size, sqlite3_stmt **out_statement,
                    const char **out_tail) {
    budget_set_compiling(true);
    int code = sqlite3_prepare_v2(connection->db, sql, size, out_statement, out_tail);
    budget_set_compiling(false);
    return went_well(code);
}

/* VACUUM cannot run in a transaction, and SQLite reuses free pages anyway. VACUUM INTO fails. */
static bool is_skipped(const struct connection *connection, sqlite3_stmt *statement) {
    const char *sql = skip_comments(sqlite3_sql(statement));
    return connection->role != ROLE_UNSTAMPED && starts_with(sql, "VACUUM") && sqlite3_strlike("%INTO%", sql, 0) != 0;
}

/* Records what a statement that has ended means for those after it. */
static void record_statement(struct connection *connection, sqlite3_stmt *statement) {
    const char *sql = sqlite3_sql(statement);
    connection->has_inserted = connection->has_inserted || starts_with(sql, "INSERT");
    connection->has_written |= !sqlite3_stmt_readonly(statement);
    if (connection->role != ROLE_SINGLE) {
        return;
    }
    const bool is_ordinary =
        !connection->prepares_later && (!starts_with(sql, "PRAGMA") || sqlite3_column_count(statement) > 0);
    connection->has_unused = connection->prepares_later || (connection->has_unused && !is_ordinary);
    connection->has_ordinary |= is_ordinary;
    connection->prepares_later = false;
    orphans_record_rename(connection, sql);
}

static bool run(struct connection *connection, sqlite3_stmt *statement, struct json_span arguments, struct text *result,
                struct text *why) {
    int count;
    int explains = sqlite3_stmt_isexplain(statement);
    if (explains != 0 && !(connection->role == ROLE_READER && explains == EXPLAINS_QUERY_PLAN)) {
        return text_fail(why, "EXPLAIN may not be used: what it tells is SQLite's own");
    }
    if (!bind_all(statement, arguments, &count, why)) {
        return false;
    }
    if (count != sqlite3_bind_parameter_count(statement)) {
        text_format(why, "there are %d arguments for %d parameters", count, sqlite3_bind_parameter_count(statement));
        return false;
    }
    sqlite3_int64 before = sqlite3_total_changes64(connection->db);
    text_say(result, "{");
    if (!is_skipped(connection, statement) && !step_all(connection, statement, result, why)) {
        return false;
    }
    record_statement(connection, statement);
    if (connection->is_exact && connection->runs_script) {
        connection->in_script_transaction = !sqlite3_get_autocommit(connection->db);
    }
    if (connection->role == ROLE_SINGLE) { /* Unlike the pragma, this works in a transaction. */
        sqlite3_db_config(connection->db, SQLITE_DBCONFIG_ENABLE_FKEY, connection->foreign_keys, NULL);
    }
    if (connection->role != ROLE_READER) {
        /* Of the statement and its triggers; sqlite3_changes would also tell of an earlier one. */
        text_say(result, count_columns(connection, statement) > 0 ? ",\"changes\":" : "\"changes\":");
        text_add_integer(result, sqlite3_total_changes64(connection->db) - before);
        text_say(result, ",\"last_insert_rowid\":");
        text_add_integer(result, sqlite3_last_insert_rowid(connection->db));
    }
    text_say(result, "}");
    return true;
}

static uint64_t hash_sql(const struct statement *statement) {
    return fnv_add(FNV_BASIS, statement->text, statement->size);
}

bool statement_forget_indexed(struct connection *connection, const struct statement *statement) {
    const uint64_t hash = hash_sql(statement);
    uint64_t *known = &connection->indexed_queries[hash % INDEXED_QUERIES_MAX];
    if (*known != hash) {
        return false;
    }
    *known = 0;
    return true;
}

/* Bounds the time of SQLite's own LIKE and GLOB between two checks of the deadline. Returns false on an error.
 *
 * A call takes up to the product of two lengths, and SQLite reports progress only at the end of a loop. So all calls
 * share one limit for the length of their patterns. They are counted in the compiled program, because the authorizer
 * sees neither generated columns nor the copies of an expression that aliases and the planner make.
 *
 * Counting costs as much as a short query. A statement whose calls an index has replaced the last time therefore runs
 * without it, under a limit at which a call fails. */
static bool limit_patterns(struct connection *connection, sqlite3_stmt *statement, const struct statement *source,
                           struct text *why) {
    if (!connection->has_native_patterns || sqlite3_stmt_isexplain(statement) != 0) {
        return true;
    }
    const uint64_t hash = hash_sql(source);
    uint64_t *known = &connection->indexed_queries[hash % INDEXED_QUERIES_MAX];
    if (*known == hash) {
        sqlite3_limit(connection->db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 0);
        return true;
    }
    struct text sql = {};
    text_say(&sql, "EXPLAIN ");
    text_say(&sql, sqlite3_sql(statement));
    sqlite3_stmt *program = nullptr;
    int count, calls = 0, code = SQLITE_ERROR;
    if (compile(connection, sql.bytes, (int)sql.size, &program, nullptr) &&
        bind_all(program, source->members.args, &count, why)) {
        while ((code = sqlite3_step(program)) == SQLITE_ROW) {
            const char *operand = (const char *)sqlite3_column_text(program, EXPLAIN_P4_COLUMN);
            const char *end = operand != nullptr ? strchr(operand, '(') : nullptr;
            calls += end != nullptr && functions_is_pattern(operand, (size_t)(end - operand));
        }
    }
    sqlite3_limit(connection->db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, NATIVE_PATTERN_BYTES_MAX / MAX(calls, 1));
    const bool done = went_well(code) || connection_fail(connection, why);
    if (done && calls == 0) {
        *known = hash;
    }
    sqlite3_finalize(program);
    free(sql.bytes);
    return done;
}

static const struct cached_statement *find_cached(const struct statement_cache *cache, struct json_span sql) {
    for (size_t i = 0; cache != nullptr && i < MIN(cache->added, CACHED_STATEMENTS_MAX); i++) {
        const struct cached_statement *entry = &cache->entries[i];
        if (json_span_equal(entry->sql, sql)) {
            return entry;
        }
    }
    return nullptr;
}

/* Takes a statement that has run. Returns false if its plan depends on its arguments, so that it cannot be reused. */
static bool add_to_cache(struct statement_cache *cache, struct cached_statement entry) {
    if (cache == nullptr || sqlite3_stmt_status(entry.compiled, SQLITE_STMTSTATUS_REPREPARE, false) > 0) {
        return false;
    }
    struct cached_statement *oldest = &cache->entries[cache->added++ % CACHED_STATEMENTS_MAX];
    sqlite3_finalize(oldest->compiled);
    *oldest = entry;
    return true;
}

void statement_clear_cache(struct statement_cache *cache) {
    for (size_t i = 0; i < CACHED_STATEMENTS_MAX; i++) {
        sqlite3_finalize(cache->entries[i].compiled);
    }
    *cache = (struct statement_cache){};
}

static bool run_cached(struct connection *connection, const struct cached_statement *entry, struct json_span arguments,
                       struct text *result, struct text *why) {
    sqlite3_reset(entry->compiled);
    sqlite3_stmt_status(entry->compiled, SQLITE_STMTSTATUS_VM_STEP, true); /* The progress handler continues from it. */
    return budget_charge(entry->compile_steps, 0) ? run(connection, entry->compiled, arguments, result, why)
                                                  : connection_fail(connection, why);
}

bool statement_run(struct connection *connection, struct statement_cache *cache, const struct statement *source,
                   struct text *result, struct text *why) {
    const struct json_span sql = source->members.sql, arguments = source->members.args;
    if (!statement_check(source, why)) {
        return false;
    }
    const struct cached_statement *cached = find_cached(cache, sql);
    if (cached != nullptr) {
        return run_cached(connection, cached, arguments, result, why);
    }
    const int64_t steps_before = budget_get_steps();
    const char *tail = NULL;
    sqlite3_stmt *statement = NULL, *next = NULL;
    bool done = false;
    if (!compile(connection, source->text, (int)source->size, &statement, &tail)) {
        connection_fail(connection, why);
    } else if (statement == NULL) {
        text_say(why, "there is no statement in sql");
    } else if (!compile(connection, tail, -1, &next, NULL) || next != NULL) {
        text_say(why, "there is more than one statement in sql: see batch");
    } else if (connection->role == ROLE_READER && !sqlite3_stmt_readonly(statement)) {
        text_say(why, "a query changes nothing: propose this at /v1/propose");
    } else {
        const struct cached_statement entry = {statement, sql, budget_get_steps() - steps_before};
        done = limit_patterns(connection, statement, source, why) && run(connection, statement, arguments, result, why);
        statement = done && add_to_cache(cache, entry) ? nullptr : statement;
    }
    sqlite3_finalize(next);
    sqlite3_finalize(statement);
    return done;
}

bool statement_run_next(struct connection *connection, const char **sql, struct text *result, struct text *why) {
    sqlite3_stmt *statement = NULL;
    if (!compile(connection, *sql, -1, &statement, sql)) {
        return connection_fail(connection, why);
    }
    size_t size = result->size;
    text_say(result, result->bytes[size - 1] == '[' ? "" : ",");
    bool done = statement == NULL || run(connection, statement, (struct json_span){}, result, why);
    result->size = count_columns(connection, statement) > 0 ? result->size : size;
    sqlite3_finalize(statement);
    return done;
}
