/* Calls that the state machine serves. It receives the request as JSON, wrapped in an object under the name of the call. */
#include "api/etcd/internal.h"

#include "api/permission/permission.h"
#include "server/base/memory.h"
#include "server/machine/etcd/etcd.h"
#include "server/machine/etcd/txn.h"
#include "server/machine/etcd/txn_check.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* A request grows when it is encoded as JSON. It may exceed --max-ndjson-bytes by this much, and still fits in a message
 * between nodes. */
enum { ENCODING_MARGIN_BYTES = 8 * 1024 * 1024 };

/* The command or query for the state machine. */
struct encoded_request {
    struct buffer *body; /* One reference. */
    bool reads;
    enum node_consistency consistency; /* Only for a query. */
};

static void free_encoded_request(void *state) {
    struct encoded_request *encoded = state;
    buffer_release(encoded->body);
    free(encoded);
}

#define TOO_LARGE "etcdserver: the answer would be too large; "

/* Returns the text of etcd_error_too_large with advice that applies to the call. The state machine's text fits only a
 * range, and is part of the results that old logs must replay to. */
static const char *explain_too_large(enum etcd_call call) {
    switch (call) {
    case ETCD_CALL_PUT:
        return TOO_LARGE "put without prev_kv";
    case ETCD_CALL_DELETE:
        return TOO_LARGE "delete without prev_kv, or in parts";
    case ETCD_CALL_TXN:
        return TOO_LARGE "give its ranges a limit, omit prev_kv, or split the txn";
    default:
        return etcd_error_too_large.text;
    }
}

static void respond_result(struct gateway_call *call, struct json_span result) {
    char text[PROBLEM_DETAIL_SIZE];
    struct gateway_error error;
    if (gateway_read_error(result, text, &error)) {
        api_record_limit_of_etcd_error(call->api, error.text);
        if (strcmp(error.text, etcd_error_too_large.text) == 0) {
            error.text = explain_too_large(call->method->machine_call);
        }
        call->transport->fail(call, &error);
    } else {
        call->transport->respond_result(call, result);
    }
}

/* -- Commands -- */

void gateway_count_commands(struct api *api, uint64_t begun_us, const struct message_outcome *outcomes, size_t count) {
    for (size_t i = 0; i < count; i++) {
        api->http_metrics.commands[http_metrics_outcome(&outcomes[i].problem, false)]++;
    }
    if (outcomes[0].problem.code == PROBLEM_NONE) {
        uint64_t elapsed_us = propose_latency_now_us() - begun_us;
        propose_latency_add(&api->propose_latency, api->now_ms, elapsed_us);
        http_metrics_count_write(&api->http_metrics, elapsed_us);
    }
}

static void on_adopted(void *context, const struct problem *problem, raft_index min_index);

static void on_applied(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_call *call = context;
    assert(count == 1);
    if (outcomes[0].problem.code == PROBLEM_STORAGE_FULL && call->method->machine_call == ETCD_CALL_TIMETOLIVE) {
        /* Reads continue on a full disk. The time of the last entry must do. */
        ((struct encoded_request *)call->state)->reads = true;
        on_adopted(call, &(struct problem){.code = PROBLEM_NONE}, 0);
        return;
    }
    gateway_count_commands(call->api, call->begun_us, outcomes, count);
    if (outcomes[0].problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &outcomes[0].problem);
    } else if (outcomes[0].omitted) {
        api_record_limit_of_result(call->api, &outcomes[0]);
        call->transport->fail(call, &gateway_response_dropped);
    } else {
        respond_result(call, outcomes[0].result);
    }
}

/* -- Queries -- */

static void on_query_done(void *context, const struct node_query_answer *response) {
    struct gateway_call *call = context;
    const struct encoded_request *encoded = call->state;
    if (response->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &response->problem);
        return;
    }
    http_metrics_count_read(&call->api->http_metrics, encoded->consistency, propose_latency_now_us() - call->begun_us);
    respond_result(call, response->result);
}

/* -- The request -- */

static void on_adopted(void *context, const struct problem *problem, raft_index min_index) {
    struct gateway_call *call = context;
    const struct encoded_request *encoded = call->state;
    struct node *node = call->api->node;
    if (problem->code != PROBLEM_NONE) {
        gateway_fail_problem(call, problem);
        return;
    }
    const struct json_span text = {.data = encoded->body->data, .size = encoded->body->size};
    if (encoded->reads) {
        const struct node_query query = {.body = encoded->body,
                                         .query = text,
                                         .consistency = encoded->consistency,
                                         .catch_up = NODE_CATCH_UP_REQUIRED,
                                         .min_index = min_index,
                                         .wait = call->pending.wait};
        call->pending.ticket = node_query(node, &query, on_query_done, call);
    } else { /* The adoption precedes this proposal in the log. */
        const struct node_proposal proposal = {.body = encoded->body, .commands = &text, .count = 1};
        call->pending.ticket =
            write_audit_propose(call->api, gateway_write_source(call), &proposal, call->pending.wait, on_applied, call);
    }
}

/* Encodes the request for the state machine. A JSON request is copied verbatim, so unknown members stay in the log. The
 * exception is a command that needs only the role read: its client must not choose bytes of the log. */
static struct buffer *encode_request(const struct gateway_call *call, const struct etcd_request *request) {
    struct json_writer writer = {0};
    if (call->request_json.size > 0 && call->method->write_role != TOKENS_READ) {
        const char *name = etcd_call_name(request->call);
        json_writer_reserve(&writer, strlen(name) + call->request_json.size + sizeof "{\"\":}");
        json_write_object_begin(&writer);
        json_write_name(&writer, name);
        json_write_value(&writer, call->request_json);
        json_write_object_end(&writer);
    } else {
        etcd_request_write(request, &writer);
    }
    size_t size;
    char *text = json_writer_take(&writer, &size);
    return buffer_take(text, size);
}

void gateway_call_machine(struct gateway_call *call, const void *message) {
    const struct gateway_method *method = call->method;
    const struct etcd_message *schema = etcd_request_schema(method->machine_call);
    struct etcd_request request = {.call = method->machine_call};
    struct problem problem;
    memcpy(&request.range, message, schema->size);
    const char *error = request.call == ETCD_CALL_TXN
                            ? etcd_txn_check_count(&request.txn, (uint32_t)call->api->options.limits.txn_operations_max)
                            : NULL;
    error = error != NULL ? error : etcd_request_validate(&request);
    bool reads = etcd_is_query(node_machine_state(call->api->node), &request);
    if (error != NULL) { /* An invalid request is not worth a log entry. */
        gateway_fail_invalid(call, error);
        return;
    }
    if (!reads && call->principal.prefixes == NULL &&
        !access_check_role(call->api->options.tokens, &call->principal, method->write_role, &problem)) {
        gateway_fail_problem(call, &problem);
        return;
    }
    struct encoded_request *encoded = memory_alloc(sizeof *encoded);
    bool serializable = request.call == ETCD_CALL_TXN && etcd_txn_is_serializable(&request.txn);
    *encoded = (struct encoded_request){.body = encode_request(call, &request),
                                        .reads = reads,
                                        .consistency = serializable ? NODE_STALE : NODE_LINEARIZABLE};
    call->state = encoded;
    call->release = free_encoded_request;
    struct json_span text = {encoded->body->data, encoded->body->size};
    if (!permission_admit(call->api, &call->principal, &encoded->body, &text, reads || method->write_role == TOKENS_READ,
                          &problem)) {
        gateway_fail_problem(call, &problem);
        return;
    }
    if (!reads && encoded->body->size > call->api->options.limits.ndjson_bytes_max + ENCODING_MARGIN_BYTES) {
        api_record_limit(call->api, LIMIT_NDJSON_BYTES);
        gateway_fail_invalid(call, "etcdserver: request is too large");
        return;
    }
    gateway_call_adopt(call, !reads ? GATEWAY_WRITE : serializable ? GATEWAY_STALE_READ : GATEWAY_READ, on_adopted);
}
