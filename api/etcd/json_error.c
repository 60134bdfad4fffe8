/* Formats errors as etcd's JSON gateway does. */
#include "api/etcd/internal.h"

#include <string.h>

static unsigned status_of(unsigned code) {
    return grpc_http_status((enum grpc_code)code);
}

static const char *phrase_of(unsigned status) {
    switch (status) {
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 412:
        return "Precondition Failed";
    case 429:
        return "Too Many Requests";
    case 503:
        return "Service Unavailable";
    default:
        return "Internal Server Error";
    }
}

/* -- Errors -- */

void gateway_json_stream_error(const struct gateway_error *error, struct json_writer *writer) {
    unsigned status = status_of(error->code);
    json_write_object_begin(writer);
    json_write_name(writer, "error");
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "grpc_code", error->code);
    json_write_member_uint64(writer, "code", error->code); /* The member's name in etcd 3.6. */
    json_write_member_uint64(writer, "http_code", status);
    json_write_member_text(writer, "message", error->text);
    json_write_member_text(writer, "http_status", phrase_of(status));
    json_write_object_end(writer);
    json_write_object_end(writer);
}

static bool is_streaming(const struct request *request) {
    return request->route != NULL && gateway_method_of(request->route)->streams && request->stage == REQUEST_WAITING;
}

void gateway_json_fail(struct request *request, const struct gateway_error *error) {
    struct json_writer writer = {0};
    if (is_streaming(request)) {
        gateway_json_stream_error(error, &writer);
    } else {
        json_write_object_begin(&writer);
        json_write_member_text(&writer, "error", error->text);
        json_write_member_text(&writer, "message", error->text);
        json_write_member_uint64(&writer, "code", error->code);
        json_write_object_end(&writer);
    }
    answer_written(request,
                   &(struct answer){.status = status_of(error->code),
                                    .content_type = ANSWER_JSON,
                                    .code = error->name,
                                    .retry = error->code == GRPC_UNAVAILABLE},
                   &writer);
}

static void respond_text(struct request *request, unsigned status, const char *text) {
    answer_send(request, &(struct answer){.status = status,
                                          .content_type = "text/plain; charset=utf-8",
                                          .fixed_body = text,
                                          .size = strlen(text),
                                          .allow = status == 405 ? request->allow : NULL});
}

void gateway_json_problem(struct request *request, const struct problem *problem) {
    if (request->stage != REQUEST_BODY && problem->code == PROBLEM_NOT_FOUND) {
        respond_text(request, 404, "Not Found\n");
    } else if (request->stage != REQUEST_BODY && problem->code == PROBLEM_METHOD_NOT_ALLOWED) {
        respond_text(request, 405, "Method Not Allowed\n");
    } else {
        struct gateway_error error = gateway_error_of(problem, &request->who, request->head.authorization.count > 0);
        char text[GRPC_UNAUTHORIZED_TEXT_SIZE];
        if (problem->code == PROBLEM_UNAUTHORIZED && error.code == GRPC_INVALID_ARGUMENT) {
            error.text = grpc_format_no_token(request->api, &request->who, problem, text);
        }
        gateway_json_fail(request, &error);
    }
}
