#include "api/kv/kv.h"

#include "api/http/answer.h"
#include "api/kv/read.h"
#include "api/kv/stream.h"
#include "api/kv/write.h"
#include "server/json/utf8.h"

/* Returns false with a problem if the state machine cannot have such a key. */
static bool check_key(const struct kv_dialect *dialect, struct json_span key, const char *name,
                      struct problem *out_problem) {
    if (key.size > dialect->key_size_max) {
        problem_set(out_problem, PROBLEM_INVALID_COMMAND, false, "%s must be at most %zu bytes long, but has %zu", name,
                    dialect->key_size_max, key.size);
        return false;
    }
    if (dialect->is_json && !json_is_utf8(key)) {
        problem_set(out_problem, PROBLEM_BAD_REQUEST, false,
                    "%s is not UTF-8; encode it, for example as base64, or use --machine etcd, which takes any bytes",
                    name);
        return false;
    }
    return true;
}

/* Parses the request, and returns the dialect of the node's state machine. If either fails, responds with an error and
 * returns NULL. */
static const struct kv_dialect *parse_request(struct request *request, enum kv_method method, struct kv_call *out_call) {
    const struct kv_dialect *dialect = request->api->options.kv_dialect;
    struct problem problem;
    if (dialect == NULL) {
        problem_set(&problem, PROBLEM_NOT_FOUND, false,
                    "/v1/kv needs --machine hashmap or etcd, but this node runs %s; use /v1/propose and /v1/query",
                    request->api->options.machine->name);
    } else if (kv_call_parse(method, &request->target, request->route->parameters, &request->head, out_call, &problem) &&
               check_key(dialect, out_call->key, out_call->prefix ? "the prefix" : "the key", &problem) &&
               check_key(dialect, (struct json_span){out_call->after, out_call->after_size}, "after", &problem)) {
        return dialect;
    }
    answer_problem(request, &problem);
    return NULL;
}

void kv_handle_get(struct request *request) {
    struct kv_call call;
    const struct kv_dialect *dialect = parse_request(request, KV_GET, &call);
    if (dialect == NULL) {
        return;
    }
    if (call.watch) {
        kv_stream_begin(request, dialect, &call);
    } else {
        kv_read(request, dialect, &call);
    }
}

void kv_handle_put(struct request *request) {
    struct kv_call call;
    const struct kv_dialect *dialect = parse_request(request, KV_PUT, &call);
    if (dialect != NULL) {
        kv_put(request, dialect, &call);
    }
}

void kv_handle_delete(struct request *request) {
    struct kv_call call;
    const struct kv_dialect *dialect = parse_request(request, KV_DELETE, &call);
    if (dialect != NULL) {
        kv_delete(request, dialect, &call);
    }
}
