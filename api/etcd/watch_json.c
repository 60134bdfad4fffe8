/* POST /v3/watch: one watch, for which the answer never ends. One that is cancelled is closed. */
#include "api/etcd/json_stream.h"
#include "api/etcd/watch.h"

#include "server/base/memory.h"

#include <stdio.h>
#include <stdlib.h>

struct json_watch {
    struct gateway_stream stream; /* First: a stream is this. */
    struct gateway_json_stream *out;
};

static void go_on(void *context) {
    struct json_watch *json = context;
    gateway_stream_go_on(&json->stream);
}

static void forget(void *context) {
    struct json_watch *json = context;
    gateway_stream_clear(&json->stream);
    free(json);
}

static void send_json(struct gateway_stream *stream, const struct etcd_watch_response *response, bool in_parts) {
    (void)in_parts;
    struct json_watch *json = (struct json_watch *)(void *)stream;
    gateway_json_stream_send(json->out, &etcd_watch_response_shape, response);
}

static bool has_room(const struct gateway_stream *stream) {
    return gateway_json_stream_has_room(((const struct json_watch *)(const void *)stream)->out);
}

static void end(struct gateway_stream *stream, const struct gateway_error *error) {
    struct json_watch *json = (struct json_watch *)(void *)stream;
    gateway_json_stream_end(json->out, error);
    forget(json);
}

static const struct gateway_stream_way json_way = {.send = send_json, .has_room = has_room, .end = end, .single = true};

/* -- The request -- */

/* Reads all messages of the body: what is watched, and requests for progress. `out_wanted`: how many watches. */
static bool read_messages(const struct buffer *sent, struct etcd_arena *arena, struct etcd_watch_create *out_create,
                          unsigned *out_wanted, unsigned *out_progress, struct etcd_why *out_why) {
    size_t at = 0;
    size_t size = 1;
    char why[PROBLEM_DETAIL_SIZE];
    struct json_span value;
    while (at < sent->size && size > 0) {
        struct etcd_watch_message message;
        if (!gateway_scan(sent->data + at, sent->size - at, &value, &size, why)) {
            snprintf(out_why->text, sizeof out_why->text, "%.150s", why);
            return false;
        }
        if (!etcd_message_read(&etcd_watch_message_shape, value, &message, arena, out_why)) {
            return false;
        }
        at += size;
        if (message.create_request != NULL) {
            *out_create = *message.create_request;
            (*out_wanted)++;
        } else if (message.progress_request != NULL) {
            (*out_progress)++;
        }
    }
    return true;
}

static void open(struct request *request, const struct etcd_watch_create *create, unsigned progress) {
    struct json_watch *json = memory_zalloc(sizeof *json);
    json->out =
        gateway_json_stream_open(request, &(struct gateway_json_owner){.context = json, .go_on = go_on, .gone = forget});
    if (json->out == NULL) {
        free(json);
        return;
    }
    json->stream.gateway = request->api->other_api;
    json->stream.way = &json_way;
    json->stream.who = &request->who;
    json->stream.has_token = request->head.authorization.count > 0;
    json->stream.timeout_ms = GATEWAY_TIMEOUT_MS;
    json->stream.progress = progress;
    gateway_stream_watch(&json->stream, create);
}

void gateway_watch(struct request *request) {
    if (gateway_is_lost(request->api)) {
        request_close(request);
        return;
    }
    struct buffer *sent = request_take_body(request);
    struct etcd_arena arena = {0};
    struct etcd_watch_create create;
    struct etcd_why why;
    unsigned wanted = 0;
    unsigned progress = 0;
    struct gateway_error error = {.code = 0};
    if (!read_messages(sent, &arena, &create, &wanted, &progress, &why)) { /* Streams do not know what kind it is. */
        error = (struct gateway_error){.code = GRPC_UNKNOWN, .text = why.text};
    } else if (wanted != 1) { /* etcd never answers when there is none. */
        error = (struct gateway_error){.code = GRPC_INVALID_ARGUMENT,
                                       .text = wanted == 0 ? "a watch begins with {\"create_request\":{\"key\":...}}"
                                                           : "raftd takes one create_request in each request"};
    }
    if (error.code != 0) {
        gateway_json_fail(request, &error);
    } else {
        open(request, &create, progress);
    }
    buffer_release(sent);
    etcd_arena_free(&arena);
}
