/* Calls that the state machine serves. It receives the request as JSON, wrapped in an object under the name of the call. */
#include "api/etcd/internal.h"

#include "server/machine/etcd/etcd.h"
#include "server/machine/etcd/txn.h"
#include "server/machine/etcd/txn_check.h"

#include <string.h>

/* A request grows when it is encoded as JSON. It may exceed --max-ndjson-bytes by this much, and still fits in a message
 * between nodes. */
enum { ENCODING_MARGIN_BYTES = 8 * 1024 * 1024 };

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
        api_record_limit(call->api, error.limit);
        if (error.limit == LIMIT_RESULT_BYTES) {
            error.text = explain_too_large(call->method->machine_call);
        }
        if (error.code == GRPC_NOT_FOUND && call->method->machine_call == ETCD_CALL_REVOKE) {
            error.name = problem_name(PROBLEM_KEY_NOT_FOUND); /* The lease is gone, as requested, so the call is served. */
        }
        call->transport->fail(call, &error);
    } else if (!reply_has_header(result)) {
        call->transport->fail(call, &gateway_malformed_result);
    } else {
        call->transport->respond_result(call, result);
    }
}

static void on_query_done(void *context, const struct node_query_response *response) {
    if (response->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(context, &response->problem);
    } else {
        respond_result(context, response->result);
    }
}

static void query_machine(struct gateway_call *call, struct buffer *body, enum node_consistency consistency) {
    const struct node_query query = {.body = body, .consistency = consistency, .catch_up = NODE_CATCH_UP_REQUIRED};
    gateway_query(call,
                  (struct api_read){.query = query, .adopts = true, .metrics = SUBMISSION_COUNTED, .done = on_query_done});
}

static void on_applied(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_call *call = context;
    (void)count;
    if (outcomes[0].problem.code == PROBLEM_STORAGE_FULL && call->method->machine_call == ETCD_CALL_TIMETOLIVE) {
        /* Reads continue on a full disk. The time of the last entry must do. */
        query_machine(call, buffer_retain(call->state), NODE_LINEARIZABLE);
    } else if (outcomes[0].problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &outcomes[0].problem);
    } else if (outcomes[0].omitted) {
        api_record_limit_of_result(call->api, &outcomes[0]);
        call->transport->fail(call, &gateway_response_dropped);
    } else {
        respond_result(call, outcomes[0].result);
    }
}

/* Encodes the request for the state machine. A JSON request is copied verbatim, so unknown members stay in the log. The
 * exception is a command that needs only the role read: its client must not choose bytes of the log. */
static struct buffer *encode_request(const struct gateway_call *call, const struct etcd_request *request) {
    if (call->request_json.size == 0 || request->call == ETCD_CALL_TIMETOLIVE) {
        return gateway_encode_request(request);
    }
    struct json_writer writer = {0};
    gateway_wrap_request(request->call, call->request_json, &writer);
    return api_take_body(&writer);
}

static void release_body(void *state) {
    buffer_release(state);
}

static void propose_body(struct gateway_call *call) {
    gateway_propose(call, (struct api_write){.body = buffer_retain(call->state),
                                             .size_max = call->api->options.limits.ndjson_bytes_max + ENCODING_MARGIN_BYTES,
                                             .is_query = call->method->machine_call == ETCD_CALL_TIMETOLIVE,
                                             .done = on_applied,
                                             .context = call});
}

/* Until a user or a role is added, other Auth commands stay out of the log. */
static bool precedes_first_user(const struct gateway_call *call) {
    const enum etcd_call command = call->method->machine_call;
    return command >= ETCD_CALL_AUTH_ENABLE && command != ETCD_CALL_USER_ADD && command != ETCD_CALL_ROLE_ADD &&
           !users_are_used(users_of(node_machine_state(call->api->node)));
}

static void on_users_current(struct gateway_call *call) {
    if (precedes_first_user(call)) {
        gateway_respond_without_users(call);
    } else {
        propose_body(call);
    }
}

void gateway_call_machine(struct gateway_call *call, const void *message) {
    const struct gateway_method *method = call->method;
    const struct etcd_message *schema = etcd_request_schema(method->machine_call);
    struct etcd_request request = {.call = method->machine_call};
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
    struct buffer *body = encode_request(call, &request);
    if (reads) {
        query_machine(call, body,
                      request.call == ETCD_CALL_TXN && etcd_txn_is_serializable(&request.txn) ? NODE_STALE
                                                                                              : NODE_LINEARIZABLE);
        return;
    }
    call->state = body;
    call->release = release_body;
    if (precedes_first_user(call)) {
        gateway_read(call, (struct api_read){.metrics = SUBMISSION_UNCOUNTED}, on_users_current);
    } else {
        propose_body(call);
    }
}
