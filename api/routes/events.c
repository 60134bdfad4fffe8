#include "api/routes/events.h"

#include "api/http/answer.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/disk/absences.h"

#include <stdlib.h>

static void write_event(const struct event *event, uint64_t now_ms, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "age_ms", now_ms - event->at_ms);
    json_write_member_text(writer, "kind", event_kind_name(event->kind));
    json_write_member_uint64(writer, "term", event->term);
    json_write_member_uint64(writer, "subject", event->subject);
    if (event->change != EVENT_CHANGE_NONE) {
        static const char *const changes[] = {[EVENT_CHANGE_ADDED] = "added",
                                              [EVENT_CHANGE_REMOVED] = "removed",
                                              [EVENT_CHANGE_REPLACED] = "replaced",
                                              [EVENT_CHANGE_PROMOTED] = "promoted",
                                              [EVENT_CHANGE_DEMOTED] = "demoted"};
        json_write_member_text(writer, "change", changes[event->change]);
        json_write_member_uint64(writer, "member", event->member);
    }
    json_write_object_end(writer);
}

static void write_absence(const struct absence *absence, bool is_ongoing, int64_t now_ms, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "age_ms", (uint64_t)(now_ms - absence->to_ms));
    json_write_member_uint64(writer, "duration_ms", (uint64_t)(absence->to_ms - absence->from_ms));
    json_write_member_array_begin(writer, "voters");
    for (size_t i = 0; i < ABSENCES_VOTERS_MAX && absence->voters.ids[i] != 0; i++) {
        json_write_uint64(writer, absence->voters.ids[i]);
    }
    json_write_array_end(writer);
    if (is_ongoing) {
        json_write_member_bool(writer, "ongoing", true);
    }
    json_write_object_end(writer);
}

static void write_absences(const struct absences *absences, struct json_writer *writer) {
    static const char *const names[] = {
        [ABSENCE_DOWN] = "downtimes", [ABSENCE_FROZEN] = "pauses", [ABSENCE_NO_MAJORITY] = "without_majority"};
    for (enum absence_kind kind = ABSENCE_DOWN; kind <= ABSENCE_NO_MAJORITY; kind++) {
        json_write_member_array_begin(writer, names[kind]);
        for (size_t i = 0; absences != nullptr && i < absences->count; i++) {
            const struct absence *absence = &absences->list[i];
            if (absence->kind == kind && absences->now_ms - absence->to_ms < EVENT_KEPT_MS) {
                write_absence(absence, absences->is_ongoing && i == absences->count - 1, absences->now_ms, writer);
            }
        }
        json_write_array_end(writer);
    }
    const int64_t recorded_ms = absences == nullptr ? 0 : absences->now_ms - absences->since_ms;
    json_write_member_uint64(writer, "recorded_ms", (uint64_t)MIN(recorded_ms, EVENT_KEPT_MS));
}

void events_write(const struct api *api, struct json_writer *writer) {
    struct event *events = memory_alloc(EVENTS_MAX * sizeof *events);
    struct node_brief brief;
    uint64_t now_ms;
    size_t count = node_events(api->node, events, &now_ms);
    node_brief(api->node, &brief);
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", brief.id);
    json_write_member_array_begin(writer, "events");
    for (size_t i = 0; i < count; i++) {
        write_event(&events[i], now_ms, writer);
    }
    json_write_array_end(writer);
    static const char *const spans[SAMPLES_SPANS] = {"samples", "hour", "day"};
    for (unsigned i = 0; i < SAMPLES_SPANS; i++) {
        json_write_name(writer, spans[i]);
        samples_write(&api->samples, i, api->now_ms, writer);
    }
    write_absences(api->options.absences, writer);
    json_write_object_end(writer);
    free(events);
}

void events_handle(struct request *request) {
    struct json_writer writer = {0};
    events_write(request->api, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}
