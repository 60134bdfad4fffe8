#include "api/kv/stream.h"

#include "api/http/http.h"
#include "api/kv/stream_id.h"
#include "api/permission/permission.h"
#include "api/routes/event_stream.h"
#include "api/routes/query.h"
#include "api/routes/query_watch.h"
#include "api/submit/submit.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/json/verbatim.h"

#include <stdlib.h>

/* The `source` of the event stream. */
struct kv_stream {
    struct kv_stream_scope scope; /* Its key points to `key`. The hash is valid once `has_event` is set. */
    bool is_prefix;
    bool is_json;
    bool with_meta; /* A put shows when the key expires. */
    bool has_event;
    char key[];
};

static struct kv_stream_scope find_scope(const struct request *request, struct json_span key, bool is_prefix) {
    struct node_brief brief;
    node_brief(request->api->node, &brief);
    return kv_stream_scope_of(brief.cluster_id, key, is_prefix);
}

/* Opens the stream unless it is open. The initial event id is the one that the client sent. Returns false for a HEAD
 * request, whose stream is then freed. */
static bool open_stream(struct event_stream *stream) {
    if (event_stream_is_open(stream)) {
        return true;
    }
    size_t size = 0;
    const char *last = event_stream_last_id(stream->request, &size);
    char *id = size > 0 ? memory_text(last, size) : NULL;
    bool is_open = event_stream_open(stream, query_consistency_name(stream->request->parameters.consistency),
                                     id != NULL ? id : KV_STREAM_ID_NONE, "the keys, and each change");
    free(id);
    return is_open;
}

static void write_put(struct json_writer *out, const struct kv_stream *source, const struct key_entry *entry) {
    const struct kv_entry shown = kv_entry_of(entry, source->is_json);
    kv_write_entry_members(out, &shown, true);
    if (source->with_meta) {
        kv_write_expiry(out, entry);
    }
    if (source->with_meta && source->is_json) {
        verbatim_write(out, "verbatim", entry->value);
    }
}

static void write_event(struct json_writer *out, const struct kv_stream *source, const struct key_event *event) {
    static const char *const heads[] = {[KEY_EVENT_RESET] = "event: reset\nid: ",
                                        [KEY_EVENT_PUT] = "event: put\nid: ",
                                        [KEY_EVENT_DELETE] = "event: delete\nid: ",
                                        [KEY_EVENT_SYNCED] = "event: synced\nid: "};
    json_write_raw(out, heads[event->kind]);
    kv_stream_id_write(out, &source->scope, &event->position);
    json_write_raw(out, "\ndata: ");
    json_write_object_begin(out);
    if (event->kind == KEY_EVENT_PUT) {
        write_put(out, source, &event->entry);
    } else if (event->kind == KEY_EVENT_DELETE) {
        kv_write_key(out, event->entry.key, source->is_json);
    } else if (event->kind == KEY_EVENT_SYNCED) {
        json_write_member_uint64(out, "index", event->position.since);
    }
    json_write_object_end(out);
}

static bool on_event(void *context, const struct key_event *event) {
    struct event_stream *stream = context;
    struct kv_stream *source = stream->source;
    if (!open_stream(stream)) {
        return false;
    }
    if (!source->has_event) { /* The node may have joined its cluster since the request arrived. */
        source->scope = find_scope(stream->request, source->scope.key, source->is_prefix);
        source->has_event = true;
    }
    if (!event_stream_reserve(stream, event->entry.value.size)) {
        return false;
    }
    write_event(event_stream_write(stream), source, event);
    return event_stream_send(stream);
}

/* Sends an id without an event. It lets the client of a quiet prefix continue elsewhere while other keys change often. */
static void send_position(struct event_stream *stream, const struct key_position *position) {
    const struct kv_stream *source = stream->source;
    if (source->has_event) {
        struct json_writer *out = event_stream_write(stream);
        json_write_raw(out, "id: ");
        kv_stream_id_write(out, &source->scope, position);
        event_stream_send(stream);
    }
}

static void on_idle(struct event_stream *stream) {
    const struct key_position position = node_watch_keys_position(stream->request->api->node, stream->request->ticket);
    send_position(stream, &position);
}

static void on_ended(void *context, const struct problem *problem, const struct key_position *position) {
    send_position(context, position);
    event_stream_end(context, problem, NULL, 0);
}

/* Opens the stream if the first event takes long, so that the client sees that the node is alive. */
static void on_timer(struct request *request) {
    open_stream(request->state);
}

/* Finds the position at which the client continues. If that fails, responds with an error and returns false. */
static bool find_position(struct request *request, struct key_watch *watch, char out_key[PAIR_KEY_SIZE_MAX]) {
    struct json_span id = {0};
    id.data = event_stream_last_id(request, &id.size);
    if (id.data == NULL || id.size == 0) {
        return true;
    }
    struct problem problem;
    struct node_brief brief;
    node_brief(request->api->node, &brief);
    const struct kv_stream_scope scope = find_scope(request, watch->key, watch->is_prefix);
    if (!kv_stream_id_parse(id, &scope, &watch->position, out_key)) {
        problem_set(&problem, PROBLEM_BAD_REQUEST, false, "Last-Event-ID must be an event id from a watch of /v1/kv");
    } else if (brief.cluster_id[0] == '\0' && id.size > strlen(KV_STREAM_ID_NONE)) {
        problem_set(&problem, PROBLEM_NOT_READY, false, "Last-Event-ID names a cluster, but this node is not in one yet");
    } else {
        return true;
    }
    answer_problem(request, &problem);
    return false;
}

void kv_stream_begin(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    const struct json_span key = call->key;
    const struct machine_keys keys = {
        .extent = call->prefix ? MACHINE_PREFIX : MACHINE_KEY, .key = key.data, .key_size = key.size};
    struct problem problem;
    if (!permission_hold_keys(request, &keys, &problem)) {
        request_deny(request, &problem);
        return;
    }
    char last_key[PAIR_KEY_SIZE_MAX];
    /* A node that has applied no entry serves no stale stream, since its state would pass for an empty prefix. */
    struct key_watch watch = {.key = key,
                              .is_prefix = call->prefix,
                              .consistency = request->parameters.consistency,
                              .min_index = MAX(request->parameters.min_index, 1),
                              .wait = request->parameters.wait};
    if (!request->parameters.has_timeout) {
        watch.wait.timeout_ms = NODE_QUERY_WATCH_SILENT_MS;
    }
    if (!find_position(request, &watch, last_key)) {
        return;
    }
    struct event_stream *stream = event_stream_begin(request, node_watch_keys_resume);
    if (stream == NULL) {
        return;
    }
    struct kv_stream *source = memory_zalloc(sizeof *source + key.size);
    source->scope.key = (struct json_span){memcpy(source->key, key.data, key.size), key.size};
    source->is_prefix = call->prefix;
    source->is_json = dialect->is_json;
    source->with_meta = call->meta;
    stream->source = source;
    stream->on_idle = on_idle;
    request_wait_due(request, on_timer);
    http_set_due(request, QUERY_WATCH_OPEN_MS);
    const struct key_watcher watcher = {.context = stream, .client = request->client, .event = on_event, .ended = on_ended};
    /* The keys are checked already, so this cannot fail. */
    (void)api_read(api_prepare_submission(request), (struct api_read){.key_watch = &watch, .key_watcher = &watcher},
                   &problem);
    request->ticket = request->submission.ticket;
}
