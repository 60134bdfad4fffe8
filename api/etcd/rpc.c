/* The gRPC transport: calls as protobuf messages. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    TIMEOUT_MS = 7000,            /* etcd's request timeout, after which its clients expect an error. */
    MEASURED_BYTES_MIN = 1 << 20, /* A larger result is measured before it is encoded. */
    UNSENT_BYTES_MAX = 64 * 1024  /* A stream pauses while this much is unsent. */
};

/* -- Responses -- */

static void send_output(struct gateway_call *call, struct protobuf_writer *writer) {
    size_t size;
    char *bytes = protobuf_take(writer, &size);
    grpc_send(call->rpc, bytes, size);
}

static void send_message(struct gateway_call *call, const struct etcd_message *schema, const void *message) {
    struct protobuf_writer writer = {0};
    protobuf_write(schema, message, &writer);
    send_output(call, &writer);
}

static void end_call(struct gateway_call *call, enum grpc_code code, const char *text) {
    call->rpc->may_take_effect = call->may_take_effect;
    grpc_end(call->rpc, code, text);
    gateway_call_end(call);
}

static void respond_message(struct gateway_call *call, const struct etcd_message *schema, const void *message) {
    send_message(call, schema, message);
    end_call(call, GRPC_OK, NULL);
}

/* Converts the state machine's JSON to protobuf, by parsing it with the schema that wrote it. */
static bool send_result(struct gateway_call *call, struct json_span result) {
    const struct etcd_message *schema = etcd_response_schema(call->method->machine_call);
    struct etcd_arena arena = {.keeps_base64 = true};
    struct etcd_why why;
    void *message = etcd_arena_alloc(&arena, schema->size);
    struct etcd_header **header = message; /* The header is the first member of every response. */
    struct protobuf_writer writer = {.decodes_base64 = true};
    writer.failed = !etcd_message_read(schema, result, message, &arena, &why) || *header == NULL;
    if (!writer.failed) {
        **header = gateway_header(call->api, (uint64_t)(*header)->revision);
        if (result.size > MEASURED_BYTES_MIN) { /* A buffer that grows would take up to twice the size. */
            protobuf_reserve(schema, message, &writer);
        }
        protobuf_write(schema, message, &writer);
    }
    etcd_arena_free(&arena);
    if (writer.failed) {
        free(writer.data);
        return false;
    }
    send_output(call, &writer);
    return true;
}

static void respond_result(struct gateway_call *call, struct json_span result) {
    uint64_t revision;
    if (reply_read_bare(result, &revision)) {
        struct etcd_header header = gateway_header(call->api, revision);
        respond_message(call, &etcd_header_response, &(struct etcd_response){.header = &header});
    } else if (send_result(call, result)) {
        end_call(call, GRPC_OK, NULL);
    } else {
        call->transport->fail(call, &gateway_malformed_result);
    }
}

static void fail_call(struct gateway_call *call, const struct gateway_error *error) {
    call->rpc->problem = error->name;
    call->rpc->denial = error->denial;
    /* As with Watch, only a response stream with "hasleader" ends with this text, which clients take as final. */
    bool seems_final =
        call->method->streams && !call->method->rpc.streams && !call->rpc->requires_leader && error->text == GRPC_NO_LEADER;
    end_call(call, (enum grpc_code)error->code, seems_final ? GRPC_CANNOT_SERVE : error->text);
}

size_t gateway_read_chunks(void *context, char *bytes, size_t capacity) {
    struct gateway_chunks *chunks = context;
    struct protobuf_writer *writer = &chunks->writer;
    capacity = MIN(capacity, chunks->left);
    chunks->left -= capacity;
    for (size_t size = 0; size < capacity;) {
        if (chunks->sent == writer->size) {
            chunks->sent = writer->size = 0;
            chunks->write_next(context, writer);
            assert(writer->size > 0);
            charge_set(&chunks->charge, MAX(writer->size, chunks->charge.bytes));
        }
        size_t left = writer->size - chunks->sent;
        size_t part = MIN(left, capacity - size);
        memcpy(bytes + size, writer->data + writer->capacity - left, part);
        chunks->sent += part;
        size += part;
    }
    return capacity;
}

static bool has_space(struct gateway_call *call) {
    return grpc_unsent(call->rpc) < UNSENT_BYTES_MAX;
}

static void end_stream(struct gateway_call *call) {
    end_call(call, GRPC_OK, NULL);
}

static const struct gateway_transport rpc_transport = {
    .no_leader_text = GRPC_TIMED_OUT,
    .respond = respond_message,
    .respond_result = respond_result,
    .fail = fail_call,
    .send = send_message,
    .send_result = send_result,
    .has_space = has_space,
    .end = end_stream,
};

/* -- Requests -- */

/* Returns how long the call may wait for the cluster: the client's timeout, up to a limit. */
static uint32_t choose_timeout_ms(const struct grpc_call *rpc) {
    return rpc->timeout_ms > 0 && rpc->timeout_ms < TIMEOUT_MS ? (uint32_t)rpc->timeout_ms : TIMEOUT_MS;
}

struct gateway_call *gateway_rpc_create_call(struct grpc_call *rpc) {
    struct gateway_call *call = memory_alloc(sizeof *call);
    *call = (struct gateway_call){
        .api = rpc->api,
        .method = gateway_method_of_rpc(rpc->method),
        .transport = &rpc_transport,
        .rpc = rpc,
        .pending = {.api = rpc->api,
                    .principal = &rpc->principal,
                    .client = rpc->client,
                    .wait = {choose_timeout_ms(rpc), true},
                    .begun_us = rpc->begun_us},
    };
    rpc->state = call;
    return call;
}

/* Ends the call as unprocessed if this node has an outage. A client without another node may wait for the outage to end,
 * unless the disk is full: that lasts, and a forwarded write would block the stale reads here. A change of the members
 * passes even then, since it may remove this node. Returns true if the call has ended. */
static bool reject_during_outage(struct grpc_call *rpc, const void *message) {
    const struct gateway_method *method = gateway_method_of_rpc(rpc->method);
    const struct node_outage *outage = gateway_find_outage(rpc->api, method, message, false);
    bool is_change = method->needs == GATEWAY_NEEDS_LEADER && rpc->method->class == ROUTE_CLASS_STATUS;
    if (outage == NULL || (rpc->has_no_other_node && (outage->cause != NODE_OUTAGE_DISK_FULL || is_change))) {
        return false;
    }
    char text[sizeof GRPC_CANNOT_SERVE ": " + PROBLEM_DETAIL_SIZE];
    snprintf(text, sizeof text, GRPC_CANNOT_SERVE ": %s", outage->problem.detail);
    rpc->unprocessed = true;
    grpc_end(rpc, GRPC_UNAVAILABLE, text);
    return true;
}

static void begin_call(struct grpc_call *rpc, const void *message) {
    rpc->needs_cluster = gateway_needs_cluster(rpc->api, gateway_method_of_rpc(rpc->method), message);
    if (reject_during_outage(rpc, message)) {
        return;
    }
    struct gateway_call *call = gateway_rpc_create_call(rpc);
    rpc->long_lived = call->method->streams || call->method->rpc.blocks;
    (void)gateway_call_begin(call, message);
}

void gateway_rpc_message(struct grpc_call *rpc, const char *bytes, size_t size) {
    const struct gateway_method *method = gateway_method_of_rpc(rpc->method);
    if (method->route.changing && size > grpc_write_limit(rpc->api)) {
        api_record_limit(rpc->api, LIMIT_COMMAND_BYTES);
        rpc->problem = problem_name(PROBLEM_TOO_LARGE);
        grpc_end(rpc, GRPC_INVALID_ARGUMENT, "etcdserver: request is too large");
        return;
    }
    struct etcd_arena arena = {0};
    struct etcd_why why;
    const struct etcd_message *schema = gateway_choose_schema(rpc->api, method);
    struct etcd_request request = {0}; /* Its union holds any request to the state machine. */
    void *message = method->request == NULL ? &request.range : etcd_arena_alloc(&arena, schema->size);
    if (!protobuf_read(schema, (struct json_span){bytes, size}, message, &arena, &why)) {
        grpc_end(rpc, GRPC_INTERNAL, why.text);
    } else {
        begin_call(rpc, message);
    }
    etcd_arena_free(&arena);
}

void gateway_rpc_drained(struct grpc_call *rpc) {
    struct gateway_call *call = rpc->state;
    if (call != NULL && call->on_drained != NULL) {
        call->on_drained(call);
    }
}

void gateway_rpc_cancel(struct grpc_call *rpc) {
    if (rpc->state != NULL) {
        gateway_call_cancel(rpc->state);
    }
}
