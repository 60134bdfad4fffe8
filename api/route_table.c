#include "api/route_table.h"

#include "api/routes/cluster/cluster.h"
#include "api/routes/doctor/doctor.h"
#include "api/http/parameters.h"
#include "api/kv/kv.h"
#include "api/permission/whoami.h"
#include "api/routes/events.h"
#include "api/routes/handlers.h"
#include "api/routes/member_list.h"
#include "api/routes/peer.h"
#include "api/routes/propose.h"
#include "api/routes/query.h"
#include "api/routes/query_watch.h"
#include "api/routes/settings.h"
#include "api/routes/snapshot.h"
#include "api/routes/status.h"
#include "api/routes/token_change.h"

#define WAITING  (PARAMETER_TIMEOUT | PARAMETER_FORWARD | PARAMETER_PRETTY)
#define QUERYING (WAITING | PARAMETER_CONSISTENCY | PARAMETER_MIN_INDEX)
#define LISTING  (QUERYING | PARAMETER_WAIT | PARAMETER_LIMIT | PARAMETER_KEYS)
#define WRITING  (WAITING | PARAMETER_SESSION | PARAMETER_TRACE | PARAMETER_WAIT)
#define PATIENT  (WAITING | PARAMETER_PATIENT)

/* These roles also admit a token that is limited to prefixes. The handler checks the keys, or shows none. */
#define TOKENS_LIMITED_READ    TOKENS_READ, .allows_limited = true
#define TOKENS_LIMITED_WRITE   TOKENS_WRITE, .allows_limited = true
#define TOKENS_LIMITED_METRICS TOKENS_METRICS, .allows_limited = true
#define TOKENS_MONITORING      TOKENS_LIMITED_READ, .is_monitoring = true
/* These also admit a token that is limited to operations of a service. */
#define TOKENS_OPERATION_READ  TOKENS_LIMITED_READ, .allows_operations = true
#define TOKENS_OPERATION_WRITE TOKENS_LIMITED_WRITE, .allows_operations = true
#define TOKENS_ANY_CLIENT      TOKENS_LIMITED_METRICS, .allows_operations = true

#define ROW(verb, route_path, handler, metrics_class, needed_role, parameter_bits, body_kind, changes)                     \
    {                                                                                                                      \
        .method = verb, .path = route_path, .handle = handler, .class = ROUTE_CLASS_##metrics_class,                       \
        .role = TOKENS_##needed_role, .parameters = parameter_bits, .body = ROUTE_##body_kind, .changing = changes         \
    }
#define GET(route_path, handler, metrics_class, needed_role, parameter_bits)                                               \
    ROW("GET", route_path, handler, metrics_class, needed_role, parameter_bits, NO_BODY, false)
#define CHANGE(verb, route_path, handler, metrics_class, needed_role, parameter_bits, body_kind)                           \
    ROW(verb, route_path, handler, metrics_class, needed_role, parameter_bits, body_kind, true)
#define PEER(name, handler, body_kind, message)                                                                            \
    {                                                                                                                      \
        .method = "POST", .path = "/raft/v1/" name, .handle = handler, .class = ROUTE_CLASS_PEER, .role = TOKENS_PEER,     \
        .body = ROUTE_##body_kind, .kind = message                                                                         \
    }

/* Columns: method, path, handler, metrics class, required role, query parameters, kind of body. The most frequent routes
 * come first. */
const struct route route_table[] = {
    CHANGE("POST", "/v1/propose", propose_handle, PROPOSE, OPERATION_WRITE, WRITING, COMMAND),
    ROW("POST", "/v1/query", query_handle_post, QUERY, OPERATION_READ, QUERYING, QUERY, false),
    GET("/v1/query", query_handle_get, QUERY, OPERATION_READ, QUERYING | PARAMETER_QUERY | PARAMETER_WAIT),
    GET(ROUTE_KEY, kv_handle_get, QUERY, LIMITED_READ, LISTING),
    CHANGE("PUT", ROUTE_KEY, kv_handle_put, PROPOSE, LIMITED_WRITE, WRITING | PARAMETER_KEYS, MESSAGE),
    CHANGE("DELETE", ROUTE_KEY, kv_handle_delete, PROPOSE, LIMITED_WRITE, WRITING | PARAMETER_KEYS, NO_BODY),
    GET("/v1/query/watch", query_watch_handle, WATCH, OPERATION_READ,
        PARAMETER_QUERY | PARAMETER_CONSISTENCY | PARAMETER_MIN_INDEX),
    PEER("append_entries", peer_handle, PEER, MESSAGE_APPEND_ENTRIES),
    PEER("request_vote", peer_handle, PEER, MESSAGE_REQUEST_VOTE),
    PEER("read_index", peer_handle, PEER, MESSAGE_READ_INDEX),
    PEER("propose", peer_handle, PEER, MESSAGE_PROPOSE),
    PEER("waiters", peer_handle, PEER, MESSAGE_WAITERS),
    PEER("probe", peer_handle, PEER, MESSAGE_PROBE),
    PEER("timeout_now", peer_handle, PEER, MESSAGE_TIMEOUT_NOW),
    PEER("transfer", peer_handle, PEER, MESSAGE_TRANSFER),
    PEER("members", peer_handle, PEER, MESSAGE_CHANGE),
    PEER("install_snapshot", peer_handle_chunk, CHUNK, MESSAGE_INSTALL_SNAPSHOT),
    GET("/raft/v1/status", status_handle, PEER, PEER, PARAMETER_UNCHECKED),
    GET("/raft/v1/events", events_handle, PEER, PEER, 0),
    GET("/raft/v1/reach", peers_reached_handle, PEER, PEER, 0),
    GET("/raft/v1/settings", settings_handle, PEER, PEER, 0),
    GET("/raft/v1/trace/{id}", trace_handle_own, PEER, PEER, 0),
    GET("/raft/v1/failover", failover_handle_own, PEER, PEER, 0),
    GET("/raft/v1/tracebacks", tracebacks_handle_own, PEER, PEER, PARAMETER_UNCHECKED),
    GET("/raft/v1/token_uses", token_list_handle_own_uses, PEER, PEER, 0),
    ROW("POST", "/raft/v1/snapshot", snapshot_handle_post, PEER, PEER, PARAMETER_TIMEOUT | PARAMETER_UNCHECKED, UNUSED,
        false),
    CHANGE("POST", "/v1/leader/transfer", transfer_handle, ADMIN, ADMIN, PATIENT, WISH),
    CHANGE("POST", "/v1/upgrade", upgrade_handle, ADMIN, ADMIN, WAITING, UNUSED),
    CHANGE("POST", "/v1/sessions", session_handle_open, SESSION, LIMITED_WRITE, WAITING, UNUSED),
    GET("/v1/sessions/{id}", session_handle_read, SESSION, LIMITED_WRITE, WAITING),
    CHANGE("DELETE", "/v1/sessions/{id}", session_handle_close, SESSION, LIMITED_WRITE, WAITING, NO_BODY),
    CHANGE("POST", "/v1/snapshot", snapshot_handle_post, ADMIN, ADMIN, PARAMETER_TIMEOUT | PARAMETER_PRETTY, UNUSED),
    GET("/v1/snapshot", snapshot_handle_get, ADMIN, ADMIN, PARAMETER_TIMEOUT | PARAMETER_CONSISTENCY),
    GET("/v1/status", status_handle, STATUS, LIMITED_READ, PARAMETER_PRETTY),
    GET("/v1/whoami", whoami_handle, STATUS, ANY_CLIENT, PARAMETER_PRETTY),
    GET("/v1/cluster", cluster_handle, STATUS, LIMITED_READ, PARAMETER_PRETTY),
    GET("/v1/cluster/watch", cluster_watch_handle, WATCH, MONITORING, 0),
    GET("/v1/doctor", doctor_handle, STATUS, READ, PARAMETER_STEPS | PARAMETER_PRETTY),
    GET("/v1/doctor/steps", doctor_handle_steps, STATUS, LIMITED_READ, PARAMETER_TASK | PARAMETER_PRETTY),
    GET("/v1/events", events_handle, STATUS, LIMITED_READ, PARAMETER_PRETTY),
    GET("/v1/trace/{id}", trace_handle, STATUS, LIMITED_READ, PARAMETER_PRETTY),
    GET("/v1/failover", failover_handle, STATUS, LIMITED_READ, PARAMETER_PRETTY),
    GET("/v1/tracebacks", tracebacks_handle, ADMIN, ADMIN, PARAMETER_PRETTY),
    GET("/v1/members", member_list_handle, STATUS, LIMITED_READ, PARAMETER_PRETTY),
    CHANGE("POST", "/v1/members", member_change_handle_add, ADMIN, ADMIN, PATIENT, WISH),
    CHANGE("PUT", "/v1/members", member_change_handle_put, ADMIN, ADMIN, PATIENT, WISH),
    CHANGE("POST", "/v1/members/{id}/promote", member_change_handle_promote, ADMIN, ADMIN, PATIENT, UNUSED),
    CHANGE("POST", "/v1/members/{id}/snapshot", member_snapshot_handle, ADMIN, ADMIN,
           PARAMETER_TIMEOUT | PARAMETER_PATIENT | PARAMETER_PRETTY, UNUSED),
    CHANGE("DELETE", "/v1/members/{id}", member_change_handle_remove, ADMIN, ADMIN, PATIENT, NO_BODY),
    CHANGE("POST", "/v1/tokens", token_change_handle_issue, ADMIN, ADMIN, WAITING, WISH),
    GET("/v1/tokens", token_list_handle, ADMIN, ADMIN, PARAMETER_TIMEOUT | PARAMETER_PRETTY),
    CHANGE("DELETE", ROUTE_TOKEN, token_change_handle_revoke, ADMIN, ADMIN, WAITING, NO_BODY),
    GET("/v1/log", log_page_handle, STATUS, READ, PARAMETER_FROM | PARAMETER_LIMIT | PARAMETER_PRETTY),
    GET("/v1/watch", watch_handle, WATCH, READ, PARAMETER_FROM),
    GET("/healthz", health_handle_healthz, MONITOR, NO_ROLE, 0),
    GET("/livez", health_handle_healthz, MONITOR, NO_ROLE, 0), /* Kubernetes' name. etcd's API has its own. */
    GET("/readyz", health_handle_readyz, MONITOR, NO_ROLE, 0),
    GET("/metrics", metrics_handle, MONITOR, LIMITED_METRICS, 0),
    GET("/openapi.json", page_handle, PAGE, NO_ROLE, 0),
    GET("/", page_handle, PAGE, NO_ROLE, 0),
    GET("/{file}", page_handle, PAGE, NO_ROLE, 0),
};
const size_t route_count = sizeof route_table / sizeof route_table[0];

const struct route *route_find(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]) {
    return route_search(route_table, route_count, method, path, size, out_allow);
}

/* The keys show what the author's queries may hide, so they need the role of a backup. */
const struct route route_service_keys = {.method = "GET",
                                         .path = ROUTE_KEY,
                                         .handle = kv_handle_get,
                                         .class = ROUTE_CLASS_QUERY,
                                         .role = TOKENS_ADMIN,
                                         .parameters = LISTING | PARAMETER_QUERY,
                                         .reads_keys = true};

const struct route *route_find_for_service(const char *method, const char *path, size_t size,
                                           char out_allow[ROUTE_ALLOW_SIZE]) {
    return route_has_key(path, size) ? route_search(&route_service_keys, 1, method, path, size, out_allow)
                                     : route_find(method, path, size, out_allow);
}
