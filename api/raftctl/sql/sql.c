/* `raftctl sql`: sends a statement or a script to the state machine `sqlite`, and prints the result. */
#include "api/client/client.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/source.h"
#include "api/raftctl/table.h"
#include "server/json/utf8.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum { SCRIPT_BYTES_MAX = 64 << 20 /* The highest --max-command-bytes. */ };
enum { STATUS_INVALID = 400, STATUS_TOO_LARGE = 413, STATUS_REJECTED = 422 };

/* -- Results -- */

/* Numbers keep the digits that the node has sent. */
static void add_cell(struct table *table, struct json_span value) {
    struct entry_bytes storage = {0};
    struct json_span hex;
    bool is_blob = json_member(value, "blob", &hex);
    value = is_blob ? hex : json_type(value) == JSON_NULL ? json_span_of("NULL") : value;
    char *text = output_format_text(value.data[0] == '"' ? entry_decode_string(value, &storage) : value);
    table_cell(table, is_blob ? "x'%s'" : "%s", text);
    free(text);
    free(storage.data);
}

static void add_row(struct table *table, struct json_span row) {
    struct json_span value;
    for (struct json_cursor cursor = json_open(row); json_next_element(&cursor, &value);) {
        add_cell(table, value);
    }
}

/* Prints a table for a statement's result, or for each one of a script. Returns false if none has columns. */
static bool print_tables(struct json_span result, bool follows_table) {
    struct json_span list, columns, element;
    bool printed = false;
    if (json_member(result, "results", &list)) {
        for (struct json_cursor cursor = json_open(list); json_next_element(&cursor, &element);) {
            printed |= print_tables(element, printed);
        }
    } else if (json_member(result, "columns", &columns) && json_member(result, "rows", &list)) {
        struct table table = {0};
        add_row(&table, columns);
        table.columns = table.count;
        for (struct json_cursor cursor = json_open(list); json_next_element(&cursor, &element);) {
            add_row(&table, element);
        }
        fputs(follows_table ? "\n" : "", stdout);
        table_print(&table, stdout);
        printed = true;
    }
    return printed;
}

static bool print_result(const struct ctl *ctl, const struct raftclient_answer *response) {
    const struct json_span result = {response->result, response->result_size};
    if (ctl->options->json || result.data == NULL || !print_tables(result, false)) {
        return propose_print_result(ctl, response);
    }
    return fflush(stdout) == 0 && !ferror(stdout);
}

/* -- Requests -- */

/* Returns {NAME: TEXT}, which the caller frees. */
static char *make_request(const char *name, struct json_span text) {
    struct json_writer writer = {0};
    size_t size;
    json_write_object_begin(&writer);
    json_write_member_string(&writer, name, text.data, text.size);
    json_write_object_end(&writer);
    return json_writer_take(&writer, &size);
}

/* Returns false if the first word shows that the statement writes. Only SQLite can decide the other cases. */
static bool may_be_read(const char *sql) {
    static const char *const keywords[] = {"SELECT", "WITH", "VALUES", "PRAGMA", "EXPLAIN"};
    sql += strspn(sql, " \t\r\n");
    for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++) {
        if (strncasecmp(sql, keywords[i], strlen(keywords[i])) == 0) {
            return true;
        }
    }
    return !isalpha((unsigned char)*sql);
}

/* A query changes nothing, so it is safe to try one first. The state machine refers a write to /v1/propose. */
static int run_statement(struct ctl *ctl, const char *sql, const char *request) {
    if (may_be_read(sql)) {
        const struct raftclient_answer *response =
            raftclient_query(ctl->client, request, strlen(request), RAFTCLIENT_LINEARIZABLE, 0);
        if (response->outcome == RAFTCLIENT_DONE) {
            return print_result(ctl, response) ? CTL_DONE : CTL_FAILED;
        }
        if (response->outcome != RAFTCLIENT_REJECTED || strstr(response->detail, "/v1/propose") == NULL) {
            return ctl_judge(response);
        }
    }
    return propose_one(ctl, request, print_result);
}

/* Returns the script without its byte order mark. Records any error in `source`. */
static struct json_span read_script(struct source *source, bool is_input) {
    source->keeps_inner_cr = true;
    source_take(source, source_has_text(source, 0, "\xEF\xBB\xBF") ? 3 : 0);
    if (source_peek(source, SCRIPT_BYTES_MAX) != SOURCE_END) {
        source_fail(source, 0, "it has more than %d bytes; split it", SCRIPT_BYTES_MAX);
    }
    if (is_input && source_peek(source, 0) == SOURCE_END) { /* The output of a program that has failed. */
        source_fail(source, 0, "it is empty");
    }
    return (struct json_span){source->data + source->at, source->size - source->at};
}

static int run_script(struct ctl *ctl, const char *path) {
    const bool is_input = strcmp(path, "-") == 0;
    FILE *file = is_input ? stdin : fopen(path, "r");
    if (file == NULL) {
        return ctl_fail("%s cannot be read: %s", path, strerror(errno));
    }
    struct source source;
    source_open(&source, file, ctl->options->encoding, SCRIPT_BYTES_MAX);
    char *request = make_request("script", read_script(&source, is_input));
    int code = CTL_FAILED;
    const char *name = is_input ? "standard input" : path;
    if (source.error_line > 0) {
        fprintf(stderr, "raftctl: %s, line %" PRIu64 ": %s\n", name, source.error_line, source.error);
    } else if (source.error[0] != '\0') {
        fprintf(stderr, "raftctl: %s: %s\n", name, source.error);
    } else {
        code = propose_one(ctl, request, print_result);
        if (ctl->client->answer.status == STATUS_TOO_LARGE) {
            fputs("raftctl: split the script, raise --max-command-bytes, or load it with sqlite3 and use raftd --restore\n",
                  stderr);
        }
    }
    free(request);
    source_close(&source);
    (void)fclose(file);
    return code;
}

/* Prints the state machine's name if it is not SQLite and has rejected the request. Returns `code`. */
static int report_other_machine(const struct ctl *ctl, int code) {
    const struct raftclient_answer *response = &ctl->client->answer;
    struct json_span status, name;
    if ((response->status == STATUS_INVALID || response->status == STATUS_REJECTED) &&
        ctl_get(ctl, "/v1/status", &response) == CTL_DONE &&
        json_scan(response->body, response->body_size, &status, NULL) && json_member(status, "machine", &name) &&
        memmem(name.data, name.size, "sqlite", strlen("sqlite")) == NULL) {
        fprintf(stderr, "raftctl: sql needs --machine sqlite, but the cluster runs %.*s\n", (int)name.size, name.data);
    }
    return code;
}

int sql_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    const char *sql = options->argument_count > 0 ? options->arguments[0] : "-";
    const size_t count = options->argument_count + (options->file != NULL);
    if (count > 1 || (count == 0 && isatty(STDIN_FILENO))) {
        return ctl_wrong("sql takes one statement in quotes, or -, or --file FILE");
    }
    ctl->client->on_retry = propose_report_full_storage;
    /* A retry restarts a query, so a slow one needs a long attempt. The rest of the timeout is for a retry. */
    ctl->client->options.attempt_ms = (ctl->client->options.timeout_ms / 2) + 1;
    if (strcmp(sql, "-") == 0) {
        return report_other_machine(ctl, run_script(ctl, options->file != NULL ? options->file : "-"));
    }
    if (access(sql, F_OK) == 0 || !json_is_utf8(json_span_of(sql))) {
        return ctl_wrong("a statement must be SQL in UTF-8; to run a file, use --file FILE");
    }
    char *request = make_request("sql", json_span_of(sql));
    int code = report_other_machine(ctl, run_statement(ctl, sql, request));
    free(request);
    return code;
}
