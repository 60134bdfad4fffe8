/* The table of etcd's RPCs. */
#include "api/etcd/methods.h"

#include "api/etcd/election.h"

#include "server/machine/etcd/service_request.h"

#include <stdio.h>
#include <string.h>

/* A row begins with its path in JSON, its name in gRPC, who may and how it is counted. */
#define BOTH(below, name, needed, counted)                                                                                 \
    .route = {.method = "POST",                                                                                            \
              .path = below,                                                                                               \
              .handle = gateway_json_handle,                                                                               \
              .role = needed,                                                                                              \
              .body = ROUTE_MESSAGE,                                                                                       \
              .class = counted,                                                                                            \
              .plain_token = true,                                                                                         \
              .ends_with_client = true,                                                                                    \
              .changing = (counted) == ROUTE_CLASS_PROPOSE},                                                               \
    .rpc = {.path = "/" name,                                                                                              \
            .role = needed,                                                                                                \
            .class = counted,                                                                                              \
            .message = gateway_rpc_message,                                                                                \
            .drained = gateway_rpc_drained,                                                                                \
            .cancel = gateway_rpc_cancel}
/* The machine answers. */
#define ASKS(below, name, needed, counted, what)                                                                           \
    BOTH(below, name, needed, counted), .handle = gateway_ask_machine, .writer = TOKENS_WRITE, .asks = what
#define WRITES(below, name, what) ASKS(below, name, TOKENS_WRITE, ROUTE_CLASS_PROPOSE, what)
/* The API answers. */
#define TELLS(below, name, needed, how, asked, told)                                                                       \
    BOTH(below, name, needed, ROUTE_CLASS_STATUS), .handle = how, .free = true, .request = &(asked), .response = &(told)
/* The API answers by what it asks the machine. */
#define ELECTS(below, name, needed, how, asked, told)                                                                      \
    BOTH(below, name, needed, ROUTE_CLASS_PROPOSE), .handle = how, .request = &(asked), .response = &(told)
#define ADMIN(below, name, how, asked, told) TELLS(below, name, TOKENS_ADMIN, how, asked, told)
/* There is none: what is said of it. */
#define REFUSES(below, name, how, number, why)                                                                             \
    TELLS(below, name, TOKENS_READ, how, etcd_empty_request, etcd_header_response), .refusal = {.code = number, .text = why}
#define LACKS(below, name, why) REFUSES(below, name, gateway_refuse, GRPC_UNIMPLEMENTED, "etcdserver: " why)
#define NO_USER(below, name)                                                                                               \
    REFUSES("/auth/user/" below, "etcdserverpb.Auth/" name, gateway_refuse_auth, GRPC_FAILED_PRECONDITION,                 \
            "etcdserver: user name not found")
#define NO_ROLE(below, name)                                                                                               \
    REFUSES("/auth/role/" below, "etcdserverpb.Auth/" name, gateway_refuse_auth, GRPC_FAILED_PRECONDITION,                 \
            "etcdserver: role name not found")
#define IN_FILE(below, name)                                                                                               \
    REFUSES(below, "etcdserverpb.Auth/" name, gateway_refuse_auth, GRPC_UNIMPLEMENTED,                                     \
            "etcdserver: raftd's users are the lines of its --token-file")

/* Those that are asked most come first. */
static const struct gateway_method methods[] = {
    {BOTH("/kv/range", "etcdserverpb.KV/Range", TOKENS_READ, ROUTE_CLASS_QUERY), .handle = gateway_range,
     .asks = ETCD_CALL_RANGE},
    {ASKS("/kv/txn", "etcdserverpb.KV/Txn", TOKENS_READ, ROUTE_CLASS_PROPOSE, ETCD_CALL_TXN)},
    {WRITES("/kv/put", "etcdserverpb.KV/Put", ETCD_CALL_PUT)},
    {.route = {.method = "POST",
               .path = "/lease/keepalive",
               .handle = gateway_keepalive,
               .role = TOKENS_WRITE,
               .body = ROUTE_MESSAGE,
               .class = ROUTE_CLASS_PROPOSE,
               .plain_token = true,
               .ends_with_client = true,
               .changing = true},
     .rpc = {.path = "/etcdserverpb.Lease/LeaseKeepAlive",
             .role = TOKENS_WRITE,
             .class = ROUTE_CLASS_PROPOSE,
             .streams = true,
             .begin = gateway_keepalive_begin,
             .message = gateway_keepalive_message,
             .half_closed = gateway_keepalive_half_closed,
             .cancel = gateway_keepalive_cancel},
     .streams = true},
    {.route = {.method = "POST",
               .path = "/watch",
               .handle = gateway_watch,
               .role = TOKENS_READ,
               .body = ROUTE_MESSAGE,
               .class = ROUTE_CLASS_WATCH,
               .plain_token = true,
               .ends_with_client = true},
     .rpc = {.path = "/etcdserverpb.Watch/Watch",
             .role = TOKENS_READ,
             .class = ROUTE_CLASS_WATCH,
             .streams = true,
             .begin = gateway_watch_begin,
             .message = gateway_watch_message,
             .drained = gateway_watch_drained,
             .cancel = gateway_watch_cancel},
     .streams = true},
    {WRITES("/kv/deleterange", "etcdserverpb.KV/DeleteRange", ETCD_CALL_DELETE)},
    {WRITES("/kv/compaction", "etcdserverpb.KV/Compact", ETCD_CALL_COMPACT)},
    {WRITES("/lease/grant", "etcdserverpb.Lease/LeaseGrant", ETCD_CALL_GRANT)},
    {WRITES("/lease/revoke", "etcdserverpb.Lease/LeaseRevoke", ETCD_CALL_REVOKE)},
    /* What is left of a lease is most often a command: only the log tells the time exactly. */
    {BOTH("/lease/timetolive", "etcdserverpb.Lease/LeaseTimeToLive", TOKENS_READ, ROUTE_CLASS_PROPOSE),
     .handle = gateway_ask_machine, .writer = TOKENS_READ, .asks = ETCD_CALL_TIMETOLIVE, .free = true},
    {ASKS("/lease/leases", "etcdserverpb.Lease/LeaseLeases", TOKENS_READ, ROUTE_CLASS_QUERY, ETCD_CALL_LEASES),
     .free = true},

    {TELLS("/cluster/member/list", "etcdserverpb.Cluster/MemberList", TOKENS_NOBODY, gateway_members, etcd_empty_request,
           etcd_members_response_shape)},
    {ADMIN("/cluster/member/remove", "etcdserverpb.Cluster/MemberRemove", gateway_remove_member, etcd_member_request_shape,
           etcd_members_response_shape)},
    {ADMIN("/cluster/member/promote", "etcdserverpb.Cluster/MemberPromote", gateway_promote_member,
           etcd_member_request_shape, etcd_members_response_shape)},
    {LACKS("/cluster/member/add", "etcdserverpb.Cluster/MemberAdd",
           "a node of raftd joins by itself: start it with --join")},
    {ADMIN("/cluster/member/update", "etcdserverpb.Cluster/MemberUpdate", gateway_update_member, etcd_member_request_shape,
           etcd_members_response_shape),
     .refusal = {.code = GRPC_UNIMPLEMENTED,
                 .text = "etcdserver: a node of raftd reports its URL itself: start it with another --advertise"}},

    {TELLS("/maintenance/status", "etcdserverpb.Maintenance/Status", TOKENS_READ, gateway_status, etcd_empty_request,
           etcd_status_response_shape)},
    {TELLS("/maintenance/alarm", "etcdserverpb.Maintenance/Alarm", TOKENS_READ, gateway_alarm, etcd_alarm_request_shape,
           etcd_alarm_response_shape)},
    {TELLS("/maintenance/hash", "etcdserverpb.Maintenance/Hash", TOKENS_READ, gateway_hash, etcd_empty_request,
           etcd_hash_response_shape)},
    {TELLS("/maintenance/hashkv", "etcdserverpb.Maintenance/HashKV", TOKENS_READ, gateway_hash_kv, etcd_hash_request_shape,
           etcd_hash_response_shape)},
    {ADMIN("/maintenance/defragment", "etcdserverpb.Maintenance/Defragment", gateway_defragment, etcd_empty_request,
           etcd_header_response)},
    {ADMIN("/maintenance/transfer-leadership", "etcdserverpb.Maintenance/MoveLeader", gateway_move_leader,
           etcd_move_leader_request_shape, etcd_header_response)},
    {ADMIN("/maintenance/snapshot", "etcdserverpb.Maintenance/Snapshot", gateway_snapshot, etcd_empty_request,
           etcd_snapshot_response_shape),
     .streams = true},

    {TELLS("/auth/authenticate", "etcdserverpb.Auth/Authenticate", TOKENS_NOBODY, gateway_authenticate,
           etcd_user_request_shape, etcd_authenticate_response_shape)},
    {TELLS("/auth/status", "etcdserverpb.Auth/AuthStatus", TOKENS_READ, gateway_auth_status, etcd_empty_request,
           etcd_auth_status_response_shape)},
    {ADMIN("/auth/disable", "etcdserverpb.Auth/AuthDisable", gateway_answer_auth, etcd_empty_request,
           etcd_header_response)},
    {ADMIN("/auth/user/list", "etcdserverpb.Auth/UserList", gateway_answer_auth, etcd_empty_request, etcd_users_response)},
    {ADMIN("/auth/role/list", "etcdserverpb.Auth/RoleList", gateway_answer_auth, etcd_empty_request, etcd_roles_response)},
    {REFUSES("/auth/enable", "etcdserverpb.Auth/AuthEnable", gateway_refuse_auth, GRPC_FAILED_PRECONDITION,
             "etcdserver: root user does not exist")},
    {IN_FILE("/auth/user/add", "UserAdd")},
    {IN_FILE("/auth/role/add", "RoleAdd")},
    {NO_USER("get", "UserGet")},
    {NO_USER("delete", "UserDelete")},
    {NO_USER("changepw", "UserChangePassword")},
    {NO_USER("grant", "UserGrantRole")},
    {NO_USER("revoke", "UserRevokeRole")},
    {NO_ROLE("get", "RoleGet")},
    {NO_ROLE("delete", "RoleDelete")},
    {NO_ROLE("grant", "RoleGrantPermission")},
    {NO_ROLE("revoke", "RoleRevokePermission")},

    {ELECTS("/lock/lock", "v3lockpb.Lock/Lock", TOKENS_WRITE, gateway_lock, etcd_lock_request_shape,
            etcd_lock_response_shape),
     .waits = true},
    {ELECTS("/lock/unlock", "v3lockpb.Lock/Unlock", TOKENS_WRITE, gateway_unlock, etcd_unlock_request_shape,
            etcd_header_response)},
    {ELECTS("/election/campaign", "v3electionpb.Election/Campaign", TOKENS_WRITE, gateway_campaign, etcd_lock_request_shape,
            etcd_campaign_response_shape),
     .waits = true},
    {ELECTS("/election/proclaim", "v3electionpb.Election/Proclaim", TOKENS_WRITE, gateway_proclaim,
            etcd_proclaim_request_shape, etcd_header_response)},
    {ELECTS("/election/resign", "v3electionpb.Election/Resign", TOKENS_WRITE, gateway_resign, etcd_proclaim_request_shape,
            etcd_header_response)},
    {ELECTS("/election/leader", "v3electionpb.Election/Leader", TOKENS_READ, gateway_leader, etcd_lock_request_shape,
            etcd_leader_response_shape)},
    {ELECTS("/election/observe", "v3electionpb.Election/Observe", TOKENS_READ, gateway_observe, etcd_lock_request_shape,
            etcd_leader_response_shape),
     .streams = true},
};

static const struct route beside[] = {
    {.method = "GET", .path = "/version", .handle = gateway_version, .class = ROUTE_CLASS_MONITOR},
    {.method = "GET", .path = "/health", .handle = gateway_health, .class = ROUTE_CLASS_MONITOR},
};

static const struct grpc_method health[] = {
    {.path = "/grpc.health.v1.Health/Check", .class = ROUTE_CLASS_MONITOR, .message = gateway_health_check},
    {.path = "/grpc.health.v1.Health/Watch",
     .class = ROUTE_CLASS_MONITOR,
     .endless = true,
     .message = gateway_health_watch},
};

enum {
    METHODS = sizeof methods / sizeof methods[0],
    BESIDE = sizeof beside / sizeof beside[0],
    HEALTH = sizeof health / sizeof health[0]
};

static bool is(const char *path, size_t size, const char *whole) {
    return size == strlen(whole) && memcmp(path, whole, size) == 0;
}

/* How much of the path names the version; 0: it is another path. */
static size_t find_version(const char *path, size_t size) {
    static const char *const names[] = {"/v3", "/v3beta", "/v3alpha"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        size_t length = strlen(names[i]);
        if (size >= length && memcmp(path, names[i], length) == 0 && (size == length || path[length] == '/')) {
            return length;
        }
    }
    return 0;
}

bool gateway_owns(const char *path, size_t size) {
    return find_version(path, size) > 0 || is(path, size, "/version") || is(path, size, "/health");
}

static const struct route *find_beside(const char *path, size_t size) {
    for (size_t i = 0; i < BESIDE; i++) {
        if (is(path, size, beside[i].path)) {
            return &beside[i];
        }
    }
    return NULL;
}

static const struct route *find_below(const char *path, size_t size) {
    static const char older[] = "/kv/lease/"; /* Some of them once stood there, too. */
    size_t more = sizeof "/kv" - 1;
    bool moved = size >= sizeof older - 1 && memcmp(path, older, sizeof older - 1) == 0;
    path += moved ? more : 0;
    size -= moved ? more : 0;
    for (size_t i = 0; i < METHODS; i++) {
        if (is(path, size, methods[i].route.path)) {
            return &methods[i].route;
        }
    }
    return NULL;
}

const struct route *gateway_find_route(const char *method, const char *path, size_t size,
                                       char out_allow[ROUTE_ALLOW_SIZE]) {
    size_t version = find_version(path, size);
    const struct route *route = version > 0 ? find_below(path + version, size - version) : find_beside(path, size);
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
        if (methods[i].rpc.path != NULL && is(path, size, methods[i].rpc.path)) {
            return &methods[i].rpc;
        }
    }
    for (size_t i = 0; i < HEALTH; i++) {
        if (is(path, size, health[i].path)) {
            return &health[i];
        }
    }
    return NULL;
}
