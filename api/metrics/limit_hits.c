#include "api/metrics/limit_hits.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void limit_hits_add(struct limit_hits all[LIMIT_COUNT], enum limit limit, uint64_t now_ms,
                    const struct diagnostics *diagnostics) {
    if (limit == LIMIT_COUNT) {
        return;
    }
    struct limit_hits *hits = &all[limit];
    hits->count++;
    hits->last_ms = now_ms;
    if (now_ms >= hits->next_log_ms) {
        const struct limit_row *row = limit_row_of(limit);
        hits->next_log_ms = now_ms + LIMIT_HITS_LOG_MS;
        diagnostics_write(diagnostics, row->kind == LIMIT_OF_CLIENT ? DIAGNOSTICS_INFO : DIAGNOSTICS_WARNING, "limits",
                          "%s: %s limit=%s hits=%" PRIu64, row->effect, row->advice, row->name, hits->count);
    }
}

enum limit limit_hits_find_in_result(const struct message_outcome *outcome) {
    static const char prefix[] = "{\"raftd_error\":"; /* Replaces an invalid result of a plugin. */
    const struct json_span result = outcome->result;
    if (outcome->omitted) { /* A retry gets no result if its session has not kept one. */
        return outcome->duplicate ? LIMIT_COUNT : LIMIT_RESULT_BYTES;
    }
    if (result.size < sizeof prefix || memcmp(result.data, prefix, sizeof prefix - 1) != 0) {
        return LIMIT_COUNT;
    }
    char text[PROBLEM_DETAIL_SIZE];
    (void)snprintf(text, sizeof text, "%.*s", (int)(result.size < sizeof text ? result.size : sizeof text), result.data);
    return limit_find_by_error(PROBLEM_INVALID_COMMAND, text);
}

void limit_hits_write_status(const struct limit_hits all[LIMIT_COUNT], uint64_t now_ms, struct json_writer *writer) {
    json_write_name(writer, "limits");
    json_write_array_begin(writer);
    for (enum limit limit = LIMIT_NONE + 1; limit < LIMIT_COUNT; limit++) {
        const struct limit_hits *hits = &all[limit];
        if (hits->count > 0) {
            json_write_object_begin(writer);
            json_write_member_text(writer, "name", limit_row_of(limit)->name);
            json_write_member_text(writer, "option", limit_row_of(limit)->option);
            json_write_member_uint64(writer, "hits", hits->count);
            json_write_member_uint64(writer, "last_hit_ms", now_ms - hits->last_ms);
            json_write_object_end(writer);
        }
    }
    json_write_array_end(writer);
}

void limit_hits_write_metrics(const struct limit_hits all[LIMIT_COUNT], struct exposition *text) {
    static const char *const kinds[] = {[LIMIT_OF_CLIENT] = "client", [LIMIT_OF_NODE] = "node", [LIMIT_OF_SPACE] = "space"};
    exposition_begin(
        text, "raftd_limit_hits_total", "counter",
        "Requests and connections that a limit has turned away. With kind node, the node was at its capacity.");
    for (enum limit limit = LIMIT_NONE + 1; limit < LIMIT_COUNT; limit++) {
        const struct limit_row *row = limit_row_of(limit);
        char labels[EXPOSITION_LABELS_SIZE];
        (void)snprintf(labels, sizeof labels, "limit=\"%s\",kind=\"%s\",option=\"%s\"", row->name, kinds[row->kind],
                       row->option);
        exposition_number(text, labels, all[limit].count);
    }
}
