/* Watch/Watch over gRPC: many watches on one stream. */
#include "api/etcd/watch.h"

#include "server/base/memory.h"
#include "server/machine/etcd/codec/protobuf.h"

#include <stdlib.h>

enum {
    UNSENT_BYTES_MAX = 256 * 1024,    /* Watches pause while this much is unsent. */
    FRAGMENT_BYTES_MAX = 1536 * 1024, /* Larger responses are fragmented if the client allows it. */
    WATCHES_MAX = 100000              /* Per stream. */
};

struct rpc_stream {
    struct gateway_stream stream; /* Must be first: the callbacks cast it to this struct. */
    struct grpc_call *rpc;
};

static struct rpc_stream *rpc_of(struct gateway_stream *stream) {
    return (struct rpc_stream *)(void *)stream;
}

static size_t encoded_size(const struct etcd_watch_response *response) {
    struct protobuf_writer writer = {.count_only = true};
    protobuf_write(&etcd_watch_response_schema, response, &writer);
    return writer.size;
}

/* Returns how many events fit in one fragment; at least one. */
static size_t count_fitting_events(const struct etcd_watch_response *response) {
    const struct etcd_event *events = response->events.items;
    struct etcd_watch_response part = *response;
    part.events.count = 0;
    size_t size = encoded_size(&part);
    size_t count = 0;
    while (count < response->events.count) {
        const struct etcd_watch_response one = {.events = {.items = (void *)(uintptr_t)&events[count], .count = 1}};
        size += encoded_size(&one);
        if (count > 0 && size > FRAGMENT_BYTES_MAX) {
            break;
        }
        count++;
    }
    return count;
}

static void send_protobuf(struct gateway_stream *stream, const struct etcd_watch_response *response, bool may_fragment) {
    struct etcd_watch_response part = *response;
    struct etcd_event *events = response->events.items;
    for (size_t left = response->events.count; may_fragment && left > 0;) {
        part.events = (struct etcd_list){.items = events, .count = left};
        size_t count = count_fitting_events(&part);
        if (count == left) {
            break;
        }
        part.events.count = count;
        part.fragment = true;
        gateway_rpc_send(rpc_of(stream)->rpc, &etcd_watch_response_schema, &part);
        part.fragment = false;
        events += count;
        left -= count;
        part.events = (struct etcd_list){.items = events, .count = left};
    }
    gateway_rpc_send(rpc_of(stream)->rpc, &etcd_watch_response_schema, &part);
}

static bool has_space(const struct gateway_stream *stream) {
    return grpc_unsent(((const struct rpc_stream *)(const void *)stream)->rpc) < UNSENT_BYTES_MAX;
}

static void free_stream(struct rpc_stream *rpc) {
    gateway_stream_clear(&rpc->stream);
    free(rpc);
}

static void end_stream(struct gateway_stream *stream, const struct gateway_error *error) {
    struct grpc_call *call = rpc_of(stream)->rpc;
    free_stream(rpc_of(stream));
    grpc_end(call, (enum grpc_code)error->code, error->text);
}

static const struct gateway_stream_transport rpc_transport = {
    .send = send_protobuf, .has_space = has_space, .end = end_stream};

/* -- The call -- */

void gateway_watch_begin(struct grpc_call *call) {
    struct rpc_stream *rpc = memory_zalloc(sizeof *rpc);
    rpc->rpc = call;
    rpc->stream.gateway = call->api->extension_state;
    rpc->stream.transport = &rpc_transport;
    rpc->stream.principal = &call->principal;
    rpc->stream.has_token = call->has_token;
    rpc->stream.timeout_ms = gateway_rpc_timeout_ms(call);
    call->state = rpc;
}

void gateway_watch_message(struct grpc_call *call, const char *bytes, size_t size) {
    struct rpc_stream *rpc = call->state;
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct etcd_watch_message message;
    if (!protobuf_read(&etcd_watch_message_schema, (struct json_span){bytes, size}, &message, &arena, &why)) {
        end_stream(&rpc->stream, &(struct gateway_error){.code = GRPC_INTERNAL, .text = why.text});
    } else if (message.create_request != NULL && rpc->stream.count >= WATCHES_MAX) {
        end_stream(&rpc->stream, &(struct gateway_error){.code = GRPC_RESOURCE_EXHAUSTED,
                                                         .text = "etcdserver: a stream may have at most 100000 watches"});
    } else if (message.create_request != NULL) {
        gateway_stream_create_watch(&rpc->stream, message.create_request);
    } else if (message.cancel_request != NULL) {
        gateway_stream_cancel_watch(&rpc->stream, message.cancel_request->watch_id);
    } else if (message.progress_request != NULL) {
        gateway_stream_request_progress(&rpc->stream);
    }
    etcd_arena_free(&arena);
}

void gateway_watch_drained(struct grpc_call *call) {
    struct rpc_stream *rpc = call->state;
    gateway_stream_resume(&rpc->stream);
}

void gateway_watch_cancel(struct grpc_call *call) {
    free_stream(call->state);
}
