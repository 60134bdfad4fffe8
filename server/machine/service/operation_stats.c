#include "server/machine/service/operation_stats.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/text.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    SLOW_LAP_MS = 500,   /* With the rests between the runs, other watches then wait for 2 s. */
    ESCAPE_SIZE_MAX = 6, /* The size of "\u0041". */
    NAME_LITERAL_SIZE = ESCAPE_SIZE_MAX * OPERATION_NAME_SIZE
};

const char *operation_kind_name(enum operation_kind kind) {
    static const char *const names[] = {
        [OPERATION_COMMAND] = "command", [OPERATION_PRIVATE] = "private", [OPERATION_QUERY] = "query"};
    return names[kind];
}

const char *operation_incident_name(enum operation_incident_kind kind) {
    static const char *const names[] = {[OPERATION_ERRORS] = "errors",
                                        [OPERATION_DELAYS] = "delays",
                                        [OPERATION_TIMER_REFUSALS] = "timer_refusals",
                                        [OPERATION_WATCH_DELAYS] = "watch_delays"};
    return names[kind];
}

void operation_stats_init(struct operation_stats *stats) {
    *stats = (struct operation_stats){0};
    pthread_mutex_init(&stats->lock, NULL);
}

static void free_rows(struct operation_stats *stats) {
    for (size_t i = 0; i < stats->count; i++) {
        free(stats->rows[i].traceback);
    }
    free(stats->rows);
}

void operation_stats_clear(struct operation_stats *stats) {
    free_rows(stats);
    pthread_mutex_destroy(&stats->lock);
}

/* -- Rows -- */

/* Returns false if `literal` is not a name that a row can have. */
static bool decode_name(struct json_span literal, char out_name[NAME_LITERAL_SIZE]) {
    if (literal.size == 0 || literal.size > NAME_LITERAL_SIZE || json_type(literal) != JSON_STRING) {
        return false;
    }
    const size_t size = json_string_decode(literal, out_name);
    out_name[size] = '\0';
    return size < OPERATION_NAME_SIZE && strlen(out_name) == size && !text_replace_surrogates(out_name);
}

/* Returns the member, or an empty span. */
static struct json_span get_member(struct json_span object, const char *name) {
    struct json_span value;
    return object.size > 0 && json_member(object, name, &value) ? value : (struct json_span){0};
}

static struct json_cursor open_array(struct json_span value) {
    return json_open(value.size > 0 && json_type(value) == JSON_ARRAY ? value : json_span_of("[]"));
}

/* Returns the row, or NULL. `out_position` receives the place in the order that it has, or would have. */
static struct operation_row *search_row(const struct operation_stats *stats, const char *name, enum operation_kind kind,
                                        size_t *out_position) {
    size_t low = 0;
    for (size_t high = stats->count; low < high;) {
        const size_t middle = (low + high) / 2;
        struct operation_row *row = &stats->rows[middle];
        const int name_order = strcmp(name, row->name);
        const int order = name_order != 0 ? name_order : (int)kind - (int)row->kind;
        if (order == 0) {
            *out_position = middle;
            return row;
        }
        if (order < 0) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    *out_position = low;
    return NULL;
}

/* Returns the row, or NULL. OPERATION_PRIVATE also finds a public command. */
static struct operation_row *find_row(const struct operation_stats *stats, const char *name, enum operation_kind kind) {
    size_t position;
    struct operation_row *row = search_row(stats, name, kind, &position);
    return row == NULL && kind == OPERATION_PRIVATE ? search_row(stats, name, OPERATION_COMMAND, &position) : row;
}

/* Returns the row that a member of `object` names, or NULL. */
static struct operation_row *find_named_row(const struct operation_stats *stats, struct json_span object,
                                            const char *member, enum operation_kind kind) {
    char name[NAME_LITERAL_SIZE];
    return decode_name(get_member(object, member), name) ? find_row(stats, name, kind) : NULL;
}

/* Returns the row of a call, or NULL. Most requests begin with a plain "op". Parsing them would slow a batch by 3 %. */
static struct operation_row *find_call_row(const struct operation_stats *stats, const struct operation_call *call) {
    static const char prefix[] = "{\"op\":";
    if (call->request.size >= sizeof prefix && memcmp(call->request.data, prefix, sizeof prefix - 1) == 0) {
        const char *at = call->request.data + sizeof prefix - 1;
        at += *at == ' ' ? 1 : 0;
        char name[OPERATION_NAME_SIZE];
        const bool is_string = *at++ == '"'; /* The request is valid JSON, so the string ends within it. */
        for (size_t i = 0; is_string && i < sizeof name && at[i] != '\\'; i++) {
            if (at[i] == '"') {
                name[i] = '\0';
                return find_row(stats, name, call->kind);
            }
            name[i] = at[i];
        }
    }
    return find_named_row(stats, call->request, "op", call->kind);
}

/* -- Declarations -- */

/* Adds a row to `next`, which has the full capacity. Moves the counts from `previous`, if that has the row. */
static void declare_row(struct operation_stats *next, struct operation_stats *previous, const char *name,
                        enum operation_kind kind) {
    size_t position;
    if (next->count == OPERATION_ROWS_MAX || search_row(next, name, kind, &position) != NULL) {
        return;
    }
    struct operation_row *row = &next->rows[position];
    memmove(row + 1, row, (next->count++ - position) * sizeof *row);
    struct operation_row *kept = search_row(previous, name, kind, &position);
    if (kept != NULL) {
        *row = *kept;
        kept->traceback = NULL;
    } else {
        *row = (struct operation_row){.kind = kind};
        memcpy(row->name, name, strlen(name));
    }
}

/* Adds a row for each element of `examples`, which are requests. */
static void declare_rows(struct operation_stats *next, struct operation_stats *previous, struct json_span examples,
                         enum operation_kind kind) {
    char name[NAME_LITERAL_SIZE];
    struct json_span example;
    for (struct json_cursor cursor = open_array(examples); json_next_element(&cursor, &example);) {
        if (decode_name(get_member(example, "op"), name)) {
            declare_row(next, previous, name, kind);
        }
    }
}

void operation_stats_declare(struct operation_stats *stats, struct json_span hello) {
    const struct json_span operations = get_member(hello, "operations");
    struct operation_stats next = {.rows = memory_alloc(OPERATION_ROWS_MAX * sizeof *next.rows)};
    pthread_mutex_lock(&stats->lock);
    declare_rows(&next, stats, get_member(operations, "commands"), OPERATION_COMMAND);
    declare_rows(&next, stats, get_member(operations, "private"), OPERATION_PRIVATE);
    declare_rows(&next, stats, get_member(operations, "queries"), OPERATION_QUERY);
    free_rows(stats);
    stats->rows = next.rows;
    stats->count = next.count;
    pthread_mutex_unlock(&stats->lock);
}

/* -- Counts -- */

/* Returns the text of a JSON string, cut to fit `capacity`. Each control character becomes a space, except for a newline
 * if `keeps_lines`. The caller frees the text. */
static char *decode_text(struct json_span literal, size_t capacity, bool keeps_lines) {
    char *decoded = memory_alloc(literal.size);
    const size_t size = json_string_decode(literal, decoded);
    const size_t kept = text_without_partial_character(decoded, MIN(size, capacity - 1));
    for (size_t i = 0; i < kept; i++) {
        if ((unsigned char)decoded[i] < ' ' && !(keeps_lines && decoded[i] == '\n')) {
            decoded[i] = ' ';
        }
    }
    char *text = memory_text(decoded, kept);
    text_replace_surrogates(text);
    free(decoded);
    return text;
}

static void record_incident(struct operation_incidents *incidents, struct json_span literal, uint64_t now_ms) {
    char *message = decode_text(literal, sizeof incidents->message, false);
    incidents->count++;
    incidents->last_ms = now_ms;
    memcpy(incidents->message, message, strlen(message) + 1);
    free(message);
}

/* Wrong arguments of a timer are the service's own failure. */
static void record_error(struct operation_incidents *errors, const struct operation_call *call,
                         const struct effects *outcome) {
    const bool is_invalid = outcome->is_invalid && call->kind != OPERATION_PRIVATE;
    if (is_invalid && errors->count > 0 && !errors->is_invalid && call->now_ms < errors->last_ms + OPERATION_FAILURE_MS) {
        errors->count++;
        return;
    }
    record_incident(errors, outcome->refused, call->now_ms);
    errors->is_invalid = is_invalid;
}

/* A program begins no command after 20 ms of a request, so a long time in one report is that of a single call. */
static void add_time(struct operation_row *row, uint64_t time_us, uint64_t now_ms) {
    row->time_us += time_us;
    if (time_us / 1000 >= OPERATION_SLOW_MS) {
        char literal[OPERATION_MESSAGE_SIZE];
        snprintf(literal, sizeof literal, "\"a call took %" PRIu64 " ms\"", time_us / 1000);
        record_incident(&row->incidents[OPERATION_DELAYS], json_span_of(literal), now_ms);
    }
}

void operation_stats_count(struct operation_stats *stats, const struct operation_call *call,
                           const struct effects *outcome) {
    pthread_mutex_lock(&stats->lock);
    struct operation_row *row = find_call_row(stats, call);
    if (row != NULL) {
        row->calls++;
        if (outcome->refused.size > 0 && outcome->refusal.size > 0) {
            row->refusals++;
            if (call->kind == OPERATION_PRIVATE) {
                record_incident(&row->incidents[OPERATION_TIMER_REFUSALS], outcome->refused, call->now_ms);
            }
        } else if (outcome->refused.size > 0) {
            record_error(&row->incidents[OPERATION_ERRORS], call, outcome);
        }
    }
    pthread_mutex_unlock(&stats->lock);
}

void operation_stats_add_time(struct operation_stats *stats, const struct operation_call *call, uint64_t time_us) {
    pthread_mutex_lock(&stats->lock);
    struct operation_row *row = find_call_row(stats, call);
    if (row != NULL) {
        add_time(row, time_us, call->now_ms);
    }
    pthread_mutex_unlock(&stats->lock);
}

static void add_to_lap(struct operation_row *row, uint64_t number, uint64_t time_ms, uint64_t now_ms) {
    struct operation_lap *lap = &row->lap;
    if (lap->number != number || lap->time_ms >= SLOW_LAP_MS) {
        *lap = (struct operation_lap){.number = number};
    }
    lap->runs++;
    lap->time_ms += time_ms;
    if (lap->time_ms >= SLOW_LAP_MS) {
        char literal[OPERATION_MESSAGE_SIZE];
        snprintf(literal, sizeof literal, "\"%" PRIu64 " of its watched queries took %" PRIu64 " ms together\"", lap->runs,
                 lap->time_ms);
        record_incident(&row->incidents[OPERATION_WATCH_DELAYS], json_span_of(literal), now_ms);
    }
}

void operation_stats_add_watched_run(struct operation_stats *stats, const struct operation_call *call, uint64_t time_ms,
                                     uint64_t lap) {
    pthread_mutex_lock(&stats->lock);
    struct operation_row *row = find_call_row(stats, call);
    if (row != NULL && time_ms < OPERATION_SLOW_MS) {
        add_to_lap(row, lap, time_ms, call->now_ms);
    }
    pthread_mutex_unlock(&stats->lock);
}

/* -- Reports -- */

static void add_report_item(struct operation_stats *stats, struct json_span item, bool trusts_times, uint64_t now_ms) {
    struct operation_row *row = find_named_row(stats, item, "command", OPERATION_PRIVATE);
    row = row != NULL ? row : find_named_row(stats, item, "query", OPERATION_QUERY);
    if (row == NULL) {
        return;
    }
    struct json_span name;
    struct json_span value;
    for (struct json_cursor cursor = json_open(item); json_next_member(&cursor, &name, &value);) {
        const bool is_text = json_type(value) == JSON_STRING;
        uint64_t time_us;
        if (json_string_is(name, "time_us") && trusts_times && json_number_uint64(value, UINT32_MAX, &time_us)) {
            add_time(row, time_us, now_ms);
        } else if (json_string_is(name, "traceback") && is_text) {
            free(row->traceback);
            row->traceback = decode_text(value, OPERATION_TRACEBACK_SIZE, true);
            row->traceback_ms = now_ms;
        }
    }
}

void operation_stats_add_report(struct operation_stats *stats, struct json_span report, bool trusts_times,
                                uint64_t now_ms) {
    struct json_span item;
    for (struct json_cursor cursor = open_array(report); json_next_element(&cursor, &item);) {
        pthread_mutex_lock(&stats->lock);
        add_report_item(stats, item, trusts_times, now_ms);
        pthread_mutex_unlock(&stats->lock);
    }
}

void operation_stats_visit(struct operation_stats *stats, void (*on_row)(void *context, const struct operation_row *row),
                           void *context) {
    pthread_mutex_lock(&stats->lock);
    for (size_t i = 0; i < stats->count; i++) {
        on_row(context, &stats->rows[i]);
    }
    pthread_mutex_unlock(&stats->lock);
}
