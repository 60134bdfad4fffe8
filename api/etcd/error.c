/* Maps errors to the gRPC codes and the messages that etcd's clients match on. */
#include "api/etcd/internal.h"

#include <string.h>

const struct gateway_error gateway_response_dropped = {.code = GRPC_UNKNOWN, .text = GRPC_RESPONSE_DROPPED};

bool gateway_read_error(struct json_span result, char text[PROBLEM_DETAIL_SIZE], struct gateway_error *out_error) {
    static const char prefix[] = "{\"error\":";
    struct json_span message;
    uint64_t code;
    if (result.size < sizeof prefix || memcmp(result.data, prefix, sizeof prefix - 1) != 0 ||
        !json_member(result, "error", &message) || message.size >= PROBLEM_DETAIL_SIZE ||
        !json_member_uint64(result, "code", 16, &code)) {
        return false;
    }
    text[json_string_decode(message, text)] = '\0';
    *out_error = (struct gateway_error){.code = (unsigned)code, .text = text};
    return true;
}

struct gateway_error gateway_leave_outcome_open(struct gateway_error error) {
    struct grpc_status status = grpc_leave_outcome_open((struct grpc_status){(enum grpc_code)error.code, error.text});
    return (struct gateway_error){status.code, status.text, error.name};
}

struct gateway_error gateway_error_of(const struct problem *problem, const struct access_principal *principal,
                                      bool has_token) {
    struct gateway_error error = {.code = GRPC_INVALID_ARGUMENT, .text = problem->detail};
    switch (problem->code) {
    case PROBLEM_UNAUTHORIZED:
        error = has_token ? (struct gateway_error){GRPC_UNAUTHENTICATED, "etcdserver: invalid auth token", NULL}
                          : (struct gateway_error){GRPC_INVALID_ARGUMENT, "etcdserver: user name is empty", NULL};
        break;
    case PROBLEM_FORBIDDEN:
        error.code = GRPC_PERMISSION_DENIED;
        error.text = principal->role != TOKENS_NO_ROLE ? "etcdserver: permission denied" : problem->detail;
        break;
    case PROBLEM_NO_LEADER:
    case PROBLEM_NOT_LEADER:
    case PROBLEM_NOT_READY:
        error = (struct gateway_error){GRPC_UNAVAILABLE, "etcdserver: no leader", NULL};
        break;
    case PROBLEM_LEADERSHIP_LOST:
        error = (struct gateway_error){GRPC_UNAVAILABLE, GRPC_LEADER_FAILED, NULL};
        break;
    case PROBLEM_TIMEOUT:
        error = (struct gateway_error){GRPC_UNAVAILABLE, GRPC_TIMED_OUT, NULL};
        break;
    case PROBLEM_SHUTTING_DOWN:
        error = (struct gateway_error){GRPC_UNAVAILABLE, "etcdserver: server stopped", NULL};
        break;
    case PROBLEM_OVERLOADED:
        error = (struct gateway_error){GRPC_UNAVAILABLE, "etcdserver: too many requests", NULL};
        break;
    case PROBLEM_STORAGE_FULL:
        error = (struct gateway_error){GRPC_RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded", NULL};
        break;
    case PROBLEM_TOO_LARGE:
        error.text = "etcdserver: request is too large";
        break;
    default:
        break;
    }
    error.name = problem_name(problem->code);
    return problem->outcome_unknown ? gateway_leave_outcome_open(error) : error;
}
