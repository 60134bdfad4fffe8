/* A real database as a state machine: SQLite, in memory, replicated.
 *
 *     propose {"sql":"INSERT INTO t VALUES (?,?)","args":[1,"one"]}      or {"batch":[{"sql":...},...]}: all of it or
 * nothing query   {"sql":"SELECT * FROM t WHERE id=?","args":[1]}         -> {"columns":["id","name"],"rows":[[1,"one"]]}
 *
 * What SQL may do, so that it does the same everywhere, is in rules.c; what it may cost, in connection.h and statement.h. A
 * snapshot is the database as SQLite would have it in a file.
 *
 * The machine's name ends with a number, which grows with each change after which a command in an old log would do
 * something else. `sqlite` had no number yet: it did not count what one step does with long values. */
#include "connection.h"
#include "image.h"
#include "statement.h"
#include "text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct state {
    struct image *image;
    struct connection writer;
    struct connection *reader; /* Read-only. A query changes its counters, which are not part of the state. */
};

static void stop(const char *why) {
    fprintf(stderr, "sqlite: %s\n", why);
    abort();
}

static void create_image(struct state *state) {
    state->image = image_create();
    if (state->image == NULL) {
        stop("SQLite takes no VFS");
    }
}

static bool open_both(struct state *state) {
    return connection_open(&state->writer, state->image, false) && connection_open(state->reader, state->image, true);
}

static void close_database(struct state *state) {
    sqlite3_free(state->reader->explained);
    connection_close(state->reader);
    connection_close(&state->writer);
    image_destroy(state->image);
}

static void *create(void) {
    struct state *state = get_memory(sizeof *state);
    state->reader = get_memory(sizeof *state->reader);
    create_image(state);
    if (!open_both(state)) {
        stop("the database cannot be opened");
    }
    return state;
}

static void destroy(void *opaque) {
    struct state *state = opaque;
    if (state != NULL) {
        close_database(state);
        free(state->reader);
        free(state);
    }
}

/* -- Commands -- */

/* Frees both texts. */
static enum machine_verdict answer(struct machine_output output, bool done, const struct text *result,
                                   const struct text *why) {
    const struct text *text = done ? result : why;
    output.append(output.context, text->bytes, text->size);
    if (text->is_limit) { /* raftd's guard takes this as a mark. A new verdict would change the results of older nodes. */
        output.append(output.context, output.context, 0);
    }
    free(result->bytes);
    free(why->bytes);
    return done ? MACHINE_DONE : MACHINE_REFUSED;
}

/* Does `each` to every statement of a command; false: `why` begins with the statement's number in its batch. */
static bool each_statement(struct value command, bool (*each)(void *, struct value, struct text *), void *context,
                           struct text *why) {
    struct value batch, name, statement;
    int number = 0;
    if (!value_member(command, "batch", &batch)) {
        return each(context, command, why);
    }
    if (batch.data[0] != '[') {
        text_say(why, "batch is an array of statements");
        return false;
    }
    for (struct walk walk = {batch, 0}; walk_next(&walk, &name, &statement);) {
        struct text wrong = {0};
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

static bool check_one(void *context, struct value statement, struct text *why) {
    (void)context;
    return statement_check(statement, why);
}

static enum machine_verdict check(const char *command, size_t size, struct machine_output output) {
    struct text why = {0};
    bool good = each_statement((struct value){command, size}, check_one, NULL, &why);
    return good ? MACHINE_DONE : answer(output, false, &(struct text){0}, &why);
}

struct running {
    struct connection *connection;
    struct text *result;
    bool in_batch;
    int number;
};

static bool run_one(void *context, struct value statement, struct text *why) {
    struct running *running = context;
    text_say(running->result, running->in_batch && running->number++ > 0 ? "," : "");
    return statement_run(running->connection, statement, running->result, why);
}

static enum machine_verdict apply(void *opaque, uint64_t index, const char *command, size_t size,
                                  struct machine_output output) {
    struct state *state = opaque;
    struct connection *writer = &state->writer;
    struct value object = {command, size}, batch;
    struct text result = {0}, why = {0};
    struct running running = {writer, &result, value_member(object, "batch", &batch), 0};
    (void)index;
    state->reader->explained_size = 0;
    connection_begin(writer);
    if (!connection_run(writer, "BEGIN IMMEDIATE")) {
        stop("a transaction cannot begin");
    }
    text_say(&result, running.in_batch ? "{\"results\":[" : "");
    bool done = each_statement(object, run_one, &running, &why);
    text_say(&result, running.in_batch ? "]}" : "");
    if (done && !connection_run(writer, "COMMIT")) { /* A foreign key that was to be there by now. */
        done = connection_fail(writer, &why);
    }
    if (!done && !sqlite3_get_autocommit(writer->db) && !connection_run(writer, "ROLLBACK")) {
        stop("a transaction cannot be taken back");
    }
    return answer(output, done, &result, &why);
}

/* SQLite would notice a changed schema only in a statement's first step, after compiling it for the old one. If this
 * fails, so does the next statement. */
static void reload_schema(struct connection *reader) {
    (void)connection_run(reader, "SELECT 1 FROM sqlite_schema LIMIT 1");
}

static enum machine_verdict query(const void *opaque, const char *text, size_t size, struct machine_output output) {
    const struct state *state = opaque;
    struct connection *reader = state->reader;
    struct text result = {0}, why = {0};
    struct value object = {text, size}, member;
    if (value_member(object, "batch", &member) && !value_member(object, "sql", &member)) {
        text_say(&why, "a query is one statement: propose a batch at /v1/propose");
        return answer(output, false, &result, &why);
    }
    reload_schema(reader);
    connection_begin(reader);
    bool done = statement_run(reader, object, &result, &why);
    return answer(output, done, &result, &why);
}

/* -- The quota -- */

static uint64_t measure_size(const void *opaque) {
    const struct state *state = opaque;
    return image_used_bytes(state->image);
}

static uint64_t get_size_max(void) {
    return (uint64_t)PAGES_MAX * PAGE_BYTES;
}

/* Returns the text after any white space and comments. */
static const char *skip_comments(const char *sql) {
    for (;;) {
        sql += strspn(sql, " \t\r\n\f");
        const char *end_mark = strncmp(sql, "--", 2) == 0 ? "\n" : "*/";
        const char *end = strncmp(sql, "--", 2) == 0 || strncmp(sql, "/*", 2) == 0 ? strstr(sql + 2, end_mark) : NULL;
        if (end == NULL) {
            return sql;
        }
        sql = end + strlen(end_mark);
    }
}

static bool starts_with(const char *sql, const char *keyword) {
    return sqlite3_strnicmp(skip_comments(sql), keyword, (int)strlen(keyword)) == 0;
}

/* Returns the bytes that a statement writes, from the rows of its EXPLAIN, which also lists its triggers and foreign key
 * actions. `size` includes the arguments. Returns UINT64_MAX for a change of the schema, a recursion, and a loop that
 * writes selected rows, or computes or copies values for rows that no index picks. Any other loop counts as one row:
 * ordinary updates must not wait for each other. */
static uint64_t estimate_writes(sqlite3_stmt *listing, bool selects, size_t size) {
    uint64_t records = 0;
    uint64_t rounds = 1; /* A coroutine yields each row of a VALUES list. */
    uint64_t record_bytes = 2 * (uint64_t)PAGE_BYTES;
    int last_output = -1; /* The address of the last instruction that passes a row on. */
    bool loops = false;
    bool computes = false;
    bool has_key = false;
    int code;
    while ((code = sqlite3_step(listing)) == SQLITE_ROW) {
        char opcode[32];
        snprintf(opcode, sizeof opcode, " %s ", (const char *)sqlite3_column_text(listing, 1));
        if (strstr(" OpenPseudo SetCookie ", opcode) != NULL) {
            break;
        }
        int address = sqlite3_column_int(listing, 0); /* Each trigger begins at 0. */
        last_output = strstr(" Insert IdxInsert Yield Gosub RowSetAdd Program ", opcode) != NULL ? address : last_output;
        last_output = address > 0 ? last_output : -1;
        loops |= strstr(" Next Prev VNext ", opcode) != NULL && sqlite3_column_int(listing, 3) <= last_output;
        computes |= strstr(" Function PureFunc Concat RowData RowCell ", opcode) != NULL; /* The last two copy a row. */
        has_key |= strcmp(" IdxGT ", opcode) == 0;
        records += strstr(" Insert IdxInsert ", opcode) != NULL;
        rounds += strstr(" Yield Gosub ", opcode) != NULL;
        record_bytes += strstr(" Variable Blob ", opcode) != NULL ? size : (size_t)sqlite3_column_bytes(listing, 5);
        record_bytes += computes || strstr(" Column VColumn Param ", opcode) != NULL ? VALUE_BYTES_MAX : 0;
    }
    if (code != SQLITE_DONE || (loops && (selects || (computes && !has_key)))) {
        return UINT64_MAX;
    }
    return 1 + (records * rounds * (record_bytes < VALUE_BYTES_MAX ? record_bytes : VALUE_BYTES_MAX));
}

/* Returns the growth of a statement. A deletion has none unless it can fire a trigger that inserts or updates rows. */
static uint64_t estimate_statement(struct connection *reader, const char *sql, size_t size) {
    if (reader->explained_size == 0) {
        reload_schema(reader);
    } else if (size <= reader->explained_size && strcmp(reader->explained + strlen("EXPLAIN "), sql) == 0) {
        return reader->growth;
    }
    sqlite3_free(reader->explained);
    reader->explained = sqlite3_mprintf("EXPLAIN %s", sql);
    reader->explained_size = 2 * size;
    sqlite3_stmt *listing = NULL;
    reader->inspects = true;
    reader->trigger_writes = reader->selects = false;
    /* `apply` reports any other error. */
    (void)went_well(reader->explained != NULL ? sqlite3_prepare_v2(reader->db, reader->explained, -1, &listing, NULL)
                                              : SQLITE_NOMEM);
    reader->inspects = false;
    bool only_deletes = !reader->trigger_writes && (starts_with(sql, "DELETE") || starts_with(sql, "DROP"));
    reader->growth = only_deletes ? 0 : estimate_writes(listing, reader->selects, reader->explained_size);
    sqlite3_finalize(listing);
    return reader->growth;
}

struct estimate {
    struct connection *reader;
    uint64_t growth;
};

static bool add_growth(void *context, struct value statement, struct text *why) {
    struct estimate *estimate = context;
    struct value sql;
    size_t size;
    (void)why;
    char *text = value_member(statement, "sql", &sql) && sql.data[0] == '"' ? value_text(sql, &size) : NULL;
    bool writes = text != NULL && !starts_with(text, "SELECT");
    uint64_t growth = writes ? estimate_statement(estimate->reader, text, statement.size) : 0;
    estimate->growth = growth < UINT64_MAX - estimate->growth ? estimate->growth + growth : UINT64_MAX;
    free(text);
    return estimate->growth < UINT64_MAX;
}

static uint64_t estimate_growth(const void *opaque, const char *command, size_t size) {
    const struct state *state = opaque;
    struct text why = {0};
    struct estimate estimate = {.reader = state->reader};
    connection_begin(state->reader);
    (void)each_statement((struct value){command, size}, add_growth, &estimate, &why);
    free(why.bytes);
    return estimate.growth;
}

/* -- Snapshots -- */

static void *freeze(void *opaque) {
    struct state *state = opaque;
    return image_freeze(state->image);
}

static bool write(const void *frozen, struct machine_output snapshot) {
    return image_frozen_write(frozen, snapshot);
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
    create_image(state);
    while ((size = snapshot.read(snapshot.context, bytes, sizeof bytes)) > 0) {
        image_append(state->image, bytes, size);
    }
    sqlite3_stmt *statement = NULL;
    bool whole = open_both(state);
    if (whole) {
        state->reader->free = true;
        whole = went_well(sqlite3_prepare_v2(state->reader->db, "PRAGMA quick_check(1)", -1, &statement, NULL)) &&
                went_well(sqlite3_step(statement)) && strcmp((const char *)sqlite3_column_text(statement, 0), "ok") == 0;
        sqlite3_finalize(statement);
        state->reader->free = false;
    }
    if (!whole) {
        const char *sentence = "these bytes are no database of SQLite";
        why.append(why.context, sentence, strlen(sentence));
    }
    return whole;
}

const struct machine *raftd_machine(void) {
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
        .write = write,
        .release = release,
        .restore = restore,
        .size = measure_size,
        .growth = estimate_growth,
        .size_max = get_size_max,
    };
    return &machine;
}
