#include "script.h"

#include "dump.h"
#include "server/base/fnv.h"
#include "statement.h"

#include <stdlib.h>
#include <string.h>

/* The shell's commands that change neither the database nor which statements run. */
static const char ignored_commands[] = ".bail .changes .echo .header .headers .mode .nullvalue .print .separator .timeout "
                                       ".timer .width";
static const char recover_command[] = ".dbconfig defensive off"; /* The first line of the output of .recover. */
static const char byte_order_mark[] = "\xef\xbb\xbf";

/* Returns the script's text, which the caller frees, or NULL. */
static char *copy_text(struct json_span script, struct text *why) {
    size_t size = 0;
    char *text = script.data[0] == '"' ? value_text(script, &size) : NULL;
    if (text == NULL || strlen(text) != size) {
        text_say(why, "script is a text in UTF-8, without NUL characters");
        free(text);
        return NULL;
    }
    return text;
}

bool script_check(struct json_span script, struct text *why) {
    char *text = copy_text(script, why);
    bool is_valid = text != NULL;
    free(text);
    return is_valid;
}

/* Runs the statement or the shell's command at `*at`, and moves `*at` behind it. */
static bool run_next(struct connection *connection, const char **at, struct text *result, struct text *why) {
    const char *start = *at;
    size_t word_size = strcspn(start, " \t\r\n;");
    if (*start == ';') {
        *at += 1;
    } else if (strncmp(start, byte_order_mark, strlen(byte_order_mark)) == 0) {
        *at += strlen(byte_order_mark);
    } else if (*start == '#' || (*start == '.' && has_word(ignored_commands, start, word_size))) {
        *at += strcspn(start, "\n");
    } else if (connection->is_strict && strncmp(start, recover_command, strlen(recover_command)) == 0) {
        *at += strlen(recover_command);
    } else if (*start == '.') {
        text_say(why, "the shell's command ");
        text_add(why, start, word_size);
        return text_fail(why, " is not supported: remove the line");
    } else {
        return connection->is_strict ? dump_run_next(connection, at, result, why)
                                     : statement_run_next(connection, at, result, why);
    }
    return true;
}

static int find_line(const char *text, const char *at) {
    int line = 1;
    for (; text < at; text++) {
        line += *text == '\n';
    }
    return line;
}

bool script_run(struct connection *connection, struct json_span script, struct text *result, struct text *why) {
    char *text = copy_text(script, why);
    if (text == NULL) {
        return false;
    }
    struct text error = {0};
    const char *start = text;
    const char *transaction_start = text;
    bool done = true;
    text_say(result, "{\"results\":[");
    for (const char *at = skip_comments(text); done && *at != '\0'; at = skip_comments(at)) {
        start = at;
        transaction_start = connection->in_script_transaction ? transaction_start : start;
        const int64_t allocated = image_allocated_bytes(connection->image);
        done = run_next(connection, &at, result, &error);
        const int64_t changes = sqlite3_total_changes64(connection->db);
        connection->changes_hash = fnv_add(connection->changes_hash, (const char *)&changes, sizeof changes);
        /* Committed pages leave the cache, but their earlier contents stay in memory until the script ends. */
        (void)budget_charge(0, image_allocated_bytes(connection->image) - allocated);
    }
    if (done && connection->in_script_transaction) {
        start = transaction_start;
        done = text_fail(&error, starts_with(start, "SAVEPOINT") ? "SAVEPOINT has no RELEASE: is the script complete?"
                                                                 : "BEGIN has no COMMIT: is the script complete?");
    }
    if (!done) {
        text_format(why, "line %d: ", find_line(text, start));
        text_add(why, error.bytes, error.size);
        why->is_limit = error.is_limit;
    }
    text_format(result, "],\"changes\":%lld}", sqlite3_total_changes64(connection->db));
    free(error.bytes);
    free(text);
    return done;
}
