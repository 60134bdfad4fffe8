/* Reads the start of etcd's write-ahead log. See server/etcd_backup/README.md. */
#ifndef RAFTD_ETCD_BACKUP_WAL_H
#define RAFTD_ETCD_BACKUP_WAL_H

#include "server/json/json.h"

enum { ETCD_WAL_NAME_SIZE = 256 };

/* Returns true if `snapshot restore` has made the data directory, and etcd has logged nothing since. Then its database has
 * all the data, and `out_members` gets a JSON array of etcd's records of the members. The caller always discards it.
 * `out_name` gets the name of the member that the directory was restored for. */
bool etcd_wal_read_restored(const char *directory, struct json_writer *out_members, char out_name[ETCD_WAL_NAME_SIZE]);

#endif
