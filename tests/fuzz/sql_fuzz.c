/* SQL for the state machine `sqlite`, in parts that zero bytes separate. The first byte of a part says how it is sent: s as
 * a statement, q as a query, p as "TEXT<tab>PATTERN" for LIKE and GLOB, and any other as a script. A node that has run all
 * parts must agree with one that restores a snapshot before each. */
#include "tests/fuzz/check_here.h"

#include "server/base/level.h"
#include "server/json/utf8.h"
#include "server/machine/sqlite/token.h"
#include "tests/unit/server/machine/driver.h"

#include <sqlite3.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

constexpr size_t PARTS_MAX = 6;
constexpr size_t PATTERN_SIZE_MAX = 40;

/* A statement that ends with a semicolon for our tokenizer must do so for SQLite's, and the other way round. */
static void check_tokens(const char *sql) {
    struct token last = {"", 0};
    for (struct token token = token_first(sql); token.size > 0; token = token_next(token)) {
        if (token_is(token, "TRIGGER")) { /* Its body has semicolons. */
            return;
        }
        free(token_copy_name(token));
        last = token;
    }
    /* Only sqlite3_complete waits for the end of a comment. */
    if (strstr(sql, "/*") == nullptr || sqlite3_complete(sql)) {
        ck_assert_msg(token_is(last, ";") == (sqlite3_complete(sql) != 0), "SQLite sees another end of the statement");
    }
}

static struct driver restore_driver(const struct bytes *snapshot) {
    struct driver driver = driver_create(raftd_machine());
    ck_assert_msg(snapshot->size == 0 || driver_restore(&driver, snapshot->data, snapshot->size, SIZE_MAX),
                  "a snapshot is rejected: %s", driver.result.data);
    driver.machine->raise(driver.state, LEVEL_NEWEST, 1);
    return driver;
}

static enum machine_verdict apply_request(struct driver *driver, const struct json_writer *request) {
    driver->result.size = 0;
    driver->machine->stamp(driver->state, &(struct machine_stamp){.utc_ms = 1767225600000, .seed = {1}});
    return driver->machine->apply(driver->state, 2, request->data, request->size, bytes_output(&driver->result));
}

static void check_state(struct driver *driver, const struct bytes *expected, const char *what) {
    struct bytes snapshot = driver_snapshot(driver);
    ck_assert_msg(bytes_equal(&snapshot, expected), "%s", what);
    bytes_free(&snapshot);
}

/* Updates `io_snapshot`. */
static void run_command(struct driver *driver, const struct json_writer *request, struct bytes *io_snapshot) {
    if (driver->machine->check(request->data, request->size, bytes_output(&driver->why)) != MACHINE_DONE) {
        return;
    }
    (void)driver->machine->growth(driver->state, request->data, request->size); /* Only the leader calls it. */
    const enum machine_verdict verdict = apply_request(driver, request);
    struct bytes after = driver_snapshot(driver);
    if (verdict == MACHINE_DONE) {
        (void)driver_scan(driver->result.data);
    } else {
        ck_assert_msg(bytes_equal(io_snapshot, &after), "a rejected command has changed the state");
    }
    /* A second node takes most of an input's time, and most inputs are no valid SQL. */
    if (io_snapshot->size > 0 && strstr(driver->result.data, "syntax error") == nullptr) {
        struct driver twin = restore_driver(io_snapshot);
        ck_assert_msg(apply_request(&twin, request) == verdict && bytes_equal(&driver->result, &twin.result),
                      "a restored node has another result: %s; %s", driver->result.data, twin.result.data);
        check_state(&twin, &after, "a restored node has another state");
        driver_destroy(&twin);
    }
    bytes_free(io_snapshot);
    *io_snapshot = after;
}

static void run_sql(struct driver *driver, char kind, const char *sql, struct bytes *io_snapshot) {
    struct json_writer request = {};
    json_write_object_begin(&request);
    json_write_member_text(&request, kind == 's' || kind == 'q' ? "sql" : "script", sql);
    json_write_object_end(&request);
    if (kind != 'q') {
        run_command(driver, &request, io_snapshot);
    } else {
        driver->result.size = 0;
        if (driver->machine->query(driver->state, request.data, request.size, bytes_output(&driver->result)) ==
            MACHINE_DONE) {
            (void)driver_scan(driver->result.data);
        }
        check_state(driver, io_snapshot, "a query has changed the state");
    }
    json_writer_discard(&request);
}

/* Queries and commands match in different ways, and both must agree with SQLite's own functions. */
static void check_pattern(struct driver *driver, char *text, struct bytes *io_snapshot) {
    char *pattern = strchr(text, '\t');
    if (pattern == nullptr || strlen(text) > PATTERN_SIZE_MAX) {
        return;
    }
    *pattern++ = '\0';
    char expected[sizeof "[[0,0,0]]"];
    (void)snprintf(expected, sizeof expected, "[[%c,%c,%c]]", sqlite3_strlike(pattern, text, 0) == 0 ? '1' : '0',
                   sqlite3_strlike(pattern, text, '!') == 0 ? '1' : '0', sqlite3_strglob(pattern, text) == 0 ? '1' : '0');
    struct json_writer request = {};
    json_write_object_begin(&request);
    json_write_member_text(&request, "sql", "SELECT ?1 LIKE ?2, ?1 LIKE ?2 ESCAPE '!', ?1 GLOB ?2");
    json_write_member_array_begin(&request, "args");
    json_write_text(&request, text);
    json_write_text(&request, pattern);
    json_write_array_end(&request);
    json_write_object_end(&request);
    run_command(driver, &request, io_snapshot);
    ck_assert_msg(strstr(driver->result.data, expected) != nullptr, "a command matches otherwise: %s", driver->result.data);
    json_write_bytes(&request, "", 1);
    ck_assert_msg(strstr(driver_query(driver, request.data), expected) != nullptr, "a query matches otherwise: %s",
                  driver->result.data);
    json_writer_discard(&request);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct bytes snapshot = bytes_empty();
    struct driver driver = restore_driver(&snapshot);
    snapshot = driver_snapshot(&driver);
    for (size_t at = 0, parts = 0; at < size && parts < PARTS_MAX; parts++) {
        const size_t length = strnlen((const char *)data + at, size - at);
        char *part = memory_text((const char *)data + at, length);
        at += length + 1;
        /* A recursive query may take its whole budget, which is more time than an input has. */
        if (length > 0 && json_is_utf8(json_span_of(part + 1)) && strcasestr(part, "WITH ") == nullptr) {
            check_tokens(part + 1);
            if (part[0] == 'p') {
                check_pattern(&driver, part + 1, &snapshot);
            } else {
                run_sql(&driver, part[0], part + 1, &snapshot);
            }
        }
        free(part);
    }
    bytes_free(&snapshot);
    driver_destroy(&driver);
    return 0;
}
