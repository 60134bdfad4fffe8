#include "api/routes/operations.h"

#include "server/base/min_max.h"
#include "server/machine/service/operation_stats.h"
#include "server/machine/traits.h"

#include <assert.h>
#include <stdio.h>

static bool is_service(const struct api *api) {
    return machine_traits_of(api->options.machine)->is_service;
}

/* -- JSON -- */

struct listing {
    struct json_writer *writer;
    uint64_t now_ms;
};

static void write_list(const struct api *api, const char *name,
                       void (*on_row)(void *context, const struct operation_row *row), struct json_writer *writer) {
    json_write_member_array_begin(writer, name);
    operation_stats_visit(node_get_operation_stats(api->node), on_row, &(struct listing){writer, api->now_ms});
    json_write_array_end(writer);
}

static void begin_row(const struct operation_row *row, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "op", row->name);
    json_write_member_text(writer, "kind", operation_kind_name(row->kind));
}

static void write_age(const struct listing *listing, uint64_t at_ms) {
    json_write_member_uint64(listing->writer, "ago_ms", listing->now_ms - MIN(at_ms, listing->now_ms));
}

static void on_status_row(void *context, const struct operation_row *row) {
    const struct listing *listing = context;
    struct json_writer *writer = listing->writer;
    begin_row(row, writer);
    json_write_member_uint64(writer, "calls", row->calls);
    json_write_optional_uint64(writer, "refusals", row->refusals);
    json_write_optional_uint64(writer, "time_us", row->time_us);
    json_write_optional_bool(writer, "has_traceback", row->traceback != NULL);
    for (enum operation_incident_kind kind = 0; kind < OPERATION_INCIDENT_KINDS; kind++) {
        const struct operation_incidents *incidents = &row->incidents[kind];
        if (incidents->count > 0) {
            json_write_member_object_begin(writer, operation_incident_name(kind));
            json_write_member_uint64(writer, "count", incidents->count);
            write_age(listing, incidents->last_ms);
            json_write_member_text(writer, "last_message", incidents->message);
            json_write_optional_bool(writer, "invalid", incidents->is_invalid);
            json_write_object_end(writer);
        }
    }
    json_write_object_end(writer);
}

void operations_write_status(const struct api *api, struct json_writer *writer) {
    if (is_service(api)) {
        write_list(api, "operations", on_status_row, writer);
    }
}

static void on_traceback_row(void *context, const struct operation_row *row) {
    const struct listing *listing = context;
    if (row->traceback != NULL) {
        begin_row(row, listing->writer);
        write_age(listing, row->traceback_ms);
        json_write_member_text(listing->writer, "text", row->traceback);
        json_write_object_end(listing->writer);
    }
}

void operations_write_tracebacks(const struct api *api, struct json_writer *writer) {
    write_list(api, "tracebacks", on_traceback_row, writer);
}

/* -- Metrics -- */

static const char *format_labels(const struct operation_row *row, char out_labels[EXPOSITION_LABELS_SIZE]) {
    char name[EXPOSITION_VALUE_SIZE];
    static_assert(2 * OPERATION_NAME_SIZE <= EXPOSITION_VALUE_SIZE, "an escaped name must not be cut");
    snprintf(out_labels, EXPOSITION_LABELS_SIZE, "op=\"%s\",kind=\"%s\"", exposition_value(row->name, name),
             operation_kind_name(row->kind));
    return out_labels;
}

static void on_calls_row(void *text, const struct operation_row *row) {
    char labels[EXPOSITION_LABELS_SIZE];
    exposition_number(text, format_labels(row, labels), row->calls);
}

static void on_refusals_row(void *text, const struct operation_row *row) {
    char labels[EXPOSITION_LABELS_SIZE];
    exposition_number(text, format_labels(row, labels), row->refusals);
}

static void on_errors_row(void *text, const struct operation_row *row) {
    char labels[EXPOSITION_LABELS_SIZE];
    exposition_number(text, format_labels(row, labels), row->incidents[OPERATION_ERRORS].count);
}

static void on_time_row(void *text, const struct operation_row *row) {
    char labels[EXPOSITION_LABELS_SIZE];
    exposition_seconds(text, format_labels(row, labels), row->time_us);
}

void operations_write_metrics(const struct api *api, const struct node_status *status, struct exposition *text) {
    if (!is_service(api)) {
        return;
    }
    struct operation_stats *stats = node_get_operation_stats(api->node);
    /* Labels: op, kind. */
    exposition_begin(text, "raftd_operation_calls_total", "counter",
                     "Calls of the operation on this node, including refusals and errors.");
    operation_stats_visit(stats, on_calls_row, text);
    /* Labels: op, kind. */
    exposition_begin(text, "raftd_operation_refusals_total", "counter", "Calls that the handler has rejected on purpose.");
    operation_stats_visit(stats, on_refusals_row, text);
    /* Labels: op, kind. */
    exposition_begin(text, "raftd_operation_errors_total", "counter",
                     "Calls that have failed, as with an exception, a wrong argument or a timeout.");
    operation_stats_visit(stats, on_errors_row, text);
    /* Labels: op, kind. */
    exposition_begin(text, "raftd_operation_seconds_total", "counter",
                     "Time that the program has spent on the calls, including their reads.");
    operation_stats_visit(stats, on_time_row, text);
    /* It includes timers that fail, and is 0 on a follower. */
    exposition_begin(text, "raftd_timer_lateness_seconds", "gauge", "Time since the oldest waiting timer fell due.");
    exposition_seconds(text, NULL, 1000 * status->machine.timer_lateness_ms);
}
