/* What became of calls, for /metrics and the audit log: the same as of a request over HTTP/1 that ends so. */
#include "api/grpc/internal.h"

#include "api/http/access.h"

#include <string.h>

unsigned grpc_http_status(enum grpc_code code) {
    switch (code) {
    case GRPC_OK:
        return 200;
    case GRPC_INVALID_ARGUMENT:
    case GRPC_OUT_OF_RANGE:
        return 400;
    case GRPC_NOT_FOUND:
        return 404;
    case GRPC_PERMISSION_DENIED:
        return 403;
    case GRPC_RESOURCE_EXHAUSTED:
        return 429;
    case GRPC_FAILED_PRECONDITION:
        return 412;
    case GRPC_UNIMPLEMENTED:
        return 501;
    case GRPC_UNAVAILABLE:
        return 503;
    case GRPC_UNAUTHENTICATED:
        return 401;
    case GRPC_CANCELLED:
    case GRPC_UNKNOWN:
    case GRPC_DEADLINE_EXCEEDED:
    case GRPC_INTERNAL:
        break;
    }
    return 500;
}

static bool is(const char *problem, enum problem_code code) {
    return problem != NULL && strcmp(problem, problem_name(code)) == 0;
}

static void audit(const struct grpc_stream *stream, unsigned status, const char *problem) {
    const struct grpc_call *call = &stream->call;
    bool refused = is(problem, PROBLEM_UNAUTHORIZED) || is(problem, PROBLEM_FORBIDDEN);
    bool wanted = call->method != NULL && (refused || call->method->role == TOKENS_ADMIN);
    if (call->api->options.audit == NULL || !wanted) {
        return;
    }
    struct audit_request line = {
        .method = "POST",
        .target = call->method->path,
        .status = status,
        .code = problem,
        .who = call->who.name,
        .role = access_role_name(&call->who),
    };
    auditing_write(call->api, stream->connection->channel.descriptor, &line);
}

void grpc_stream_note(struct grpc_stream *stream, enum grpc_code code, const char *problem) {
    struct grpc_call *call = &stream->call;
    if (stream->noted) {
        return;
    }
    stream->noted = true;
    uint64_t taken_us = call->begun_us != 0 ? propose_latency_now_us() - call->begun_us : 0;
    enum route_class class = call->method != NULL ? call->method->class : ROUTE_CLASS_NONE;
    unsigned status = grpc_http_status(code);
    http_metrics_answered(&call->api->http_metrics, class, status, taken_us);
    audit(stream, status, problem);
}

void grpc_stream_note_rejected(struct grpc_stream *stream, enum grpc_code code, const char *problem) {
    if (stream->noted) {
        audit(stream, grpc_http_status(code), problem);
    } else {
        grpc_stream_note(stream, code, problem);
    }
}

void grpc_stream_note_gone(struct grpc_stream *stream) {
    if (!stream->noted) {
        stream->noted = true;
        stream->call.api->http_metrics.abandoned++;
        audit(stream, 0, "client_gone");
    }
}
