#include "api/kv/list.h"

#include "api/http/http.h"
#include "api/permission/permission.h"
#include "api/routes/event_stream.h"
#include "api/routes/query.h"
#include "api/submit/submit.h"
#include "server/base/memory.h"

#include <inttypes.h>
#include <stdio.h>

/* A list up to this size is sent at once, and keeps its connection. */
static constexpr size_t SHORT_LIST_BYTES = 256 * 1024;

/* The `source` of the event stream. */
struct kv_list {
    bool is_json;
    bool with_meta;
    bool omits_values;
    bool has_begun;   /* The members before the first entry are written. */
    raft_index index; /* The index of the state. Valid once `has_begun` is set. */
    uint64_t count;   /* The number of entries so far. */
    uint64_t count_max;
};

static void count_query(const struct request *request, const struct problem *problem) {
    request->api->http_metrics.queries[http_metrics_outcome(problem, false)]++;
}

static struct answer describe_response(const struct event_stream *stream) {
    const struct kv_list *list = stream->source;
    return (struct answer){.status = MHD_HTTP_OK,
                           .content_type = ANSWER_JSON,
                           .index = list->index,
                           .consistency = query_consistency_name(stream->request->parameters.consistency)};
}

/* Ends the source and the response with an error. */
static void fail_list(struct event_stream *stream, enum problem_code code, const char *detail) {
    struct problem problem;
    problem_set(&problem, code, false, "%s", detail);
    count_query(stream->request, &problem);
    node_cancel(stream->request->api->node, stream->request->ticket);
    event_stream_end(stream, &problem, nullptr, 0);
}

static void begin_list(struct event_stream *stream, raft_index index) {
    struct kv_list *list = stream->source;
    char head[sizeof "{\"index\":18446744073709551615,\"entries\":["];
    (void)snprintf(head, sizeof head, "{\"index\":%" PRIu64 ",\"entries\":[", index);
    json_write_raw(event_stream_write(stream), head);
    list->has_begun = true;
    list->index = index;
}

static void finish_list(struct event_stream *stream, bool has_more) {
    const struct answer response = describe_response(stream);
    count_query(stream->request, &(struct problem){});
    node_cancel(stream->request->api->node, stream->request->ticket);
    json_write_raw(event_stream_write(stream), has_more ? "],\"more\":true}\n" : "],\"more\":false}\n");
    event_stream_finish_document(stream, &response);
}

/* Returns false if the source must pause, or has been cancelled. */
static bool send_entry(struct event_stream *stream, const struct key_entry *entry) {
    struct kv_list *list = stream->source;
    if (!event_stream_reserve(stream, list->omits_values ? 0 : entry->value.size)) {
        return false;
    }
    struct json_writer *out = event_stream_write(stream);
    struct kv_entry shown = kv_entry_of(entry, list->is_json);
    shown.omits_value = list->omits_values;
    out->need_comma = list->count++ > 0;
    json_write_object_begin(out);
    kv_write_entry_members(out, &shown, false);
    if (list->with_meta) {
        kv_write_expiry(out, entry);
    }
    json_write_object_end(out);
    if (event_stream_is_open(stream)) {
        return event_stream_send(stream);
    }
    if (out->size < SHORT_LIST_BYTES && charge_try(&stream->request->response_charge, out->size)) {
        return true;
    }
    const struct answer response = describe_response(stream);
    return event_stream_open_document(stream, &response) && event_stream_send(stream);
}

static bool on_event(void *context, const struct key_event *event) {
    struct event_stream *stream = context;
    const struct kv_list *list = stream->source;
    if (!list->has_begun) {
        begin_list(stream, event->position.seen);
        return true;
    }
    /* The node has given up the view, because it kept too many replaced values alive, or the state was replaced. */
    if (event->position.seen != list->index || event->kind == KEY_EVENT_RESET) {
        fail_list(stream, PROBLEM_OVERLOADED, "the node could not keep the state of this list; try again soon");
        return false;
    }
    if (event->kind == KEY_EVENT_SYNCED || list->count == list->count_max) {
        finish_list(stream, event->kind != KEY_EVENT_SYNCED);
        return false;
    }
    return send_entry(stream, &event->entry);
}

static void on_ended(void *context, const struct problem *problem, const struct key_position * /* position */) {
    struct event_stream *stream = context;
    count_query(stream->request, problem);
    event_stream_end(stream, problem, nullptr, 0);
}

static void on_timeout(struct request *request) {
    fail_list(request->state, PROBLEM_TIMEOUT, "the list could not begin in time");
}

void kv_list_begin(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    const struct machine_keys keys = {.extent = MACHINE_PREFIX, .key = call->key.data, .key_size = call->key.size};
    struct problem problem;
    if (!permission_hold_keys(request, &keys, &problem)) {
        request_deny(request, &problem);
        return;
    }
    const struct kv_list list = {.is_json = dialect->is_json,
                                 .with_meta = call->meta,
                                 .omits_values = call->keys,
                                 .count_max = call->first > 0 ? call->first : UINT64_MAX};
    struct event_stream *stream = event_stream_begin_document(request, node_watch_keys_resume);
    stream->source = memory_copy(&list, sizeof list);
    const struct key_watch watch = {.key = call->key,
                                    .is_prefix = true,
                                    .consistency = request->parameters.consistency,
                                    .min_index = request->parameters.min_index,
                                    .wait = request->parameters.wait};
    request_wait_due(request, on_timeout);
    /* The initial read times out earlier, with a better reason. */
    http_set_due(request, watch.wait.timeout_ms + EVENT_STREAM_CHECK_MS);
    const struct key_watcher watcher = {.context = stream, .client = request->client, .event = on_event, .ended = on_ended};
    /* The keys are checked already, so this cannot fail. */
    (void)api_read(api_prepare_submission(request), (struct api_read){.key_watch = &watch, .key_watcher = &watcher},
                   &problem);
    request->ticket = request->submission.ticket;
}
