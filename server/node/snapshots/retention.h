/* The files that a node retains beside its snapshot and the usual log, so that `raftd replay` can undo recent commands:
 *
 * - The undo. If an idle node takes a snapshot, the store names it as usual, and the node starts from that and sends it.
 * The previous snapshot and the log since then stay for an hour. An empty file records that for a restart and for the
 * replay.
 * - A backup. The store does not name it, because that would cut the log. It stays only while requests can use it.
 *
 * Both give way to writes, one at a time, and commands that do not fit wait for that (disk_space_defer). Removing a backup
 * that is being read would free nothing, so the store names it instead, which frees the older snapshot and the log. */
#ifndef RAFTD_RETENTION_H
#define RAFTD_RETENTION_H

#include "storage/storage.h"

struct node;

enum { RETENTION_UNDO_MS = 3600000 };

struct undo {
    bool is_active;
    struct storage_snapshot start; /* The state at which a replay begins. Length 0: the empty one. */
    uint64_t log_bytes;            /* The size of the entries between `start` and the newest snapshot. */
    uint64_t end_ms;
};

enum backup_stage { BACKUP_UNVERIFIED, BACKUP_VERIFYING, BACKUP_INTACT, BACKUP_DAMAGED };

struct retained_backup {
    struct storage_snapshot file; /* Length 0: none. */
    enum backup_stage stage;      /* Once it is intact, the store may name it. */
    unsigned readers;             /* The number of requests that have the file open. */
    uint64_t log_bytes;           /* The size of the entries between the newest snapshot and this one. */
    uint64_t state_bytes;         /* The size that the state machine reported. */
};

struct retention {
    struct undo undo;
    struct retained_backup backup;
    bool is_backup_awaited; /* A request has yet to open the backup. */
};

/* Resumes the undo of the last process, for a whole hour. `base` is the index after which the log begins. */
void retention_init(struct node *node, raft_index base);
/* Begins an undo at the current snapshot, or prolongs the active one, and adds `log_bytes` to it. */
void retention_keep_undo(struct node *node, uint64_t log_bytes);
void retention_end_undo(struct node *node);
/* Returns the oldest snapshot that the log must reach: the start of the undo, or else the current one. */
const struct storage_snapshot *retention_get_oldest(const struct node *node);

/* Replaces the previous backup, whose readers keep it open. */
void retention_keep_backup(struct node *node, const struct retained_backup *backup);
void retention_drop_backup(struct node *node);
/* Records whether a request has yet to open the backup. */
void retention_await_backup(struct node *node, bool is_awaited);
/* Counts a reader that has opened or closed the snapshot of `index`, if that is the backup. */
void retention_count_reader(struct node *node, raft_index index, bool is_open);
/* Returns true if the backup is verified, and removing it would free nothing. */
bool retention_can_name_backup(const struct retention *retention);

/* Returns true if files are retained, or their space is not known to be free yet. */
bool retention_takes_space(const struct node *node);
/* Frees the file that is needed least, unless another is still being freed. */
void retention_give_way(struct node *node);
/* Drops what has expired. */
void retention_turn(struct node *node);

#endif
