/* Records the outcome of calls in /metrics and the audit log, like that of the equivalent HTTP/1 request. */
#include "api/grpc/internal.h"

#include "api/http/access.h"
#include "server/base/memory.h"

#include <string.h>

unsigned grpc_http_status(enum grpc_code code) {
    static const unsigned statuses[GRPC_CODE_COUNT] = {
        [GRPC_OK] = 200,
        [GRPC_INVALID_ARGUMENT] = 400,
        [GRPC_OUT_OF_RANGE] = 400,
        [GRPC_UNAUTHENTICATED] = 401,
        [GRPC_PERMISSION_DENIED] = 403,
        [GRPC_NOT_FOUND] = 404,
        [GRPC_FAILED_PRECONDITION] = 412,
        [GRPC_RESOURCE_EXHAUSTED] = 429,
        [GRPC_UNIMPLEMENTED] = 501,
        [GRPC_UNAVAILABLE] = 503,
    };
    return (unsigned)code < GRPC_CODE_COUNT && statuses[code] != 0 ? statuses[code] : 500;
}

static bool is_problem(const char *problem, enum problem_code code) {
    return problem != NULL && strcmp(problem, problem_name(code)) == 0;
}

static void audit_call(const struct grpc_stream *stream, unsigned status, const char *problem, const char *detail) {
    const struct grpc_call *call = &stream->call;
    bool denied = is_problem(problem, PROBLEM_UNAUTHORIZED) || is_problem(problem, PROBLEM_FORBIDDEN);
    bool audited = call->method != NULL && (denied || call->method->role == TOKENS_ADMIN);
    if (call->api->options.audit == NULL || !audited) {
        return;
    }
    struct audit_request line = {
        .method = "POST", .target = call->method->path, .status = status, .code = problem, .detail = detail};
    auditing_write(call->api, stream->connection->channel.descriptor, &call->principal, line);
}

struct grpc_method_counts *grpc_counters_find(struct grpc_counters *counters, const struct grpc_method *method) {
    for (size_t i = 0; i < counters->count; i++) {
        if (counters->methods[i].method == method) {
            return &counters->methods[i];
        }
    }
    counters->methods = memory_grow(counters->methods, &counters->capacity, counters->count + 1, sizeof *counters->methods);
    counters->methods[counters->count] = (struct grpc_method_counts){.method = method};
    return &counters->methods[counters->count++];
}

const char *grpc_code_name(enum grpc_code code) {
    static const char *const names[GRPC_CODE_COUNT] = {
        "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated"};
    return names[code];
}

void grpc_stream_count_start(struct grpc_stream *stream, const struct grpc_method *method) {
    stream->counted = method;
    if (method != NULL) {
        grpc_counters_find(&stream->connection->grpc->counters, method)->started++;
    }
}

void grpc_stream_count_end(struct grpc_stream *stream, enum grpc_code code) {
    if (stream->counted != NULL) {
        grpc_counters_find(&stream->connection->grpc->counters, stream->counted)->handled[code]++;
        stream->counted = NULL;
    }
}

/* Counts the call for its client. A call that waits on purpose, as for a lock, does not fail if its client stops waiting.
 */
static void count_request(const struct grpc_stream *stream, unsigned outcome, bool has_given_up) {
    const struct grpc_method *method = stream->counted;
    if (method != NULL && !stream->call.is_probe && !(has_given_up && (stream->call.long_lived || method->streams))) {
        api_count_request(stream->call.api, method->class, outcome);
    }
}

static void count_response(struct grpc_stream *stream, enum grpc_code code, const char *problem) {
    struct grpc_call *call = &stream->call;
    stream->recorded = true;
    uint64_t taken_us = call->begun_us != 0 ? propose_latency_now_us() - call->begun_us : 0;
    enum route_class class = call->method != NULL ? call->method->class : ROUTE_CLASS_NONE;
    http_metrics_count_response(&call->api->http_metrics, class, grpc_http_status(code), taken_us);
    const bool is_late = code != GRPC_OK && stream->deadline_ms <= call->api->now_ms;
    count_request(stream,
                  is_late ? PROBLEM_TIMEOUT : clients_classify(problem, grpc_http_status(code), call->principal.has_token),
                  is_late);
}

void grpc_stream_record(struct grpc_stream *stream, enum grpc_code code, const char *problem) {
    if (!stream->recorded) {
        count_response(stream, code, problem);
        audit_call(stream, grpc_http_status(code), problem, NULL);
    }
}

void grpc_stream_record_rejected(struct grpc_stream *stream, enum grpc_code code, const char *problem, const char *detail) {
    if (!stream->recorded) {
        count_response(stream, code, problem);
    }
    audit_call(stream, grpc_http_status(code), problem, detail);
}

void grpc_stream_record_abandoned(struct grpc_stream *stream) {
    if (!stream->recorded) {
        stream->recorded = true;
        stream->call.api->http_metrics.abandoned++;
        count_request(stream, CLIENTS_ABANDONED, true);
        audit_call(stream, 0, "client_gone", NULL);
    }
}
