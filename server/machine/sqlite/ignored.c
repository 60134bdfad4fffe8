#include "ignored.h"

#include "connection.h"
#include "script.h"
#include "text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* The place of a statement in its request. */
struct place {
    bool is_first;
    bool is_last;
    bool follows_insert;
};

/* Returns the size of the word, string, quoted name or other character with which `sql` begins. */
static size_t measure_token(const char *sql) {
    if (strncmp(sql, "--", 2) == 0 || strncmp(sql, "/*", 2) == 0) { /* skip_comments leaves a comment that has no end. */
        return strlen(sql);
    }
    if (*sql == '\'' || *sql == '"' || *sql == '`' || *sql == '[') {
        const char *end = strchr(sql + 1, *sql == '[' ? ']' : *sql);
        return end != NULL ? (size_t)(end + 1 - sql) : strlen(sql);
    }
    size_t size = 0;
    while (isalnum((unsigned char)sql[size]) || sql[size] == '_' || (unsigned char)sql[size] >= 0x80) {
        size++;
    }
    return size > 0 ? size : 1;
}

static bool is_word(const char *token, size_t size, const char *word) {
    return size == strlen(word) && sqlite3_strnicmp(token, word, (int)size) == 0;
}

/* Reports the counters that the request has not set yet. Returns true if the statement is an INSERT or REPLACE. */
static bool report_counters(const char *sql, bool is_first, struct machine_output names) {
    bool inserts = false;
    bool updates = false;
    bool has_rowid = false; /* The RETURNING clause of an INSERT sees the new row, but an upsert may have none. */
    for (const char *token = skip_comments(sql), *next; *token != '\0'; token = next) {
        const size_t size = measure_token(token);
        next = skip_comments(token + size);
        inserts |= is_word(token, size, "INTO");
        updates |= is_word(token, size, "UPDATE");
        has_rowid |= inserts && !updates && is_word(token, size, "RETURNING");
        const bool is_call = strncmp(next, "()", 2) == 0;
        if (is_call && ((is_first && has_word("changes total_changes", token, size)) ||
                        (!has_rowid && is_word(token, size, "last_insert_rowid")))) {
            names.append(names.context, token, size);
        }
    }
    return inserts;
}

static bool is_one_statement(const char *script) {
    const char *end = strchr(script, ';');
    return end == NULL || *skip_comments(end + 1) == '\0';
}

/* Reports the members other than `kind` and its arguments, and SQL without effect. Of equal names, the last counts. */
static void report_members(struct json_span object, const char *kind, struct place *place, struct machine_output names) {
    const bool is_statement = strcmp(kind, "sql") == 0;
    struct json_span used, arguments = {0}, name, value;
    if (!value_member(object, kind, &used)) {
        return;
    }
    (void)value_member(object, is_statement ? "args" : kind, &arguments);
    for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &value);) {
        if (value.data != used.data && value.data != arguments.data) {
            names.append(names.context, name.data + 1, name.size - 2);
        }
    }
    size_t size;
    char *sql = used.data[0] == '"' ? value_text(used, &size) : NULL;
    if (sql != NULL && (is_statement || is_one_statement(sql))) {
        rules_report_ignored(sql, place->is_last, names);
        const bool needs_scan = !place->follows_insert && (!place->is_last || strstr(sql, "()") != NULL);
        if (needs_scan && !starts_with(sql, "CREATE")) {
            place->follows_insert = report_counters(sql, place->is_first, names);
        }
    }
    free(sql);
}

void ignored_report(const char *request, size_t size, bool is_query, struct machine_output names) {
    struct json_span object = {request, size}, member, statement;
    struct place place = {.is_first = true, .is_last = true};
    if (is_query || !value_member(object, "batch", &member) || member.data[0] != '[') {
        report_members(object, script_find(object, &member) ? "script" : "sql", &place, names);
        return;
    }
    report_members(object, "batch", &place, names);
    for (struct json_cursor cursor = json_open(member); json_next_element(&cursor, &statement); place.is_first = false) {
        struct json_cursor rest = cursor;
        place.is_last = !json_next_element(&rest, &member);
        report_members(statement, "sql", &place, names);
    }
}
