/* The JSON transport: calls over HTTP, in the format of etcd's gateway. */
#include "api/etcd/internal.h"

#include "api/http/http.h"
#include "api/http/revocation.h"

#include "api/grpc/grpc.h"
#include "server/base/memory.h"

#include <stdio.h>

enum { HEADER_BYTES = 160 /* Approximate size of a complete header. */ };

/* -- Responses -- */

void gateway_json_respond(struct request *request, struct json_writer *writer) {
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, writer);
}

/* Relies on the state machine writing the header as the first member, with only the revision in it. */
void gateway_json_result(const struct api *api, struct json_span result, struct json_writer *writer) {
    struct json_cursor cursor = json_open(result);
    struct json_span name;
    struct json_span header = {0};
    (void)json_next_member(&cursor, &name, &header);
    struct etcd_header full_header = gateway_header(api, gateway_result_revision(result));
    json_writer_reserve(writer, result.size + HEADER_BYTES);
    json_write_object_begin(writer);
    json_write_name(writer, "header");
    etcd_message_write(&etcd_header_schema, &full_header, writer);
    const char *rest = header.data + header.size;
    json_write_bytes(writer, rest, (size_t)(result.data + result.size - 1 - rest));
    json_write_object_end(writer);
}

static void respond_message(struct gateway_call *call, const struct etcd_message *schema, const void *message) {
    struct json_writer writer = {0};
    etcd_message_write(schema, message, &writer);
    gateway_json_respond(call->request, &writer);
    gateway_call_end(call);
}

static void respond_result(struct gateway_call *call, struct json_span result) {
    if (!answer_reserve_space(call->request, result.size)) {
        call->transport->fail(call, &gateway_response_dropped);
        return;
    }
    struct json_writer writer = {0};
    gateway_json_result(call->api, result, &writer);
    gateway_json_respond(call->request, &writer);
    gateway_call_end(call);
}

static void fail_call(struct gateway_call *call, const struct gateway_error *error) {
    gateway_json_fail(call->request, error);
    call->code = error->code;
    gateway_call_end(call);
}

static const struct gateway_transport json_transport = {
    .no_leader_text = GRPC_NO_LEADER,
    .respond = respond_message,
    .respond_result = respond_result,
    .fail = fail_call,
};

/* -- Requests -- */

void gateway_json_cancel(struct request *request) {
    gateway_call_cancel(request->state);
}

struct gateway_call *gateway_json_create_call(struct request *request) {
    struct gateway_call *call = memory_zalloc(sizeof *call);
    call->api = request->api;
    call->method = gateway_method_of(request->route);
    call->transport = &json_transport;
    call->request = request;
    call->pending = (struct submission){.api = call->api,
                                        .principal = &request->who,
                                        .client = request->client,
                                        .wait = {GATEWAY_TIMEOUT_MS, true},
                                        .begun_us = request->begun_us};
    grpc_counters_find(grpc_counters(call->api->grpc), &call->method->rpc)->started += call->method->rpc.streams ? 0 : 1;
    return call;
}

static void begin_call(struct gateway_call *call, const void *message) {
    struct request *request = call->request;
    if (gateway_find_outage(call->api, call->method, message, true) != NULL) {
        request_close(request);
        call->code = GRPC_UNAVAILABLE;
        gateway_call_end(call);
    } else if (call->method->streams) {
        if (gateway_json_stream_open(call)) {
            (void)gateway_call_begin(call, message);
        }
    } else if (call->method->rpc.blocks && !http_admit_lock(request)) {
        gateway_fail_error(call, &gateway_no_watch_memory);
    } else if (!gateway_call_begin(call, message)) {
        request_wait(request, gateway_json_cancel, call);
        request->revoke = call->method->rpc.blocks ? revocation_abort : NULL;
        call->request_json = (struct json_span){0};
    }
}

bool gateway_json_read(const struct etcd_message *schema, struct json_span *io_text, struct json_span *out_value,
                       void *out_message, struct etcd_arena *arena, struct etcd_why *out_why) {
    char why[PROBLEM_DETAIL_SIZE];
    size_t size;
    if (!gateway_scan_json(io_text->data, io_text->size, out_value, &size, why)) {
        snprintf(out_why->text, sizeof out_why->text, "%.150s", why);
        out_why->cause.limit = json_is_too_deep(io_text->data, io_text->size, size) ? LIMIT_JSON_DEPTH : LIMIT_NONE;
        return false;
    }
    *io_text = (struct json_span){io_text->data + size, size > 0 ? io_text->size - size : 0};
    return etcd_message_read(schema, *out_value, out_message, arena, out_why);
}

void gateway_json_handle(struct request *request) {
    struct buffer *body = request_take_body(request);
    struct gateway_call *call = gateway_json_create_call(request);
    const struct etcd_message *schema = gateway_choose_schema(call->api, call->method);
    struct etcd_arena arena = {0};
    struct etcd_why why;
    why.cause.limit = LIMIT_NONE;
    void *message = etcd_arena_alloc(&arena, schema->size);
    if (gateway_json_read(schema, &(struct json_span){body->data, body->size}, &call->request_json, message, &arena,
                          &why)) {
        begin_call(call, message);
    } else {
        api_record_limit(call->api, why.cause.limit);
        gateway_fail_invalid(call, why.text);
    }
    etcd_arena_free(&arena);
    buffer_release(body);
}
