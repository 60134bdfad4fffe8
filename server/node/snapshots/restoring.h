/* State from a snapshot file: the machine's, the exactly-once table and the configuration as of one log entry. At the start
 * it is read before anything else happens; from a leader (ch. 5) it is read on another thread and then takes the place of
 * what this node had. */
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

/* Reads the whole file. False: it is not a snapshot of this machine in this cluster, or what it holds makes no sense (a
 * sentence in `out_message`); there is nothing to discard then. On any thread. */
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

/* What the file told is this node's state from now on: machine, table, members and applied index. What it had before is
 * freed on the long lane, once it has no holder (node_hold_state). The consensus module, the log, the cache and those who
 * wait are the caller's.
 *
 * If the file is unread, the old state is freed first, and the call blocks while it loads the new one. Invalid contents
 * then end the process; the store still has the old state. */
void restoring_adopt(struct node *node, struct restored *restored);

#endif
