#include "server/node/snapshots/retention.h"

#include "server/base/memory.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshots.h"
#include "storage/snapshot/snapshot_directory.h"

#include <stdlib.h>

/* -- The undo -- */

void retention_init(struct node *node, raft_index base) {
    struct storage_snapshot start;
    if (node->io.snapshots == NULL ||
        !snapshot_directory_find_undo(node->io.snapshots, &node->snapshots->current, &start)) {
        return;
    }
    if (start.id.index >= base) {
        node->snapshots->retention.undo =
            (struct undo){.is_active = true, .start = start, .end_ms = node->now_ms + RETENTION_UNDO_MS};
    } else {
        cleanup_schedule_files(node); /* The last process has cut the log, but has not removed the files. */
    }
}

const struct storage_snapshot *retention_get_oldest(const struct node *node) {
    const struct undo *undo = &node->snapshots->retention.undo;
    return undo->is_active ? &undo->start : &node->snapshots->current;
}

void retention_keep_undo(struct node *node, uint64_t log_bytes) {
    struct undo *undo = &node->snapshots->retention.undo;
    *undo = (struct undo){.is_active = true,
                          .start = *retention_get_oldest(node),
                          .log_bytes = undo->log_bytes + log_bytes,
                          .end_ms = node->now_ms + RETENTION_UNDO_MS};
}

void retention_end_undo(struct node *node) {
    struct undo *undo = &node->snapshots->retention.undo;
    if (undo->is_active) {
        *undo = (struct undo){0};
        cleanup_expect_space(node);
    }
}

/* -- The backup -- */

void retention_drop_backup(struct node *node) {
    struct retained_backup *backup = &node->snapshots->retention.backup;
    if (backup->file.length != 0) {
        *backup = (struct retained_backup){0};
        cleanup_expect_space(node);
    }
}

void retention_keep_backup(struct node *node, const struct retained_backup *backup) {
    retention_drop_backup(node);
    node->snapshots->retention.backup = *backup;
}

void retention_await_backup(struct node *node, bool is_awaited) {
    node->snapshots->retention.is_backup_awaited = is_awaited;
}

void retention_count_reader(struct node *node, raft_index index, bool is_open) {
    struct retained_backup *backup = &node->snapshots->retention.backup;
    if (index == backup->file.id.index && (is_open || backup->readers > 0)) {
        backup->readers = is_open ? backup->readers + 1 : backup->readers - 1;
        node->work = true;
    }
}

static bool is_backup_unused(const struct retention *retention) {
    return retention->backup.file.length != 0 && retention->backup.readers == 0 && !retention->is_backup_awaited;
}

bool retention_can_name_backup(const struct retention *retention) {
    return retention->backup.stage == BACKUP_INTACT && !is_backup_unused(retention);
}

struct verification {
    struct node *node;
    struct snapshot_directory *directory;
    struct storage_snapshot file;
    bool is_intact;
};

static void verify_file(void *context) {
    struct verification *verification = context;
    struct snapshot_file *file = NULL;
    struct storage_message message;
    verification->is_intact =
        snapshot_file_open(verification->directory, &verification->file, &file, &message) == STORAGE_OK;
    snapshot_file_close(file);
}

static void on_verified(void *context, bool ran) {
    struct verification *verification = context;
    struct retained_backup *backup = &verification->node->snapshots->retention.backup;
    if (ran && snapshot_same(&verification->file, &backup->file)) {
        backup->stage = verification->is_intact ? BACKUP_INTACT : BACKUP_DAMAGED;
        verification->node->work = true;
    }
    free(verification);
}

/* The file is about to replace the log, and may have been deleted or damaged since it was opened. */
static void begin_verification(struct node *node, struct retained_backup *backup) {
    struct verification *verification = memory_alloc(sizeof *verification);
    *verification = (struct verification){.node = node, .directory = node->io.snapshots, .file = backup->file};
    backup->stage = BACKUP_VERIFYING;
    const struct disk_job job = {.context = verification, .work = verify_file, .done = on_verified};
    node->io.disk.run(node->io.disk.context, DISK_LANE_LONG, &job);
}

/* -- Disk space -- */

bool retention_takes_space(const struct node *node) {
    const struct retention *retention = &node->snapshots->retention;
    return retention->undo.is_active || retention->backup.file.length != 0 || node->snapshots->cleanup.expects_space;
}

void retention_give_way(struct node *node) {
    struct retention *retention = &node->snapshots->retention;
    if (node->snapshots->cleanup.expects_space || node->shutting_down) {
        return;
    }
    if (is_backup_unused(retention)) {
        retention_drop_backup(node);
    } else if (retention->undo.is_active) {
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "snapshot",
                          "the disk is short of space, so the commands before the last snapshot can no longer be undone");
        retention_end_undo(node);
    } else if (retention->backup.file.length != 0 && retention->backup.stage == BACKUP_UNVERIFIED) {
        begin_verification(node, &retention->backup);
    }
}

void retention_turn(struct node *node) {
    const struct retention *retention = &node->snapshots->retention;
    if (retention->backup.stage == BACKUP_DAMAGED ||
        (is_backup_unused(retention) && retention->backup.file.id.index != node->applier.applied.index)) {
        retention_drop_backup(node);
    }
    if (retention->undo.is_active && node_is_due(node, retention->undo.end_ms)) {
        retention_end_undo(node);
    }
}
