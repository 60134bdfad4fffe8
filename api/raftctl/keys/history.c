/* raftctl history. Standard output has one line for each change; all else goes to standard error. */
#include "api/raftctl/keys/range.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/table.h"
#include "server/base/utc_text.h"

#include <inttypes.h>
#include <stdlib.h>

constexpr uint64_t PAGE_ENTRIES = 1000;
constexpr size_t COLUMNS = 5;

/* Formats a stored value as one line of JSON, shortened if it is long. Returns `out_text`. */
static const char *format_value(struct json_span value, char out_text[OUTPUT_NAME_SIZE]) {
    struct json_writer line = {};
    json_write_value_one_line(&line, value);
    output_format_name((struct json_span){line.data, line.size}, out_text);
    json_writer_discard(&line);
    return out_text;
}

/* The members of an entry. A missing one has no data. */
struct change {
    struct json_span key, prefix, index, utc_ms, by, previous, value, purged, expires;
};

static struct change parse_change(struct json_span entry) {
    struct change change = {};
    const struct {
        const char *name;
        struct json_span *value;
    } members[] = {{"key", &change.key},       {"index", &change.index},       {"utc_ms", &change.utc_ms},
                   {"value", &change.value},   {"previous", &change.previous}, {"by", &change.by},
                   {"prefix", &change.prefix}, {"purged", &change.purged},     {"expires", &change.expires}};
    if (json_type(entry) != JSON_OBJECT) {
        return change;
    }
    struct json_span name, value;
    for (struct json_cursor cursor = json_open(entry); json_next_member(&cursor, &name, &value);) {
        for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
            if (json_string_is(name, members[i].name)) {
                *members[i].value = value;
                break;
            }
        }
    }
    return change;
}

/* Returns the word for a change that has no value. */
static const char *describe_change(const struct change *change) {
    if (change->prefix.data != nullptr) {
        return "deleted by prefix; too large to keep";
    }
    if (json_span_is(change->purged, "true")) {
        return "purged";
    }
    return json_span_is(change->expires, "true") ? "got a TTL" : "deleted";
}

/* Adds a string, escaped for a terminal, or "-" if it is missing. */
static void add_string(struct table *table, struct json_span string) {
    char *text = output_format_string(string);
    table_add_text(table, text != nullptr ? text : "-");
    free(text);
}

static void add_change(struct table *table, struct json_span entry) {
    const struct change change = parse_change(entry);
    uint64_t index = 0, utc_ms = 0;
    char time[UTC_TEXT_SIZE] = "-";
    if (change.index.data != nullptr) {
        (void)json_number_uint64(change.index, UINT64_MAX, &index);
    }
    if (change.utc_ms.data != nullptr && json_number_uint64(change.utc_ms, INT64_MAX, &utc_ms)) {
        utc_text(utc_ms, time);
    }
    table_cell(table, "%" PRIu64, index);
    table_add_text(table, time);
    add_string(table, change.by);
    add_string(table, change.key.data != nullptr ? change.key : change.prefix);

    char value_text[OUTPUT_NAME_SIZE], previous_text[OUTPUT_NAME_SIZE];
    const char *text = change.value.data != nullptr ? format_value(change.value, value_text) : describe_change(&change);
    if (change.previous.data != nullptr) {
        table_cell(table, "%s (was %s)", text, format_value(change.previous, previous_text));
    } else {
        table_add_text(table, text);
    }
}

/* Returns the number of changes. A failed write shows in ferror(stdout), which main checks. */
static size_t print_page(const struct options *options, const struct history_page *page) {
    struct table table = {.columns = COLUMNS};
    struct json_span entry;
    size_t count = 0;
    for (struct json_cursor cursor = json_open(page->entries); json_next_element(&cursor, &entry); count++) {
        if (options->json) {
            ctl_line(entry.data, entry.size);
        } else {
            add_change(&table, entry);
        }
    }
    table_print(&table, stdout);
    return count;
}

static void print_since(struct range range, const struct history_page *page) {
    char time[UTC_TEXT_SIZE];
    utc_text(page->since_ms, time);
    const bool has_time = page->since_ms > 0;
    ctl_note("the history of this %s is complete since index %" PRIu64 "%s%s", range.is_prefix ? "prefix" : "key",
             page->since, has_time ? ", " : "", has_time ? time : "");
}

int history_run(struct ctl *ctl) {
    struct range range;
    if (!range_parse(ctl->options, "history", &range)) {
        return CTL_WRONG_OPTION;
    }
    int code = ctl_judge(range_check_machine(ctl));
    if (code != CTL_DONE) {
        return code;
    }
    struct history_page page = {};
    size_t count = 0;
    do {
        const struct history_page previous = page;
        code = ctl_judge(range_fetch_history(ctl, range, previous.after, PAGE_ENTRIES, &page));
        if (code != CTL_DONE) {
            return code;
        }
        count += print_page(ctl->options, &page);
        if (fflush(stdout) != 0 || ferror(stdout)) {
            return CTL_FAILED;
        }
    } while (page.after[0] != '\0');

    if (count == 0) {
        ctl_note("no change is recorded; keys with a TTL and add leave no history");
        range_suggest_prefix(range);
    }
    print_since(range, &page);
    return CTL_DONE;
}
