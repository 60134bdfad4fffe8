/* Checks a backup or a snapshot of etcd, and loads its state without a node. No code of a user's runs. */
#ifndef RAFTCTL_BACKUP_FILE_H
#define RAFTCTL_BACKUP_FILE_H

#include "server/etcd_backup/import.h"
#include "server/machine/machine.h"

struct backup {
    struct snapshot_head head;
    uint64_t bytes;
    const struct machine *machine; /* NULL unless it is built in, or a service. */
    void *state;                   /* Owned, or borrowed from `import`. NULL if `machine` is. */
    struct snapshot_file *file;    /* Owned. NULL unless the file has raftd's format. */
    struct etcd_import *import;    /* Owned. NULL unless the file has etcd's format. */
};

/* Returns NULL, or an error that continues a sentence after the file's name. Call backup_file_close in either case. */
const char *backup_file_open(const char *path, struct backup *out_backup);
/* Gives the state the backup's cluster time, from which its TTLs count. Returns NULL, or such an error. */
const char *backup_file_restore_time(struct backup *backup);
void backup_file_close(struct backup *backup);

#endif
