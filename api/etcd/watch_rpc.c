/* Watch/Watch: as many watches as the client likes on one stream. */
#include "api/etcd/watch.h"

#include "server/base/memory.h"
#include "server/machine/etcd/codec/protobuf.h"

#include <stdlib.h>

enum {
    UNSENT_BYTES_MAX = 256 * 1024,    /* Beyond it nothing more is read for the client. */
    FRAGMENT_BYTES_MAX = 1536 * 1024, /* Who asks for it gets larger messages in parts. */
    WATCHES_MAX = 100000              /* Of one stream. */
};

struct rpc_stream {
    struct gateway_stream stream; /* First: a stream is this. */
    struct grpc_call *rpc;
};

static struct rpc_stream *rpc_of(struct gateway_stream *stream) {
    return (struct rpc_stream *)(void *)stream;
}

static size_t size_of(const struct etcd_watch_response *response) {
    struct protobuf_writer writer = {.counts = true};
    protobuf_write(&etcd_watch_response_shape, response, &writer);
    return writer.size;
}

/* As many events as fit, one at least. */
static size_t count_fitting(const struct etcd_watch_response *response) {
    const struct etcd_event *events = response->events.items;
    struct etcd_watch_response part = *response;
    part.events.count = 0;
    size_t size = size_of(&part);
    size_t count = 0;
    while (count < response->events.count) {
        const struct etcd_watch_response one = {.events = {.items = (void *)(uintptr_t)&events[count], .count = 1}};
        size += size_of(&one);
        if (count > 0 && size > FRAGMENT_BYTES_MAX) {
            break;
        }
        count++;
    }
    return count;
}

static void send_protobuf(struct gateway_stream *stream, const struct etcd_watch_response *response, bool in_parts) {
    struct etcd_watch_response part = *response;
    struct etcd_event *events = response->events.items;
    for (size_t left = response->events.count; in_parts && left > 0;) {
        part.events = (struct etcd_list){.items = events, .count = left};
        size_t count = count_fitting(&part);
        if (count == left) {
            break;
        }
        part.events.count = count;
        part.fragment = true;
        gateway_rpc_send(rpc_of(stream)->rpc, &etcd_watch_response_shape, &part);
        part.fragment = false;
        events += count;
        left -= count;
        part.events = (struct etcd_list){.items = events, .count = left};
    }
    gateway_rpc_send(rpc_of(stream)->rpc, &etcd_watch_response_shape, &part);
}

static bool has_room(const struct gateway_stream *stream) {
    return grpc_unsent(((const struct rpc_stream *)(const void *)stream)->rpc) < UNSENT_BYTES_MAX;
}

static void forget(struct rpc_stream *rpc) {
    gateway_stream_clear(&rpc->stream);
    free(rpc);
}

static void end(struct gateway_stream *stream, const struct gateway_error *error) {
    struct grpc_call *call = rpc_of(stream)->rpc;
    forget(rpc_of(stream));
    grpc_end(call, (enum grpc_code)error->code, error->text);
}

static const struct gateway_stream_way rpc_way = {.send = send_protobuf, .has_room = has_room, .end = end};

/* -- The call -- */

void gateway_watch_begin(struct grpc_call *call) {
    struct rpc_stream *rpc = memory_zalloc(sizeof *rpc);
    rpc->rpc = call;
    rpc->stream.gateway = call->api->other_api;
    rpc->stream.way = &rpc_way;
    rpc->stream.who = &call->who;
    rpc->stream.has_token = call->has_token;
    rpc->stream.timeout_ms = gateway_rpc_timeout_ms(call);
    call->state = rpc;
}

void gateway_watch_message(struct grpc_call *call, const char *bytes, size_t size) {
    struct rpc_stream *rpc = call->state;
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct etcd_watch_message message;
    if (!protobuf_read(&etcd_watch_message_shape, (struct json_span){bytes, size}, &message, &arena, &why)) {
        end(&rpc->stream, &(struct gateway_error){.code = GRPC_INTERNAL, .text = why.text});
    } else if (message.create_request != NULL && rpc->stream.count >= WATCHES_MAX) {
        end(&rpc->stream, &(struct gateway_error){.code = GRPC_RESOURCE_EXHAUSTED,
                                                  .text = "etcdserver: a stream may have at most 100000 watches"});
    } else if (message.create_request != NULL) {
        gateway_stream_watch(&rpc->stream, message.create_request);
    } else if (message.cancel_request != NULL) {
        gateway_stream_cancel(&rpc->stream, message.cancel_request->watch_id);
    } else if (message.progress_request != NULL) {
        gateway_stream_want_progress(&rpc->stream);
    }
    etcd_arena_free(&arena);
}

void gateway_watch_drained(struct grpc_call *call) {
    struct rpc_stream *rpc = call->state;
    gateway_stream_go_on(&rpc->stream);
}

void gateway_watch_cancel(struct grpc_call *call) {
    forget(call->state);
}
