#include "server/node/turn/lost_files.h"

#include "server/node/disk_space.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshots.h"
#include "server/node/versions/checkpoint.h"

void lost_files_list_snapshots(const struct node *node, struct storage_snapshot out_files[LOST_FILES_SNAPSHOTS]) {
    out_files[0] = *snapshots_current(node);
    out_files[1] = checkpoint_index(node) != 0 ? node->checkpoint->stored.file : (struct storage_snapshot){.length = 0};
}

void lost_files_save_state(struct node *node) {
    snapshots_request(node, SNAPSHOT_FOR_LOST_FILES, node->applier.applied.index);
}

bool lost_files_replace_snapshot(struct node *node, const struct storage_snapshot *file) {
    if (snapshot_same(file, snapshots_current(node))) {
        snapshots_record_loss(node, file);
    } else if (checkpoint_index(node) == 0 || !snapshot_same(file, &node->checkpoint->stored.file)) {
        return false;
    } else if (!checkpoint_replaces_replay(node)) {
        checkpoint_ignore(node, "its file was deleted or truncated"); /* The next stop takes another one. */
        return false;
    }
    lost_files_save_state(node);
    return true;
}

void lost_files_set_status(struct node *node, const struct node_files_status *status) {
    node->disk_space->files = *status;
    node->fitness.has_lost_log = status->lost[0] != '\0';
    node->work = true;
}
