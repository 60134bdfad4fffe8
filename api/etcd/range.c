/* Range requests. The handler reads the state directly, once the node has confirmed that it is recent enough. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/etcd/scope.h"

#include <stdlib.h>

enum {
    MESSAGE_BYTES = 64 * 1024,    /* A batch of pairs ends with the one that reaches this size. */
    LONG_SORT_BYTES = 256 * 1024, /* A sort that takes more memory waits for it. */
    MESSAGE_PAIRS = 512,          /* Limit for the pairs of a batch. */
    PAIR_OVERHEAD_BYTES = 32      /* The approximate size of a pair's numbers and tags. */
};

/* -- Listings that take several turns -- */

void gateway_close_listing(struct gateway_listing *listing) {
    etcd_listing_close(listing->pairs);
    node_release_state(listing->hold);
    charge_close(&listing->sort_charge);
}

/* Keeps the listing beyond this turn, at the client's expense. */
static void keep_listing(struct gateway_call *call, struct gateway_listing *listing) {
    struct etcd_listing_memory memory = etcd_listing_memory(listing->pairs);
    if (listing->hold == NULL) {
        listing->hold = node_hold_state(call->api->node);
        node_hold_history(listing->hold, memory.history_bytes);
    }
    const size_t reserved = listing->sort_charge.bytes;
    memory.own_bytes = MAX(memory.own_bytes, reserved);
    node_charge_hold(listing->hold, call->pending.client, memory.own_bytes - reserved, memory.shared_bytes);
    if (call->rpc != NULL) {
        call->rpc->held_bytes = memory.own_bytes + (memory.shared_bytes != SIZE_MAX ? memory.shared_bytes : 0);
    }
}

void gateway_yield(struct gateway_call *call, struct gateway_listing *listing) {
    keep_listing(call, listing);
    gateway_read(call, (struct api_read){.query = {.consistency = NODE_STALE, .catch_up = NODE_CATCH_UP_NONE}},
                 call->on_readable);
}

bool gateway_prepare_listing(struct gateway_call *call, struct gateway_listing *listing, const struct etcd_range *range) {
    const struct etcd_error *error = NULL;
    if (listing->pairs == NULL) {
        error = etcd_listing_open(node_machine_state(call->api->node), range, &listing->pairs, &listing->head);
    } else if (!listing->head.is_ready) {
        error = etcd_listing_resume(listing->pairs, &listing->head);
    }
    bool is_ready = listing->head.is_ready;
    if (error != NULL) {
        gateway_fail_machine(call, error);
    } else if (!is_ready) {
        gateway_yield(call, listing);
    }
    return is_ready;
}

/* -- Responses. A large one takes two passes: the first measures it, and the second encodes it as the client reads. -- */

struct range_read {
    struct gateway_chunks chunks; /* Must be first. The response to a Range by gRPC. */
    struct gateway_listing listing;
    size_t batch_bytes;
    size_t largest_bytes;    /* The size of the largest batch that the first pass has found. */
    struct etcd_range range; /* Its keys point into `bytes`. */
    char bytes[];
};

/* Returns true if the read must wait for memory. A long sort has waited already, and would now wait for itself. */
static bool postpone_read(struct gateway_call *call, size_t bytes) {
    const struct range_read *read = call->state;
    return read->listing.sort_charge.bytes == 0 && api_postpone_read(&call->pending, bytes);
}

static void free_read(void *state) {
    struct range_read *read = state;
    gateway_close_listing(&read->listing);
    charge_close(&read->chunks.charge);
    free(read->chunks.writer.data);
    free(read);
}

/* Returns the next batch of pairs, stored in `pairs`. The last one has the fields that follow the pairs. */
static struct etcd_range_response read_batch(struct range_read *read, struct kv pairs[MESSAGE_PAIRS], size_t *out_size) {
    struct etcd_range_response batch = {.kvs.items = pairs};
    *out_size = 0;
    while (*out_size < read->batch_bytes && batch.kvs.count < MESSAGE_PAIRS && etcd_listing_has_next(read->listing.pairs)) {
        struct kv *pair = &pairs[batch.kvs.count++];
        *pair = kv_of(etcd_listing_next(read->listing.pairs));
        pair->value.size = read->range.keys_only ? 0 : pair->value.size;
        *out_size += pair->key.size + pair->value.size + PAIR_OVERHEAD_BYTES;
    }
    work_count(REPLY_PAIR_UNITS * batch.kvs.count, *out_size);
    if (!etcd_listing_has_next(read->listing.pairs)) {
        batch.more = read->listing.head.more;
        batch.count = read->listing.head.count;
    }
    return batch;
}

static void write_next_chunk(void *context, struct protobuf_writer *writer) {
    struct range_read *read = context;
    struct kv pairs[MESSAGE_PAIRS];
    size_t size;
    const struct etcd_range_response batch = read_batch(read, pairs, &size);
    protobuf_write(&etcd_range_response_schema, &batch, writer);
}

/* Passes the read on to the transport, which frees it once the client has read the response. */
static void send_in_chunks(struct gateway_call *call) {
    struct range_read *read = call->state;
    read->chunks.charge = charge_open(call->pending.client, CHARGE_RESPONSE);
    if (!charge_try(&read->chunks.charge, read->largest_bytes)) {
        gateway_fail_error(call, &(struct gateway_error){.code = GRPC_UNAVAILABLE,
                                                         .text = GRPC_TOO_MANY_UNREAD,
                                                         .limit = LIMIT_RESPONSE_MEMORY});
        return;
    }
    struct etcd_header header = gateway_header(call->api, (uint64_t)read->listing.head.revision);
    protobuf_write(&etcd_range_response_schema, &(struct etcd_range_response){.header = &header}, &read->chunks.writer);
    read->chunks.left += read->chunks.writer.size;
    read->chunks.write_next = write_next_chunk;
    call->release = NULL;
    grpc_send_source(call->rpc, read->chunks.left,
                     &(struct grpc_source){.context = read, .read = gateway_read_chunks, .close = free_read});
    call->transport->end(call);
}

/* RangeStream: sends a batch in each message. */
static void send_messages(struct gateway_call *call) {
    struct range_read *read = call->state;
    bool is_last = false;
    while (!is_last && call->transport->has_space(call)) {
        struct kv pairs[MESSAGE_PAIRS];
        size_t size;
        struct etcd_header header;
        struct etcd_range_response batch = read_batch(read, pairs, &size);
        is_last = !etcd_listing_has_next(read->listing.pairs);
        if (is_last) {
            header = gateway_header(call->api, (uint64_t)read->listing.head.revision);
            batch.header = &header;
        }
        call->transport->send(call, call->method->response, &(struct etcd_range_stream_response){&batch});
    }
    if (is_last) {
        call->transport->end(call);
    }
}

/* Begins the second pass, once there is memory for its largest batch. */
static void send_response(struct gateway_call *call) {
    const struct range_read *read = call->state;
    if (postpone_read(call, read->largest_bytes)) {
        call->on_readable = send_response;
    } else if (call->method->streams) {
        call->on_drained = send_messages;
        send_messages(call);
    } else {
        send_in_chunks(call);
    }
}

static bool range_has_key(const void *context, struct json_span key) {
    const struct etcd_range *request = context;
    const struct key_range range = key_range_of(request->key, request->range_end);
    return key_range_has(&range, key);
}

/* Continues the first pass. Responds at once if that consists of one small batch. */
static void measure_response(struct gateway_call *call) {
    struct range_read *read = call->state;
    uint64_t slice = work_done;
    do {
        struct kv pairs[MESSAGE_PAIRS];
        size_t size;
        struct etcd_range_response batch = read_batch(read, pairs, &size);
        struct protobuf_writer counter = {.count_only = true};
        read->largest_bytes = MAX(size, read->largest_bytes);
        if (!call->method->streams) {
            if (read->chunks.left == 0 && size <= read->batch_bytes && !etcd_listing_has_next(read->listing.pairs) &&
                !postpone_read(call, size)) {
                struct etcd_header header = gateway_header(call->api, (uint64_t)read->listing.head.revision);
                batch.header = &header;
                call->transport->respond(call, &etcd_range_response_schema, &batch);
                return;
            }
            protobuf_write(&etcd_range_response_schema, &batch, &counter);
        }
        read->chunks.left += counter.size;
    } while (etcd_listing_has_next(read->listing.pairs) && !work_slice_is_over(slice));
    if (etcd_listing_has_next(read->listing.pairs)) {
        gateway_yield(call, &read->listing);
        return;
    }
    etcd_listing_trim(read->listing.pairs);
    keep_listing(call, &read->listing);
    node_narrow_hold(read->listing.hold, range_has_key, &read->range);
    send_response(call);
}

static void respond_json(struct gateway_call *call, struct gateway_listing *listing) {
    struct json_writer writer = {0};
    const struct etcd_error *error = etcd_listing_write(listing->pairs, &writer);
    work_count(0, writer.size);
    charge_close(&listing->sort_charge); /* The response takes its place. */
    if (error != NULL) {
        gateway_fail_machine(call, error);
    } else if (postpone_read(call, writer.size)) {
        gateway_close_listing(listing);
        *listing = (struct gateway_listing){0};
    } else {
        call->transport->respond_result(call, (struct json_span){writer.data, writer.size});
    }
    json_writer_discard(&writer);
}

/* -- The request -- */

static struct json_span copy_span(struct json_span bytes, char *to) {
    memory_put(to, bytes.data, bytes.size);
    return (struct json_span){to, bytes.size};
}

static void on_readable(struct gateway_call *call) {
    struct range_read *read = call->state;
    size_t sort_bytes =
        read->listing.pairs == NULL ? etcd_listing_sort_bytes(node_machine_state(call->api->node), &read->range) : 0;
    if (sort_bytes > LONG_SORT_BYTES) {
        if (postpone_read(call, sort_bytes)) {
            return;
        }
        read->listing.sort_charge = charge_open(call->pending.client, CHARGE_RESPONSE);
        (void)charge_try(&read->listing.sort_charge, sort_bytes); /* Otherwise the hold pays as the listing grows. */
    }
    if (!gateway_prepare_listing(call, &read->listing, &read->range)) {
        return;
    }
    if (call->rpc == NULL && !call->method->streams) {
        respond_json(call, &read->listing);
    } else {
        measure_response(call);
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
    if (call->rpc != NULL) {
        call->rpc->is_probe = true;
    }
    if (!range->serializable && gateway_awaits_members(call->api) &&
        !node_ready(call->api->node, problem.detail, sizeof problem.detail)) {
        /* etcdctl would retry GRPC_UNAVAILABLE, and drop the text. */
        gateway_fail(call, GRPC_FAILED_PRECONDITION, problem.detail);
        return false;
    }
    if (!call->pending.principal->is_user && !gateway_allows_range(call, range->key, range->range_end, false, &problem)) {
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
    struct range_read *saved = memory_alloc(sizeof *saved + range->key.size + range->range_end.size);
    const struct gateway *gateway = call->api->extension_state;
    *saved = (struct range_read){
        .range = *range, .batch_bytes = gateway->range_message_bytes != 0 ? gateway->range_message_bytes : MESSAGE_BYTES};
    saved->range.key = copy_span(range->key, saved->bytes);
    saved->range.range_end = copy_span(range->range_end, saved->bytes + range->key.size);
    call->state = saved;
    call->release = free_read;
    const struct machine_keys keys = etcd_keys_of_range(saved->range.key, saved->range.range_end, false);
    const struct node_query query = {.consistency = range->serializable ? NODE_STALE : NODE_LINEARIZABLE,
                                     .catch_up = NODE_CATCH_UP_REQUIRED};
    gateway_read(call, (struct api_read){.query = query, .keys = &keys, .adopts = true, .metrics = SUBMISSION_COUNTED},
                 on_readable);
}
