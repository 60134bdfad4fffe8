#include "server/machine/etcd/service_request.h"

#include "server/machine/etcd/codec/message_table.h"

const struct etcd_message etcd_empty_request = {.size = 1};

/* -- Cluster and Maintenance -- */

static const struct etcd_field member_list_fields[] = {ETCD_FIELD(1, etcd_member_list_request, linearizable, ETCD_BOOL)};
const struct etcd_message etcd_member_list_request_schema = ETCD_MESSAGE_OF(etcd_member_list_request, member_list_fields);

static const struct etcd_field member_add_fields[] = {
    ETCD_NAMED(1, etcd_member_add_request, peer_urls, ETCD_TEXT_LIST, "peerURLs"),
    ETCD_NAMED(2, etcd_member_add_request, is_learner, ETCD_BOOL, "isLearner"),
};
const struct etcd_message etcd_member_add_request_schema = ETCD_MESSAGE_OF(etcd_member_add_request, member_add_fields);

static const struct etcd_field member_update_fields[] = {
    ETCD_NAMED(1, etcd_member_update_request, id, ETCD_UINT64, "ID"),
    ETCD_NAMED(2, etcd_member_update_request, peer_urls, ETCD_TEXT_LIST, "peerURLs"),
};
const struct etcd_message etcd_member_update_request_schema =
    ETCD_MESSAGE_OF(etcd_member_update_request, member_update_fields);

static const struct etcd_field member_fields[] = {ETCD_NAMED(1, etcd_member_request, id, ETCD_UINT64, "ID")};
const struct etcd_message etcd_member_request_schema = ETCD_MESSAGE_OF(etcd_member_request, member_fields);

static const char *const alarm_actions[] = {"GET", "ACTIVATE", "DEACTIVATE"};
static const char *const alarm_types[] = {"NONE", "NOSPACE", "CORRUPT"};
static const struct etcd_enum alarm_action = ETCD_ENUM_OF("etcdserverpb.AlarmRequest_AlarmAction", alarm_actions);
const struct etcd_enum etcd_alarm_type = ETCD_ENUM_OF("etcdserverpb.AlarmType", alarm_types);
static const struct etcd_field alarm_fields[] = {
    ETCD_ENUM_FIELD(1, etcd_alarm_request, action, alarm_action),
    ETCD_NAMED(2, etcd_alarm_request, member_id, ETCD_UINT64, "memberID"),
    ETCD_ENUM_FIELD(3, etcd_alarm_request, alarm, etcd_alarm_type),
};
const struct etcd_message etcd_alarm_request_schema = ETCD_MESSAGE_OF(etcd_alarm_request, alarm_fields);

static const struct etcd_field hash_fields[] = {ETCD_FIELD(1, etcd_hash_request, revision, ETCD_INT64)};
const struct etcd_message etcd_hash_request_schema = ETCD_MESSAGE_OF(etcd_hash_request, hash_fields);

static const struct etcd_field move_fields[] = {
    ETCD_NAMED(1, etcd_move_leader_request, target_id, ETCD_UINT64, "targetID")};
const struct etcd_message etcd_move_leader_request_schema = ETCD_MESSAGE_OF(etcd_move_leader_request, move_fields);

static const char *const downgrade_actions[] = {"VALIDATE", "ENABLE", "CANCEL"};
static const struct etcd_enum downgrade_action =
    ETCD_ENUM_OF("etcdserverpb.DowngradeRequest_DowngradeAction", downgrade_actions);
static const struct etcd_field downgrade_fields[] = {
    ETCD_ENUM_FIELD(1, etcd_downgrade_request, action, downgrade_action),
    ETCD_FIELD(2, etcd_downgrade_request, version, ETCD_TEXT),
};
const struct etcd_message etcd_downgrade_request_schema = ETCD_MESSAGE_OF(etcd_downgrade_request, downgrade_fields);

/* -- Auth -- */

static const struct etcd_field user_fields[] = {
    ETCD_FIELD(1, etcd_user_request, name, ETCD_TEXT),
    ETCD_FIELD(2, etcd_user_request, password, ETCD_TEXT),
};
const struct etcd_message etcd_user_request_schema = ETCD_MESSAGE_OF(etcd_user_request, user_fields);

/* -- Lock and Election -- */

static const struct etcd_field lock_fields[] = {
    ETCD_FIELD(1, etcd_lock_request, name, ETCD_BYTES),
    ETCD_FIELD(2, etcd_lock_request, lease, ETCD_INT64),
    ETCD_FIELD(3, etcd_lock_request, value, ETCD_BYTES),
};
const struct etcd_message etcd_lock_request_schema = ETCD_MESSAGE_OF(etcd_lock_request, lock_fields);

static const struct etcd_field unlock_fields[] = {ETCD_FIELD(1, etcd_unlock_request, key, ETCD_BYTES)};
const struct etcd_message etcd_unlock_request_schema = ETCD_MESSAGE_OF(etcd_unlock_request, unlock_fields);

static const struct etcd_field leader_key_fields[] = {
    ETCD_FIELD(1, etcd_leader_key, name, ETCD_BYTES),
    ETCD_FIELD(2, etcd_leader_key, key, ETCD_BYTES),
    ETCD_FIELD(3, etcd_leader_key, rev, ETCD_INT64),
    ETCD_FIELD(4, etcd_leader_key, lease, ETCD_INT64),
};
const struct etcd_message etcd_leader_key_schema = ETCD_MESSAGE_OF(etcd_leader_key, leader_key_fields);

static const struct etcd_field proclaim_fields[] = {
    ETCD_PART(1, etcd_proclaim_request, leader, ETCD_MESSAGE, "leader", etcd_leader_key_schema),
    ETCD_FIELD(2, etcd_proclaim_request, value, ETCD_BYTES),
};
const struct etcd_message etcd_proclaim_request_schema = ETCD_MESSAGE_OF(etcd_proclaim_request, proclaim_fields);
