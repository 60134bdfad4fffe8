/* The table of etcd's RPCs. */
#include "api/etcd/internal.h"

#include "server/base/text.h"
#include "server/machine/etcd/service_request.h"

#include <stdio.h>
#include <string.h>

/* The start of a row: JSON path, gRPC name, required role and metrics class. */
#define TRANSPORTS(json_path, name, min_role, route_class, on_request, on_message)                                         \
    .route = {.method = "POST",                                                                                            \
              .path = json_path,                                                                                           \
              .handle = on_request,                                                                                        \
              .role = min_role,                                                                                            \
              .body = ROUTE_MESSAGE,                                                                                       \
              .class = route_class,                                                                                        \
              .plain_token = true,                                                                                         \
              .ends_with_client = true,                                                                                    \
              .changing = (route_class) == ROUTE_CLASS_PROPOSE},                                                           \
    .rpc = {.path = "/" name,                                                                                              \
            .role = min_role,                                                                                              \
            .class = route_class,                                                                                          \
            .message = on_message,                                                                                         \
            .drained = gateway_rpc_drained,                                                                                \
            .cancel = gateway_rpc_cancel}
#define ENDPOINTS(json_path, name, min_role, route_class)                                                                  \
    TRANSPORTS(json_path, name, min_role, route_class, gateway_json_handle, gateway_rpc_message)
/* A method whose client may send many messages. */
#define DUPLEX(json_path, name, min_role, route_class, handler)                                                            \
    TRANSPORTS(json_path, name, min_role, route_class, handler, handler##_message), LIMITED,                               \
        .streams = true, .rpc.streams = true, .rpc.begin = handler##_begin
/* A token that is limited to prefixes may call the method. Its handler checks the keys, or shows none. */
#define LIMITED .route.allows_limited = true, .rpc.allows_limited = true
/* The clients that may call the method while Auth is enabled, if LIMITED does not decide that. */
#define OPEN_TO(clients) .route.users = ROUTE_##clients, .rpc.users = ROUTE_##clients
/* The method writes keys each time it is called. */
#define AT_MOST_ONCE .rpc.at_most_once = true
/* The method works without the leader. All others need it. */
#define LOCAL .needs = GATEWAY_NEEDS_STATE
/* A method that the state machine serves. */
#define MACHINE_CALL(json_path, name, min_role, route_class, call)                                                         \
    ENDPOINTS(json_path, name, min_role, route_class), .handle = gateway_call_machine, .machine_call = call
#define MACHINE_WRITE(json_path, name, call) MACHINE_CALL(json_path, name, TOKENS_WRITE, ROUTE_CLASS_PROPOSE, call)
/* A method that a handler of this module serves. */
#define HANDLED(json_path, name, min_role, handler, request_schema, response_schema)                                       \
    ENDPOINTS(json_path, name, min_role, ROUTE_CLASS_STATUS), .handle = handler, .request = &(request_schema),             \
                                                              .response = &(response_schema)
/* A lock or election method, which its handler builds from state machine requests. */
#define ELECTION(json_path, name, min_role, handler, request_schema, response_schema)                                      \
    ENDPOINTS(json_path, name, min_role, ROUTE_CLASS_PROPOSE), .handle = handler, .request = &(request_schema),            \
                                                               .response = &(response_schema)
#define ADMIN(json_path, name, handler, request_schema, response_schema)                                                   \
    HANDLED(json_path, name, TOKENS_ADMIN, handler, request_schema, response_schema)
/* A method for users and roles. `min_role` applies to a token file, and the rejection to a node without users. */
#define AUTH(json_path, name, min_role, call)                                                                              \
    ENDPOINTS("/auth/" json_path, "etcdserverpb.Auth/" name, min_role, ROUTE_CLASS_STATUS),                                \
        .handle = gateway_manage_users, .machine_call = ETCD_CALL_##call, .needs = GATEWAY_NEEDS_USERS,                    \
        .rpc.at_most_once = ETCD_CALL_##call > ETCD_CALL_ROLE_LIST
#define NO_USER .rejection = {.code = GRPC_FAILED_PRECONDITION, .text = "etcdserver: user name not found"}
#define NO_ROLE .rejection = {.code = GRPC_FAILED_PRECONDITION, .text = "etcdserver: role name not found"}
#define IN_TOKEN_FILE                                                                                                      \
    .rejection = {.code = GRPC_UNIMPLEMENTED, .text = "etcdserver: raftd's users are the lines of its --token-file"}

/* Lookup is linear, so the most frequent methods come first. */
static const struct gateway_method methods[] = {
    {ENDPOINTS("/kv/range", "etcdserverpb.KV/Range", TOKENS_READ, ROUTE_CLASS_QUERY), LIMITED, .handle = gateway_range,
     .machine_call = ETCD_CALL_RANGE},
    {MACHINE_CALL("/kv/txn", "etcdserverpb.KV/Txn", TOKENS_READ, ROUTE_CLASS_PROPOSE, ETCD_CALL_TXN), LIMITED,
     AT_MOST_ONCE},
    {MACHINE_WRITE("/kv/put", "etcdserverpb.KV/Put", ETCD_CALL_PUT), LIMITED, AT_MOST_ONCE},
    {DUPLEX("/lease/keepalive", "etcdserverpb.Lease/LeaseKeepAlive", TOKENS_WRITE, ROUTE_CLASS_PROPOSE, gateway_keepalive),
     .rpc.half_closed = gateway_keepalive_half_closed, .machine_call = ETCD_CALL_KEEPALIVE},
    {DUPLEX("/watch", "etcdserverpb.Watch/Watch", TOKENS_READ, ROUTE_CLASS_WATCH, gateway_watch)},
    {ENDPOINTS("/kv/rangestream", "etcdserverpb.KV/RangeStream", TOKENS_READ, ROUTE_CLASS_QUERY), LIMITED,
     .handle = gateway_range, .machine_call = ETCD_CALL_RANGE, .response = &etcd_range_stream_response_schema,
     .streams = true},
    {MACHINE_WRITE("/kv/deleterange", "etcdserverpb.KV/DeleteRange", ETCD_CALL_DELETE), LIMITED, AT_MOST_ONCE},
    {MACHINE_WRITE("/kv/compaction", "etcdserverpb.KV/Compact", ETCD_CALL_COMPACT)},
    {MACHINE_WRITE("/lease/grant", "etcdserverpb.Lease/LeaseGrant", ETCD_CALL_GRANT), LIMITED},
    {MACHINE_WRITE("/lease/revoke", "etcdserverpb.Lease/LeaseRevoke", ETCD_CALL_REVOKE), LIMITED},
    /* TimeToLive is usually a command, because only the log has the exact time. */
    {ENDPOINTS("/lease/timetolive", "etcdserverpb.Lease/LeaseTimeToLive", TOKENS_READ, ROUTE_CLASS_PROPOSE), LIMITED,
     .handle = gateway_call_machine, .machine_call = ETCD_CALL_TIMETOLIVE},
    {MACHINE_CALL("/lease/leases", "etcdserverpb.Lease/LeaseLeases", TOKENS_READ, ROUTE_CLASS_QUERY, ETCD_CALL_LEASES),
     OPEN_TO(ANY_USER)},

    {HANDLED("/cluster/member/list", "etcdserverpb.Cluster/MemberList", TOKENS_NO_ROLE, gateway_members,
             etcd_member_list_request_schema, etcd_members_response_schema),
     .needs = GATEWAY_NEEDS_MEMBERS},
    {ADMIN("/cluster/member/remove", "etcdserverpb.Cluster/MemberRemove", gateway_remove_member, etcd_member_request_schema,
           etcd_members_response_schema)},
    {ADMIN("/cluster/member/promote", "etcdserverpb.Cluster/MemberPromote", gateway_promote_member,
           etcd_member_request_schema, etcd_members_response_schema)},
    {ADMIN("/cluster/member/add", "etcdserverpb.Cluster/MemberAdd", gateway_add_member, etcd_member_add_request_schema,
           etcd_member_add_response_schema)},
    {ADMIN("/cluster/member/update", "etcdserverpb.Cluster/MemberUpdate", gateway_update_member,
           etcd_member_update_request_schema, etcd_members_response_schema),
     .rejection = {.code = GRPC_UNIMPLEMENTED,
                   .text = "etcdserver: a node of raftd reports its URL itself: start it with another --advertise"}},

    {HANDLED("/maintenance/status", "etcdserverpb.Maintenance/Status", TOKENS_READ, gateway_status, etcd_empty_request,
             etcd_status_response_schema),
     LIMITED, .needs = GATEWAY_NEEDS_NOTHING},
    {HANDLED("/maintenance/alarm", "etcdserverpb.Maintenance/Alarm", TOKENS_READ, gateway_alarm, etcd_alarm_request_schema,
             etcd_alarm_response_schema),
     LOCAL, LIMITED},
    {HANDLED("/maintenance/hash", "etcdserverpb.Maintenance/Hash", TOKENS_READ, gateway_hash, etcd_empty_request,
             etcd_hash_response_schema),
     LOCAL},
    {HANDLED("/maintenance/hashkv", "etcdserverpb.Maintenance/HashKV", TOKENS_READ, gateway_hash_kv,
             etcd_hash_request_schema, etcd_hash_response_schema),
     LOCAL},
    {ADMIN("/maintenance/defragment", "etcdserverpb.Maintenance/Defragment", gateway_defragment, etcd_empty_request,
           etcd_header_response),
     LOCAL},
    {ADMIN("/maintenance/transfer-leadership", "etcdserverpb.Maintenance/MoveLeader", gateway_move_leader,
           etcd_move_leader_request_schema, etcd_header_response)},
    {ADMIN("/maintenance/downgrade", "etcdserverpb.Maintenance/Downgrade", gateway_downgrade, etcd_downgrade_request_schema,
           etcd_header_response),
     LOCAL},
    {ADMIN("/maintenance/snapshot", "etcdserverpb.Maintenance/Snapshot", gateway_snapshot, etcd_empty_request,
           etcd_snapshot_response_schema),
     LOCAL, .streams = true},

    {HANDLED("/auth/authenticate", "etcdserverpb.Auth/Authenticate", TOKENS_NO_ROLE, gateway_authenticate,
             etcd_user_request_schema, etcd_authenticate_response_schema),
     .needs = GATEWAY_NEEDS_USERS, .rpc.logs_in = true,
     .rejection = {.code = GRPC_FAILED_PRECONDITION, .text = "etcdserver: authentication is not enabled"}},
    {AUTH("status", "AuthStatus", TOKENS_READ, AUTH_STATUS), LIMITED, OPEN_TO(NO_LOGIN),
     .response = &etcd_auth_status_response_schema},
    {AUTH("disable", "AuthDisable", TOKENS_ADMIN, AUTH_DISABLE), .response = &etcd_header_response},
    {AUTH("user/list", "UserList", TOKENS_ADMIN, USER_LIST), .response = &etcd_header_response},
    {AUTH("role/list", "RoleList", TOKENS_ADMIN, ROLE_LIST), .response = &etcd_header_response},
    {AUTH("enable", "AuthEnable", TOKENS_READ, AUTH_ENABLE),
     .rejection = {.code = GRPC_FAILED_PRECONDITION, .text = "etcdserver: root user does not exist"}},
    {AUTH("user/add", "UserAdd", TOKENS_READ, USER_ADD), IN_TOKEN_FILE},
    {AUTH("role/add", "RoleAdd", TOKENS_READ, ROLE_ADD), IN_TOKEN_FILE},
    {AUTH("user/get", "UserGet", TOKENS_READ, USER_GET), OPEN_TO(ANY_USER), NO_USER},
    {AUTH("user/delete", "UserDelete", TOKENS_READ, USER_DELETE), NO_USER},
    {AUTH("user/changepw", "UserChangePassword", TOKENS_READ, USER_CHANGE_PASSWORD), NO_USER},
    {AUTH("user/grant", "UserGrantRole", TOKENS_READ, USER_GRANT_ROLE), NO_USER},
    {AUTH("user/revoke", "UserRevokeRole", TOKENS_READ, USER_REVOKE_ROLE), NO_USER},
    {AUTH("role/get", "RoleGet", TOKENS_READ, ROLE_GET), OPEN_TO(ANY_USER), NO_ROLE},
    {AUTH("role/delete", "RoleDelete", TOKENS_READ, ROLE_DELETE), NO_ROLE},
    {AUTH("role/grant", "RoleGrantPermission", TOKENS_READ, ROLE_GRANT_PERMISSION), NO_ROLE},
    {AUTH("role/revoke", "RoleRevokePermission", TOKENS_READ, ROLE_REVOKE_PERMISSION), NO_ROLE},

    {ELECTION("/lock/lock", "v3lockpb.Lock/Lock", TOKENS_WRITE, gateway_lock, etcd_lock_request_schema,
              etcd_lock_response_schema),
     LIMITED, .rpc.blocks = true},
    {ELECTION("/lock/unlock", "v3lockpb.Lock/Unlock", TOKENS_WRITE, gateway_unlock, etcd_unlock_request_schema,
              etcd_header_response),
     LIMITED},
    {ELECTION("/election/campaign", "v3electionpb.Election/Campaign", TOKENS_WRITE, gateway_campaign,
              etcd_lock_request_schema, etcd_campaign_response_schema),
     LIMITED, .rpc.blocks = true},
    {ELECTION("/election/proclaim", "v3electionpb.Election/Proclaim", TOKENS_WRITE, gateway_proclaim,
              etcd_proclaim_request_schema, etcd_header_response),
     LIMITED, AT_MOST_ONCE},
    {ELECTION("/election/resign", "v3electionpb.Election/Resign", TOKENS_WRITE, gateway_resign,
              etcd_proclaim_request_schema, etcd_header_response),
     LIMITED},
    {ELECTION("/election/leader", "v3electionpb.Election/Leader", TOKENS_READ, gateway_leader, etcd_lock_request_schema,
              etcd_leader_response_schema),
     LIMITED},
    {ELECTION("/election/observe", "v3electionpb.Election/Observe", TOKENS_READ, gateway_observe, etcd_lock_request_schema,
              etcd_leader_response_schema),
     LIMITED, .streams = true, .rpc.blocks = true},
};

static const struct route root_routes[] = {
    {.method = "GET", .path = "/version", .handle = gateway_version, .class = ROUTE_CLASS_MONITOR},
    {.method = "GET", .path = "/health", .handle = gateway_health, .class = ROUTE_CLASS_MONITOR},
    {.method = "GET", .path = "/livez", .handle = gateway_livez, .class = ROUTE_CLASS_MONITOR},
};

static const struct grpc_method health[] = {
    {.path = "/grpc.health.v1.Health/Check", .class = ROUTE_CLASS_MONITOR, .message = gateway_health_check},
    {.path = "/grpc.health.v1.Health/Watch",
     .class = ROUTE_CLASS_MONITOR,
     .endless = true,
     .message = gateway_health_watch},
};

static const char *const version_prefixes[] = {"/v3", "/v3beta", "/v3alpha"};
static const char legacy_prefix[] = "/kv/lease/"; /* Older path of some lease calls. */

enum {
    VERSION_PREFIXES = sizeof version_prefixes / sizeof version_prefixes[0],
    METHODS = sizeof methods / sizeof methods[0],
    ROOT_ROUTES = sizeof root_routes / sizeof root_routes[0],
    HEALTH = sizeof health / sizeof health[0]
};

/* Returns the length of the path's version prefix, or 0 if it has none. */
static size_t version_prefix_size(const char *path, size_t size) {
    for (size_t i = 0; i < VERSION_PREFIXES; i++) {
        size_t length = strlen(version_prefixes[i]);
        if (size >= length && memcmp(path, version_prefixes[i], length) == 0 && (size == length || path[length] == '/')) {
            return length;
        }
    }
    return 0;
}

static const struct route *find_root_route(const char *path, size_t size) {
    for (size_t i = 0; i < ROOT_ROUTES; i++) {
        if (text_equals(path, size, root_routes[i].path)) {
            return &root_routes[i];
        }
    }
    return NULL;
}

bool gateway_owns(const char *path, size_t size) {
    return version_prefix_size(path, size) > 0 || find_root_route(path, size) != NULL;
}

static const struct route *find_versioned_route(const char *path, size_t size) {
    size_t skipped = sizeof "/kv" - 1;
    bool is_legacy = size >= sizeof legacy_prefix - 1 && memcmp(path, legacy_prefix, sizeof legacy_prefix - 1) == 0;
    path += is_legacy ? skipped : 0;
    size -= is_legacy ? skipped : 0;
    for (size_t i = 0; i < METHODS; i++) {
        if (text_equals(path, size, methods[i].route.path)) {
            return &methods[i].route;
        }
    }
    return NULL;
}

const struct route *gateway_find_route(const char *method, const char *path, size_t size,
                                       char out_allow[ROUTE_ALLOW_SIZE]) {
    size_t version = version_prefix_size(path, size);
    const struct route *route =
        version > 0 ? find_versioned_route(path + version, size - version) : find_root_route(path, size);
    out_allow[0] = '\0';
    if (route == NULL) {
        return NULL;
    }
    bool head = strcmp(method, "HEAD") == 0 && strcmp(route->method, "GET") == 0;
    if (head || strcmp(method, route->method) == 0) {
        return route;
    }
    snprintf(out_allow, ROUTE_ALLOW_SIZE, "%s", strcmp(route->method, "GET") == 0 ? "GET, HEAD" : "POST");
    return NULL;
}

const struct grpc_method *gateway_find_method(const char *path, size_t size) {
    for (size_t i = 0; i < METHODS; i++) {
        if (methods[i].rpc.path != NULL && text_equals(path, size, methods[i].rpc.path)) {
            return &methods[i].rpc;
        }
    }
    for (size_t i = 0; i < HEALTH; i++) {
        if (text_equals(path, size, health[i].path)) {
            return &health[i];
        }
    }
    return NULL;
}
