#include "server/etcd_backup/records.h"

#include "server/machine/etcd/codec/message_table.h"

static const struct etcd_field lease_fields[] = {
    ETCD_FIELD(1, etcd_lease_record, id, ETCD_INT64),
    ETCD_FIELD(2, etcd_lease_record, ttl_s, ETCD_INT64),
    ETCD_FIELD(3, etcd_lease_record, remaining_s, ETCD_INT64),
};
const struct etcd_message etcd_lease_record_schema = ETCD_MESSAGE_OF(etcd_lease_record, lease_fields);
