/* Calls as protobuf over gRPC. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/machine/etcd/codec/protobuf.h"

#include <assert.h>
#include <stdlib.h>

enum {
    TIMEOUT_MS = 7000,               /* etcd's clients know it: then they are told that it is over, and why. */
    WRITTEN_BYTES_MAX = 1536 * 1024, /* What etcd takes for a write without an option. */
    UNSENT_BYTES_MAX = 64 * 1024,    /* Streams wait until less waits to be sent. */
    FEW = 4,                         /* A list of so few pairs is written at once, */
    FEW_BYTES_MAX = 64 * 1024        /* unless they are larger. */
};

/* -- Answers -- */

void gateway_rpc_send(struct grpc_call *rpc, const struct etcd_message *shape, const void *message) {
    struct protobuf_writer writer = {0};
    protobuf_write(shape, message, &writer);
    size_t size;
    char *bytes = protobuf_take(&writer, &size);
    grpc_send(rpc, bytes, size);
}

static void end(struct gateway_call *call, enum grpc_code code, const char *text) {
    grpc_end(call->rpc, code, text);
    gateway_call_end(call);
}

static void answer(struct gateway_call *call, const struct etcd_message *shape, const void *message) {
    gateway_rpc_send(call->rpc, shape, message);
    end(call, GRPC_OK, NULL);
}

/* The machine's JSON, read by the same table that writes it. */
void gateway_rpc_send_result(struct grpc_call *rpc, enum etcd_call asked, struct json_span result) {
    const struct etcd_message *shape = etcd_response_shape(asked);
    struct etcd_arena arena = {0};
    struct etcd_why why;
    void *message = etcd_arena_take(&arena, shape->size);
    bool good = etcd_message_read(shape, result, message, &arena, &why);
    assert(good);
    (void)good;
    struct etcd_header **header = message; /* Every answer begins with it. */
    struct etcd_header whole = gateway_header(rpc->api, *header != NULL ? (uint64_t)(*header)->revision : 0);
    *header = &whole;
    gateway_rpc_send(rpc, shape, message);
    etcd_arena_free(&arena);
}

static void answer_result(struct gateway_call *call, struct json_span result) {
    gateway_rpc_send_result(call->rpc, call->method->asks, result);
    end(call, GRPC_OK, NULL);
}

static void fail(struct gateway_call *call, const struct gateway_error *error) {
    call->rpc->problem = error->name;
    end(call, (enum grpc_code)error->code, error->text);
}

/* -- Ranges, which may be large: written while they are sent -- */

struct pieces {
    struct etcd_listing *listing;
    struct node_state_hold *hold;
    bool keys_only;
    struct etcd_range_response last; /* What follows the pairs. */
    bool ended;
    struct protobuf_writer writer; /* Written, */
    size_t taken;                  /* and sent so far. */
};

static struct etcd_key_value told_of(const struct pair *pair, bool keys_only) {
    struct kv kv = kv_of(pair);
    return (struct etcd_key_value){
        .key = kv.key,
        .create_revision = kv.create_revision,
        .mod_revision = kv.mod_revision,
        .version = kv.version,
        .value = keys_only ? (struct json_span){0} : kv.value,
        .lease = kv.lease,
    };
}

static void write_pair(const struct pair *pair, bool keys_only, struct protobuf_writer *writer) {
    struct etcd_key_value told = told_of(pair, keys_only);
    const struct etcd_range_response one = {.kvs = {.items = &told, .count = 1}};
    protobuf_write(&etcd_range_response_shape, &one, writer);
}

/* A message may come in parts, one after the other, each with some of its fields. */
static void write_next(struct pieces *pieces) {
    pieces->writer.size = 0;
    pieces->taken = 0;
    const struct pair *pair = etcd_listing_next(pieces->listing);
    if (pair != NULL) {
        write_pair(pair, pieces->keys_only, &pieces->writer);
    } else {
        protobuf_write(&etcd_range_response_shape, &pieces->last, &pieces->writer);
        pieces->ended = true;
    }
}

static size_t read_pieces(void *context, char *bytes, size_t capacity) {
    struct pieces *pieces = context;
    struct protobuf_writer *writer = &pieces->writer;
    size_t size = 0;
    while (size < capacity) {
        if (pieces->taken == writer->size) {
            if (pieces->ended) {
                break;
            }
            write_next(pieces);
        }
        size_t left = writer->size - pieces->taken;
        size_t part = left < capacity - size ? left : capacity - size;
        if (part > 0) {
            memcpy(bytes + size, writer->data + writer->capacity - left, part);
        }
        pieces->taken += part;
        size += part;
    }
    return size;
}

static void close_pieces(void *context) {
    struct pieces *pieces = context;
    etcd_listing_close(pieces->listing);
    node_release_state(pieces->hold);
    free(pieces->writer.data);
    free(pieces);
}

static size_t size_of(struct etcd_listing *listing, bool keys_only) {
    struct protobuf_writer writer = {.counts = true};
    const struct pair *pair;
    while ((pair = etcd_listing_next(listing)) != NULL) {
        write_pair(pair, keys_only, &writer);
    }
    return writer.size;
}

static void send_pieces(struct gateway_call *call, struct etcd_listing *listing, const struct etcd_range_response *whole,
                        bool keys_only) {
    struct pieces *pieces = memory_alloc(sizeof *pieces);
    *pieces =
        (struct pieces){.listing = listing, .keys_only = keys_only, .last = {.more = whole->more, .count = whole->count}};
    pieces->hold = node_hold_state(call->api->node);
    const struct etcd_range_response first = {.header = whole->header};
    protobuf_write(&etcd_range_response_shape, &first, &pieces->writer);
    struct protobuf_writer last = {.counts = true};
    protobuf_write(&etcd_range_response_shape, &pieces->last, &last);
    size_t size = pieces->writer.size + size_of(listing, keys_only) + last.size;
    const struct grpc_source source = {.context = pieces, .read = read_pieces, .close = close_pieces};
    grpc_send_source(call->rpc, size, &source);
}

static void answer_listing(struct gateway_call *call, struct etcd_listing *listing, const struct etcd_listing_head *head,
                           bool keys_only) {
    struct etcd_header header = gateway_header(call->api, (uint64_t)head->revision);
    struct etcd_key_value told[FEW];
    struct etcd_range_response whole = {.header = &header, .kvs.items = told, .more = head->more, .count = head->count};
    size_t size = 0;
    const struct pair *pair;
    while (head->count <= FEW && (pair = etcd_listing_next(listing)) != NULL) {
        told[whole.kvs.count++] = told_of(pair, keys_only);
        size += kv_size(pair);
    }
    if (head->count <= FEW && size <= FEW_BYTES_MAX) {
        gateway_rpc_send(call->rpc, &etcd_range_response_shape, &whole);
        etcd_listing_close(listing);
    } else {
        send_pieces(call, listing, &whole, keys_only);
    }
    end(call, GRPC_OK, NULL);
}

static void tell(struct gateway_call *call, const struct etcd_message *shape, const void *message) {
    gateway_rpc_send(call->rpc, shape, message);
}

static bool has_room(struct gateway_call *call) {
    return grpc_unsent(call->rpc) < UNSENT_BYTES_MAX;
}

static void end_stream(struct gateway_call *call) {
    end(call, GRPC_OK, NULL);
}

static const struct gateway_way rpc_way = {
    .leaderless = "etcdserver: request timed out",
    .answer = answer,
    .answer_result = answer_result,
    .answer_listing = answer_listing,
    .fail = fail,
    .tell = tell,
    .has_room = has_room,
    .end = end_stream,
};

/* -- Requests -- */

uint32_t gateway_rpc_timeout_ms(const struct grpc_call *rpc) {
    return rpc->timeout_ms > 0 && rpc->timeout_ms < TIMEOUT_MS ? (uint32_t)rpc->timeout_ms : TIMEOUT_MS;
}

static struct gateway_call *create(struct grpc_call *rpc) {
    struct gateway_call *call = memory_alloc(sizeof *call);
    *call = (struct gateway_call){
        .api = rpc->api,
        .method = gateway_method_of_rpc(rpc->method),
        .way = &rpc_way,
        .rpc = rpc,
        .who = rpc->who,
        .begun_us = rpc->begun_us,
        .pending = {.wait = {gateway_rpc_timeout_ms(rpc), true}},
    };
    return call;
}

/* NULL: it may be read. */
static const char *find_fault(const struct gateway_method *method, const struct grpc_call *rpc, size_t size,
                              enum grpc_code *out_code) {
    if (!method->free && !gateway_token_is_expected(rpc->api, rpc->has_token)) {
        *out_code = GRPC_UNAUTHENTICATED;
        return "etcdserver: invalid auth token";
    }
    *out_code = GRPC_INVALID_ARGUMENT;
    return method->route.changing && size > WRITTEN_BYTES_MAX ? "etcdserver: request is too large" : NULL;
}

void gateway_rpc_message(struct grpc_call *rpc, const char *bytes, size_t size) {
    const struct gateway_method *method = gateway_method_of_rpc(rpc->method);
    enum grpc_code code;
    const char *fault = find_fault(method, rpc, size, &code);
    if (fault != NULL) {
        grpc_end(rpc, code, fault);
        return;
    }
    struct etcd_arena arena = {0};
    struct etcd_why why;
    const struct etcd_message *shape = gateway_request_shape(method);
    void *message = etcd_arena_take(&arena, shape->size);
    if (!protobuf_read(shape, (struct json_span){bytes, size}, message, &arena, &why)) {
        grpc_end(rpc, GRPC_INTERNAL, why.text);
    } else {
        struct gateway_call *call = create(rpc);
        rpc->state = call;
        rpc->long_lived = method->streams || method->waits;
        (void)gateway_call_begin(call, message);
    }
    etcd_arena_free(&arena);
}

void gateway_rpc_drained(struct grpc_call *rpc) {
    struct gateway_call *call = rpc->state;
    if (call != NULL && call->go_on != NULL) {
        call->go_on(call);
    }
}

void gateway_rpc_cancel(struct grpc_call *rpc) {
    if (rpc->state != NULL) {
        gateway_call_undo(rpc->state);
    }
}
