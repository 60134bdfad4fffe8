/* Loads a snapshot file: the machine's state, the exactly-once table and the configuration as of one log entry. At a start,
 * it is read before anything else happens. A snapshot from a leader (ch. 5) is read on another thread, and then replaces
 * this node's state. */
#ifndef RAFTD_RESTORING_H
#define RAFTD_RESTORING_H

#include "server/machine/machine.h"
#include "server/members/members.h"
#include "server/sessions/sessions.h"
#include "storage/snapshot/snapshot_file.h"

struct applier;
struct node;

/* Owned: `state` and `sessions`, until they are adopted or discarded. */
struct restored {
    struct snapshot_head head;
    const struct machine *machine;
    void *state;
    uint64_t state_bytes; /* The size of the state in the file. */
    struct sessions *sessions;
    struct members members; /* As of head.id; in the log at head.configuration_index. */
    /* Borrowed. If it is not NULL, `state` and `sessions` are still empty, and restoring_adopt loads them from this file.
     */
    struct snapshot_file *unread;
    bool may_be_lost; /* restoring_load succeeds even if a program fails, because the caller rebuilds the state. */
};

/* Reads the whole file, on any thread. Returns false with a message if it is not a snapshot of this machine in this
 * cluster, or if its contents are invalid. There is nothing to discard then. */
bool restoring_read(struct snapshot_file *file, const struct machine *machine, const char *cluster_id,
                    struct restored *out_restored, struct storage_message *out_message);
/* Like restoring_read, for the node's own snapshot or checkpoint. */
bool restoring_read_own(const struct node *node, const struct storage_snapshot *snapshot, struct restored *out_restored,
                        struct storage_message *out_message);
/* Makes the checks of restoring_begin, without calling the state machine. There is nothing to discard. */
bool restoring_check(struct snapshot_file *file, const struct machine *machine, const char *cluster_id,
                     struct restored *out_restored, struct storage_message *out_message);
/* The first half of restoring_read: reads only the head and the members, and sets `unread`. */
bool restoring_begin(struct snapshot_file *file, const struct machine *machine, const char *cluster_id,
                     struct restored *out_restored, struct storage_message *out_message);

enum restoring_result { RESTORING_LOADED, RESTORING_INVALID, RESTORING_NO_MEMORY };

/* The second half: loads the table and the state. Stops as soon as `is_memory_short`, which may be NULL, returns true.
 * Discards `restored` on failure. */
enum restoring_result restoring_load(struct restored *restored, bool (*is_memory_short)(void),
                                     struct storage_message *out_message);
/* On any thread. */
void restoring_discard(struct restored *restored);

/* Gives `applier` the state, the table and the hash. `restored` receives the earlier state and table. */
void restoring_swap(struct node *node, struct applier *applier, struct restored *restored);

/* Makes the file's contents this node's state: machine, table, members and applied index. The previous state is freed on
 * the long lane, once it has no holder (node_hold_state). The caller updates the consensus module, the log, the cache and
 * the pending requests.
 *
 * If the file is unread, the old state is freed first, and the call blocks while it loads the new one. Invalid contents
 * then end the process; the store still has the old state. */
void restoring_adopt(struct node *node, struct restored *restored);

#endif
