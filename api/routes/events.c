#include "api/routes/events.h"

#include "api/http/answer.h"

#include "server/base/memory.h"
#include "server/disk/downtimes.h"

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

static void write_downtimes(const struct downtimes *downtimes, uint64_t now_ms, struct json_writer *writer) {
    json_write_member_array_begin(writer, "downtimes");
    for (size_t i = 0; downtimes != NULL && i < downtimes->count; i++) {
        const struct downtime *downtime = &downtimes->list[i];
        uint64_t age_ms = downtimes_age_ms(downtimes, downtime, now_ms);
        if (age_ms < EVENT_KEPT_MS) {
            json_write_object_begin(writer);
            json_write_member_uint64(writer, "age_ms", age_ms);
            json_write_member_uint64(writer, "duration_ms", downtime->to_ms - downtime->from_ms);
            json_write_member_array_begin(writer, "voters");
            for (size_t j = 0; j < DOWNTIMES_VOTERS_MAX && downtime->voters[j] != 0; j++) {
                json_write_uint64(writer, downtime->voters[j]);
            }
            json_write_array_end(writer);
            json_write_object_end(writer);
        }
    }
    json_write_array_end(writer);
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
    write_downtimes(api->options.downtimes, now_ms, writer);
    json_write_object_end(writer);
    free(events);
}

void events_handle(struct request *request) {
    struct json_writer writer = {0};
    events_write(request->api, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}
