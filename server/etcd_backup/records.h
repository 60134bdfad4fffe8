/* The buckets and records of an etcd snapshot that raftd reads and writes. See server/etcd_backup/README.md. */
#ifndef RAFTD_ETCD_BACKUP_RECORDS_H
#define RAFTD_ETCD_BACKUP_RECORDS_H

#include "server/machine/etcd/codec/protobuf.h"

#define ETCD_BUCKET_ALARMS  "alarm"
#define ETCD_BUCKET_AUTH    "auth"
#define ETCD_BUCKET_KEYS    "key"
#define ETCD_BUCKET_LEASES  "lease"
#define ETCD_BUCKET_META    "meta"
#define ETCD_BUCKET_MEMBERS "members"
#define ETCD_BUCKET_RAFTD   "raftd"
#define ETCD_BUCKET_CONFIG  "raftd_configuration"
#define ETCD_BUCKET_REMOVED "members_removed"
#define ETCD_BUCKET_ROLES   "authRoles"
#define ETCD_BUCKET_USERS   "authUsers"

#define ETCD_KEY_AUTH_ENABLED         "authEnabled"
#define ETCD_KEY_AUTH_REVISION        "authRevision"
#define ETCD_KEY_COMPACTION_FINISHED  "finishedCompactRev"
#define ETCD_KEY_COMPACTION_SCHEDULED "scheduledCompactRev"

enum {
    ETCD_HASH_SIZE = 32,     /* The SHA-256 that follows the database. */
    ETCD_REVISION_SIZE = 17, /* main:8, an underscore, sub:8. */
    ETCD_DELETION_MARK = 't' /* Follows the revision in the key of a deletion. */
};

/* A key in ETCD_BUCKET_RAFTD is one of these letters, followed by a number of 8 bytes. */
enum etcd_raftd_record {
    ETCD_RAFTD_HEAD = 'h',    /* Number 0: the header of the snapshot file. */
    ETCD_RAFTD_EXPIRY = 'l',  /* By lease ID: the cluster time at which the lease expires. */
    ETCD_RAFTD_SESSIONS = 's' /* By offset: a chunk of the table of sessions and idempotency keys. */
};
enum { ETCD_RAFTD_KEY_SIZE = 9 };

struct etcd_lease_record {
    int64_t id;
    int64_t ttl_s;
    int64_t remaining_s; /* 0 unless etcd has checkpointed the lease. */
};
extern const struct etcd_message etcd_lease_record_schema;

/* Decodes a record that has only numbers and borrowed bytes. Returns false if it is invalid. */
static inline bool etcd_record_decode(const struct etcd_message *schema, struct json_span bytes, void *out_record) {
    struct etcd_arena arena = {0};
    struct etcd_why why;
    bool valid = protobuf_read(schema, bytes, out_record, &arena, &why);
    etcd_arena_free(&arena);
    return valid;
}

#endif
