/* Takes snapshots of this node's state, and compacts the log that they cover (ch. 5):
 *
 *     due or requested -> frozen, written to a file -> named by a write, with the log cut -> unused files are removed
 *
 * One snapshot is taken at a time. A file is valid once the write that names it is on disk, and only then is an older one
 * removed. One that could not be written (a full disk) is tried again later. snapshot_policy.h decides when one is due.
 *
 * The log itself may fill the disk. So when space runs short, a snapshot is due early, whatever the number of entries. On a
 * full disk (disk_space.h), no entries are kept for other nodes, except those that a transfer needs. Each node decides that
 * for its own disk. The file may use the reserve (storage/space.h).
 *
 * A load may leave a long log (snapshot_delay.h), or a snapshot of a state that has shrunk since. Once the log has stopped
 * growing quickly, the node cuts it to its most recent bytes, and takes a snapshot if that frees much more than it costs.
 * That snapshot leaves the older one and the log in place for an hour (retention.h).
 *
 * A snapshot from the leader (server/node/snapshots/snapshot_receipt) follows the same steps from its naming on. The
 * receiver calls snapshots_hold before the file gets its name, snapshots_name in the turn in which it takes effect, and
 * snapshots_release once snapshots_current returns it or it has failed. */
#ifndef RAFTD_SNAPSHOTS_H
#define RAFTD_SNAPSHOTS_H

#include "server/node/snapshots/cleanup.h"
#include "server/node/snapshots/retention.h"
#include "server/node/snapshots/snapshot_policy.h"
#include "server/node/snapshots/snapshot_taking.h"
#include "storage/log_window.h"

/* The index of a request that no snapshot fulfils, so that it stands until it is withdrawn. */
#define SNAPSHOTS_STANDING UINT64_MAX

/* Other files may read this, but only snapshots.c writes it. `retention` and `cleanup` belong to their own files. */
struct snapshots {
    struct storage_snapshot current;    /* The one that the store names; length 0: none. */
    struct storage_snapshot checkpoint; /* Its file stays while it is newer (checkpoint.h). */
    bool lost;                          /* Its file could not be read: another one is taken, also of the same entries. */
    uint64_t bytes;                     /* The size of the entries that were applied since `current`. */
    uint64_t fitting;                   /* How many entries of the earlier average size fit into the log's size limit. */
    raft_index requested[SNAPSHOT_REASON_COUNT]; /* By reason: the index that a snapshot must cover; 0: none. */
    struct retention retention;
    struct cleanup cleanup;

    uint64_t state_bytes;     /* The size of the state when the last snapshot was begun or loaded. */
    uint64_t peak_bytes;      /* The largest size of the state since then. */
    uint64_t sampled_space;   /* As in struct snapshot_facts. */
    raft_index second_step;   /* The index at which `recent` first advanced. */
    struct log_window recent; /* The entries that an idle node keeps in its log. */
    uint64_t idle_ms;         /* When the node becomes idle; 0 if it has applied nothing since it last did. */
    bool is_loaded;           /* `recent` has advanced since the node was last idle. */
    raft_index idle_first;    /* The first index of `recent` at that time. */

    struct snapshot_taking *taking; /* NULL: none is being written. */
    uint64_t taking_bytes;          /* The size of the log that `taking` covers. */
    enum snapshot_purpose purpose;
    uint64_t taking_state_bytes;
    uint64_t taking_since_ms;
    uint64_t taking_replaced_bytes; /* The node's `replaced_bytes` when it was begun. */
    unsigned failures;              /* Since the last success. */
    uint64_t retry_ms;
    bool was_full;                 /* At the last turn. */
    bool pressed;                  /* The newest snapshot was taken for lack of space. */
    uint64_t again_ms;             /* On a full disk, the next one for a small part of its size. */
    uint64_t duration_ms;          /* The duration of the last snapshot. */
    uint64_t taken;                /* Snapshots taken since the process started. */
    uint64_t failed;               /* Snapshots that could not be written since then. */
    struct snapshot_taken failure; /* The last failed snapshot. */
    bool is_failure_new;           /* snapshots_pop_failure has not returned `failure` yet. */

    struct storage_snapshot fresh;  /* Complete, and to be named by the next write; length 0: none. */
    struct storage_snapshot naming; /* In write `naming_write`; 0: none. */
    uint64_t naming_write;
    uint64_t cut_write;    /* The newest pending write that cuts the start of the log; 0: none. */
    uint64_t cut_retry_ms; /* When to retry a cut that had to keep entries that were still needed. */
    unsigned holds;
};

void snapshots_init(struct node *node, struct storage *storage, const struct storage_state *state);
/* Requests a snapshot that covers `index`. That replaces the last request with this reason; 0 withdraws it. */
void snapshots_request(struct node *node, enum snapshot_reason reason, raft_index index);
/* Counts an entry that was applied, or that a start has found in the log before the snapshot. */
void snapshots_applied(struct node *node, const struct raft_entry *entry);
/* Records the size of the state, which a snapshot has or is about to have. */
void snapshots_record_state_size(struct node *node);
/* Before the turn's actions are taken: cleans up and cuts the log, but not what is `kept` after that index. */
void snapshots_turn(struct node *node, raft_index kept);
/* Begins a snapshot if one is due. Call it only once the turn's actions are taken, since the node is busy during `freeze`.
 */
void snapshots_take_if_due(struct node *node);
/* Returns true if no snapshot is being written, installed or named. */
bool snapshots_are_settled(const struct node *node);
/* Returns true if `taking` may begin now. */
bool snapshots_can_take(const struct node *node);
/* Returns true while the snapshot for lost files is in progress, or can begin at once. */
bool snapshots_is_taking_needed(const struct node *node);
/* Begins `taking` for a checkpoint. `on_taken` must call snapshots_end_taking. */
void snapshots_begin_checkpoint(struct node *node, void (*on_taken)(struct node *node, const struct snapshot_taken *taken));
/* Keeps the checkpoint's file, instead of the previous one, for as long as it is newer than the oldest snapshot. */
void snapshots_keep_checkpoint(struct node *node, const struct storage_snapshot *file);
/* Ends `taking`, and records a failure. Returns true if the file was written. */
bool snapshots_end_taking(struct node *node, const struct snapshot_taken *taken);
/* Returns the last failure once, and otherwise NULL. */
const struct snapshot_taken *snapshots_pop_failure(struct node *node);
/* Counts the failures since the last success from 0 again. */
void snapshots_reset_failures(struct node *node);
/* Returns true if the applier must wait for the snapshot that is being written. That snapshot keeps alive what commands
 * replace. So they wait if memory is short, and they have replaced a considerable part of the state. */
bool snapshots_blocks_applier(const struct node *node);
/* Returns true if this turn must write to name a snapshot, even if it has nothing else to write. */
bool snapshots_has_name(const struct node *node);
/* Adds a new snapshot to the turn's write. The next two report that write's number, and that a write is on disk. */
void snapshots_complete_write(struct node *node, struct storage_write *write);
void snapshots_write_begun(struct node *node, const struct storage_write *write, uint64_t number);
void snapshots_written(struct node *node);
/* Aborts the snapshot that is being written. */
void snapshots_shut_down(struct node *node);
void snapshots_check_invariants(const struct node *node);

/* -- For sending and receiving snapshots -- */

/* Returns the snapshot that the store names. Its length is 0 if there is none yet. */
const struct storage_snapshot *snapshots_current(const struct node *node);
/* Records that the file is missing or damaged. If it is the current snapshot, the next one may have the same index. */
void snapshots_record_loss(struct node *node, const struct storage_snapshot *file);
/* Records that a snapshot could not be stored. If space was lacking, retained files give way. */
void snapshots_record_error(struct node *node, const struct storage_message *error);
/* Prevents new snapshots and the removal of files, until a matching snapshots_release. */
void snapshots_hold(struct node *node);
void snapshots_release(struct node *node);
/* Drops the snapshots of a diverged state that are not named yet. */
void snapshots_distrust(struct node *node);
/* Returns true if `snapshot` is not older than the one that is named, or is about to be. */
bool snapshots_may_name(const struct node *node, const struct storage_snapshot *snapshot);
/* Makes this turn's write name a complete file, which snapshots_may_name has accepted. */
void snapshots_name(struct node *node, const struct storage_snapshot *snapshot);

#endif
