/* The responses of etcd's services, as structs with their schemas. For a protobuf client, the API decodes the state
 * machine's JSON result into them. It also encodes its own responses from them, in either encoding. The first member of
 * every response is its header. */
#ifndef RAFTD_MACHINE_ETCD_RESPONSE_H
#define RAFTD_MACHINE_ETCD_RESPONSE_H

#include "server/machine/etcd/kv.h"
#include "server/machine/etcd/request.h"

/* Returns the response schema of a call of the state machine, or NULL if it has none: adopt, watch and browse. */
const struct etcd_message *etcd_response_schema(enum etcd_call call);

struct etcd_header {
    uint64_t cluster_id;
    uint64_t member_id;
    int64_t revision;
    uint64_t raft_term;
};
extern const struct etcd_message etcd_header_schema;

/* A response that has only a header. */
struct etcd_response {
    struct etcd_header *header;
};
extern const struct etcd_message etcd_header_response;

/* -- KV -- */

/* The message KeyValue is a struct kv. */
extern const struct etcd_message etcd_key_value_schema;

struct etcd_range_response {
    struct etcd_header *header;
    struct etcd_list kvs; /* Items: struct kv. */
    bool more;
    int64_t count;
};
extern const struct etcd_message etcd_range_response_schema;

struct etcd_range_stream_response {
    struct etcd_range_response *range_response; /* Only the last one has `header`, `more` and `count`. */
};
extern const struct etcd_message etcd_range_stream_response_schema;

extern const struct etcd_message etcd_put_response;
extern const struct etcd_message etcd_txn_response;

/* -- Watch -- */

enum { ETCD_EVENT_PUT, ETCD_EVENT_DELETE };

struct etcd_event {
    int32_t type;
    struct kv *kv;
    struct kv *prev_kv;
};
extern const struct etcd_message etcd_event_schema;

struct etcd_watch_response {
    struct etcd_header *header;
    int64_t watch_id;
    bool created;
    bool canceled;
    int64_t compact_revision;
    struct json_span cancel_reason;
    bool fragment;
    struct etcd_list events; /* Items: struct etcd_event. */
};
extern const struct etcd_message etcd_watch_response_schema;

/* The events of one revision (events.h). */
struct etcd_revision_events {
    int64_t revision;
    struct etcd_list events; /* Items: struct etcd_event. */
};
extern const struct etcd_message etcd_revision_events_schema;

/* -- Lease -- */

extern const struct etcd_message etcd_timetolive_response;

/* -- Cluster -- */

struct etcd_member {
    uint64_t id;
    struct json_span name;
    struct etcd_list peer_urls;   /* Items: struct json_span. */
    struct etcd_list client_urls; /* Items: struct json_span. */
    bool is_learner;
};
struct etcd_members_response {
    struct etcd_header *header;
    struct etcd_list members; /* Items: struct etcd_member. */
};
extern const struct etcd_message etcd_members_response_schema;

struct etcd_member_add_response {
    struct etcd_header *header;
    struct etcd_member *member;
    struct etcd_list members; /* Items: struct etcd_member. */
};
extern const struct etcd_message etcd_member_add_response_schema;

/* -- Maintenance -- */

struct etcd_downgrade_info {
    bool enabled;
};
struct etcd_status_response {
    struct etcd_header *header;
    struct json_span version;
    int64_t db_size;
    uint64_t leader;
    uint64_t raft_index;
    uint64_t raft_term;
    uint64_t raft_applied_index;
    struct etcd_list errors; /* Items: struct json_span. */
    int64_t db_size_in_use;
    bool is_learner;
    struct json_span storage_version;
    int64_t db_size_quota;
    struct etcd_downgrade_info *downgrade_info;
};
extern const struct etcd_message etcd_status_response_schema;

struct etcd_alarm {
    uint64_t member_id;
    int32_t alarm;
};
struct etcd_alarm_response {
    struct etcd_header *header;
    struct etcd_list alarms; /* Items: struct etcd_alarm. */
};
extern const struct etcd_message etcd_alarm_response_schema;

struct etcd_hash_response {
    struct etcd_header *header;
    uint32_t hash;
    int64_t compact_revision; /* Only for HashKV. */
    int64_t hash_revision;    /* Only for HashKV. */
};
extern const struct etcd_message etcd_hash_response_schema;

struct etcd_snapshot_response {
    struct etcd_header *header;
    uint64_t remaining_bytes;
    struct json_span blob;
};
extern const struct etcd_message etcd_snapshot_response_schema;

/* -- Lock and Election -- */

struct etcd_lock_response {
    struct etcd_header *header;
    struct json_span key;
};
extern const struct etcd_message etcd_lock_response_schema;

struct etcd_campaign_response {
    struct etcd_header *header;
    struct etcd_leader_key *leader;
};
extern const struct etcd_message etcd_campaign_response_schema;

struct etcd_leader_response {
    struct etcd_header *header;
    struct kv *kv;
};
extern const struct etcd_message etcd_leader_response_schema;

/* -- Auth -- */

struct etcd_authenticate_response {
    struct etcd_header *header;
    struct json_span token;
};
extern const struct etcd_message etcd_authenticate_response_schema;

struct etcd_auth_status_response {
    struct etcd_header *header;
    bool enabled;
    uint64_t auth_revision;
};
extern const struct etcd_message etcd_auth_status_response_schema;

#endif
