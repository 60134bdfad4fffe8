#include "connection.h"

#include "text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr int MATCHER_STEPS_UNIT = 8; /* Two rounds of the shortest loop with a LIKE. It divides STEPS_UNIT. */

bool went_well(int code) {
    if ((code & 0xff) == SQLITE_NOMEM && budget_get_error() == NULL) {
        stop_without_memory();
    }
    return code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE;
}

bool connection_spend(struct connection *connection, int64_t steps) {
    if (connection->role != ROLE_UNSTAMPED) {
        return budget_charge(steps, 0);
    }
    if (connection->free || (connection->steps += steps) < STEPS_MAX) {
        return true;
    }
    snprintf(connection->why, sizeof connection->why, "it takes more than %d steps", STEPS_MAX);
    return false;
}

static int count(void *context) {
    struct connection *connection = context;
    int pages = 0, highest = 0;
    if (connection->role != ROLE_UNSTAMPED) { /* One step can search a deep index. */
        sqlite3_db_status(connection->db, SQLITE_DBSTATUS_CACHE_HIT, &pages, &highest, connection->counts);
    }
    return connection->counts && !connection_spend(connection, STEPS_UNIT + ((int64_t)pages * PAGE_STEPS));
}

static int on_matcher_progress(void *context) {
    struct connection *connection = context;
    connection->steps = (connection->steps + MATCHER_STEPS_UNIT) % STEPS_UNIT;
    return connection->steps == 0 ? count(connection) : connection->counts && !budget_check_deadline();
}

/* Does not set SQLITE_LIMIT_VDBE_OP, because SQLite reports a statement that exceeds it as out of memory. */
static void set_limits(sqlite3 *db, enum role role) {
    /* The limit, and its values without and with a stamp. */
    static const int limits[][3] = {
        {SQLITE_LIMIT_LENGTH, VALUE_BYTES_MAX, VALUE_BYTES_MAX},
        {SQLITE_LIMIT_SQL_LENGTH, SQL_BYTES_MAX, SQL_BYTES_MAX + 2 * VALUE_BYTES_MAX},
        {SQLITE_LIMIT_COLUMN, 500, 2000},
        {SQLITE_LIMIT_EXPR_DEPTH, 200, 1000},
        {SQLITE_LIMIT_COMPOUND_SELECT, 50, 500},
        {SQLITE_LIMIT_FUNCTION_ARG, ARGUMENTS_MAX, ARGUMENTS_MAX},
        {SQLITE_LIMIT_ATTACHED, 0, 0},
        {SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 50, PATTERN_BYTES_MAX},
        {SQLITE_LIMIT_VARIABLE_NUMBER, PARAMETERS_MAX, PARAMETERS_MAX},
        {SQLITE_LIMIT_TRIGGER_DEPTH, 50, 1000},
        {SQLITE_LIMIT_WORKER_THREADS, 0, 0},
    };
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        sqlite3_limit(db, limits[i][0], limits[i][role == ROLE_UNSTAMPED ? 1 : 2]);
    }
}

enum functions { OLDER_WRAPPERS, NATIVE_FUNCTIONS, NATIVE_PATTERNS };

static bool open_database(struct connection *connection, const struct image *image, enum role role, uint32_t level,
                          enum functions functions) {
    /* To overwrite freed pages, SQLite would hold all of them in memory, and no large table could be dropped. */
    static const char single_settings[] = "PRAGMA secure_delete=FAST; PRAGMA cache_size=-65536; PRAGMA analysis_limit=1000";
    const bool is_exact = level >= MACHINE_LEVEL_SQL;
    *connection = (struct connection){.image = image,
                                      .role = role,
                                      .level = level,
                                      .is_native = functions != OLDER_WRAPPERS,
                                      .has_native_patterns = functions == NATIVE_PATTERNS,
                                      .is_exact = is_exact,
                                      .is_strict = level >= MACHINE_LEVEL_STRICT,
                                      .foreign_keys = true,
                                      .why = ""};
    int flags = role == ROLE_READER ? SQLITE_OPEN_READONLY : SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    flags |= SQLITE_OPEN_NOMUTEX; /* One thread at a time uses a connection. */
    char settings[300];
    /* No page is written before the commit (cache_spill): a rollback would not restore those that were free. */
    snprintf(settings, sizeof settings,
             "PRAGMA page_size=%d; PRAGMA max_page_count=%d; PRAGMA journal_mode=MEMORY; PRAGMA temp_store=FILE;"
             "PRAGMA cache_spill=OFF;"
             "PRAGMA synchronous=OFF; PRAGMA foreign_keys=ON; PRAGMA encoding='UTF-8'; SELECT count(*) FROM sqlite_schema",
             PAGE_BYTES, role == ROLE_UNSTAMPED ? PAGES_MAX : INT32_MAX);
    if (!went_well(sqlite3_open_v2("database", &connection->db, flags, image_vfs(image))) ||
        !went_well(sqlite3_open_v2(":memory:", &connection->plain, SQLITE_OPEN_READWRITE, image_vfs(image)))) {
        return false;
    }
    sqlite3_extended_result_codes(connection->db, 1);
    sqlite3_db_config(connection->db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    set_limits(connection->db, role);
    set_limits(connection->plain, role);
    if (is_exact) { /* printf returns NULL at this limit. The one of `db` rejects the result instead. */
        sqlite3_limit(connection->plain, SQLITE_LIMIT_LENGTH, INT32_MAX);
    }
    connection->is_plain_utf16 = is_exact && image_encoding(image) > SQLITE_UTF8;
    if (connection->is_plain_utf16) {
        const char *sql = image_encoding(image) == SQLITE_UTF16LE ? "PRAGMA encoding=UTF16le" : "PRAGMA encoding=UTF16be";
        (void)went_well(sqlite3_exec(connection->plain, sql, NULL, NULL, NULL));
    }
    sqlite3_progress_handler(connection->db, STEPS_UNIT, count, connection);
    return rules_install(connection) && connection_run(connection, settings) &&
           (role != ROLE_SINGLE || connection_run(connection, single_settings));
}

/* A schema from below MACHINE_LEVEL_SQL may call a function with the wrong number of arguments. It loads only with the
 * older wrappers, which take any number. */
bool connection_open(struct connection *connection, const struct image *image, enum role role, uint32_t level) {
    if (level >= LEVEL_NATIVE_SQL) {
        if (open_database(connection, image, role, level, NATIVE_FUNCTIONS)) {
            return true;
        }
        connection_close(connection);
    }
    return open_database(connection, image, role, level, OLDER_WRAPPERS);
}

bool connection_open_matcher(struct connection *connection, const struct image *image, uint32_t level) {
    if (!open_database(connection, image, ROLE_READER, level, NATIVE_PATTERNS)) {
        return false;
    }
    sqlite3_progress_handler(connection->db, MATCHER_STEPS_UNIT, on_matcher_progress, connection);
    return true;
}

void connection_close(struct connection *connection) {
    sqlite3_close(connection->db);
    sqlite3_close(connection->plain);
    free(connection->unchecked_tables.bytes);
    *connection = (struct connection){.why = ""};
}

void connection_begin(struct connection *connection, const struct machine_stamp *stamp) {
    if (stamp != NULL) {
        memcpy(connection->random.seed, stamp->seed, sizeof stamp->seed);
    }
    int pages, highest;
    sqlite3_db_status(connection->db, SQLITE_DBSTATUS_CACHE_HIT, &pages, &highest, true);
    connection->random.blocks = 0;
    connection->needs_single = false;
    connection->needs_matcher = false;
    connection->has_inserted = false;
    connection->has_rowid_zero = false;
    connection->has_written = false;
    connection->steps = 0;
    connection->why[0] = '\0';
    sqlite3_set_last_insert_rowid(connection->db, 0);
}

bool connection_run(struct connection *connection, const char *sql) {
    connection->free = true;
    bool done = went_well(sqlite3_exec(connection->db, sql, NULL, NULL, NULL));
    connection->free = false;
    return done;
}

const char *connection_why(const struct connection *connection) {
    if (budget_get_error() != NULL) {
        return budget_get_error();
    }
    return connection->why[0] != '\0' ? connection->why : sqlite3_errmsg(connection->db);
}

bool connection_fail(const struct connection *connection, struct text *why) {
    int code = sqlite3_errcode(connection->db) & 0xff;
    why->is_limit =
        budget_get_error() != NULL ||
        (connection->why[0] != '\0' ? connection->steps >= STEPS_MAX : code == SQLITE_TOOBIG || code == SQLITE_FULL);
    return text_fail(why, connection_why(connection));
}
