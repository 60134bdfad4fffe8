/* Requests of etcd's other services, which the API answers without the machine, or by several questions to it. */
#ifndef RAFTD_MACHINE_ETCD_SERVICE_REQUEST_H
#define RAFTD_MACHINE_ETCD_SERVICE_REQUEST_H

#include "server/machine/etcd/codec/message.h"

/* One whose members do not matter. */
extern const struct etcd_message etcd_empty_request;

/* -- Cluster and Maintenance -- */

/* Of MemberRemove and MemberPromote. */
struct etcd_member_request {
    uint64_t id;
};
extern const struct etcd_message etcd_member_request_shape;

enum { ETCD_ALARM_GET, ETCD_ALARM_ACTIVATE, ETCD_ALARM_DEACTIVATE };
enum { ETCD_ALARM_NONE, ETCD_ALARM_NOSPACE, ETCD_ALARM_CORRUPT };
struct etcd_alarm_request {
    int32_t action;
    uint64_t member_id;
    int32_t alarm;
};
extern const struct etcd_message etcd_alarm_request_shape;

struct etcd_hash_request {
    int64_t revision;
};
extern const struct etcd_message etcd_hash_request_shape;

struct etcd_move_leader_request {
    uint64_t target_id;
};
extern const struct etcd_message etcd_move_leader_request_shape;

/* -- Auth -- */

/* Of Authenticate. */
struct etcd_user_request {
    struct json_span name;
    struct json_span password;
};
extern const struct etcd_message etcd_user_request_shape;

/* -- Lock and Election -- */

struct etcd_lock_request {
    struct json_span name;
    int64_t lease;
    struct json_span value; /* Of Campaign. */
};
extern const struct etcd_message etcd_lock_request_shape;

struct etcd_unlock_request {
    struct json_span key;
};
extern const struct etcd_message etcd_unlock_request_shape;

/* Who leads, by the key that says so. */
struct etcd_leader_key {
    struct json_span name;
    struct json_span key;
    int64_t rev;
    int64_t lease;
};
extern const struct etcd_message etcd_leader_key_shape;

/* Of Proclaim and Resign. */
struct etcd_proclaim_request {
    struct etcd_leader_key *leader;
    struct json_span value;
};
extern const struct etcd_message etcd_proclaim_request_shape;

#endif
