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

const char *misdirected_explain_unknown_path(const struct request *request) {
    const struct target *target = &request->target;
    if (request->api->options.extension_api != NULL && target->path_size >= strlen("/v2/") &&
        memcmp(target->path, "/v2/", strlen("/v2/")) == 0) {
        return "there is no such path; etcd's v2 API is not served, and its keys are in no snapshot: use the v3 API, or /v1/kv/KEY";
    }
    bool is_etcd_path = target->path_size >= strlen("/v3") && memcmp(target->path, "/v3", strlen("/v3")) == 0;
    if (is_etcd_path && request->api->options.extension_api == NULL) {
        return MISDIRECTED_NOT_ETCD;
    }
    return request->v1 ? "there is no such path; /openapi.json lists them all"
                       : "there is no such path; the API begins with /v1, as in /v1/kv/KEY, /v1/propose, /v1/query and "
                         "/v1/status. /openapi.json lists all paths";
}
