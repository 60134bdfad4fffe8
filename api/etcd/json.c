/* Calls as JSON over HTTP, in the form of etcd's gateway. */
#include "api/etcd/json_stream.h"

#include "api/http/revocation.h"

#include "server/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HEADER_BYTES = 160 /* Of a whole header, about. */ };

/* -- Answers -- */

void gateway_json_answer(struct request *request, struct json_writer *writer) {
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, writer);
}

/* The machine writes the header first, and in it the revision alone. */
void gateway_json_result(const struct api *api, struct json_span result, struct json_writer *writer) {
    struct json_cursor cursor = json_open(result);
    struct json_span name;
    struct json_span header = {0};
    (void)json_next_member(&cursor, &name, &header);
    struct etcd_header whole = gateway_header(api, gateway_result_revision(result));
    json_writer_reserve(writer, result.size + HEADER_BYTES);
    json_write_object_begin(writer);
    json_write_name(writer, "header");
    etcd_message_write(&etcd_header_shape, &whole, writer);
    const char *rest = header.data + header.size;
    json_write_bytes(writer, rest, (size_t)(result.data + result.size - 1 - rest));
    json_write_object_end(writer);
}

static void answer(struct gateway_call *call, const struct etcd_message *shape, const void *message) {
    struct json_writer writer = {0};
    etcd_message_write(shape, message, &writer);
    gateway_json_answer(call->request, &writer);
    gateway_call_end(call);
}

static void answer_result(struct gateway_call *call, struct json_span result) {
    if (!answer_has_room(call->request, result.size)) {
        call->way->fail(call, &gateway_no_room);
        return;
    }
    struct json_writer writer = {0};
    gateway_json_result(call->api, result, &writer);
    gateway_json_answer(call->request, &writer);
    gateway_call_end(call);
}

static void answer_listing(struct gateway_call *call, struct etcd_listing *listing, const struct etcd_listing_head *head,
                           bool keys_only) {
    struct json_writer writer = {0};
    const struct fault *fault = etcd_listing_write(listing, head, keys_only, &writer);
    etcd_listing_close(listing);
    if (fault != NULL) {
        gateway_fail(call, fault->code, fault->text);
    } else {
        answer_result(call, (struct json_span){writer.data, writer.size});
    }
    json_writer_discard(&writer);
}

static void fail(struct gateway_call *call, const struct gateway_error *error) {
    gateway_json_fail(call->request, error);
    gateway_call_end(call);
}

static const struct gateway_way json_way = {
    .leaderless = "etcdserver: no leader",
    .answer = answer,
    .answer_result = answer_result,
    .answer_listing = answer_listing,
    .fail = fail,
};

/* -- Streams -- */

static void tell(struct gateway_call *call, const struct etcd_message *shape, const void *message) {
    gateway_json_stream_send(call->out, shape, message);
}

static bool has_room(struct gateway_call *call) {
    return gateway_json_stream_has_room(call->out);
}

static void end_stream(struct gateway_call *call) {
    gateway_json_stream_end(call->out, NULL);
    gateway_call_end(call);
}

static void fail_stream(struct gateway_call *call, const struct gateway_error *error) {
    gateway_json_stream_end(call->out, error);
    gateway_call_end(call);
}

static const struct gateway_way json_stream_way = {
    .leaderless = "etcdserver: no leader",
    .fail = fail_stream,
    .tell = tell,
    .has_room = has_room,
    .end = end_stream,
};

static void go_on(void *context) {
    struct gateway_call *call = context;
    call->go_on(call);
}

static void leave(void *context) {
    gateway_call_undo(context);
}

/* False: there is no room for one more, and the request is answered. */
static bool open_stream(struct gateway_call *call) {
    const struct gateway_json_owner owner = {.context = call, .go_on = go_on, .gone = leave};
    call->way = &json_stream_way;
    call->out = gateway_json_stream_open(call->request, &owner);
    return call->out != NULL;
}

/* -- Requests -- */

static void undo(struct request *request) {
    gateway_call_undo(request->state);
}

static struct gateway_call *create(struct request *request) {
    struct gateway_call *call = memory_zalloc(sizeof *call);
    call->api = request->api;
    call->method = gateway_method_of(request->route);
    call->way = &json_way;
    call->request = request;
    call->who = request->who;
    call->begun_us = request->begun_us;
    call->pending = (struct gateway_pending){.wait = {GATEWAY_TIMEOUT_MS, true}};
    return call;
}

/* What this node can tell without the others. */
static bool is_known_here(const struct gateway_call *call, const void *message) {
    const struct etcd_range *range = message;
    struct node_brief brief;
    node_brief(call->api->node, &brief);
    return call->method->handle == gateway_status ||
           (!brief.removed && call->method->asks == ETCD_CALL_RANGE && range->serializable);
}

/* Reads the message and hands it on. False: `why` says what is wrong. */
static bool handle(struct request *request, const struct buffer *sent, struct gateway_call *call,
                   struct etcd_why *out_why) {
    const struct etcd_message *shape = gateway_request_shape(call->method);
    struct etcd_arena arena = {0};
    char why[PROBLEM_DETAIL_SIZE];
    size_t size;
    bool good = gateway_scan(sent->data, sent->size, &call->sent, &size, why);
    if (!good) {
        snprintf(out_why->text, sizeof out_why->text, "%.150s", why);
        return false;
    }
    void *message = etcd_arena_take(&arena, shape->size);
    good = etcd_message_read(shape, call->sent, message, &arena, out_why);
    if (good && gateway_is_lost(call->api) && !is_known_here(call, message)) {
        request_close(request);
        gateway_call_end(call);
    } else if (good && call->method->streams) {
        if (open_stream(call)) {
            (void)gateway_call_begin(call, message);
        } else {
            gateway_call_end(call);
        }
    } else if (good && !gateway_call_begin(call, message)) {
        request_wait(request, undo, call);
        request->revoke = call->method->waits ? revocation_abort : NULL;
        call->sent = (struct json_span){0};
    }
    etcd_arena_free(&arena);
    return good;
}

void gateway_json_handle(struct request *request) {
    const struct gateway_method *method = gateway_method_of(request->route);
    if (!method->free && !gateway_token_is_expected(request->api, request->head.authorization.count > 0)) {
        struct problem problem;
        problem_set(&problem, PROBLEM_UNAUTHORIZED, false, "this node knows no tokens");
        gateway_json_problem(request, &problem);
        return;
    }
    struct buffer *sent = request_take_body(request);
    struct gateway_call *call = create(request);
    struct etcd_why why;
    if (!handle(request, sent, call, &why)) {
        request->api->http_metrics.commands[HTTP_METRICS_INVALID] += method->route.changing ? 1 : 0;
        fail(call, &(struct gateway_error){
                       .code = GRPC_INVALID_ARGUMENT, .text = why.text, .name = problem_name(PROBLEM_INVALID_COMMAND)});
    }
    buffer_release(sent);
}
