/* Watch/Watch over gRPC: many watches on one stream. */
#include "api/etcd/streams/watch.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/work.h"

#include <stdlib.h>

enum { FRAGMENT_BYTES_MAX = 1536 * 1024 /* Larger responses are fragmented if the client allows it. */ };

static size_t encoded_size(const struct etcd_watch_response *response) {
    struct protobuf_writer writer = {.count_only = true};
    protobuf_write(&etcd_watch_response_schema, response, &writer);
    return writer.size;
}

/* A fragment has as many events as fit, and at least one. */
static void send_protobuf(struct gateway_stream *stream, const struct etcd_watch_response *response, bool may_fragment) {
    struct etcd_event *events = response->events.items;
    struct etcd_watch_response part = *response;
    part.events.count = may_fragment ? 0 : part.events.count;
    size_t head_size = may_fragment ? encoded_size(&part) : 0;
    for (size_t i = part.events.count, size = head_size; i < response->events.count; i++, part.events.count++) {
        size_t event_size = encoded_size(&(struct etcd_watch_response){.events = {.items = &events[i], .count = 1}});
        if (part.events.count > 0 && size + event_size > stream->fragment_bytes) {
            part.fragment = true;
            stream->call->transport->send(stream->call, &etcd_watch_response_schema, &part);
            part.fragment = false;
            part.events = (struct etcd_list){.items = &events[i]};
            size = head_size;
        }
        size += event_size;
    }
    stream->call->transport->send(stream->call, &etcd_watch_response_schema, &part);
}

/* -- Large revisions. They are encoded while they are sent. The size of a message precedes it, so it is measured first. --
 */

/* One message: a chunk without events, and one for each event. */
struct fragment {
    struct gateway_chunks chunks; /* Must be first. */
    struct gateway_revision *revision;
    size_t at; /* The cursor's position for the next event. */
};

/* Encodes the event at `*io_at`, and advances the position. Returns false if there is none. */
static bool write_event(const struct gateway_revision *revision, size_t *io_at, struct protobuf_writer *writer) {
    struct etcd_cursor_event next;
    if (!etcd_event_cursor_next(revision->cursor, io_at, &next)) {
        return false;
    }
    const struct etcd_watch_response one = {.events = {.items = &next.event, .count = 1}};
    protobuf_write(&etcd_watch_response_schema, &one, writer);
    return true;
}

static void write_next_event(void *context, struct protobuf_writer *writer) {
    struct fragment *fragment = context;
    (void)write_event(fragment->revision, &fragment->at, writer);
}

static void close_fragment(void *context) {
    struct fragment *fragment = context;
    gateway_revision_release(fragment->revision);
    charge_close(&fragment->chunks.charge);
    free(fragment->chunks.writer.data);
    free(fragment);
}

static void send_fragment(struct grpc_call *rpc, const struct etcd_watch_response *response,
                          struct gateway_revision *revision) {
    struct fragment *fragment = memory_alloc(sizeof *fragment);
    *fragment = (struct fragment){.chunks.write_next = write_next_event, .revision = revision, .at = revision->begin};
    revision->references++;
    fragment->chunks.charge = charge_open(rpc->client, CHARGE_RESPONSE);
    charge_set(&fragment->chunks.charge, revision->event_bytes);
    protobuf_write(&etcd_watch_response_schema, response, &fragment->chunks.writer);
    fragment->chunks.left = fragment->chunks.writer.size + revision->size;
    const struct grpc_source source = {.context = fragment, .read = gateway_read_chunks, .close = close_fragment};
    grpc_send_source(rpc, fragment->chunks.left, &source);
    revision->begin = revision->end;
    revision->size = 0;
}

/* Measures the next message, which has at least one event, and sends it. */
static enum gateway_sending send_large(struct gateway_stream *stream, const struct etcd_watch_response *response,
                                       bool may_fragment) {
    enum { HEAD_BYTES = 128 /* Upper bound of a response without events. */ };
    size_t limit = (may_fragment ? stream->fragment_bytes : INT32_MAX) - HEAD_BYTES;
    struct gateway_revision *revision = stream->large;
    struct protobuf_writer counter = {.count_only = true, .size = revision->size};
    struct etcd_watch_response part = *response;
    size_t at = revision->end;
    uint64_t slice = work_done;
    while ((part.fragment = write_event(revision, &at, &counter)) && (revision->size == 0 || counter.size <= limit)) {
        size_t bytes = counter.size - revision->size;
        revision->event_bytes = MAX(bytes, revision->event_bytes);
        revision->size = counter.size;
        revision->end = at;
        if (work_slice_is_over(slice)) {
            return GATEWAY_SENDING;
        }
    }
    if (part.fragment && !may_fragment) {
        return GATEWAY_TOO_LARGE;
    }
    if (api_postpone_read(&stream->call->pending, revision->event_bytes)) {
        return GATEWAY_SENDING;
    }
    send_fragment(stream->call->rpc, &part, revision);
    return part.fragment ? GATEWAY_SENDING : GATEWAY_SENT;
}

/* -- The transport -- */

/* Returns true if etcd's Go client would give up its watches after the error, although another attempt can succeed. It
 * resumes them only after UNAVAILABLE or INTERNAL, and not after "no leader". */
static bool is_final_by_mistake(const struct grpc_call *call, const struct gateway_error *error) {
    if (error->code == GRPC_UNAVAILABLE && error->text == GRPC_NO_LEADER) {
        struct node_brief brief;
        node_brief(call->api->node, &brief);
        return !call->requires_leader || brief.leader != 0 || brief.removed;
    }
    return error->code == GRPC_RESOURCE_EXHAUSTED;
}

static void end_stream(struct gateway_stream *stream, const struct gateway_error *error) {
    struct grpc_call *call = stream->call->rpc;
    gateway_call_end(stream->call);
    call->problem = error->name;
    call->denial = error->denial;
    if (is_final_by_mistake(call, error)) {
        grpc_end(call, GRPC_UNAVAILABLE, error->code == GRPC_UNAVAILABLE ? GRPC_CANNOT_SERVE : error->text);
    } else {
        grpc_end(call, (enum grpc_code)error->code, error->text);
    }
}

/* -- The call -- */

void gateway_watch_begin(struct grpc_call *rpc) {
    static const struct gateway_stream_transport transport = {
        .send = send_protobuf, .send_large = send_large, .end = end_stream};
    gateway_stream_create(gateway_rpc_create_call(rpc), &transport)->fragment_bytes = FRAGMENT_BYTES_MAX;
}

/* Returns true if another node should serve a new stream, because this one knows that its state is old. A watch from "now"
 * would begin at an old revision, which the node on which it resumes may have compacted. */
static bool belongs_elsewhere(const struct gateway_stream *stream) {
    const struct gateway_call *call = stream->call;
    const struct node_outage *outage = gateway_find_outage(call->api, call->method, NULL, false);
    return outage != NULL && outage->cause != NODE_OUTAGE_NO_LEADER && stream->begun_ms == 0 &&
           !call->rpc->has_no_other_node;
}

void gateway_watch_message(struct grpc_call *call, const char *bytes, size_t size) {
    struct gateway_stream *stream = ((struct gateway_call *)call->state)->state;
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct etcd_watch_message message;
    if (!protobuf_read(&etcd_watch_message_schema, (struct json_span){bytes, size}, &message, &arena, &why)) {
        end_stream(stream, &(struct gateway_error){.code = GRPC_INTERNAL, .text = why.text});
    } else if (belongs_elsewhere(stream)) {
        call->unprocessed = true;
        end_stream(stream, &(struct gateway_error){.code = GRPC_UNAVAILABLE, .text = GRPC_CANNOT_SERVE});
    } else if (message.create_request != NULL) {
        gateway_stream_create_watch(stream, message.create_request);
    } else if (message.cancel_request != NULL) {
        gateway_stream_cancel_watch(stream, message.cancel_request->watch_id);
    } else if (message.progress_request != NULL) {
        gateway_stream_request_progress(stream);
    }
    etcd_arena_free(&arena);
}
