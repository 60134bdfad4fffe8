#include "api/etcd/watch.h"

#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/machine/etcd/etcd.h"
#include "server/machine/etcd/events.h"

#include <stdlib.h>
#include <string.h>

enum { NO_WATCH = -1, PROGRESS_CHECK_MS = 1000 };

struct gateway_watch {
    struct gateway_watch *next; /* On its stream. */
    struct gateway_watch *previous;
    struct gateway_stream *stream;
    struct gateway_pending pending;
    struct gateway_adoption adoption;
    struct etcd_interest interest;
    struct etcd_watch_create create; /* Its keys lie in `bytes`. */
    int64_t id;
    const char *refusal; /* Why it never begins, a literal; NULL: it does. */
    uint64_t from;       /* The next revision to be told; 0: what comes after the first answer. */
    bool asking;         /* The cluster or the machine. */
    bool begun;          /* Its first message is out. */
    bool caught_up;      /* Since when each revision has a message of its own. */
    uint64_t told_ms;
    char bytes[];
};

static struct api *api_of(const struct gateway_watch *watch) {
    return watch->stream->gateway->api;
}

/* -- Messages -- */

static void say(struct gateway_watch *watch, uint64_t revision, struct etcd_watch_response *response) {
    struct etcd_header header = gateway_header(api_of(watch), revision);
    response->header = &header;
    response->watch_id = watch->id;
    watch->told_ms = api_of(watch)->now_ms;
    watch->stream->way->send(watch->stream, response, watch->create.fragment);
}

/* The events of so many revisions, in one message. */
static void send_events(struct gateway_watch *watch, uint64_t revision, const struct etcd_news *news, size_t count,
                        struct etcd_arena *arena) {
    size_t total = 0;
    for (size_t i = 0; i < count; i++) {
        total += news[i].events.count;
    }
    struct etcd_event *events = etcd_arena_take(arena, total * sizeof *events);
    struct etcd_watch_response response = {.events = {.items = events, .count = total}};
    for (size_t i = 0; i < count; i++) {
        memcpy(events, news[i].events.items, news[i].events.count * sizeof *events);
        events += news[i].events.count;
    }
    say(watch, revision, &response);
}

/* What was there before is told together, what comes later revision by revision. */
static void send_changes(struct gateway_watch *watch, const struct etcd_changes *changes, struct etcd_arena *arena) {
    if (!watch->caught_up && changes->count > 0) {
        send_events(watch, (uint64_t)changes->revision, changes->list, changes->count, arena);
        return;
    }
    for (size_t i = 0; i < changes->count; i++) {
        send_events(watch, (uint64_t)changes->list[i].revision, &changes->list[i], 1, arena);
    }
}

/* -- Up to date -- */

static void free_watch(struct gateway_watch *watch) {
    struct gateway_stream *stream = watch->stream;
    if (watch->asking) {
        node_withdraw(api_of(watch)->node, watch->pending.ticket);
    }
    etcd_interests_remove(&stream->gateway->interests, &watch->interest);
    LIST_UNLINK(stream->watches, watch);
    stream->count--;
    api_of(watch)->watches--;
    free(watch);
}

/* All that is known of the state has been told to all watches of the stream: they wait for more. */
static bool is_up_to_date(const struct gateway_stream *stream, uint64_t revision) {
    for (const struct gateway_watch *watch = stream->watches; watch != NULL; watch = watch->next) {
        if (watch->interest.place != ETCD_INTEREST_WAITS || watch->from > revision + 1) {
            return false;
        }
    }
    return stream->watches != NULL;
}

/* Under a number that no watch has: it is true of all. */
static void tell_progress(struct gateway_stream *stream) {
    uint64_t revision = (uint64_t)stream->gateway->interests.revision;
    if (stream->progress > 0 && revision < stream->progress_revision) {
        stream->gateway->progress_deferred = true;
        return;
    }
    if (stream->progress == 0 || !is_up_to_date(stream, revision)) {
        return;
    }
    struct etcd_header header = gateway_header(stream->gateway->api, revision);
    struct etcd_watch_response response = {.header = &header, .watch_id = NO_WATCH};
    for (; stream->progress > 0 && stream->way->has_room(stream); stream->progress--) {
        stream->way->send(stream, &response, false);
    }
}

/* -- The machine -- */

static void ask_on(struct gateway_watch *watch);

static void begin(struct gateway_watch *watch, uint64_t revision) {
    watch->begun = true;
    struct etcd_watch_response response = {.created = true};
    if (watch->refusal != NULL) {
        watch->id = NO_WATCH;
        response.canceled = true;
        response.cancel_reason = json_span_of(watch->refusal);
    }
    say(watch, revision, &response);
}

/* False: the watch has ended. */
static bool take_changes(struct gateway_watch *watch, const struct etcd_changes *changes, struct etcd_arena *arena) {
    uint64_t revision = (uint64_t)changes->revision;
    if (!watch->begun) {
        begin(watch, revision);
    }
    if (watch->refusal != NULL) {
        free_watch(watch);
        return false;
    }
    if (changes->compact_revision != 0) {
        struct etcd_watch_response response = {.canceled = true, .compact_revision = changes->compact_revision};
        say(watch, 0, &response);
        free_watch(watch);
        return false;
    }
    send_changes(watch, changes, arena);
    watch->from = (uint64_t)changes->next;
    watch->caught_up = watch->caught_up || watch->from > revision;
    return true;
}

static void fail(struct gateway_watch *watch, const struct problem *problem) {
    struct gateway_stream *stream = watch->stream;
    struct gateway_error error = gateway_error_of(problem, stream->who, stream->has_token);
    stream->way->end(stream, &error);
}

static void told(void *context, const struct node_query_answer *answer) {
    struct gateway_watch *watch = context;
    struct gateway_stream *stream = watch->stream;
    watch->asking = false;
    if (answer->problem.code != PROBLEM_NONE) {
        fail(watch, &answer->problem);
        return;
    }
    struct etcd_arena arena = {0};
    const struct etcd_watch wanted = {.create_request = &watch->create, .from = (int64_t)watch->from};
    struct etcd_changes changes = etcd_events_read(node_machine_state(api_of(watch)->node), &wanted, &arena);
    bool goes_on = take_changes(watch, &changes, &arena);
    etcd_arena_free(&arena);
    if (!goes_on && stream->way->single) {
        stream->way->end(stream, NULL);
        return;
    }
    if (goes_on) {
        ask_on(watch);
    }
    tell_progress(stream);
}

static void ask(struct gateway_watch *watch, raft_index min_index) {
    watch->asking = true;
    const struct node_query query = {.consistency = NODE_STALE,
                                     .catch_up = watch->begun ? NODE_CATCH_UP_NONE : NODE_CATCH_UP_REQUIRED,
                                     .min_index = min_index,
                                     .wait = watch->pending.wait};
    watch->pending.ticket = node_query(api_of(watch)->node, &query, told, watch);
}

/* Asks while there is more, and room for it. */
static void ask_on(struct gateway_watch *watch) {
    struct gateway_stream *stream = watch->stream;
    const void *state = node_machine_state(api_of(watch)->node);
    if (!watch->begun || watch->asking || watch->interest.place != ETCD_INTEREST_IDLE) {
        return;
    }
    if (etcd_revision(state) < watch->from) {
        etcd_interests_add(&stream->gateway->interests, state, &watch->interest, (int64_t)watch->from);
    } else if (stream->way->has_room(stream)) {
        ask(watch, 0);
    }
}

static void go_on(void *context, const struct problem *problem, raft_index min_index) {
    struct gateway_watch *watch = context;
    watch->asking = false;
    if (problem->code != PROBLEM_NONE) {
        fail(watch, problem);
    } else {
        ask(watch, min_index);
    }
}

/* -- Streams -- */

static void join(struct gateway_stream *stream) {
    struct gateway *gateway = stream->gateway;
    if (gateway->streams == stream || stream->previous != NULL) {
        return;
    }
    LIST_PUSH(gateway->streams, stream);
}

static struct gateway_watch *find(const struct gateway_stream *stream, int64_t id) {
    struct gateway_watch *watch = stream->watches;
    while (watch != NULL && watch->id != id) {
        watch = watch->next;
    }
    return watch;
}

/* 0: the next one that is free. */
static int64_t choose_id(struct gateway_stream *stream, int64_t wanted) {
    stream->named = stream->named || wanted != 0;
    if (wanted != 0) {
        return wanted;
    }
    while (stream->named && find(stream, stream->next_id) != NULL) {
        stream->next_id++;
    }
    return stream->next_id++;
}

static const char *find_refusal(const struct gateway_stream *stream, const struct etcd_watch_create *create) {
    struct key_range range = key_range_of(create->key, create->range_end);
    if (!gateway_token_is_expected(stream->gateway->api, stream->has_token)) {
        return "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    }
    if (range.kind == KEY_RANGE_UP_TO && key_compare(range.begin, range.end) >= 0) {
        return "mvcc: watcher range is empty";
    }
    bool taken = create->watch_id != 0 && find(stream, create->watch_id) != NULL;
    return taken ? "mvcc: duplicate watch ID provided on the WatchStream" : NULL;
}

/* No key is the smallest one there can be. */
static void take_keys(struct gateway_watch *watch, const struct etcd_watch_create *create) {
    struct json_span key = create->key.size > 0 ? create->key : (struct json_span){"", 1};
    memcpy(watch->bytes, key.data, key.size);
    if (create->range_end.size > 0) {
        memcpy(watch->bytes + key.size, create->range_end.data, create->range_end.size);
    }
    watch->create.key = (struct json_span){watch->bytes, key.size};
    watch->create.range_end = (struct json_span){watch->bytes + key.size, create->range_end.size};
    watch->interest.range = key_range_of(watch->create.key, watch->create.range_end);
    watch->interest.owner = watch;
}

void gateway_stream_watch(struct gateway_stream *stream, const struct etcd_watch_create *create) {
    const char *refusal = find_refusal(stream, create);
    struct gateway_watch *watch = memory_zalloc(sizeof *watch + create->key.size + create->range_end.size + 1);
    watch->stream = stream;
    watch->refusal = refusal;
    watch->id = refusal != NULL ? NO_WATCH : choose_id(stream, create->watch_id);
    watch->from = create->start_revision > 0 ? (uint64_t)create->start_revision : 0;
    watch->create = *create;
    take_keys(watch, create);
    LIST_PUSH(stream->watches, watch);
    stream->count++;
    api_of(watch)->watches++;
    join(stream);
    watch->asking = true;
    watch->pending = (struct gateway_pending){.wait = {stream->timeout_ms, true}};
    watch->adoption =
        (struct gateway_adoption){.api = api_of(watch), .pending = &watch->pending, .context = watch, .done = go_on};
    gateway_adopt(&watch->adoption, true);
}

void gateway_stream_cancel(struct gateway_stream *stream, int64_t id) {
    struct gateway_watch *watch = find(stream, id);
    if (watch != NULL) {
        struct etcd_watch_response response = {.canceled = true};
        say(watch, gateway_revision(api_of(watch)), &response);
        free_watch(watch);
    }
}

void gateway_stream_want_progress(struct gateway_stream *stream) {
    stream->progress = stream->watches != NULL ? stream->progress + 1 : 0;
    stream->progress_revision = gateway_revision(stream->gateway->api);
    tell_progress(stream);
}

void gateway_stream_go_on(struct gateway_stream *stream) {
    for (struct gateway_watch *watch = stream->watches; watch != NULL; watch = watch->next) {
        ask_on(watch);
    }
    tell_progress(stream);
}

void gateway_stream_clear(struct gateway_stream *stream) {
    struct gateway *gateway = stream->gateway;
    for (struct gateway_watch *next, *watch = stream->watches; watch != NULL; watch = next) {
        next = watch->next;
        free_watch(watch);
    }
    if (gateway->streams == stream || stream->previous != NULL) {
        LIST_UNLINK(gateway->streams, stream);
    }
}

/* -- A turn of the loop -- */

/* Who wants to hear of progress now and then, and has heard nothing for a while. When its connection breaks, it goes on
 * from there: the revision of its last event may have been compacted. */
static void tell_quiet_ones(struct gateway *gateway) {
    uint64_t now_ms = gateway->api->now_ms;
    if (now_ms < gateway->next_progress_ms) {
        return;
    }
    gateway->next_progress_ms = now_ms + PROGRESS_CHECK_MS;
    for (struct gateway_stream *stream = gateway->streams; stream != NULL; stream = stream->next) {
        for (struct gateway_watch *watch = stream->watches; watch != NULL; watch = watch->next) {
            if (watch->create.progress_notify && watch->interest.place == ETCD_INTEREST_WAITS &&
                now_ms - watch->told_ms >= GATEWAY_PROGRESS_MS && stream->way->has_room(stream)) {
                struct etcd_watch_response response = {.created = false};
                say(watch, (uint64_t)etcd_interest_revision(&gateway->interests, &watch->interest), &response);
            }
        }
    }
}

static void send_deferred_progress(struct gateway *gateway) {
    if (gateway->progress_deferred) {
        gateway->progress_deferred = false;
        for (struct gateway_stream *stream = gateway->streams; stream != NULL; stream = stream->next) {
            tell_progress(stream);
        }
    }
}

static void end_all(struct gateway *gateway, const struct gateway_error *error) {
    struct gateway_stream *following;
    for (struct gateway_stream *stream = gateway->streams; stream != NULL; stream = following) {
        following = stream->next;
        stream->way->end(stream, error);
    }
}

void gateway_watches_turn(struct gateway *gateway, const struct gateway_error *end) {
    if (end != NULL) {
        end_all(gateway, end);
        return;
    }
    if (gateway->streams == NULL) {
        return;
    }
    struct etcd_interest *interest;
    etcd_interests_update(&gateway->interests, node_machine_state(gateway->api->node));
    while ((interest = etcd_interests_next(&gateway->interests)) != NULL) {
        struct gateway_watch *watch = interest->owner;
        watch->from = (uint64_t)interest->from;
        ask_on(watch);
    }
    send_deferred_progress(gateway);
    tell_quiet_ones(gateway);
}
