#include "api/etcd/streams/watch.h"

#include "api/permission/permission.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/machine/etcd/etcd.h"
#include "server/machine/etcd/scope.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NO_WATCH = -1, PROGRESS_CHECK_MS = 1000, UNSENT_BYTES_MAX = 256 * 1024 };

struct gateway_watch {
    struct gateway_watch *next; /* In its stream's list. */
    struct gateway_watch *previous;
    struct gateway_stream *stream;
    struct submission pending;
    struct etcd_watcher watcher;
    struct etcd_watch_create create; /* Its keys point into `bytes`. */
    int64_t id;
    char *rejection;  /* Owned; why the watch is rejected, or NULL. */
    uint64_t from;    /* The next revision to send; 0 to start after the current one. */
    bool begun;       /* The `created` response has been sent. */
    bool held;        /* The `created` response waits for that of the watch before it. */
    bool cancelled;   /* The client cancelled the watch before it had begun. */
    bool caught_up;   /* All history has been sent; each revision now gets its own message. */
    bool synced;      /* The watch has waited in the index, and its client has not held it back since. */
    uint64_t sent_ms; /* When the last response was sent. */
    char bytes[];
};

static struct api *api_of(const struct gateway_watch *watch) {
    return watch->stream->gateway->api;
}

/* Returns false if the send buffer is full. Watches then pause until it has drained. */
static bool has_space(const struct gateway_stream *stream) {
    struct gateway_call *call = stream->call;
    return call->rpc != NULL ? grpc_unsent(call->rpc) < UNSENT_BYTES_MAX : call->transport->has_space(call);
}

static struct etcd_watch make_request(struct gateway_watch *watch) {
    return (struct etcd_watch){.create_request = &watch->create, .from = (int64_t)watch->from, .synced = watch->synced};
}

/* -- Messages -- */

static void send_response(struct gateway_watch *watch, uint64_t revision, struct etcd_watch_response *response) {
    struct etcd_header header = gateway_header(api_of(watch), revision);
    response->header = &header;
    response->watch_id = watch->id;
    watch->sent_ms = api_of(watch)->now_ms;
    watch->stream->transport->send(watch->stream, response, watch->create.fragment);
}

/* Sends the events of `count` revisions in one message. */
static void send_events(struct gateway_watch *watch, uint64_t revision, const struct etcd_revision_events *revisions,
                        size_t count, struct etcd_arena *arena) {
    size_t total = 0;
    for (size_t i = 0; i < count; i++) {
        total += revisions[i].events.count;
    }
    struct etcd_event *events = etcd_arena_alloc(arena, total * sizeof *events);
    struct etcd_watch_response response = {.events = {.items = events, .count = total}};
    for (size_t i = 0; i < count; i++) {
        memcpy(events, revisions[i].events.items, revisions[i].events.count * sizeof *events);
        events += revisions[i].events.count;
    }
    send_response(watch, revision, &response);
}

/* Sends `changes` in one message while the watch catches up, and in one message per revision afterwards. */
static void send_changes(struct gateway_watch *watch, const struct etcd_changes *changes, struct etcd_arena *arena) {
    if (!watch->caught_up && changes->count > 0) {
        send_events(watch, (uint64_t)changes->revision, changes->list, changes->count, arena);
        return;
    }
    for (size_t i = 0; i < changes->count; i++) {
        send_events(watch, (uint64_t)changes->list[i].revision, &changes->list[i], 1, arena);
    }
}

/* Sends the large revision `watch->from`. Returns false if it fits in no message. */
static bool send_large_revision(struct gateway_watch *watch, uint64_t current_revision) {
    struct gateway_stream *stream = watch->stream;
    const struct store *store = node_machine_state(api_of(watch)->node);
    struct etcd_header header = gateway_header(api_of(watch), watch->caught_up ? watch->from : current_revision);
    const struct etcd_watch_response response = {.header = &header, .watch_id = watch->id};
    watch->sent_ms = api_of(watch)->now_ms;
    const struct etcd_watch request = make_request(watch);
    watch->from++;
    return stream->transport->send_large(stream, &response, etcd_event_cursor_open(store, &request),
                                         watch->create.fragment);
}

/* -- Progress -- */

static void free_watch(struct gateway_watch *watch) {
    struct gateway_stream *stream = watch->stream;
    (void)api_withdraw(&watch->pending);
    etcd_watcher_index_remove(&stream->gateway->watchers, &watch->watcher);
    LIST_UNLINK(stream->watches, watch);
    stream->count--;
    api_of(watch)->watches--;
    free(watch->rejection);
    free(watch);
}

/* Returns true if the watch must not get progress at `revision`: a client resumes after the revision of its last
 * notification, and would then receive events from before its start revision. */
static bool starts_in_future(const struct gateway_watch *watch, uint64_t revision) {
    return watch->create.start_revision > (int64_t)revision + 1;
}

/* Returns a revision above `revision` that the stream's progress requests must wait for, or 0 if there is none. */
static uint64_t find_awaited_revision(const struct gateway_stream *stream, uint64_t revision) {
    if (revision < stream->progress_revision) {
        return stream->progress_revision;
    }
    const struct gateway_watch *watch = stream->watches;
    while (watch != NULL && !starts_in_future(watch, revision)) {
        watch = watch->next;
    }
    return watch != NULL ? (uint64_t)watch->create.start_revision - 1 : 0;
}

/* Returns true if all watches of the stream have sent every event and wait for more, and none starts beyond the revision
 * after `revision`. */
static bool is_up_to_date(const struct gateway_stream *stream, uint64_t revision) {
    for (const struct gateway_watch *watch = stream->watches; watch != NULL; watch = watch->next) {
        if (watch->watcher.status != ETCD_WATCHER_WAITING || watch->from > revision + 1) {
            return false;
        }
    }
    return true;
}

/* Responds to the pending progress requests if the stream is up to date. The ID NO_WATCH addresses all of its watches. */
static void send_progress(struct gateway_stream *stream) {
    struct gateway *gateway = stream->gateway;
    uint64_t revision = (uint64_t)gateway->watchers.revision;
    if (stream->progress_requests == 0) {
        return;
    }
    uint64_t awaited = find_awaited_revision(stream, revision);
    if (awaited != 0 && (gateway->progress_due == 0 || awaited < gateway->progress_due)) {
        gateway->progress_due = awaited;
    }
    if (awaited != 0 || !is_up_to_date(stream, revision)) {
        return;
    }
    struct etcd_header header = gateway_header(gateway->api, revision);
    struct etcd_watch_response response = {.header = &header, .watch_id = NO_WATCH};
    for (; stream->progress_requests > 0 && has_space(stream); stream->progress_requests--) {
        stream->transport->send(stream, &response, false);
    }
}

/* -- Reading events -- */

static void advance_watch(struct gateway_watch *watch);
static void query_events(struct gateway_watch *watch, bool adopts);

static void send_created(struct gateway_watch *watch, uint64_t revision) {
    watch->begun = true;
    struct etcd_watch_response response = {.created = true};
    if (watch->rejection != NULL) {
        watch->id = NO_WATCH;
        response.canceled = true;
        response.cancel_reason = json_span_of(watch->rejection);
    }
    send_response(watch, revision, &response);
    if (watch->previous != NULL && watch->previous->held) {
        watch->previous->held = false;
        query_events(watch->previous, false);
    }
}

static void cancel_watch(struct gateway_watch *watch) {
    struct etcd_watch_response response = {.canceled = true};
    send_response(watch, gateway_revision(api_of(watch)), &response);
    free_watch(watch);
}

/* Sends the changes, or the reason why the watch is cancelled. Returns false if the watch has ended and is freed. */
static bool process_changes(struct gateway_watch *watch, const struct etcd_changes *changes, struct etcd_arena *arena) {
    uint64_t revision = (uint64_t)changes->revision;
    if (!watch->begun) {
        send_created(watch, revision);
    }
    if (watch->rejection != NULL) {
        free_watch(watch);
        return false;
    }
    if (watch->cancelled) {
        cancel_watch(watch);
        return false;
    }
    if (changes->compact_revision != 0) {
        api_record_limit(api_of(watch), LIMIT_HISTORY);
        struct etcd_watch_response response = {.canceled = true, .compact_revision = changes->compact_revision};
        send_response(watch, 0, &response);
        free_watch(watch);
        return false;
    }
    send_changes(watch, changes, arena);
    watch->from = (uint64_t)changes->next;
    if (changes->next_is_large && !send_large_revision(watch, revision)) {
        api_record_limit(api_of(watch), LIMIT_RESULT_BYTES);
        struct etcd_watch_response response = {
            .canceled = true, .cancel_reason = json_span_of("etcdserver: a revision exceeds 2 GiB; watch with fragments")};
        send_response(watch, revision, &response);
        free_watch(watch);
        return false;
    }
    watch->caught_up = watch->caught_up || watch->from > revision;
    return true;
}

/* Ends the stream with the problem, and frees it. */
static void fail_stream(struct gateway_stream *stream, const struct problem *problem) {
    api_record_limit_of_problem(stream->gateway->api, problem);
    struct gateway_error error = gateway_error_of(problem, stream->principal, stream->has_token);
    stream->transport->end(stream, &error);
}

static void on_readable(void *context, const struct node_query_answer *result) {
    struct gateway_watch *watch = context;
    struct gateway_stream *stream = watch->stream;
    if (result->problem.code != PROBLEM_NONE) {
        fail_stream(watch->stream, &result->problem);
        return;
    }
    /* Clients match `created` responses to their requests by order. The list has the newest watch first. */
    if (!watch->begun && watch->next != NULL && !watch->next->begun) {
        watch->held = true;
        return;
    }
    struct etcd_arena arena = {0};
    const struct etcd_watch request = make_request(watch);
    const struct store *store = node_machine_state(api_of(watch)->node);
    struct etcd_changes changes = etcd_events_read_small(store, &request, stream->large_bytes, &arena);
    bool cancelled = watch->cancelled;
    bool active = process_changes(watch, &changes, &arena);
    etcd_arena_free(&arena);
    if (!active && stream->transport->single_watch) {
        stream->transport->end(stream, NULL);
        return;
    }
    if (active) {
        advance_watch(watch);
    } else if (stream->watches == NULL && !cancelled) {
        stream->progress_requests = 0; /* As in etcd, a stream whose watches have failed gets no progress. */
    }
    send_progress(stream);
}

/* Only the first read of a watch adopts the state, and only that one can fail before this returns. */
static void query_events(struct gateway_watch *watch, bool adopts) {
    struct problem problem;
    const struct node_query query = {.consistency = NODE_STALE,
                                     .catch_up = watch->begun ? NODE_CATCH_UP_NONE : NODE_CATCH_UP_REQUIRED};
    const struct api_read read = {.query = query, .adopts = adopts, .done = on_readable, .context = watch};
    if (!api_read(&watch->pending, read, &problem)) {
        fail_stream(watch->stream, &problem);
    }
}

/* Queries the next events if there are any and the stream has space. A watch that has caught up waits in the index. */
static void advance_watch(struct gateway_watch *watch) {
    struct gateway_stream *stream = watch->stream;
    const void *state = node_machine_state(api_of(watch)->node);
    if (!watch->begun || watch->pending.ticket != 0 || watch->watcher.status != ETCD_WATCHER_IDLE) {
        return;
    }
    if (etcd_revision(state) < watch->from) {
        watch->synced = true;
        etcd_watcher_index_add(&stream->gateway->watchers, state, &watch->watcher, (int64_t)watch->from);
    } else if (has_space(stream)) {
        query_events(watch, false);
    } else {
        watch->synced = false;
    }
}

/* -- Permissions -- */

/* Returns true if the stream's client may read the keys of the watch. */
static bool check_access(const struct gateway_stream *stream, const struct etcd_watch_create *create,
                         struct problem *out_problem) {
    const struct machine_keys keys = etcd_keys_of_range(create->key, create->range_end, false);
    return permission_check_keys(stream->principal, &keys, out_problem);
}

/* Audits a denial on a stream that has other watches. Returns the watch's cancel_reason, which the caller frees. It begins
 * with etcd's, which clients search for. */
static char *deny_watch(const struct gateway_stream *stream, const struct problem *problem) {
    char reason[2 * PROBLEM_DETAIL_SIZE];
    (void)snprintf(reason, sizeof reason, "rpc error: code = PermissionDenied desc = %s",
                   gateway_error_of(problem, stream->principal, stream->has_token).text);
    gateway_rpc_audit_denial(stream->call->rpc, problem); /* A JSON stream has only one watch. */
    return memory_text(reason, strlen(reason));
}

/* -- Streams -- */

static void register_stream(struct gateway_stream *stream) {
    struct gateway *gateway = stream->gateway;
    if (gateway->streams == stream || stream->previous != NULL) {
        return;
    }
    stream->begun_ms = gateway->api->now_ms;
    LIST_PUSH(gateway->streams, stream);
}

static struct gateway_watch *find_watch(const struct gateway_stream *stream, int64_t id) {
    struct gateway_watch *watch = stream->watches;
    while (watch != NULL && (watch->id != id || watch->cancelled || watch->rejection != NULL)) {
        watch = watch->next;
    }
    return watch;
}

/* Returns `requested`, or the next free ID if it is 0. */
static int64_t choose_id(struct gateway_stream *stream, int64_t requested) {
    stream->has_client_ids = stream->has_client_ids || requested != 0;
    if (requested != 0) {
        return requested;
    }
    while (stream->has_client_ids && find_watch(stream, stream->next_id) != NULL) {
        stream->next_id++;
    }
    return stream->next_id++;
}

/* Returns the reason to reject the watch, or NULL. Records a limit that it hits. */
static const char *check_create_request(const struct gateway_stream *stream, const struct etcd_watch_create *create) {
    struct key_range range = key_range_of(create->key, create->range_end);
    if (create->start_revision < 0) {
        api_record_limit(stream->gateway->api, LIMIT_HISTORY);
        return etcd_error_compacted.text;
    }
    if (stream->count >= GATEWAY_STREAM_WATCHES_MAX) {
        api_record_limit(stream->gateway->api, LIMIT_STREAM_WATCHES);
        return "etcdserver: a stream may have at most 100000 watches";
    }
    if (range.kind == KEY_RANGE_UP_TO && key_compare(range.begin, range.end) >= 0) {
        return "mvcc: watcher range is empty";
    }
    bool duplicate = create->watch_id != 0 && find_watch(stream, create->watch_id) != NULL;
    return duplicate ? "mvcc: duplicate watch ID provided on the WatchStream" : NULL;
}

/* Copies the request's keys into the watch. An empty key stands for the smallest key, "\0". */
static void copy_keys(struct gateway_watch *watch, const struct etcd_watch_create *create) {
    struct json_span key = create->key.size > 0 ? create->key : (struct json_span){"", 1};
    memcpy(watch->bytes, key.data, key.size);
    if (create->range_end.size > 0) {
        memcpy(watch->bytes + key.size, create->range_end.data, create->range_end.size);
    }
    watch->create.key = (struct json_span){watch->bytes, key.size};
    watch->create.range_end = (struct json_span){watch->bytes + key.size, create->range_end.size};
    watch->watcher.range = key_range_of(watch->create.key, watch->create.range_end);
    watch->watcher.owner = watch;
}

void gateway_stream_create_watch(struct gateway_stream *stream, const struct etcd_watch_create *create) {
    struct problem problem;
    bool allowed = check_access(stream, create, &problem);
    if (!allowed && stream->watches == NULL) { /* With other watches, the stream goes on, as in etcd. */
        fail_stream(stream, &problem);
        return;
    }
    const char *invalid = allowed ? check_create_request(stream, create) : NULL;
    char *rejection = !allowed          ? deny_watch(stream, &problem)
                      : invalid != NULL ? memory_text(invalid, strlen(invalid))
                                        : NULL;
    struct gateway_watch *watch = memory_zalloc(sizeof *watch + create->key.size + create->range_end.size + 1);
    watch->stream = stream;
    watch->rejection = rejection;
    watch->id = rejection != NULL ? NO_WATCH : choose_id(stream, create->watch_id);
    watch->from = create->start_revision > 0 ? (uint64_t)create->start_revision : 0;
    watch->create = *create;
    copy_keys(watch, create);
    LIST_PUSH(stream->watches, watch);
    stream->count++;
    api_of(watch)->watches++;
    register_stream(stream);
    watch->pending = stream->call->pending;
    query_events(watch, true);
}

void gateway_stream_cancel_watch(struct gateway_stream *stream, int64_t id) {
    struct gateway_watch *watch = find_watch(stream, id);
    if (watch != NULL && watch->begun) {
        cancel_watch(watch);
        send_progress(stream);
    } else if (watch != NULL) {
        watch->cancelled = true; /* The `created` response comes first. */
    }
}

void gateway_stream_request_progress(struct gateway_stream *stream) {
    stream->progress_requests = stream->watches != NULL ? stream->progress_requests + 1 : 0;
    stream->progress_revision = gateway_revision(stream->gateway->api);
    send_progress(stream);
}

static void on_drained(struct gateway_call *call) {
    struct gateway_stream *stream = call->state;
    for (struct gateway_watch *watch = stream->watches; watch != NULL; watch = watch->next) {
        advance_watch(watch);
    }
    send_progress(stream);
}

static void free_stream(void *state) {
    struct gateway_stream *stream = state;
    struct gateway *gateway = stream->gateway;
    for (struct gateway_watch *next, *watch = stream->watches; watch != NULL; watch = next) {
        next = watch->next;
        free_watch(watch);
    }
    if (gateway->streams == stream || stream->previous != NULL) {
        LIST_UNLINK(gateway->streams, stream);
    }
    free(stream);
}

struct gateway_stream *gateway_stream_create(struct gateway_call *call, const struct gateway_stream_transport *transport) {
    struct gateway_stream *stream = memory_alloc(sizeof *stream);
    *stream = (struct gateway_stream){.gateway = call->api->extension_state,
                                      .call = call,
                                      .transport = transport,
                                      .principal = call->rpc != NULL ? &call->rpc->principal : &call->request->who,
                                      .has_token = call->rpc != NULL ? call->rpc->has_token
                                                                     : call->request->head.authorization.count > 0,
                                      .large_bytes = EVENTS_LARGE_BYTES};
    call->state = stream;
    call->release = free_stream;
    call->on_drained = on_drained;
    return stream;
}

/* -- The event loop -- */

/* Sends a progress notification to each idle watch that requested them. After a broken connection the client resumes from
 * that revision; the revision of its last event may have been compacted. */
static void notify_idle_watches(struct gateway *gateway) {
    uint64_t now_ms = gateway->api->now_ms;
    if (now_ms < gateway->next_progress_ms) {
        return;
    }
    gateway->next_progress_ms = now_ms + PROGRESS_CHECK_MS;
    for (struct gateway_stream *stream = gateway->streams; stream != NULL; stream = stream->next) {
        for (struct gateway_watch *watch = stream->watches; watch != NULL; watch = watch->next) {
            if (watch->create.progress_notify && watch->watcher.status == ETCD_WATCHER_WAITING &&
                !starts_in_future(watch, (uint64_t)gateway->watchers.revision) &&
                now_ms - watch->sent_ms >= GATEWAY_PROGRESS_MS && has_space(stream)) {
                struct etcd_watch_response response = {.created = false};
                send_response(watch, (uint64_t)etcd_watcher_revision(&gateway->watchers, &watch->watcher), &response);
            }
        }
    }
}

static void send_deferred_progress(struct gateway *gateway) {
    if (gateway->progress_due != 0 && (uint64_t)gateway->watchers.revision >= gateway->progress_due) {
        gateway->progress_due = 0;
        for (struct gateway_stream *stream = gateway->streams; stream != NULL; stream = stream->next) {
            send_progress(stream);
        }
    }
}

static void end_old_streams(struct gateway *gateway, const struct gateway_ending *ending) {
    struct gateway_stream *following;
    for (struct gateway_stream *stream = gateway->streams; stream != NULL; stream = following) {
        following = stream->next;
        if (gateway_ending_applies(gateway, ending, stream->begun_ms)) {
            stream->transport->end(stream, &ending->error);
        }
    }
}

void gateway_watches_recheck(struct gateway *gateway) {
    struct gateway_stream *following;
    for (struct gateway_stream *stream = gateway->streams; stream != NULL; stream = following) {
        following = stream->next;
        struct problem problem;
        const struct gateway_watch *watch = stream->watches;
        while (watch != NULL && (watch->rejection != NULL || check_access(stream, &watch->create, &problem))) {
            watch = watch->next;
        }
        if (watch != NULL) {
            fail_stream(stream, &problem);
        }
    }
}

void gateway_watches_turn(struct gateway *gateway, const struct gateway_ending *ending) {
    if (ending != NULL) {
        end_old_streams(gateway, ending);
    }
    if (gateway->streams == NULL) {
        return;
    }
    struct etcd_watcher *watcher;
    etcd_watcher_index_update(&gateway->watchers, node_machine_state(gateway->api->node));
    while ((watcher = etcd_watcher_index_next(&gateway->watchers)) != NULL) {
        struct gateway_watch *watch = watcher->owner;
        watch->from = (uint64_t)watcher->from;
        advance_watch(watch);
    }
    send_deferred_progress(gateway);
    notify_idle_watches(gateway);
}
