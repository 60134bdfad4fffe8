/* Reads a snapshot in etcd's format into a state of the state machine `etcd`. The history is not kept: the newest revision
 * counts as compacted. */
#ifndef RAFTD_ETCD_BACKUP_IMPORT_H
#define RAFTD_ETCD_BACKUP_IMPORT_H

#include "server/etcd_backup/wal.h"
#include "server/machine/etcd/store.h"
#include "storage/snapshot/snapshot_file.h"
#include "storage/snapshot/snapshot_medium.h"

#define ETCD_IMPORT_V2_WARNING                                                                                             \
    "keys of etcd's v2 API are in no snapshot, and raftd serves only v3. If a client uses v2, keep etcd's data until "     \
    "you have moved that client and its keys to v3"

#define ETCD_IMPORT_UNUSABLE_USER                                                                                          \
    "a user or role that is malformed, or whose name is too long. Delete it in etcd, and save again"

struct etcd_import {
    struct store *store; /* Owned. */
    uint64_t file_bytes;
    bool has_unusable_user; /* The store lacks a user or role of the file. */
    uint64_t removed_count; /* Members that were removed at some time. */
    /* Owned. A JSON array of etcd's records of its members. Empty if there are none, or if one is not usable. */
    struct json_writer members;
    bool is_directory; /* The source is a data directory, and `members` are those that its restore has listed. */
    char member_name[ETCD_WAL_NAME_SIZE]; /* If is_directory, the member that it was restored for. */
    bool is_from_raftd;                   /* raftd wrote the file, and etcd has not run on it since. */
    /* If is_from_raftd, the header of the snapshot that the file was made from. Otherwise that of a new cluster, but its
     * index and term are not below those of a raftd cluster that the data once came from. */
    struct snapshot_head head;
    struct json_writer sessions; /* Owned. The serialized table of sessions; empty unless is_from_raftd. */
    /* Owned. raftd's members as JSON, not yet validated. Empty unless is_from_raftd, in a directory, and in a file of raftd
     * 0.3.0. */
    struct json_writer configuration;
};

struct etcd_import_options {
    uint64_t state_bytes_max; /* The import fails once the state exceeds this size; 0 for no limit. */
    /* Called often, unless NULL. `done` grows towards `total`. Returns false to cancel the import. */
    bool (*on_progress)(void *context, uint64_t done, uint64_t total);
    void *context;
};

/* Returns true if `path` is a regular file in etcd's format, complete or not, or a data directory of etcd. */
bool etcd_import_recognizes(const char *path);
/* Returns true if `path` is a data directory of etcd, or its subdirectory `member`. */
bool etcd_is_data_directory(const char *path);

/* Verifies and reads the snapshot at `path`, or a data directory that was restored from one and has not been used. Returns
 * NULL on failure, with a message that continues a sentence after the file's name. */
struct etcd_import *etcd_import_file(const char *path, const struct etcd_import_options *options,
                                     struct storage_message *out_message);
/* Like etcd_import_file, for the database in the first `size` bytes of `file`. Verifies no hash. */
struct etcd_import *etcd_import_database(struct snapshot_blob *file, uint64_t size,
                                         const struct etcd_import_options *options, struct storage_message *out_message);
/* Returns an input that reads `sessions`. It keeps its position in `out_rest`, which must outlive it. */
struct machine_input etcd_import_open_sessions(const struct etcd_import *import, struct json_span *out_rest);
/* Gives each lease its whole TTL, from the cluster time `time_ms`. */
void etcd_import_renew_leases(struct etcd_import *import, uint64_t time_ms);
void etcd_import_destroy(struct etcd_import *import); /* NULL is a no-op. */

#endif
