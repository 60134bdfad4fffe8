/* The parts of `raftd --dry-run` that stand in for the steps of a start that write. They take no lock, so a node may be
 * running in the data directory. */
#ifndef RAFTD_DRY_RUN_H
#define RAFTD_DRY_RUN_H

#include "storage/storage.h"

/* Returns false with a message if this user could not append to the file, or create it. */
bool dry_run_check_file(const char *path, struct storage_message *out_message);
/* Returns false with a message if this user could not write in the directory, or create it with its parents. */
bool dry_run_check_directory(const char *path, struct storage_message *out_message);
/* Returns false with a message if a marker is damaged, or the data belongs to another node or state machine. An `id` of 0
 * stands for any node. */
bool dry_run_check_data(const char *data_dir, raft_node_id id, const char *machine, struct storage_message *out_message);

#endif
