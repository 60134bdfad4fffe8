#include "server/machine/etcd/response.h"

#include "server/machine/etcd/codec/message_table.h"
#include "server/machine/etcd/service_request.h"

#define SCHEMA(type, table) ETCD_MESSAGE_OF(type, table)
#define HEADER(type)        ETCD_PART(1, type, header, ETCD_MESSAGE, "header", etcd_header_schema)

static const struct etcd_field header_fields[] = {
    ETCD_FIELD(1, etcd_header, cluster_id, ETCD_UINT64),
    ETCD_FIELD(2, etcd_header, member_id, ETCD_UINT64),
    ETCD_FIELD(3, etcd_header, revision, ETCD_INT64),
    ETCD_FIELD(4, etcd_header, raft_term, ETCD_UINT64),
};
const struct etcd_message etcd_header_schema = SCHEMA(etcd_header, header_fields);

static const struct etcd_field response_fields[] = {HEADER(etcd_response)};
const struct etcd_message etcd_header_response = SCHEMA(etcd_response, response_fields);

/* -- KV -- */

static const struct etcd_field key_value_fields[] = {
    ETCD_FIELD(1, kv, key, ETCD_BYTES),          ETCD_FIELD(2, kv, create_revision, ETCD_INT64),
    ETCD_FIELD(3, kv, mod_revision, ETCD_INT64), ETCD_FIELD(4, kv, version, ETCD_INT64),
    ETCD_FIELD(5, kv, value, ETCD_BYTES),        ETCD_FIELD(6, kv, lease, ETCD_INT64),
};
const struct etcd_message etcd_key_value_schema = SCHEMA(kv, key_value_fields);

static const struct etcd_field range_fields[] = {
    HEADER(etcd_range_response),
    ETCD_PART(2, etcd_range_response, kvs, ETCD_LIST, "kvs", etcd_key_value_schema),
    ETCD_FIELD(3, etcd_range_response, more, ETCD_BOOL),
    ETCD_FIELD(4, etcd_range_response, count, ETCD_INT64),
};
const struct etcd_message etcd_range_response_schema = SCHEMA(etcd_range_response, range_fields);

static const struct etcd_field range_stream_fields[] = {
    ETCD_PART(1, etcd_range_stream_response, range_response, ETCD_MESSAGE, "range_response", etcd_range_response_schema),
};
const struct etcd_message etcd_range_stream_response_schema = SCHEMA(etcd_range_stream_response, range_stream_fields);

struct put_response {
    struct etcd_header *header;
    struct kv *prev_kv;
};
static const struct etcd_field put_fields[] = {
    HEADER(put_response),
    ETCD_PART(2, put_response, prev_kv, ETCD_MESSAGE, "prev_kv", etcd_key_value_schema),
};
const struct etcd_message etcd_put_response = SCHEMA(put_response, put_fields);

struct delete_response {
    struct etcd_header *header;
    int64_t deleted;
    struct etcd_list prev_kvs;
};
static const struct etcd_field delete_fields[] = {
    HEADER(delete_response),
    ETCD_FIELD(2, delete_response, deleted, ETCD_INT64),
    ETCD_PART(3, delete_response, prev_kvs, ETCD_LIST, "prev_kvs", etcd_key_value_schema),
};
static const struct etcd_message delete_schema = SCHEMA(delete_response, delete_fields);

struct txn_response {
    struct etcd_header *header;
    bool succeeded;
    struct etcd_list responses;
};
struct operation_response { /* Exactly one member is set. */
    struct etcd_range_response *range;
    struct put_response *put;
    struct delete_response *delete_range;
    struct txn_response *txn;
};
static const struct etcd_field operation_fields[] = {
    ETCD_ONEOF_PART(1, operation_response, range, "response_range", etcd_range_response_schema),
    ETCD_ONEOF_PART(2, operation_response, put, "response_put", etcd_put_response),
    ETCD_ONEOF_PART(3, operation_response, delete_range, "response_delete_range", delete_schema),
    ETCD_ONEOF_PART(4, operation_response, txn, "response_txn", etcd_txn_response),
};
static const struct etcd_message operation_schema = SCHEMA(operation_response, operation_fields);
static const struct etcd_field txn_fields[] = {
    HEADER(txn_response),
    ETCD_FIELD(2, txn_response, succeeded, ETCD_BOOL),
    ETCD_PART(3, txn_response, responses, ETCD_LIST, "responses", operation_schema),
};
const struct etcd_message etcd_txn_response = SCHEMA(txn_response, txn_fields);

/* -- Watch -- */

static const char *const event_types[] = {"PUT", "DELETE"};
static const struct etcd_enum event_type = ETCD_ENUM_OF("mvccpb.Event_EventType", event_types);
static const struct etcd_field event_fields[] = {
    ETCD_ENUM_FIELD(1, etcd_event, type, event_type),
    ETCD_PART(2, etcd_event, kv, ETCD_MESSAGE, "kv", etcd_key_value_schema),
    ETCD_PART(3, etcd_event, prev_kv, ETCD_MESSAGE, "prev_kv", etcd_key_value_schema),
};
const struct etcd_message etcd_event_schema = SCHEMA(etcd_event, event_fields);
static const struct etcd_field watch_fields[] = {
    HEADER(etcd_watch_response),
    ETCD_FIELD(2, etcd_watch_response, watch_id, ETCD_INT64),
    ETCD_FIELD(3, etcd_watch_response, created, ETCD_BOOL),
    ETCD_FIELD(4, etcd_watch_response, canceled, ETCD_BOOL),
    ETCD_FIELD(5, etcd_watch_response, compact_revision, ETCD_INT64),
    ETCD_FIELD(6, etcd_watch_response, cancel_reason, ETCD_TEXT),
    ETCD_FIELD(7, etcd_watch_response, fragment, ETCD_BOOL),
    ETCD_PART(11, etcd_watch_response, events, ETCD_LIST, "events", etcd_event_schema),
};
const struct etcd_message etcd_watch_response_schema = SCHEMA(etcd_watch_response, watch_fields);

static const struct etcd_field revision_events_fields[] = {
    ETCD_FIELD(0, etcd_revision_events, revision, ETCD_INT64),
    ETCD_PART(0, etcd_revision_events, events, ETCD_LIST, "events", etcd_event_schema),
};
const struct etcd_message etcd_revision_events_schema = SCHEMA(etcd_revision_events, revision_events_fields);

/* -- Lease -- */

struct lease_response {
    struct etcd_header *header;
    int64_t id;
    int64_t ttl;
    int64_t granted_ttl;
    struct etcd_list keys;
};
/* The fields of the responses to Grant and KeepAlive. */
#define LEASE_FIELDS                                                                                                       \
    HEADER(lease_response), ETCD_NAMED(2, lease_response, id, ETCD_INT64, "ID"),                                           \
        ETCD_NAMED(3, lease_response, ttl, ETCD_INT64, "TTL")
static const struct etcd_field lease_fields[] = {LEASE_FIELDS};
static const struct etcd_message lease_schema = SCHEMA(lease_response, lease_fields);
static const struct etcd_field timetolive_fields[] = {
    LEASE_FIELDS,
    ETCD_NAMED(4, lease_response, granted_ttl, ETCD_INT64, "grantedTTL"),
    ETCD_FIELD(5, lease_response, keys, ETCD_BYTES_LIST),
};
const struct etcd_message etcd_timetolive_response = SCHEMA(lease_response, timetolive_fields);

struct lease_status {
    int64_t id;
};
static const struct etcd_field lease_status_fields[] = {ETCD_NAMED(1, lease_status, id, ETCD_INT64, "ID")};
static const struct etcd_message lease_status_schema = SCHEMA(lease_status, lease_status_fields);
struct list_response {
    struct etcd_header *header;
    struct etcd_list items;
};
static const struct etcd_field leases_fields[] = {
    HEADER(list_response),
    ETCD_PART(2, list_response, items, ETCD_LIST, "leases", lease_status_schema),
};
static const struct etcd_message leases_schema = SCHEMA(list_response, leases_fields);

/* -- Cluster -- */

static const struct etcd_field member_fields[] = {
    ETCD_NAMED(1, etcd_member, id, ETCD_UINT64, "ID"),
    ETCD_FIELD(2, etcd_member, name, ETCD_TEXT),
    ETCD_NAMED(3, etcd_member, peer_urls, ETCD_TEXT_LIST, "peerURLs"),
    ETCD_NAMED(4, etcd_member, client_urls, ETCD_TEXT_LIST, "clientURLs"),
    ETCD_NAMED(5, etcd_member, is_learner, ETCD_BOOL, "isLearner"),
};
static const struct etcd_message member_schema = SCHEMA(etcd_member, member_fields);
static const struct etcd_field members_fields[] = {
    HEADER(etcd_members_response),
    ETCD_PART(2, etcd_members_response, members, ETCD_LIST, "members", member_schema),
};
const struct etcd_message etcd_members_response_schema = SCHEMA(etcd_members_response, members_fields);
static const struct etcd_field member_add_fields[] = {
    HEADER(etcd_member_add_response),
    ETCD_PART(2, etcd_member_add_response, member, ETCD_MESSAGE, "member", member_schema),
    ETCD_PART(3, etcd_member_add_response, members, ETCD_LIST, "members", member_schema),
};
const struct etcd_message etcd_member_add_response_schema = SCHEMA(etcd_member_add_response, member_add_fields);

/* -- Maintenance -- */

static const struct etcd_field downgrade_info_fields[] = {ETCD_FIELD(1, etcd_downgrade_info, enabled, ETCD_BOOL)};
static const struct etcd_message downgrade_info_schema = SCHEMA(etcd_downgrade_info, downgrade_info_fields);
static const struct etcd_field status_fields[] = {
    HEADER(etcd_status_response),
    ETCD_FIELD(2, etcd_status_response, version, ETCD_TEXT),
    ETCD_NAMED(3, etcd_status_response, db_size, ETCD_INT64, "dbSize"),
    ETCD_FIELD(4, etcd_status_response, leader, ETCD_UINT64),
    ETCD_NAMED(5, etcd_status_response, raft_index, ETCD_UINT64, "raftIndex"),
    ETCD_NAMED(6, etcd_status_response, raft_term, ETCD_UINT64, "raftTerm"),
    ETCD_NAMED(7, etcd_status_response, raft_applied_index, ETCD_UINT64, "raftAppliedIndex"),
    ETCD_FIELD(8, etcd_status_response, errors, ETCD_TEXT_LIST),
    ETCD_NAMED(9, etcd_status_response, db_size_in_use, ETCD_INT64, "dbSizeInUse"),
    ETCD_NAMED(10, etcd_status_response, is_learner, ETCD_BOOL, "isLearner"),
    ETCD_NAMED(11, etcd_status_response, storage_version, ETCD_TEXT, "storageVersion"),
    ETCD_NAMED(12, etcd_status_response, db_size_quota, ETCD_INT64, "dbSizeQuota"),
    ETCD_PART(13, etcd_status_response, downgrade_info, ETCD_MESSAGE, "downgradeInfo", downgrade_info_schema),
};
const struct etcd_message etcd_status_response_schema = SCHEMA(etcd_status_response, status_fields);

static const struct etcd_field alarm_fields[] = {
    ETCD_NAMED(1, etcd_alarm, member_id, ETCD_UINT64, "memberID"),
    ETCD_ENUM_FIELD(2, etcd_alarm, alarm, etcd_alarm_type),
};
static const struct etcd_message alarm_schema = SCHEMA(etcd_alarm, alarm_fields);
static const struct etcd_field alarms_fields[] = {
    HEADER(etcd_alarm_response),
    ETCD_PART(2, etcd_alarm_response, alarms, ETCD_LIST, "alarms", alarm_schema),
};
const struct etcd_message etcd_alarm_response_schema = SCHEMA(etcd_alarm_response, alarms_fields);

static const struct etcd_field hash_fields[] = {
    HEADER(etcd_hash_response),
    ETCD_FIELD(2, etcd_hash_response, hash, ETCD_UINT32),
    ETCD_FIELD(3, etcd_hash_response, compact_revision, ETCD_INT64),
    ETCD_FIELD(4, etcd_hash_response, hash_revision, ETCD_INT64),
};
const struct etcd_message etcd_hash_response_schema = SCHEMA(etcd_hash_response, hash_fields);

static const struct etcd_field snapshot_fields[] = {
    HEADER(etcd_snapshot_response),
    ETCD_FIELD(2, etcd_snapshot_response, remaining_bytes, ETCD_UINT64),
    ETCD_FIELD(3, etcd_snapshot_response, blob, ETCD_BYTES),
};
const struct etcd_message etcd_snapshot_response_schema = SCHEMA(etcd_snapshot_response, snapshot_fields);

/* -- Lock and Election -- */

static const struct etcd_field lock_fields[] = {
    HEADER(etcd_lock_response),
    ETCD_FIELD(2, etcd_lock_response, key, ETCD_BYTES),
};
const struct etcd_message etcd_lock_response_schema = SCHEMA(etcd_lock_response, lock_fields);

static const struct etcd_field campaign_fields[] = {
    HEADER(etcd_campaign_response),
    ETCD_PART(2, etcd_campaign_response, leader, ETCD_MESSAGE, "leader", etcd_leader_key_schema),
};
const struct etcd_message etcd_campaign_response_schema = SCHEMA(etcd_campaign_response, campaign_fields);

static const struct etcd_field leader_fields[] = {
    HEADER(etcd_leader_response),
    ETCD_PART(2, etcd_leader_response, kv, ETCD_MESSAGE, "kv", etcd_key_value_schema),
};
const struct etcd_message etcd_leader_response_schema = SCHEMA(etcd_leader_response, leader_fields);

/* -- Auth -- */

static const struct etcd_field authenticate_fields[] = {
    HEADER(etcd_authenticate_response),
    ETCD_FIELD(2, etcd_authenticate_response, token, ETCD_TEXT),
};
const struct etcd_message etcd_authenticate_response_schema = SCHEMA(etcd_authenticate_response, authenticate_fields);

static const struct etcd_field auth_status_fields[] = {
    HEADER(etcd_auth_status_response),
    ETCD_FIELD(2, etcd_auth_status_response, enabled, ETCD_BOOL),
    ETCD_NAMED(3, etcd_auth_status_response, auth_revision, ETCD_UINT64, "authRevision"),
};
const struct etcd_message etcd_auth_status_response_schema = SCHEMA(etcd_auth_status_response, auth_status_fields);

static const struct etcd_field users_fields[] = {
    HEADER(list_response),
    ETCD_NAMED(2, list_response, items, ETCD_TEXT_LIST, "users"),
};
static const struct etcd_message users_schema = SCHEMA(list_response, users_fields);
static const struct etcd_field roles_fields[] = {
    HEADER(list_response),
    ETCD_NAMED(2, list_response, items, ETCD_TEXT_LIST, "roles"),
};
static const struct etcd_message roles_schema = SCHEMA(list_response, roles_fields);
static const struct etcd_field permissions_fields[] = {
    HEADER(list_response),
    ETCD_PART(2, list_response, items, ETCD_LIST, "perm", etcd_permission_schema),
};
static const struct etcd_message permissions_schema = SCHEMA(list_response, permissions_fields);

const struct etcd_message *etcd_response_schema(enum etcd_call call) {
    static const struct etcd_message *const schemas[ETCD_CALLS] = {
        [ETCD_CALL_PUT] = &etcd_put_response,
        [ETCD_CALL_DELETE] = &delete_schema,
        [ETCD_CALL_TXN] = &etcd_txn_response,
        [ETCD_CALL_COMPACT] = &etcd_header_response,
        [ETCD_CALL_GRANT] = &lease_schema,
        [ETCD_CALL_REVOKE] = &etcd_header_response,
        [ETCD_CALL_KEEPALIVE] = &lease_schema,
        [ETCD_CALL_TIMETOLIVE] = &etcd_timetolive_response,
        [ETCD_CALL_RANGE] = &etcd_range_response_schema,
        [ETCD_CALL_LEASES] = &leases_schema,
        [ETCD_CALL_AUTH_STATUS] = &etcd_auth_status_response_schema,
        [ETCD_CALL_USER_GET] = &roles_schema,
        [ETCD_CALL_USER_LIST] = &users_schema,
        [ETCD_CALL_ROLE_GET] = &permissions_schema,
        [ETCD_CALL_ROLE_LIST] = &roles_schema,
    };
    return call >= ETCD_CALL_AUTH_ENABLE ? &etcd_header_response : schemas[call];
}
