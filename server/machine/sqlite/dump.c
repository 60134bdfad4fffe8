#include "dump.h"

#include "statement.h"
#include "token.h"

#include <stdlib.h>
#include <string.h>

/* Moves `token` past the words if they all follow, and returns true. `words` ends with nullptr. */
static bool skip_words(struct token *token, const char *const *words) {
    struct token next = *token;
    for (; *words != nullptr; words++, next = token_next(next)) {
        if (!token_is(next, *words)) {
            return false;
        }
    }
    *token = next;
    return true;
}

#define SKIP_WORDS(token, ...) skip_words(token, (const char *const[]){__VA_ARGS__, nullptr})

/* Moves `token` past a list in parentheses, and returns true if there is one. */
static bool skip_list(struct token *token) {
    int depth = 0;
    for (struct token next = *token; !token_ends_statement(next); next = token_next(next)) {
        depth += token_is(next, "(") - token_is(next, ")");
        if (depth <= 0) {
            const bool is_list = next.start != token->start;
            *token = is_list ? token_next(next) : *token;
            return is_list;
        }
    }
    return false;
}

/* Returns true for a table of samples. Only some builds of SQLite have one, and it merely guides the choice of an index. */
static bool is_sample_table(struct token table) {
    return token_is_name(table, "sqlite_stat2") || token_is_name(table, "sqlite_stat3") ||
           token_is_name(table, "sqlite_stat4");
}

/* Returns the SQL that creates the internal table, or nullptr for any other table. */
static const char *find_definition(struct token table) {
    if (token_is_name(table, "sqlite_sequence")) {
        return "CREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq)";
    }
    if (token_is_name(table, "sqlite_stat1")) {
        return "CREATE TABLE IF NOT EXISTS sqlite_stat1(tbl,idx,stat)";
    }
    return is_sample_table(table) ? "" : nullptr;
}

/* Runs only our own definition, because SQLite relies on the columns of these tables. */
static bool create_internal_table(struct connection *connection, const char *definition, struct text *why) {
    sqlite3_db_config(connection->db, SQLITE_DBCONFIG_DEFENSIVE, 0, nullptr);
    sqlite3_db_config(connection->db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, nullptr);
    const bool done = connection_run(connection, definition) || connection_fail(connection, why);
    sqlite3_db_config(connection->db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 0, nullptr);
    sqlite3_db_config(connection->db, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
    return done;
}

/* Copies the statement from `start` to `end`, with a number for each Inf in its `row`. Version 3.53 of the shell writes
 * that word for infinity. Leaves `out_copy` empty if the row has none. */
static void replace_infinities(const char *start, struct token row, const char *end, struct text *out_copy) {
    int depth = 0;
    for (struct token token = row; token.start < end; token = token_next(token)) {
        depth += token_is(token, "(") - token_is(token, ")");
        if (depth == 1 && token_is(token, "Inf")) { /* Only a subquery could have a column of that name. */
            text_add(out_copy, start, (size_t)(token.start - start));
            text_say(out_copy, "9e999");
            start = token.start + token.size;
        }
    }
    if (out_copy->size > 0) {
        text_add(out_copy, start, (size_t)(end - start));
        text_add(out_copy, "", 1);
    }
}

/* `table` is the token after INTO. */
static bool run_insert(struct connection *connection, const char **sql, struct token table, struct text *result,
                       struct text *why) {
    if (token_is_name(table, "sqlite_schema") || token_is_name(table, "sqlite_master")) {
        return text_fail(why, "the schema cannot be written as rows, which a dump does for a virtual table. Virtual "
                              "tables are not supported: drop them in a copy of the database, and dump that");
    }
    struct token token = token_next(table);
    (void)skip_list(&token); /* The columns. */
    const bool has_values = SKIP_WORDS(&token, "VALUES");
    const struct token row = token;
    if (!has_values || !skip_list(&token) || !token_ends_statement(token)) {
        return statement_run_next(connection, sql, result, why);
    }
    if (is_sample_table(table)) {
        *sql = token.start;
        return true;
    }
    struct text copy = {};
    replace_infinities(*sql, row, token.start, &copy);
    if (copy.size == 0) {
        return statement_run_next(connection, sql, result, why);
    }
    *sql = token.start;
    const bool done = statement_run_next(connection, &(const char *){copy.bytes}, result, why);
    free(copy.bytes);
    return done;
}

bool dump_run_next(struct connection *connection, const char **sql, struct text *result, struct text *why) {
    struct token token = token_first(*sql);
    if (SKIP_WORDS(&token, "INSERT", "INTO") || SKIP_WORDS(&token, "INSERT", "OR", "IGNORE", "INTO")) {
        return run_insert(connection, sql, token, result, why);
    }
    /* The table outlives the last one with AUTOINCREMENT. The dump of an older shell then empties it, but creates none. */
    if (SKIP_WORDS(&token, "DELETE", "FROM")) {
        return (!token_is_name(token, "sqlite_sequence") ||
                create_internal_table(connection, find_definition(token), why)) &&
               statement_run_next(connection, sql, result, why);
    }
    if (SKIP_WORDS(&token, "CREATE", "TABLE")) {
        (void)SKIP_WORDS(&token, "IF", "NOT", "EXISTS");
        const char *definition = find_definition(token);
        token = token_next(token);
        if (definition != nullptr && skip_list(&token) && token_ends_statement(token)) {
            *sql = token.start;
            return create_internal_table(connection, definition, why);
        }
    }
    return statement_run_next(connection, sql, result, why);
}
