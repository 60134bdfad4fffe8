#include "api/http/misdirected.h"

#include "api/http/connections.h"
#include "api/http/http.h"

#include <string.h>

bool misdirected_is_grpc(const struct request *request) {
    return request->api->options.extension_api != NULL && request->connection->transport == NULL &&
           request->route == NULL && head_is_grpc(&request->head);
}

static bool field_contains(const struct request *request, const char *name, const char *text) {
    size_t size;
    const char *value = http_field(request, name, &size);
    return value != NULL && memmem(value, size, text, strlen(text)) != NULL;
}

bool misdirected_reads_status(const struct request *request) {
    /* Every gRPC library sends "te: trailers", but nginx removes it. */
    return field_contains(request, "TE", "trailers") || field_contains(request, "User-Agent", "grpc");
}

static bool path_begins_with(const struct target *target, const char *prefix) {
    return target->path_size >= strlen(prefix) && memcmp(target->path, prefix, strlen(prefix)) == 0;
}

const char *misdirected_explain_unknown_path(const struct request *request) {
    const struct target *target = &request->target;
    if (request->api->options.extension_api != NULL && path_begins_with(target, "/v2/")) {
        return "there is no such path; etcd's v2 API is not served, and its keys are in no snapshot: use the v3 API, or /v1/kv/KEY";
    }
    if (path_begins_with(target, "/v3") && request->api->options.extension_api == NULL) {
        return MISDIRECTED_NOT_ETCD;
    }
    if (path_begins_with(target, "//v1/") || path_begins_with(target, "/v1/v1/")) {
        return "there is no such path; remove the final / or /v1 from the node's URL";
    }
    return request->v1 ? "there is no such path; /openapi.json lists them all. /healthz and /metrics are outside /v1"
                       : "there is no such path; the API begins with /v1, as in /v1/kv/KEY, /v1/propose, /v1/query and "
                         "/v1/status. /openapi.json lists all paths";
}
