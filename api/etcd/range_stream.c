/* Sends the result of RangeStream: the pairs of one revision, in as many messages as it takes. Each message is encoded only
 * when the client has read the earlier ones. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"

#include <stdlib.h>

enum {
    MESSAGE_BYTES = 64 * 1024, /* A message ends with the pair that reaches this size. */
    PAIR_OVERHEAD_BYTES = 32   /* The approximate size of a pair's numbers and tags. */
};

struct range_stream {
    struct etcd_listing *listing; /* Owned. */
    struct node_state_hold *hold; /* Keeps the listing valid if a snapshot replaces the state. */
    struct etcd_listing_head head;
    bool keys_only;
    struct etcd_key_value *pairs; /* Owned. The pairs of the current message. */
    size_t capacity;
};

static void free_stream(void *state) {
    struct range_stream *stream = state;
    etcd_listing_close(stream->listing);
    node_release_state(stream->hold);
    free(stream->pairs);
    free(stream);
}

/* Collects the pairs of the next message. Returns true if the listing has ended. */
static bool collect_pairs(struct range_stream *stream, size_t size_limit, struct etcd_list *out_pairs) {
    size_t size = 0;
    size_t count = 0;
    while (size < size_limit && etcd_listing_has_next(stream->listing)) {
        stream->pairs = memory_grow(stream->pairs, &stream->capacity, count + 1, sizeof *stream->pairs);
        struct etcd_key_value *pair = &stream->pairs[count++];
        *pair = gateway_describe_pair(etcd_listing_next(stream->listing), stream->keys_only);
        size += pair->key.size + pair->value.size + PAIR_OVERHEAD_BYTES;
    }
    *out_pairs = (struct etcd_list){.items = stream->pairs, .count = count};
    return !etcd_listing_has_next(stream->listing);
}

static void send_messages(struct gateway_call *call) {
    struct range_stream *stream = call->state;
    const struct gateway *gateway = call->api->extension_state;
    size_t size_limit = gateway->range_message_bytes != 0 ? gateway->range_message_bytes : MESSAGE_BYTES;
    bool is_last = false;
    while (!is_last && call->transport->has_space(call)) {
        struct etcd_header header;
        struct etcd_range_response part = {0};
        is_last = collect_pairs(stream, size_limit, &part.kvs);
        if (is_last) {
            header = gateway_header(call->api, (uint64_t)stream->head.revision);
            part.header = &header;
            part.more = stream->head.more;
            part.count = stream->head.count;
        }
        call->transport->send(call, call->method->response, &(struct etcd_range_stream_response){&part});
    }
    if (is_last) {
        call->transport->end(call);
    }
}

void gateway_stream_listing(struct gateway_call *call, struct etcd_listing *listing, const struct etcd_listing_head *head,
                            bool keys_only) {
    struct range_stream *stream = memory_alloc(sizeof *stream);
    *stream = (struct range_stream){
        .listing = listing, .hold = node_hold_state(call->api->node), .head = *head, .keys_only = keys_only};
    call->release(call->state);
    call->state = stream;
    call->release = free_stream;
    call->pending.ticket = 0;
    call->on_drained = send_messages;
    send_messages(call);
}
