/* A real database as a state machine: SQLite, in memory, replicated.
 *
 *     propose {"sql":"INSERT INTO t VALUES (?,?)","args":[1,"one"]}, {"batch":[{"sql":...},...]} or {"script":"..."}
 *     query   {"sql":"SELECT * FROM t WHERE id=?","args":[1]}         -> {"columns":["id","name"],"rows":[[1,"one"]]}
 *
 * What SQL may do, so that it does the same everywhere, is in rules.c; what it may cost, in budget.h, connection.h and
 * statement.h. A snapshot is the database as SQLite would have it in a file. A command without a stamp entered the log
 * below feature level 4, and keeps the rules of that time.
 *
 * The machine's name ends with a number, which grows with each change after which a command in an old log would do
 * something else. `sqlite` had no number yet: it did not count what one step does with long values. */
#include "connection.h"
#include "image.h"
#include "members.h"
#include "orphans.h"
#include "restored.h"
#include "script.h"
#include "server/base/level.h"
#include "server/base/memory.h"
#include "server/base/now.h"
#include "statement.h"
#include "text.h"

#include <ctype.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

/* SQLite cannot predict what a statement will add, so it counts with its whole budget until its shape has proven to be
 * small. Only a plain insert has a tighter bound from the start (bound_growth). */
enum {
    SHAPES = 4096,
    ROW_PAGES_BYTES = 1024 * 1024, /* The pages that a row of VALUE_BYTES_MAX adds to one b-tree. */
    PROVEN_RUNS = 32               /* More than a statement that doubles a table can run before it is large. */
};

struct shapes {
    uint16_t items[STATEMENTS_MAX];
    size_t count;
};

struct state {
    struct image *image;
    struct connection writer;
    struct connection *reader;  /* Read-only. A query changes its counters, which are not part of the state. */
    struct connection *matcher; /* A reader for LIKE and GLOB. It is closed until a query needs it. */
    uint8_t small_runs[SHAPES]; /* The successive runs of each shape that added little. Only estimates depend on it. */
    struct shapes shapes;       /* Those of the statements that the current command has run. */
    struct machine_stamp stamp;
    uint32_t level;  /* The cluster's feature level. */
    bool is_stamped; /* `stamp` belongs to the next command. */
};

static bool open_both(struct state *state) {
    connection_close(state->matcher);
    connection_close(state->reader);
    connection_close(&state->writer);
    return connection_open(&state->writer, state->image, ROLE_TRIAL, state->level) &&
           connection_open(state->reader, state->image, ROLE_READER, state->level);
}

static void reopen_both(struct state *state) {
    if (!open_both(state)) {
        stop_process("the database cannot be opened");
    }
}

static void close_database(struct state *state) {
    connection_close(state->matcher);
    connection_close(state->reader);
    connection_close(&state->writer);
    image_destroy(state->image);
}

static void *create(void) {
    struct state *state = memory_zalloc(sizeof *state);
    state->reader = memory_zalloc(sizeof *state->reader);
    state->matcher = memory_zalloc(sizeof *state->matcher);
    state->image = image_create();
    /* open_writer relies on the test of ROLE_UNSTAMPED. */
    if (!connection_open(&state->writer, state->image, ROLE_UNSTAMPED, 0) || !open_both(state)) {
        stop_process("the database cannot be opened");
    }
    return state;
}

static void destroy(void *opaque) {
    struct state *state = opaque;
    if (state != NULL) {
        close_database(state);
        free(state->reader);
        free(state->matcher);
        free(state);
    }
}

/* raftd calls this after `restore`, too. */
static void raise_level(void *opaque, uint32_t level, uint64_t index) {
    struct state *state = opaque;
    (void)index;
    state->level = level;
    reopen_both(state);
}

/* -- Commands -- */

/* Frees both texts. */
static enum machine_verdict answer(struct machine_output output, bool done, const struct text *result,
                                   const struct text *why) {
    const struct text *text = done ? result : why;
    output.append(output.context, text->bytes, text->size);
    if (text->is_limit) { /* raftd's guard takes this as a mark. A new verdict would change the results of old logs. */
        output.append(output.context, output.context, 0);
    }
    free(result->bytes);
    free(why->bytes);
    return done ? MACHINE_DONE : MACHINE_REFUSED;
}

typedef bool statement_visitor(void *context, const struct statement *statement, struct text *why);

static bool each_in_batch(struct json_span batch, struct statement *statement, statement_visitor *each, void *context,
                          struct text *why) {
    struct json_span object;
    int number = 0;
    if (batch.data[0] != '[') {
        return text_fail(why, "batch is an array of statements");
    }
    for (struct json_cursor cursor = json_open(batch); json_next_element(&cursor, &object);) {
        struct text wrong = {0};
        statement_read(statement, members_find(object));
        bool done = ++number <= STATEMENTS_MAX;
        if (!done) {
            text_format(why, "more than %d statements", STATEMENTS_MAX);
            why->is_limit = true;
        } else if (!(done = each(context, statement, &wrong))) {
            text_format(why, "statement %d: ", number);
            text_add(why, wrong.bytes, wrong.size);
            why->is_limit = wrong.is_limit;
        }
        free(wrong.bytes);
        if (!done) {
            return false;
        }
    }
    return true;
}

/* Does `each` to every statement of a command; false: `why` begins with the statement's number in its batch. */
static bool each_statement(const struct members *command, statement_visitor *each, void *context, struct text *why) {
    struct statement statement = {};
    bool done;
    if (command->batch.size > 0) {
        done = each_in_batch(command->batch, &statement, each, context, why);
    } else {
        statement_read(&statement, *command);
        done = each(context, &statement, why);
    }
    free(statement.text);
    return done;
}

static bool check_one(void *context, const struct statement *statement, struct text *why) {
    (void)context;
    return statement_check(statement, why) && members_check(&statement->members, "sql", why);
}

static enum machine_verdict check(const char *command, size_t size, struct machine_output output) {
    struct text why = {0};
    const struct members members = members_find((struct json_span){command, size});
    bool good;
    if (members_is_script(&members)) {
        good = script_check(members.script, &why) && members_check(&members, "script", &why);
    } else {
        good = each_statement(&members, check_one, nullptr, &why) &&
               (members.batch.size == 0 || members_check(&members, "batch", &why));
    }
    return good ? MACHINE_DONE : answer(output, false, &(struct text){0}, &why);
}

static uint32_t find_level(const char *command, size_t size) {
    const struct members members = members_find((struct json_span){command, size});
    return members_is_script(&members) ? MACHINE_LEVEL_STAMPS : 0;
}

/* Returns a hash of the letters outside string literals. So numbers, strings and the length of lists do not matter. */
static size_t find_shape(const char *sql) {
    uint32_t hash = 2166136261U;
    for (bool is_quoted = false; *sql != '\0'; sql++) {
        is_quoted ^= *sql == '\'';
        hash = !is_quoted && isalpha((unsigned char)*sql) ? (hash ^ (unsigned char)*sql) * 16777619U : hash;
    }
    return (hash ^ (hash >> 16)) % SHAPES;
}

/* Returns the growth that counts as little, for a request of that size. A short statement can compute a long row. */
static uint64_t get_small_growth(size_t size) {
    return VALUE_BYTES_MAX + (2 * (uint64_t)size);
}

/* Counts the runs of the shapes that the command has listed. */
static void record_runs(struct state *state, bool is_small) {
    for (size_t i = 0; i < state->shapes.count; i++) {
        uint8_t *runs = &state->small_runs[state->shapes.items[i]];
        *runs = is_small ? (uint8_t)(*runs + (*runs < PROVEN_RUNS)) : 0;
    }
}

struct running {
    struct connection *connection;
    struct text *result;
    bool in_batch;
    struct shapes *shapes;
    struct statement_cache cache;
};

static bool run_one(void *context, const struct statement *statement, struct text *why) {
    struct running *running = context;
    struct shapes *shapes = running->shapes;
    struct statement_cache *cache = running->connection->role == ROLE_TRIAL ? &running->cache : nullptr;
    text_say(running->result, shapes->count > 0 ? "," : "");
    if (!statement_run(running->connection, cache, statement, running->result, why)) {
        return false;
    }
    shapes->items[shapes->count] =
        statement->is_repeated ? shapes->items[shapes->count - 1] : (uint16_t)find_shape(statement->text);
    shapes->count++;
    return true;
}

/* Returns true unless the member is missing or empty. Some clients send all members of a structure. */
static bool has_text(struct json_span member) {
    return member.size > 2 && member.data[0] == '"';
}

static bool run_command(struct state *state, struct connection *connection, const struct members *command,
                        struct text *result, struct text *why) {
    if (connection->runs_script) {
        sqlite3_db_config(connection->db, SQLITE_DBCONFIG_ENABLE_FKEY, connection->foreign_keys, NULL);
        return script_run(connection, command->script, result, why);
    }
    struct running running = {
        .connection = connection, .result = result, .in_batch = command->batch.size > 0, .shapes = &state->shapes};
    state->shapes.count = 0;
    if (connection->is_exact && (has_text(command->script) || (running.in_batch && has_text(command->sql)))) {
        return text_fail(why, "a command has only one of sql, batch and script");
    }
    text_say(result, running.in_batch ? "{\"results\":[" : "");
    bool done = each_statement(command, run_one, &running, why);
    statement_clear_cache(&running.cache);
    text_say(result, running.in_batch ? "]}" : "");
    if (done && !running.in_batch && !connection->foreign_keys) { /* The caller would drop a table next, and lose rows. */
        return text_fail(
            why,
            "PRAGMA foreign_keys lasts for one proposal: send it in a batch or script with the statements that need it");
    }
    return done;
}

/* Rejects a setting or a temporary object that no statement uses, since the caller means it for later commands. A script
 * may end with one, as tools do that restore their settings. */
static bool check_all_used(const struct connection *connection, struct text *why) {
    return !connection->is_strict || !connection->has_unused || (connection->runs_script && connection->has_ordinary) ||
           text_fail(why,
                     "a PRAGMA's setting, and anything temporary, lasts for one proposal: send it in a batch or script "
                     "before the statements that need it");
}

/* Every connection keeps the compiled schema, which can be fifty times as large as its text. */
static bool check_schema_size(const struct connection *connection, struct text *why) {
    int bytes = 0, highest = 0;
    if (connection->extends_schema) {
        sqlite3_db_status(connection->db, SQLITE_DBSTATUS_SCHEMA_USED, &bytes, &highest, 0);
    }
    return bytes <= BUDGET_COMPILE_BYTES ||
           text_fail_at_limit(
               why,
               "the schema would take more than 64 MiB of memory: drop views or triggers, or move their lists into tables");
}

static bool run_transaction(struct state *state, struct connection *connection, const struct members *command,
                            struct text *result, struct text *why) {
    const struct machine_stamp *stamp = state->is_stamped ? &state->stamp : nullptr;
    connection_begin(connection, stamp);
    /* Such a script runs its own transactions, and run_on_single reverts them. */
    const bool is_wrapped = !(connection->is_exact && connection->runs_script);
    if (is_wrapped && !connection_run(connection, "BEGIN IMMEDIATE")) {
        stop_process("a transaction cannot begin");
    }
    if (stamp != NULL) {
        budget_begin(connection->role == ROLE_TRIAL ? BUDGET_TRIAL : BUDGET_COMMAND, image_used_bytes(connection->image));
    }
    bool done = run_command(state, connection, command, result, why) && check_all_used(connection, why) &&
                check_schema_size(connection, why);
    connection->needs_single |= budget_get_error() != NULL;
    budget_end();
    if (is_wrapped && connection->is_exact && connection->extends_schema) {
        connection->before = image_freeze(connection->image);
    }
    if (done && is_wrapped && !connection_run(connection, "COMMIT")) { /* A foreign key that was to be there by now. */
        done = connection_fail(connection, why);
    }
    if (!done && is_wrapped && !sqlite3_get_autocommit(connection->db) && !connection_run(connection, "ROLLBACK")) {
        stop_process("a transaction cannot be taken back");
    }
    return done;
}

/* Returns false if a command has made the schema worse than it was `before`. An older mistake must not block its repair. */
static bool check_schema(struct image *image, struct image_frozen *before, struct text *why) {
    const size_t size = why->size;
    text_say(why, "SQLite could not use this schema: ");
    int added = restored_count_unreadable(image, why);
    if (added > 0) {
        image_swap(image, before);
        added -= restored_count_unreadable(image, NULL);
        image_swap(image, before);
    }
    if (added <= 0) {
        why->size = size;
        why->is_limit = false;
    }
    return added <= 0;
}

static void open_single(const struct state *state, struct connection *single) {
    if (!connection_open(single, state->image, ROLE_SINGLE, state->level)) {
        stop_process("the database cannot be opened");
    }
}

/* Repeats a script on the database from `before` it, with foreign keys. Returns true if SQLite then accepts it, and each
 * statement changes as many rows. So no row was an orphan, or needed a cascade. */
static bool passes_with_foreign_keys(struct state *state, const struct members *command, struct image_frozen *before,
                                     uint64_t changes_hash) {
    struct connection single;
    struct text result = {}, why = {};
    image_swap(state->image, before);
    struct image_frozen *unchanged = image_freeze(state->image);
    open_single(state, &single);
    single.runs_script = true;
    single.enforces_keys = true;
    const bool passes = run_transaction(state, &single, command, &result, &why) && single.changes_hash == changes_hash;
    connection_close(&single);
    image_swap(state->image, unchanged);
    image_release(unchanged);
    image_swap(state->image, before);
    free(result.bytes);
    free(why.bytes);
    return passes;
}

/* Returns false if a script has added orphans. A scan takes as long as the tables are large, so the repetition comes first.
 * That proves nothing about a rebuilt table. */
static bool check_orphans(struct state *state, const struct members *command, const struct orphans_change *change,
                          uint64_t changes_hash, struct text *why) {
    return change->suspects->size == 0 ||
           (change->keeps_rowids && passes_with_foreign_keys(state, command, change->before, changes_hash)) ||
           orphans_check(change, why);
}

static bool run_on_single(struct state *state, const struct members *command, bool is_script, struct text *result,
                          struct text *why) {
    /* SQLite would not notice new statistics by itself. */
    static const char reload[] = "PRAGMA writable_schema=RESET; SELECT 1 FROM sqlite_schema LIMIT 1";
    struct connection single;
    struct text suspects = {};
    open_single(state, &single);
    single.before = single.is_exact && is_script ? image_freeze(state->image) : NULL;
    single.runs_script = is_script;
    single.foreign_keys = !is_script;
    bool done = run_transaction(state, &single, command, result, why) && orphans_list_suspects(&single, &suspects, why);
    struct image_frozen *before = single.before;
    const struct orphans_change change = {state->image, before, state->level, &suspects, !single.rebuilds_tables};
    const uint64_t changes_hash = single.changes_hash;
    const bool extends_schema = single.extends_schema;
    connection_close(&single);
    if (before != NULL) {
        done = done && (!extends_schema || check_schema(state->image, before, why)) &&
               check_orphans(state, command, &change, changes_hash, why);
        if (!done) {
            image_swap(state->image, before);
        }
        image_release(before);
    }
    free(suspects.bytes);
    (void)connection_run(&state->writer, reload);
    (void)connection_run(state->reader, reload);
    connection_close(state->matcher);
    state->reader->is_surveyed = false;
    return done;
}

/* raftd replaces an error that has control characters, and SQLite's errors quote SQL of several lines. */
static void join_lines(struct text *why) {
    for (size_t i = 0; i < why->size; i++) {
        why->bytes[i] = (unsigned char)why->bytes[i] < ' ' ? ' ' : why->bytes[i];
    }
}

static bool run_stamped(struct state *state, const struct members *command, bool is_script, struct text *result,
                        struct text *why) {
    bool done = !is_script && run_transaction(state, &state->writer, command, result, why);
    if (!done && (is_script || state->writer.needs_single)) {
        result->size = why->size = 0;
        why->is_limit = false;
        done = run_on_single(state, command, is_script, result, why);
    }
    join_lines(why);
    return done;
}

/* Returns false if the schema needs the rules of a higher feature level. */
static bool open_writer(struct state *state, enum role role, struct text *why) {
    if (state->writer.db != NULL && state->writer.role == role) {
        return true;
    }
    connection_close(&state->writer);
    if (!connection_open(&state->writer, state->image, role, role != ROLE_UNSTAMPED ? state->level : 0)) {
        if (role != ROLE_UNSTAMPED) {
            stop_process("the database cannot be opened");
        }
        connection_fail(&state->writer, why);
        connection_close(&state->writer);
    }
    return state->writer.db != NULL;
}

static void set_stamp(void *opaque, const struct machine_stamp *stamp) {
    struct state *state = opaque;
    state->stamp = *stamp;
    state->is_stamped = true;
}

static enum machine_verdict apply(void *opaque, uint64_t index, const char *command, size_t size,
                                  struct machine_output output) {
    struct state *state = opaque;
    const struct members members = members_find((struct json_span){command, size});
    struct text result = {0}, why = {0};
    const bool is_script = members_is_script(&members);
    const uint64_t small_bytes = image_used_bytes(state->image) + get_small_growth(size);
    (void)index;
    image_set_time(state->image, state->is_stamped ? &state->stamp : NULL);
    bool done = open_writer(state, state->is_stamped ? ROLE_TRIAL : ROLE_UNSTAMPED, &why) &&
                (state->is_stamped ? run_stamped(state, &members, is_script, &result, &why)
                                   : run_transaction(state, &state->writer, &members, &result, &why));
    state->is_stamped = false;
    const bool may_change_schema = is_script || state->writer.needs_single || state->writer.adds_writes;
    if (may_change_schema && state->level >= LEVEL_NATIVE_SQL && !state->writer.is_native) {
        reopen_both(state); /* The schema decides which wrappers they have, as on a node that restarts. */
    }
    state->reader->is_surveyed &= !state->writer.adds_writes;
    state->writer.adds_writes = false;
    if (done && !is_script) {
        record_runs(state, image_used_bytes(state->image) <= small_bytes);
    }
    return answer(output, done, &result, &why);
}

/* SQLite would notice a changed schema only in a statement's first step, after compiling it for the old one. If this
 * fails, so does the next statement. */
static void reload_schema(struct connection *reader) {
    (void)connection_run(reader, "SELECT 1 FROM sqlite_schema LIMIT 1");
}

static struct machine_stamp make_local_stamp(void) {
    struct machine_stamp stamp = {.utc_ms = now_us(CLOCK_REALTIME) / 1000};
    if (getrandom(stamp.seed, sizeof stamp.seed, 0) != sizeof stamp.seed) {
        stop_process("the system provides no random numbers");
    }
    return stamp;
}

/* Replaces `result` and `why`, which an earlier attempt may have set. */
static bool try_query(struct connection *reader, const struct machine_stamp *stamp, const struct statement *query,
                      struct text *result, struct text *why) {
    result->size = why->size = 0;
    why->is_limit = false;
    connection_begin(reader, stamp);
    return statement_run(reader, nullptr, query, result, why);
}

/* Runs a query with LIKE or GLOB on the matcher. If its patterns are too long for that, the reader charges each call. */
static bool run_pattern_query(const struct state *state, const struct machine_stamp *stamp, const struct statement *query,
                              struct text *result, struct text *why) {
    if (state->matcher->db == nullptr && !connection_open_matcher(state->matcher, state->image, state->level)) {
        stop_process("the database cannot be opened");
    }
    reload_schema(state->matcher);
    budget_begin(BUDGET_QUERY, 0);
    bool done = try_query(state->matcher, stamp, query, result, why);
    if (!done && !why->is_limit && statement_forget_indexed(state->matcher, query)) {
        done = try_query(state->matcher, stamp, query, result, why);
    }
    if (!done && !why->is_limit) {
        reload_schema(state->reader);
        done = try_query(state->reader, stamp, query, result, why);
    }
    budget_end();
    return done;
}

/* Recognizes the usual spelling, which saves the attempt on the reader. A wrong guess costs only time. */
static bool seems_to_match(const char *sql) {
    return sql != nullptr && (sqlite3_strlike("% LIKE %", sql, 0) == 0 || sqlite3_strlike("% GLOB %", sql, 0) == 0);
}

static bool run_query(const struct state *state, const struct statement *query, struct text *result, struct text *why) {
    struct connection *reader = state->reader;
    const struct machine_stamp stamp = make_local_stamp();
    image_set_time(state->image, &stamp);
    /* In UTF-16, some versions of SQLite derive a wrong range from a prefix that is not ASCII. */
    const bool has_matcher = reader->is_native && image_encoding(state->image) <= SQLITE_UTF8;
    if (has_matcher && seems_to_match(query->text)) {
        return run_pattern_query(state, &stamp, query, result, why);
    }
    reload_schema(reader);
    budget_begin(BUDGET_QUERY, 0);
    reader->defers_patterns = has_matcher;
    const bool done = try_query(reader, &stamp, query, result, why);
    reader->defers_patterns = false;
    budget_end();
    return reader->needs_matcher ? run_pattern_query(state, &stamp, query, result, why) : done;
}

static enum machine_verdict query(const void *opaque, const char *text, size_t size, struct machine_output output) {
    const struct state *state = opaque;
    struct text result = {0}, why = {0};
    const struct members members = members_find((struct json_span){text, size});
    bool is_script = members_is_script(&members);
    if (is_script || (members.batch.size > 0 && members.sql.size == 0)) {
        text_format(&why, "a query is one statement: propose a %s at /v1/propose", is_script ? "script" : "batch");
        return answer(output, false, &result, &why);
    }
    if (members.sql.size > 0 && !members_check(&members, "sql", &why)) {
        return answer(output, false, &result, &why);
    }
    struct statement statement = {};
    statement_read(&statement, members);
    const bool done = run_query(state, &statement, &result, &why);
    free(statement.text);
    join_lines(&why);
    return answer(output, done, &result, &why);
}

/* -- The quota -- */

static uint64_t measure_size(const void *opaque) {
    const struct state *state = opaque;
    return image_used_bytes(state->image);
}

/* Only the quota limits the size. Without this function, raftd would doubt high estimates. */
static uint64_t get_size_max(void) {
    return UINT64_MAX;
}

/* Returns true if the statement can fire a trigger that inserts or updates rows, also through a foreign key. */
static bool has_writing_trigger(struct connection *reader, const char *sql) {
    sqlite3_stmt *statement = NULL;
    reload_schema(reader);
    reader->inspects = true;
    reader->trigger_writes = false;
    reader->updated_columns = 0;
    budget_begin(BUDGET_TRIAL, 0);
    (void)went_well(sqlite3_prepare_v2(reader->db, sql, -1, &statement, NULL)); /* `apply` reports any error. */
    sqlite3_finalize(statement);
    reader->trigger_writes |= budget_get_error() != NULL;
    budget_end();
    reader->inspects = false;
    return reader->trigger_writes;
}

/* Returns true if the statement can write further rows, through a trigger or the action of a foreign key. */
static bool may_cascade(struct connection *reader, const char *sql) {
    sqlite3_db_config(reader->db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, NULL);
    const int own_columns = has_writing_trigger(reader, sql) ? 0 : reader->updated_columns;
    sqlite3_db_config(reader->db, SQLITE_DBCONFIG_ENABLE_FKEY, 1, NULL);
    return has_writing_trigger(reader, sql) || reader->updated_columns > own_columns;
}

static int on_table(void *context, int count, char **values, char **names) {
    struct connection *reader = context;
    (void)count, (void)names;
    reader->row_copies = strtoull(values[0], NULL, 10); /* The largest is the last. */
    reader->has_triggers |= values[1][0] == '1';
    reader->has_actions |= values[2][0] == '1';
    return 0;
}

/* Surveys the schema if it has changed. Returns false if it has no triggers, so that estimates need not compile. */
static bool may_have_triggers(struct connection *reader) {
    static const char sql[] = "SELECT count(*), max(type = 'trigger') IS 1, max(sql LIKE '%REFERENCES%UPDATE%') IS 1 "
                              "FROM sqlite_schema GROUP BY tbl_name ORDER BY 1";
    reader->is_surveyed = reader->is_surveyed || went_well(sqlite3_exec(reader->db, sql, on_table, reader, NULL));
    return reader->has_triggers || !reader->is_surveyed;
}

static bool may_grow(const struct state *state, const char *sql) {
    if (starts_with(sql, "DELETE") || starts_with(sql, "DROP")) {
        return may_have_triggers(state->reader) && has_writing_trigger(state->reader, sql);
    }
    return !starts_with(sql, "SELECT");
}

/* Returns the most that a statement can add. An INSERT without SELECT has a parenthesis for each row, unless triggers or
 * the cascade of an upsert write more. A match inside a name or string only raises the result. */
static uint64_t bound_growth(struct connection *reader, const char *sql) {
    if ((!starts_with(sql, "INSERT") && !starts_with(sql, "REPLACE")) || sqlite3_strlike("%SELECT%", sql, 0) == 0 ||
        (may_have_triggers(reader) && has_writing_trigger(reader, sql)) ||
        (reader->has_actions && sqlite3_strlike("%CONFLICT%UPDATE%", sql, 0) == 0 && may_cascade(reader, sql))) {
        return BUDGET_BYTES;
    }
    uint64_t bytes = 0;
    for (; *sql != '\0'; sql++) {
        bytes += *sql == '(' ? reader->row_copies * ROW_PAGES_BYTES : 0;
    }
    return bytes > 0 ? bytes : BUDGET_BYTES;
}

struct estimate {
    const struct state *state;
    uint64_t growth;
    bool may_grow;  /* The last statement can add to the database. */
    bool is_proven; /* The last statement has a shape that adds little. */
};

static bool add_growth(void *context, const struct statement *statement, struct text *why) {
    struct estimate *estimate = context;
    const char *sql = statement->text;
    (void)why;
    if (!statement->is_repeated) {
        estimate->may_grow = sql != NULL && may_grow(estimate->state, sql);
        estimate->is_proven = estimate->may_grow && estimate->state->small_runs[find_shape(sql)] == PROVEN_RUNS;
    }
    if (estimate->may_grow) {
        const bool is_proven = estimate->is_proven;
        estimate->growth +=
            is_proven ? get_small_growth(statement->members.object.size) : bound_growth(estimate->state->reader, sql);
        /* A new trigger changes what later statements add. */
        estimate->growth = !is_proven && starts_with(sql, "CREATE") ? UINT64_MAX : estimate->growth;
    }
    return estimate->growth < UINT64_MAX;
}

static uint64_t estimate_growth(const void *opaque, const char *command, size_t size) {
    struct text why = {0};
    struct estimate estimate = {.state = opaque};
    const struct members members = members_find((struct json_span){command, size});
    if (members_is_script(&members)) {
        return UINT64_MAX;
    }
    connection_begin(estimate.state->reader, NULL);
    (void)each_statement(&members, add_growth, &estimate, &why);
    free(why.bytes);
    return estimate.growth > BUDGET_BYTES && estimate.growth < UINT64_MAX ? BUDGET_BYTES : estimate.growth;
}

/* -- Snapshots -- */

static void *freeze(void *opaque) {
    struct state *state = opaque;
    return image_freeze(state->image);
}

static void release(void *state, void *frozen) {
    (void)state;
    image_release(frozen);
}

static bool restore(void *opaque, struct machine_input snapshot, struct machine_output why) {
    struct state *state = opaque;
    char bytes[16 * 1024];
    size_t size;
    close_database(state); /* The connections have cached the empty database. */
    state->image = image_create();
    while ((size = snapshot.read(snapshot.context, bytes, sizeof bytes)) > 0) {
        image_append(state->image, bytes, size);
    }
    struct text error = {0};
    if (restored_check(state->image, &error) && !open_both(state)) {
        text_say(&error, "the database cannot be opened");
    }
    return error.size == 0 || answer(why, false, &(struct text){0}, &error) == MACHINE_DONE;
}

/* SQLite's allocator and the time zone of 'localtime' exist once in a process. */
static void set_up_process(void) {
    if (!budget_install()) {
        fputs(
            "sqlite: this program has used SQLite before it loaded the state machine, so statements have no memory limit\n",
            stderr);
    }
    setenv("TZ", "UTC0", 1);
    tzset();
}

/* raftd rejects the library unless this is its own newest level (server/machine/plugin/machine_library.c). */
__attribute__((visibility("default"))) const uint32_t raftd_sqlite_level = LEVEL_NEWEST;

const struct machine *raftd_machine(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    static const struct machine machine = {
        .abi_version = MACHINE_ABI_VERSION,
        .table_size = sizeof machine,
        .name = "sqlite-2",
        .create = create,
        .destroy = destroy,
        .check = check,
        .apply = apply,
        .query = query,
        .freeze = freeze,
        .write = image_frozen_write,
        .release = release,
        .restore = restore,
        .level = find_level,
        .raise = raise_level,
        .size = measure_size,
        .growth = estimate_growth,
        .size_max = get_size_max,
        .stamp = set_stamp,
        .version = sqlite3_libversion,
    };
    pthread_once(&once, set_up_process);
    return &machine;
}
