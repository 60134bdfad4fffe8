/* The functions that replace SQLite's own. Random numbers derive from the stamp. A wrapper checks or charges a call, and
 * then passes it to a connection that follows no rules.
 *
 * A wrapper takes several times as long as the function, so few remain from LEVEL_NATIVE_SQL on: see install_wrappers.
 * The others replay older logs, where each step and each allocation can decide whether a command is rejected. */
#include "connection.h"

#include "server/base/memory.h"
#include "server/base/text.h"
#include "text.h"

#include <gnutls/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CALL_STEPS = 5 /* The cost of a call on the other connection. */ };
enum { REPEAT_FACTOR = 10 /* printf repeats a character so many times slower than it pads a number. */ };
enum { RANDOM_BLOCK_BYTES = 32, RANDOM_BLOCK_STEPS = 10, COUNTED_BYTES_PER_STEP = 64 };

struct function {
    const char *name;
    int bytes_a_step; /* The bytes that it processes in the time of one step. */
    void (*call)(sqlite3_context *, int, sqlite3_value **);
};

struct prepared_call {
    sqlite3_stmt *statement; /* Calls the function with `count` arguments. NULL before the first call. */
    int count;
};

struct wrapped {
    struct connection *connection;
    const struct function *function;
    /* One for each number of arguments. Below LEVEL_NATIVE_SQL, all share the first, and pay for compiling it again. */
    struct prepared_call calls[ARGUMENTS_MAX + 1];
};

static void destroy(void *context) {
    struct wrapped *wrapped = context;
    for (int i = 0; i <= ARGUMENTS_MAX; i++) {
        sqlite3_finalize(wrapped->calls[i].statement);
    }
    free(wrapped);
}

/* Returns the statement that calls the function with `count` arguments, or NULL on error. */
static sqlite3_stmt *prepare(struct wrapped *wrapped, int count) {
    const bool has_own = wrapped->connection->level >= LEVEL_NATIVE_SQL && count <= ARGUMENTS_MAX;
    struct prepared_call *call = &wrapped->calls[has_own ? count : 0];
    if (call->statement != NULL && call->count == count) {
        return call->statement;
    }
    /* As text, a bound blob is UTF-8. The result of a function has the database's encoding, as a stored blob does. */
    const char *argument = wrapped->connection->is_plain_utf16 ? "nullif(?,NULL)" : "?";
    char sql[40 + (ARGUMENTS_MAX * sizeof ",nullif(?,NULL)")];
    snprintf(sql, sizeof sql, "SELECT %s(", wrapped->function->name);
    for (int i = 0; i < count && i < ARGUMENTS_MAX; i++) {
        text_append(sql, sizeof sql, "%s%s", i == 0 ? "" : ",", argument);
    }
    text_append(sql, sizeof sql, ")");
    sqlite3_finalize(call->statement);
    call->count = count;
    return went_well(sqlite3_prepare_v2(wrapped->connection->plain, sql, -1, &call->statement, NULL)) ? call->statement
                                                                                                      : NULL;
}

static void calculate(sqlite3_context *context, struct wrapped *wrapped, int count, sqlite3_value **values) {
    sqlite3_stmt *statement = prepare(wrapped, count);
    if (statement == NULL) {
        sqlite3_result_error(context, sqlite3_errmsg(wrapped->connection->plain), -1);
        return;
    }
    for (int i = 0; i < count; i++) {
        went_well(sqlite3_bind_value(statement, i + 1, values[i]));
    }
    if (went_well(sqlite3_step(statement))) {
        sqlite3_result_value(context, sqlite3_column_value(statement, 0));
    } else {
        sqlite3_result_error(context, sqlite3_errmsg(wrapped->connection->plain), -1);
    }
    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
}

/* -- Dates -- */

static void call_date(sqlite3_context *context, int count, sqlite3_value **values) {
    struct wrapped *date = sqlite3_user_data(context);
    int before = strcmp(date->function->name, "strftime") == 0; /* Arguments before the time: a format. */
    const char *now = count == before ? "the time of day" : NULL;
    for (int i = before; i < count && now == NULL; i++) {
        const char *text = (const char *)sqlite3_value_text(values[i]);
        if (text != NULL && (sqlite3_stricmp(text, "now") == 0 || sqlite3_stricmp(text, "localtime") == 0 ||
                             sqlite3_stricmp(text, "utc") == 0)) {
            now = text;
        }
    }
    if (now == NULL) {
        calculate(context, date, count, values);
        return;
    }
    char why[100];
    snprintf(why, sizeof why, "%s may not use %s: not the same on every node", date->function->name, now);
    sqlite3_result_error(context, why, -1);
}

/* -- Work that is paid for before it is done: one step of it could take many seconds -- */

static int64_t size_of(sqlite3_value *value) {
    int type = sqlite3_value_type(value);
    return type == SQLITE_TEXT || type == SQLITE_BLOB ? sqlite3_value_bytes(value) : 30; /* A number's digits. */
}

static void charge(sqlite3_context *context, int count, sqlite3_value **values, int64_t bytes) {
    struct wrapped *wrapped = sqlite3_user_data(context);
    if (connection_spend(wrapped->connection, CALL_STEPS + bytes / wrapped->function->bytes_a_step)) {
        calculate(context, wrapped, count, values);
    } else {
        sqlite3_result_error(context, connection_why(wrapped->connection), -1);
    }
}

static void call_one(sqlite3_context *context, int count, sqlite3_value **values) {
    charge(context, count, values, count > 0 ? size_of(values[0]) : 0);
}

static void call_two(sqlite3_context *context, int count, sqlite3_value **values) {
    charge(context, count, values, count > 1 ? size_of(values[0]) * size_of(values[1]) : 0);
}

/* Charges a query only for a search that could delay the check of its deadline. Most take far less than the worst case. */
static void call_search(sqlite3_context *context, int count, sqlite3_value **values) {
    const struct wrapped *search = sqlite3_user_data(context);
    const int64_t bytes = size_of(values[0]) * size_of(values[1]);
    charge(context, count, values, bytes / search->function->bytes_a_step < STEPS_UNIT ? 0 : bytes);
}

/* The allocator charges for the copy of the argument, which also pays for scanning it. */
static void call_substr(sqlite3_context *context, int count, sqlite3_value **values) {
    calculate(context, sqlite3_user_data(context), count, values);
}

/* Counts the bytes of a blob, or the characters before the first NUL. A wrapper would charge for blobs and short texts. */
static void call_length(sqlite3_context *context, int count, sqlite3_value **values) {
    const bool is_blob = sqlite3_value_type(values[0]) == SQLITE_BLOB;
    const unsigned char *at = is_blob ? NULL : sqlite3_value_text(values[0]);
    (void)count;
    if (is_blob) {
        sqlite3_result_int(context, sqlite3_value_bytes(values[0]));
    } else if (at != NULL && budget_charge(sqlite3_value_bytes(values[0]) / COUNTED_BYTES_PER_STEP, 0)) {
        int length = 0;
        for (; *at != '\0'; length++) {
            for (const bool is_lead = *at++ >= 0xc0; is_lead && (*at & 0xc0) == 0x80;) {
                at++;
            }
        }
        sqlite3_result_int(context, length);
    }
}

/* NOCASE, with a charge for each block that is equal. A collation cannot fail, so the next step does. */
static int compare_nocase(void *context, int left_size, const void *left, int right_size, const void *right) {
    const int size = left_size < right_size ? left_size : right_size;
    (void)context;
    for (int at = 0;; at += COUNTED_BYTES_PER_STEP) {
        const int block = size - at < COUNTED_BYTES_PER_STEP ? size - at : COUNTED_BYTES_PER_STEP;
        const int order = block > 0 ? sqlite3_strnicmp((const char *)left + at, (const char *)right + at, block) : 0;
        if (order != 0 || at + block == size || memchr((const char *)left + at, '\0', (size_t)block) != NULL) {
            (void)budget_charge(at / COUNTED_BYTES_PER_STEP, 0);
            return order != 0 ? order : left_size - right_size;
        }
    }
}

/* A conversion makes as many digits as the format or an argument requests, and may discard them.
 * Without a stamp, long numbers are cut short, and each star counts as the largest argument. */
static void call_format(sqlite3_context *context, int count, sqlite3_value **values) {
    const struct wrapped *format = sqlite3_user_data(context);
    const bool is_stamped = format->connection->role != ROLE_UNSTAMPED;
    const int64_t number_max = is_stamped ? INT32_MAX : VALUE_BYTES_MAX;
    const char *at = count > 0 ? (const char *)sqlite3_value_text(values[0]) : NULL;
    int64_t digits = 0, given = 0;
    for (int i = 1; i < count; i++) {
        int64_t number = sqlite3_value_int(values[i]);
        given = llabs(number) > given ? llabs(number) : given;
    }
    for (int next = 1; at != NULL && (at = strchr(at, '%')) != NULL;) {
        int64_t number = 0, size = 0;
        for (at++; *at != '\0' && strchr("0123456789*.,+-#! l", *at) != NULL; at++) {
            if (is_stamped && *at == '*') {
                given = next < count ? llabs(sqlite3_value_int(values[next++])) : 0;
            }
            number = *at < '0' || *at > '9' ? 0 : number < number_max ? 10 * number + (*at - '0') : number;
            size += *at == '*' ? given : number;
        }
        digits += is_stamped && *at == 'c' ? REPEAT_FACTOR * size : size;
        next += *at != '%' && *at != 'n';
        at += *at != '\0';
    }
    charge(context, count, values, digits);
}

/* -- Random numbers. SQLite's own generator is shared by the whole process. -- */

/* Fills `bytes` with hashes of the seed and a counter, so that one value reveals no other. */
static void draw_bytes(struct connection *connection, unsigned char *bytes, size_t size) {
    for (size_t at = 0; at < size && connection_spend(connection, RANDOM_BLOCK_STEPS); at += RANDOM_BLOCK_BYTES) {
        unsigned char block[RANDOM_BLOCK_BYTES];
        if (gnutls_hash_fast(GNUTLS_DIG_SHA256, &connection->random, sizeof connection->random, block) < 0) {
            stop_without_memory();
        }
        connection->random.blocks++;
        memcpy(bytes + at, block, size - at < sizeof block ? size - at : sizeof block);
    }
}

static void call_random(sqlite3_context *context, int count, sqlite3_value **values) {
    int64_t number = 0;
    (void)count, (void)values;
    draw_bytes(sqlite3_user_data(context), (unsigned char *)&number, sizeof number);
    sqlite3_result_int64(context, number == INT64_MIN ? 0 : number); /* abs() must not overflow. */
}

static void call_randomblob(sqlite3_context *context, int count, sqlite3_value **values) {
    int64_t size = sqlite3_value_int64(values[0]) < 1 ? 1 : sqlite3_value_int64(values[0]);
    (void)count;
    unsigned char *bytes = size <= VALUE_BYTES_MAX ? sqlite3_malloc((int)size) : NULL;
    if (bytes == NULL) { /* If the budget is exceeded, that is reported instead. */
        sqlite3_result_error_toobig(context);
        return;
    }
    draw_bytes(sqlite3_user_data(context), bytes, (size_t)size);
    sqlite3_result_blob(context, bytes, (int)size, sqlite3_free);
}

/* Rejects a request that expects the row of an earlier command. Level 5 let a script start at 0, and counted an INSERT
 * that added no row. */
static void call_last_rowid(sqlite3_context *context, int count, sqlite3_value **values) {
    const struct connection *connection = sqlite3_user_data(context);
    const int64_t rowid = sqlite3_last_insert_rowid(connection->db);
    (void)count, (void)values;
    if (connection->is_strict ? rowid != 0 || connection->has_rowid_zero
                              : connection->has_inserted || connection->runs_script) {
        sqlite3_result_int64(context, rowid);
    } else if (connection->is_strict) {
        sqlite3_result_error(context,
                             "last_insert_rowid() lasts for one proposal, and this request has inserted no row: send it in "
                             "a batch after the INSERT, or use RETURNING",
                             -1);
    } else {
        sqlite3_result_error(context, "last_insert_rowid() lasts for one proposal: send it in a batch after the INSERT",
                             -1);
    }
}

static bool add_function(struct connection *connection, const char *name, int count,
                         void (*call)(sqlite3_context *, int, sqlite3_value **)) {
    const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS | (call == call_length ? SQLITE_DETERMINISTIC : 0);
    return went_well(sqlite3_create_function(connection->db, name, count, flags, connection, call, NULL, NULL));
}

/* Wraps the calls with `count` arguments, or all calls if that is -1. Returns SQLite's result code. */
static int add_wrapper(struct connection *connection, const struct function *function, int count) {
    struct wrapped *wrapped = memory_zalloc(sizeof *wrapped);
    wrapped->connection = connection;
    wrapped->function = function;
    return sqlite3_create_function_v2(connection->db, function->name, count,
                                      SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, wrapped, function->call, NULL,
                                      NULL, destroy);
}

bool functions_is_pattern(const char *name, size_t size) {
    return has_word("glob like", name, size);
}

/* Installs the wrappers of LEVEL_NATIVE_SQL. Returns false on error.
 * - Beyond the limit of a value, SQLite's printf returns NULL, which a command would store.
 * - SQLite cannot interrupt a search, whose time is the product of two lengths. A client that may only read could block
 *   the node for hours. */
static bool install_wrappers(struct connection *connection) {
    static const struct {
        struct function function;
        int count;
        int first_version; /* The version of SQLite that added the function, or 0. */
    } wrappers[] = {
        {{"format", 30, call_format}, -1, 0},     {{"printf", 30, call_format}, -1, 0},
        {{"instr", 250, call_search}, 2, 0},      {{"replace", 250, call_search}, 3, 0},
        {{"like", 50, call_search}, 2, 0},        {{"like", 50, call_search}, 3, 0},
        {{"glob", 50, call_search}, 2, 0},        {{"trim", 10, call_search}, 2, 0},
        {{"ltrim", 10, call_search}, 2, 0},       {{"rtrim", 10, call_search}, 2, 0},
        {{"json_patch", 250, call_search}, 2, 0}, {{"jsonb_patch", 250, call_search}, 2, 3045000},
        {{"unhex", 50, call_search}, 2, 3041000},
    };
    int code = SQLITE_OK;
    for (size_t i = 0; i < sizeof wrappers / sizeof wrappers[0] && code == SQLITE_OK; i++) {
        const char *name = wrappers[i].function.name;
        const bool is_native = connection->has_native_patterns && functions_is_pattern(name, strlen(name));
        const bool is_needed = (connection->role == ROLE_READER && !is_native) || wrappers[i].function.call != call_search;
        if (is_needed && sqlite3_libversion_number() >= wrappers[i].first_version) {
            code = add_wrapper(connection, &wrappers[i].function, wrappers[i].count);
        }
    }
    return went_well(code);
}

/* Installs the wrappers of the levels below LEVEL_NATIVE_SQL. Returns false on error. */
static bool install_older_wrappers(struct connection *connection) {
    static const struct function functions[] = {
        {"date", 1, call_date},         {"time", 1, call_date},      {"datetime", 1, call_date},
        {"julianday", 1, call_date},    {"unixepoch", 1, call_date}, {"strftime", 1, call_date},
        {"instr", 250, call_two},       {"replace", 250, call_two},  {"json_patch", 250, call_two},
        {"like", 50, call_two},         {"glob", 50, call_two},      {"trim", 10, call_two},
        {"ltrim", 10, call_two},        {"rtrim", 10, call_two},     {"hex", 10, call_one},
        {"quote", 10, call_one},        {"format", 30, call_format}, {"printf", 30, call_format},
        {"jsonb_patch", 250, call_two}, {"unhex", 50, call_two},     {"substr", 1, call_substr},
        {"substring", 1, call_substr},
    };
    bool is_stamped = connection->role != ROLE_UNSTAMPED;
    /* A wrapper must not supply a function that this version lacks. No other may go: stored schemas need them to load. */
    const bool lacks_newer = !is_stamped || (connection->is_exact && sqlite3_libversion_number() < 3041000);
    /* A query has a deadline. */
    const bool is_exact_writer = connection->is_exact && connection->role != ROLE_READER;
    int code =
        is_exact_writer ? sqlite3_create_collation(connection->db, "NOCASE", SQLITE_UTF8, NULL, compare_nocase) : SQLITE_OK;
    for (size_t i = 0; i < sizeof functions / sizeof functions[0] && code == SQLITE_OK; i++) {
        const char *name = functions[i].name;
        /* Only SQLite's own date functions keep 'now' out of indexes, checks and generated columns. */
        if ((is_stamped && functions[i].call == call_date) || (!is_exact_writer && functions[i].call == call_substr) ||
            (lacks_newer && has_word("jsonb_patch unhex", name, strlen(name)))) {
            continue;
        }
        code = add_wrapper(connection, &functions[i], -1);
    }
    return went_well(code) && (!is_exact_writer || add_function(connection, "length", 1, call_length));
}

bool functions_install(struct connection *connection) {
    const bool is_stamped = connection->role != ROLE_UNSTAMPED;
    const bool checks_rowid =
        connection->is_strict || (connection->level == MACHINE_LEVEL_SQL && connection->role != ROLE_READER);
    return (connection->is_native ? install_wrappers(connection) : install_older_wrappers(connection)) &&
           (!is_stamped || add_function(connection, "random", 0, call_random)) &&
           (!is_stamped || add_function(connection, "randomblob", 1, call_randomblob)) &&
           (!checks_rowid || add_function(connection, "last_insert_rowid", 0, call_last_rowid)) &&
           (!connection->is_strict || unistr_install(connection));
}
