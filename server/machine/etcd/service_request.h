/* The requests of etcd's other services. The API handles them without the state machine, or with several commands and
 * queries. */
#ifndef RAFTD_MACHINE_ETCD_SERVICE_REQUEST_H
#define RAFTD_MACHINE_ETCD_SERVICE_REQUEST_H

#include "server/machine/etcd/codec/message.h"

/* The schema of a request whose fields are all ignored. */
extern const struct etcd_message etcd_empty_request;

/* -- Cluster and Maintenance -- */

struct etcd_member_list_request {
    bool linearizable;
};
extern const struct etcd_message etcd_member_list_request_schema;

struct etcd_member_add_request {
    struct etcd_list peer_urls; /* Items: struct json_span. */
    bool is_learner;
};
extern const struct etcd_message etcd_member_add_request_schema;

struct etcd_member_update_request {
    uint64_t id;
    struct etcd_list peer_urls; /* Items: struct json_span. */
};
extern const struct etcd_message etcd_member_update_request_schema;

/* The request of MemberRemove and MemberPromote. */
struct etcd_member_request {
    uint64_t id;
};
extern const struct etcd_message etcd_member_request_schema;

enum { ETCD_ALARM_GET, ETCD_ALARM_ACTIVATE, ETCD_ALARM_DEACTIVATE };
enum { ETCD_ALARM_NONE, ETCD_ALARM_NOSPACE, ETCD_ALARM_CORRUPT };
struct etcd_alarm_request {
    int32_t action;
    uint64_t member_id;
    int32_t alarm;
};
extern const struct etcd_message etcd_alarm_request_schema;
extern const struct etcd_enum etcd_alarm_type;

struct etcd_hash_request {
    int64_t revision;
};
extern const struct etcd_message etcd_hash_request_schema;

struct etcd_move_leader_request {
    uint64_t target_id;
};
extern const struct etcd_message etcd_move_leader_request_schema;

enum { ETCD_DOWNGRADE_VALIDATE, ETCD_DOWNGRADE_ENABLE, ETCD_DOWNGRADE_CANCEL };
struct etcd_downgrade_request {
    int32_t action;
    struct json_span version;
};
extern const struct etcd_message etcd_downgrade_request_schema;

/* -- Auth -- */

/* The request of Authenticate. */
struct etcd_user_request {
    struct json_span name;
    struct json_span password;
};
extern const struct etcd_message etcd_user_request_schema;

/* -- Lock and Election -- */

/* The request of Lock, Campaign, Leader and Observe. */
struct etcd_lock_request {
    struct json_span name;
    int64_t lease;
    struct json_span value; /* Only for Campaign. */
};
extern const struct etcd_message etcd_lock_request_schema;

struct etcd_unlock_request {
    struct json_span key;
};
extern const struct etcd_message etcd_unlock_request_schema;

/* Identifies the leader of an election by its key. */
struct etcd_leader_key {
    struct json_span name;
    struct json_span key;
    int64_t rev;
    int64_t lease;
};
extern const struct etcd_message etcd_leader_key_schema;

/* The request of Proclaim and Resign. */
struct etcd_proclaim_request {
    struct etcd_leader_key *leader;
    struct json_span value;
};
extern const struct etcd_message etcd_proclaim_request_schema;

#endif
