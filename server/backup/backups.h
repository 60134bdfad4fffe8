/* `--backup-dir`: whoever leads puts a backup into a directory every so often, and removes old ones
 * (server/backup/backup_files.h).
 *
 *     due, and leading --> a snapshot that covers what is applied --> [copied, beside everything] --> due again
 *
 * One that was taken by somebody else before, in a directory that is shared, or in another life, counts: how long ago is
 * looked up when leadership begins. A backup that fails is reported, and tried again after
 * BACKUPS_RETRY_MS or the interval, whichever is less. Nothing else depends on it: the directory may lie on another
 * machine, which may not answer, so what is done there has a thread of its own (server/common/detached.h), and nobody waits
 * for that but for BACKUPS_PATIENCE_MS when the node starts or ends. Threads: the reactor's. */
#ifndef RAFTD_BACKUPS_H
#define RAFTD_BACKUPS_H

#include "server/common/diagnostics.h"
#include "server/node/node.h"

enum {
    BACKUPS_RETRY_MS = 60000,
    BACKUPS_TIMEOUT_MS = 600000, /* For a snapshot to be taken, and for it to be copied before that counts as a failure. */
    BACKUPS_PATIENCE_MS = 2000
};

struct backups;

struct backups_options {
    const char *directory; /* Borrowed. */
    uint64_t every_ms;     /* At least 1. */
    uint64_t keep;
    void (*wake)(void *context); /* Called on another thread, when there is something for backups_turn. */
    void *wake_context;
    const struct diagnostics *diagnostics; /* Borrowed. */
};

/* Of this life of the process. */
struct backups_status {
    uint64_t taken;
    uint64_t failed;
    raft_index index;             /* Of the newest that this node knows of; 0: none. */
    int64_t time;                 /* When it knew: seconds since 1970; 0: never. */
    struct storage_message error; /* Empty unless the last attempt has failed. */
};

/* Before a node begins: the directory is made and tried (backup_files_prepare). False with a sentence: it cannot be used.
 * One that does not respond is logged, and the node starts anyway. A dry run uses backup_files_probe. */
bool backups_prepare(const char *directory, bool is_dry_run, const struct diagnostics *diagnostics,
                     struct storage_message *out_message);

struct backups *backups_create(const struct backups_options *options);
/* Before the node ends. A copy that hangs goes on without anything of the caller's, or ends with the process; what it
 * leaves has not the name of a backup. NULL is a no-op. */
void backups_destroy(struct backups *backups);

/* Each turn. NULL is a no-op. */
void backups_turn(struct backups *backups, struct node *node, uint64_t now_ms);
/* When to look again, if nothing else happens; UINT64_MAX: no need. */
uint64_t backups_deadline_ms(const struct backups *backups);
void backups_status(const struct backups *backups, struct backups_status *out_status);

#endif
