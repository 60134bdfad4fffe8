/* The store of `raftd --dry-run`. A dry run takes the steps of a start (server/raftd.c), but on a temporary copy of the
 * store. It holds no lock, so a node may be running in the data directory.
 *
 * It loads no state. That would double the memory of a running node, and new code may need the checkpoint that the node
 * writes only when it stops. */
#ifndef RAFTD_DRY_RUN_H
#define RAFTD_DRY_RUN_H

#include "server/common/diagnostics.h"
#include "server/machine/machine.h"
#include "server/subcommands/scratch.h"
#include "storage/leveldb/store_copy.h"

/* Zero-initialize before use. */
struct dry_run {
    const char *data_dir;                  /* Borrowed. */
    const struct diagnostics *diagnostics; /* Borrowed. */
    struct store_copy copy;                /* Its `storage` is NULL if there is no store yet, or if it cannot be copied. */
    bool has_log;                          /* According to the file `floor`; for use without a copy. */
    bool is_in_use;                        /* A node runs in the directory. */
    uint64_t deadline_us;                  /* When the wait for that node to repair its files ends; 0 before any damage. */
    bool has_scratch;
    struct scratch scratch;
};

/* Stands in for storage_open. If the store cannot be copied, it only logs a warning, because a start needs no copy. The
 * caller closes `run` in either case. */
enum storage_error dry_run_open(const char *data_dir, raft_node_id id, const struct diagnostics *diagnostics,
                                struct dry_run *run, struct storage_message *out_message);
void dry_run_close(struct dry_run *run);

/* Returns true if the parent of `path` is missing, and a start would create it with the data directory. */
bool dry_run_would_create_parent(const struct dry_run *run, const char *path);
/* Verifies the copy's snapshot and log. Returns false with a message. */
bool dry_run_verify(struct dry_run *run, const struct machine *machine, struct storage_message *out_message);
/* Replaces the copy's path in a message with that of the data directory. */
void dry_run_name_original(const struct dry_run *run, char *message, size_t capacity);

#endif
