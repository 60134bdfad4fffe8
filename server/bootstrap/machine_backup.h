/* Restores the backup of a `Machine` into the `Service` of the same name. */
#ifndef RAFTD_MACHINE_BACKUP_H
#define RAFTD_MACHINE_BACKUP_H

#include "server/node/snapshots/restoring.h"

/* Returns true if `machine` is a service, and the backup is from a state machine of its name that is none. */
bool machine_backup_needs_conversion(const struct snapshot_file *backup, const struct machine *machine);

/* Like restoring_read. The result has the name and the state of `service`. */
bool machine_backup_read(struct snapshot_file *backup, const struct machine *service, struct restored *out_restored,
                         struct storage_message *out_message);

#endif
