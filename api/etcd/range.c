/* Range requests. The handler reads the state directly, once the node has confirmed that it is recent enough. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/machine/etcd/scope.h"

#include <stdlib.h>
#include <string.h>

/* -- RangeStream: the pairs of one revision, in as many messages as it takes. Each message is encoded only when the client
 * has read the earlier ones. -- */

enum {
    MESSAGE_BYTES = 64 * 1024, /* A message ends with the pair that reaches this size. */
    PAIR_OVERHEAD_BYTES = 32   /* The approximate size of a pair's numbers and tags. */
};

struct range_stream {
    struct etcd_listing *listing; /* Owned. */
    struct node_state_hold *hold; /* Keeps the listing valid if a snapshot replaces the state. */
    struct etcd_listing_head head;
    bool keys_only;
    struct kv *pairs; /* Owned. The pairs of the current message. */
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
        struct kv *pair = &stream->pairs[count++];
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

/* Takes ownership of the listing. */
static void stream_listing(struct gateway_call *call, struct etcd_listing *listing, const struct etcd_listing_head *head,
                           bool keys_only) {
    struct range_stream *stream = memory_alloc(sizeof *stream);
    *stream = (struct range_stream){
        .listing = listing, .hold = node_hold_state(call->api->node), .head = *head, .keys_only = keys_only};
    call->release(call->state);
    call->state = stream;
    call->release = free_stream;
    call->on_drained = send_messages;
    send_messages(call);
}

/* -- The request -- */

struct range_query {
    struct etcd_range range; /* Its keys point into `bytes`. */
    char bytes[];
};

static struct json_span copy_span(struct json_span bytes, char *to) {
    if (bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size);
    }
    return (struct json_span){to, bytes.size};
}

static void on_readable(struct gateway_call *call) {
    const struct range_query *saved = call->state;
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    const struct etcd_error *error = etcd_listing_open(node_machine_state(call->api->node), &saved->range, &listing, &head);
    if (error != NULL) {
        gateway_fail_machine(call, error);
    } else if (call->method->streams) {
        stream_listing(call, listing, &head, saved->range.keys_only);
    } else {
        call->transport->respond_listing(call, listing, &head, saved->range.keys_only);
    }
}

/* Returns the reason why RangeStream does not serve this request, or NULL. Clients then fall back to Range. */
static const char *check_streamable(const struct etcd_range *range) {
    if (range->sort_order != ETCD_UNSORTED && (range->sort_order != ETCD_ASCEND || range->sort_target != ETCD_BY_KEY)) {
        return "RangeStream does not support custom sort orders";
    }
    return etcd_range_is_filtered(range) ? "RangeStream does not support revision filters" : NULL;
}

/* Returns true for the request of `etcdctl endpoint health`. */
static bool is_health_check(const struct etcd_range *range) {
    return range->range_end.size == 0 && key_compare(range->key, json_span_of("health")) == 0;
}

/* Returns false if the health check has failed. etcdctl reports its success as a committed proposal, so it must fail while
 * only reads are served. It accepts a denial only if that has etcd's exact text. */
static bool check_health(struct gateway_call *call, const struct etcd_range *range) {
    struct problem problem;
    if (!range->serializable && gateway_awaits_members(call->api) &&
        !node_ready(call->api->node, problem.detail, sizeof problem.detail)) {
        gateway_fail(call, GRPC_FAILED_PRECONDITION,
                     problem.detail); /* etcdctl would retry GRPC_UNAVAILABLE, and drop the text. */
        return false;
    }
    if (!gateway_allows_range(call, range->key, range->range_end, false, &problem)) {
        problem.cause.by_prefix = false;
        problem.detail[0] = '\0';
        gateway_fail_problem(call, &problem);
        return false;
    }
    return true;
}

void gateway_range(struct gateway_call *call, const void *message) {
    const struct etcd_range *range = message;
    const struct etcd_request request = {.call = ETCD_CALL_RANGE, .range = *range};
    const char *error = etcd_request_validate(&request);
    if (error != NULL) {
        gateway_fail_invalid(call, error);
        return;
    }
    error = call->method->streams ? check_streamable(range) : NULL;
    if (error != NULL) {
        gateway_fail(call, GRPC_UNIMPLEMENTED, error);
        return;
    }
    if (is_health_check(range) && !check_health(call, range)) {
        return;
    }
    struct range_query *saved = memory_alloc(sizeof *saved + range->key.size + range->range_end.size);
    saved->range = *range;
    saved->range.key = copy_span(range->key, saved->bytes);
    saved->range.range_end = copy_span(range->range_end, saved->bytes + range->key.size);
    call->state = saved;
    call->release = free;
    const struct machine_keys keys = etcd_keys_of_range(range->key, range->range_end, false);
    const struct node_query query = {.consistency = range->serializable ? NODE_STALE : NODE_LINEARIZABLE,
                                     .catch_up = NODE_CATCH_UP_REQUIRED};
    gateway_read(call, (struct api_read){.query = query, .keys = &keys, .adopts = true, .metrics = SUBMISSION_COUNTED},
                 on_readable);
}
