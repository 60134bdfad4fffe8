#include "server/node/snapshots/snapshots.h"

#include "server/base/min_max.h"
#include "server/machine/registry.h"
#include "server/node/disk_space.h"
#include "server/node/handover.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshot_delay.h"
#include "server/node/snapshots/snapshot_sends.h"
#include "storage/failure.h"
#include "storage/space.h"
#include "storage/start_progress.h"

#include <assert.h>
#include <inttypes.h>

void snapshots_init(struct node *node, struct storage *storage, const struct storage_state *state) {
    *node->snapshots = (struct snapshots){.current = state->snapshot, .fitting = UINT64_MAX};
    cleanup_init(node, storage);
    retention_init(node, state->base.index);
}

const struct storage_snapshot *snapshots_current(const struct node *node) {
    return &node->snapshots->current;
}

/* -- Requests -- */

enum {
    COMPACTS = 1 << 0,      /* The snapshot ends the undo. docs/options.md lists these reasons. */
    IGNORES_DELAY = 1 << 1, /* The request does not wait for the delay after a failure. */
    HOLDS_UP_STOP = 1 << 2, /* A node that shuts down still takes the snapshot. */
    IS_RENEWED = 1 << 3     /* The caller repeats the request in each turn, so the request schedules none. */
};

static const unsigned rules[SNAPSHOT_REASON_COUNT] = {
    [SNAPSHOT_FOR_CLIENT] = COMPACTS | IGNORES_DELAY | IS_RENEWED,
    [SNAPSHOT_FOR_NEW_VERSION] = COMPACTS | IGNORES_DELAY | HOLDS_UP_STOP | IS_RENEWED,
    [SNAPSHOT_FOR_LOST_FILES] = COMPACTS | HOLDS_UP_STOP,
    [SNAPSHOT_FOR_UNREADABLE_FILE] = COMPACTS,
    [SNAPSHOT_FOR_REPAIR] = COMPACTS,
    [SNAPSHOT_FOR_SMALL_MEMBER] = COMPACTS,
    [SNAPSHOT_FOR_IDLE_LOG] = COMPACTS,
    [SNAPSHOT_FOR_BACKUP] = IGNORES_DELAY | IS_RENEWED,
    [SNAPSHOT_FOR_SHRUNK_STATE] = 0,
};

void snapshots_request(struct node *node, enum snapshot_reason reason, raft_index index) {
    node->snapshots->requested[reason] = index;
    node->work |= index != 0 && (rules[reason] & IS_RENEWED) == 0;
    if (reason == SNAPSHOT_FOR_LOST_FILES && node->shutting_down) {
        node->snapshots->retry_ms = 0; /* This is the last chance. */
    }
}

/* The newest there is or is about to be. */
static raft_index covered(const struct snapshots *snapshots) {
    if (snapshots->fresh.length != 0) {
        return snapshots->fresh.id.index;
    }
    if (snapshots->naming_write != 0) {
        return snapshots->naming.id.index;
    }
    return snapshots->lost ? 0 : snapshots->current.id.index;
}

static bool is_requested(const struct snapshots *snapshots, enum snapshot_reason reason) {
    return snapshots->requested[reason] > covered(snapshots);
}

/* Returns true if a request with that rule is not fulfilled yet. */
static bool has_request(const struct snapshots *snapshots, unsigned rule) {
    for (enum snapshot_reason reason = 0; reason < SNAPSHOT_REASON_COUNT; reason++) {
        if ((rules[reason] & rule) != 0 && is_requested(snapshots, reason)) {
            return true;
        }
    }
    return false;
}

/* -- Taking -- */

void snapshots_hold(struct node *node) {
    node->snapshots->holds++;
}

void snapshots_release(struct node *node) {
    assert(node->snapshots->holds > 0);
    node->snapshots->holds--;
    node->work = true;
}

/* Returns the index after which the log is kept. The rules for a long log count from there, so they bound an undo, too. */
static raft_index get_oldest_index(const struct snapshots *snapshots) {
    return snapshots->retention.undo.is_active ? snapshots->retention.undo.start.id.index : covered(snapshots);
}

/* Returns the size of the applied entries after that index. */
static uint64_t measure_log(const struct snapshots *snapshots) {
    return snapshots->retention.undo.log_bytes + snapshots->bytes;
}

/* How much of the log there may be between two snapshots, if the state takes that much. */
static uint64_t log_bytes_max(const struct node *node, uint64_t state_bytes) {
    uint64_t least = node->options.snapshot_log_bytes;
    if (least == 0) {
        least = MAX(SNAPSHOTS_LOG_BYTES, SNAPSHOTS_LOG_ENTRY_BYTES * node->options.snapshot_entries);
    }
    return MAX(state_bytes, least);
}

/* How many entries there may be between two snapshots, if they are as large as they were. */
static uint64_t entries_max(const struct node *node) {
    return MIN(node->snapshots->fitting, node->options.snapshot_entries);
}

/* All members apply the same entries. If all took their snapshots at the same index, there would be no majority of quick
 * nodes then. */
static uint64_t in_turn(const struct node *node, uint64_t limit) {
    return limit + limit / SNAPSHOTS_SHIFT_DIVISOR * ((node->options.id - 1) % SNAPSHOTS_SHIFTS);
}

/* Returns `amount`, scaled down as in_turn scales a limit up. */
static uint64_t discount_turn(const struct node *node, uint64_t amount) {
    return amount * SNAPSHOTS_SHIFT_DIVISOR / in_turn(node, SNAPSHOTS_SHIFT_DIVISOR);
}

/* Returns the step of `recent`, which is the usual tail of a small state's log. */
static uint64_t get_step_bytes(const struct node *node) {
    return log_bytes_max(node, 0) / SNAPSHOTS_TAIL_DIVISOR;
}

/* Returns the expected size of a snapshot. */
static uint64_t measure_state(const struct node *node) {
    const struct machine *machine = node->options.machine;
    uint64_t bytes = machine->size == NULL ? node->snapshots->current.length : applier_state_bytes(node);
    return bytes + machine_history_bytes(machine, node->applier.state);
}

/* Returns the size that the log is compared with. A delete does not lower it, and so does not make the log count as long.
 */
static uint64_t measure_peak(const struct node *node) {
    return MAX(node->snapshots->peak_bytes, measure_state(node));
}

/* A start from a checkpoint, or during an undo, has not seen the earlier states. It estimates their sizes from the files
 * and the log. */
static void estimate_earlier_sizes(struct node *node, const struct storage_snapshot *loaded) {
    struct snapshots *snapshots = node->snapshots;
    const uint64_t shrinkage = snapshots->current.length - MIN(snapshots->current.length, loaded->length);
    if (shrinkage > 0) {
        snapshots->state_bytes = MAX(snapshots->state_bytes, measure_state(node) + shrinkage);
    }
    snapshots->peak_bytes =
        MIN(retention_get_oldest(node)->length + measure_log(snapshots), discount_turn(node, SNAPSHOT_DELAY_STATE_BYTES));
}

static void postpone_idle(struct node *node) {
    node->snapshots->idle_ms = node->now_ms + in_turn(node, SNAPSHOTS_IDLE_MS);
    node_wake(node, node->snapshots->idle_ms);
}

void snapshots_applied(struct node *node, const struct raft_entry *entry) {
    struct snapshots *snapshots = node->snapshots;
    uint64_t bytes = SNAPSHOTS_ENTRY_BYTES + entry->size;
    start_progress_advance(entry->id.index);
    if (entry->id.index > snapshots->current.id.index) {
        snapshots->bytes += bytes;
        if (entry->id.index == snapshots->checkpoint.id.index && node->applier.pause_at == 0) {
            estimate_earlier_sizes(node, &snapshots->checkpoint);
        } else if (snapshots->bytes % SNAPSHOTS_SAMPLE_BYTES < bytes) {
            snapshots->peak_bytes = measure_peak(node);
        }
    } else if (entry->id.index > retention_get_oldest(node)->id.index) {
        retention_keep_undo(node, bytes);
        if (entry->id.index == snapshots->current.id.index) { /* The last process was idle at this entry. */
            estimate_earlier_sizes(node, &snapshots->current);
            snapshots->idle_first = snapshots->recent.first;
        }
    }
    const bool has_advanced = log_window_add(&snapshots->recent, entry->id.index, bytes, get_step_bytes(node));
    snapshots->is_loaded |= has_advanced;
    if (has_advanced || snapshots->idle_ms == 0) {
        postpone_idle(node);
    }
}

void snapshots_record_state_size(struct node *node) {
    node->snapshots->state_bytes = node->snapshots->peak_bytes = measure_state(node);
}

/* Returns true if a snapshot would replace much more than it costs. After one, `log_bytes` and `shrinkage` are at their
 * minimum, so the next one needs a new load. */
static bool is_worth_taking(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    uint64_t state_bytes = measure_state(node);
    uint64_t log_bytes = MAX(snapshots->bytes, 2 * get_step_bytes(node));
    uint64_t shrinkage = MAX(snapshots->state_bytes, state_bytes) - state_bytes;
    /* A snapshot may be much larger than the size that the state machine reports. */
    uint64_t cost = MAX(state_bytes + shrinkage, snapshots->current.length) - shrinkage;
    return log_bytes + shrinkage > cost + log_bytes_max(node, 0);
}

/* Frees the disk space that a load has left behind. */
static void on_idle(struct node *node) {
    struct snapshots *snapshots = node->snapshots;
    if (measure_log(snapshots) > MAX(measure_peak(node), retention_get_oldest(node)->length) + log_bytes_max(node, 0)) {
        snapshots_request(node, SNAPSHOT_FOR_IDLE_LOG, node->applier.applied.index);
        retention_end_undo(node); /* A backup may already cover that index. */
    }
    snapshots_request(node, SNAPSHOT_FOR_SHRUNK_STATE, is_worth_taking(node) ? SNAPSHOTS_STANDING : 0);
    snapshots->idle_first = snapshots->recent.first;
    snapshots->idle_ms = 0;
    snapshots->is_loaded = false;
    node->work = true; /* The next turn cuts the log. */
}

static bool log_is_long(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    uint64_t state_bytes = retention_get_oldest(node)->length;
    uint64_t entries = node->applier.applied.index - get_oldest_index(snapshots);
    return (entries >= in_turn(node, node->options.snapshot_entries) &&
            measure_log(snapshots) >= state_bytes / SNAPSHOTS_SIZE_DIVISOR) ||
           measure_log(snapshots) >= in_turn(node, log_bytes_max(node, state_bytes));
}

/* Returns true if the options request a short log, as the manual advises under a disk quota. */
static bool wants_short_log(const struct node *node) {
    return node->options.snapshot_entries < SNAPSHOT_DELAY_ENTRIES_MIN || node->options.snapshot_log_bytes != 0;
}

/* Returns true if a long log should grow further. */
static bool is_delayed(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    if (wants_short_log(node)) {
        return false;
    }
    const struct snapshot_cost cost = {.state_bytes = measure_peak(node),
                                       .state_bytes_max = discount_turn(node, SNAPSHOT_DELAY_STATE_BYTES),
                                       .entries =
                                           discount_turn(node, node->applier.applied.index - get_oldest_index(snapshots)),
                                       .log_bytes = discount_turn(node, measure_log(snapshots)),
                                       .free_bytes = node->disk_space->room.for_commands};
    return snapshot_delay_applies(&cost);
}

/* Returns the space that the next snapshot may need. */
static uint64_t estimate_next_file(const struct snapshots *snapshots) {
    return snapshots->current.length + snapshots->bytes;
}

static bool lacks_space(const struct node *node, uint64_t bytes) {
    return node->disk_space->room.for_commands < SNAPSHOTS_EARLY_BYTES + bytes;
}

static bool is_disk_short(const struct node *node) {
    return lacks_space(node, estimate_next_file(node->snapshots));
}

/* Before the next file, of at most the last one's size and all that was written since, would not fit any more; and on a
 * full disk. Not for a log whose end would give nothing back: others may have filled the disk. */
static bool disk_wants_one(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    bool full = disk_space_is_full(node);
    bool in_proportion = snapshots->bytes >= snapshots->current.length / SNAPSHOTS_SIZE_DIVISOR;
    return snapshots->bytes >= SNAPSHOTS_EARLY_LOG_BYTES && is_disk_short(node) &&
           (in_proportion || (full && node->now_ms >= snapshots->again_ms));
}

static enum snapshot_purpose find_purpose(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    if (node->applier.applied.index <= covered(snapshots) || node->io.snapshots == NULL ||
        fitness_has_diverged(&node->fitness)) {
        return SNAPSHOT_NOT_DUE;
    }
    /* A log in which nobody is named can only come from a peer that lies: nobody could start from its snapshot. */
    if (members_history_as_of(&node->members_history, node->applier.applied.index)->index == 0) {
        return SNAPSHOT_NOT_DUE;
    }
    if (node->now_ms < snapshots->retry_ms && !has_request(snapshots, IGNORES_DELAY)) {
        return SNAPSHOT_NOT_DUE;
    }
    if (has_request(snapshots, COMPACTS) || (log_is_long(node) && !is_delayed(node)) ||
        (disk_wants_one(node) && !retention_takes_space(node))) {
        return SNAPSHOT_TO_COMPACT;
    }
    if (!is_requested(snapshots, SNAPSHOT_FOR_BACKUP) && !is_requested(snapshots, SNAPSHOT_FOR_SHRUNK_STATE)) {
        return SNAPSHOT_NOT_DUE;
    }
    if (is_disk_short(node) || snapshots->lost) {
        return SNAPSHOT_TO_COMPACT;
    }
    return is_requested(snapshots, SNAPSHOT_FOR_SHRUNK_STATE) ? SNAPSHOT_TO_SHRINK : SNAPSHOT_TO_BACK_UP;
}

static bool is_due(const struct node *node) {
    return find_purpose(node) != SNAPSHOT_NOT_DUE;
}

void snapshots_record_error(struct node *node, const struct storage_message *error) {
    if (failure_lacks_room(error) && snapshots_are_settled(node)) {
        retention_give_way(node);
    }
}

static void fail(struct node *node, const struct snapshot_taken *taken) {
    struct snapshots *snapshots = node->snapshots;
    uint64_t wait_ms = (uint64_t)SNAPSHOTS_RETRY_MS << (snapshots->failures < 10 ? snapshots->failures : 10);
    wait_ms = wait_ms < SNAPSHOTS_RETRY_MAX_MS ? wait_ms : (uint64_t)SNAPSHOTS_RETRY_MAX_MS;
    snapshots->failures++;
    snapshots->failed++;
    snapshots->retry_ms = node->now_ms + wait_ms;
    diagnostics_write(node->io.diagnostics, node_log_level(node, DIAGNOSTICS_WARNING, "snapshot", taken->why.text),
                      "snapshot", "of index %" PRIu64 " could not be written, the log stays as it is: %s", taken->id.index,
                      taken->why.text);
    snapshots->failure = *taken;
    snapshots->is_failure_new = true;
    snapshots_record_error(node, &taken->why);
    cleanup_schedule_files(node); /* The file is whole if only the record of its undo has failed. */
}

bool snapshots_end_taking(struct node *node, const struct snapshot_taken *taken) {
    struct snapshots *snapshots = node->snapshots;
    snapshots->taking = NULL;
    snapshots_request(node, SNAPSHOT_FOR_CLIENT, 0); /* Clients that still wait renew these two. */
    snapshots_request(node, SNAPSHOT_FOR_BACKUP, 0);
    node->work = true;
    if (taken->cancelled) {
        return false;
    }
    if (taken->snapshot.length == 0) {
        fail(node, taken);
        return false;
    }
    if (snapshots->failures > 0) {
        log_repeats_reset(node->log_repeats);
    }
    snapshots->failures = 0;
    snapshots->retry_ms = 0;
    return true;
}

const struct snapshot_taken *snapshots_pop_failure(struct node *node) {
    struct snapshots *snapshots = node->snapshots;
    const bool is_new = snapshots->is_failure_new;
    snapshots->is_failure_new = false;
    return is_new ? &snapshots->failure : NULL;
}

void snapshots_reset_failures(struct node *node) {
    node->snapshots->failures = 0;
}

/* Lets the next write name a file of this node, which covers `log_bytes` more of the log. */
static void name_own(struct node *node, const struct storage_snapshot *file, uint64_t log_bytes, uint64_t state_bytes) {
    struct snapshots *snapshots = node->snapshots;
    snapshots->fresh = *file;
    snapshots->bytes -= log_bytes;
    snapshots->state_bytes = state_bytes;
    snapshots->look_ms = 0;
    retention_drop_backup(node);
}

/* Like name_own, and lets the file replace the log. */
static void name_and_compact(struct node *node, const struct storage_snapshot *file, uint64_t log_bytes,
                             uint64_t state_bytes) {
    struct snapshots *snapshots = node->snapshots;
    const uint64_t entry_bytes =
        (snapshots->retention.undo.log_bytes + log_bytes) / (file->id.index - get_oldest_index(snapshots)) + 1;
    snapshots->fitting = log_bytes_max(node, file->length) / entry_bytes;
    retention_end_undo(node);
    name_own(node, file, log_bytes, state_bytes);
}

/* Returns true if a replay could still begin at the first entry after a snapshot of `index` was named. */
static bool keeps_whole_log(const struct node *node, raft_index index) {
    const struct snapshots *snapshots = node->snapshots;
    return raft_base(node->core).index == 0 && index <= entries_max(node) / SNAPSHOTS_TAIL_DIVISOR && !snapshots->pressed &&
           snapshots->recent.step == 0 && snapshots->checkpoint.length == 0 && !snapshots->retention.undo.is_active;
}

static void taken(struct node *node, const struct snapshot_taken *taken) {
    struct snapshots *snapshots = node->snapshots;
    if (!snapshots_end_taking(node, taken)) {
        return;
    }
    snapshots->again_ms = node->now_ms + SNAPSHOTS_RETRY_MS;
    snapshots->duration_ms = node->now_ms - snapshots->taking_since_ms;
    snapshots->taken++;
    /* One from the leader was quicker; or it is of a wrong state, and was whole before that was known. */
    if (taken->id.index <= covered(snapshots) || fitness_has_diverged(&node->fitness)) {
        cleanup_schedule_files(node);
        return;
    }
    snapshots->requested[SNAPSHOT_FOR_SHRUNK_STATE] = 0;
    if (snapshots->purpose == SNAPSHOT_TO_COMPACT) {
        name_and_compact(node, &taken->snapshot, snapshots->taking_bytes, snapshots->taking_state_bytes);
    } else if (snapshots->purpose == SNAPSHOT_TO_SHRINK) {
        retention_keep_undo(node, snapshots->taking_bytes);
        name_own(node, &taken->snapshot, snapshots->taking_bytes, snapshots->taking_state_bytes);
    } else if (keeps_whole_log(node, taken->id.index)) {
        name_own(node, &taken->snapshot, snapshots->taking_bytes, snapshots->taking_state_bytes);
    } else {
        retention_keep_backup(node, &(struct retained_backup){.file = taken->snapshot,
                                                              .log_bytes = snapshots->taking_bytes,
                                                              .state_bytes = snapshots->taking_state_bytes});
    }
}

static void begin(struct node *node) {
    struct snapshots *snapshots = node->snapshots;
    snapshots->purpose = find_purpose(node);
    snapshots->taking_state_bytes = measure_state(node);
    if (snapshots->purpose == SNAPSHOT_TO_BACK_UP && snapshots->taking_state_bytes < snapshots->peak_bytes / 2 &&
        is_worth_taking(node)) {
        snapshots->purpose =
            SNAPSHOT_TO_SHRINK; /* The backup follows a large delete, and the node has not been idle yet. */
    }
    if (snapshots->purpose == SNAPSHOT_TO_COMPACT) {
        snapshots->pressed = disk_wants_one(node);
        snapshots->peak_bytes = snapshots->taking_state_bytes;
    }
    snapshots->taking_bytes = snapshots->bytes;
    snapshots->taking_since_ms = node->now_ms;
    snapshots->taking_replaced_bytes = node->replaced_bytes;
    snapshots->taking =
        snapshot_taking_begin(node, snapshots->purpose == SNAPSHOT_TO_SHRINK ? retention_get_oldest(node) : NULL, taken);
}

void snapshots_begin_checkpoint(struct node *node,
                                void (*on_taken)(struct node *node, const struct snapshot_taken *taken)) {
    node->snapshots->purpose = SNAPSHOT_NOT_DUE;
    node->snapshots->taking = snapshot_taking_begin(node, NULL, on_taken);
}

bool snapshots_blocks_applier(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    return snapshots->taking != NULL &&
           node->replaced_bytes - snapshots->taking_replaced_bytes >
               snapshots->taking_state_bytes / SNAPSHOTS_REPLACED_DIVISOR &&
           node->io.is_memory_short != NULL && node->io.is_memory_short();
}

/* -- Cutting the log -- */

/* How far the log may be cut once a snapshot covers `index`. */
static raft_index cut_goal(const struct node *node, raft_index index) {
    raft_index tail = entries_max(node) / SNAPSHOTS_TAIL_DIVISOR;
    if (node->snapshots->pressed && tail > SNAPSHOTS_EARLY_TAIL) {
        tail = SNAPSHOTS_EARLY_TAIL;
    }
    if (disk_space_is_full(node)) {
        tail = 0;
    }
    raft_index first = MAX(index > tail ? index - tail + 1 : 1, node->snapshots->idle_first);
    return first > index ? index : first - 1;
}

/* The same, less what others still need. */
static raft_index cut_now(const struct node *node, raft_index kept) {
    raft_index index = get_oldest_index(node->snapshots);
    raft_index goal = cut_goal(node, index);
    raft_index most = SNAPSHOTS_HOLD_FACTOR * entries_max(node);
    raft_index least = index > most ? index - most : 0;
    raft_index through = kept < goal ? kept : goal;
    if (disk_space_is_full(node)) {
        return through; /* Who is behind needs a snapshot then. */
    }
    struct raft_status status;
    raft_status(node->core, &status);
    for (size_t i = 0; i < status.peer_count; i++) {
        const struct raft_peer_status *peer = &status.peers[i];
        bool in_contact = node->now_ms - peer->last_contact_ms <= node->options.election_timeout_ms;
        if (peer->state != RAFT_SNAPSHOT && in_contact && peer->match_index < through) {
            through = peer->match_index > least ? peer->match_index : least;
        }
    }
    return through;
}

/* Spares a follower the entries that only the undo keeps, and a new member all of them, if the snapshot can be sent. */
static void prefer_snapshot(struct node *node) {
    const raft_index index = node->snapshots->current.id.index;
    const bool is_preferred = node->snapshots->retention.undo.is_active && index > node->snapshot_sends->unusable &&
                              !fitness_is_unconfirmed(&node->fitness.version, index);
    raft_prefer_snapshot(node->core, is_preferred ? MAX(cut_goal(node, index), 1) : 0);
}

static void cut(struct node *node, raft_index kept) {
    struct snapshots *snapshots = node->snapshots;
    raft_index base = raft_base(node->core).index;
    raft_index goal = cut_goal(node, get_oldest_index(snapshots));
    if (goal <= base || (node->now_ms < snapshots->look_ms && !snapshots->cleanup.expects_space)) {
        return;
    }
    raft_index through = cut_now(node, kept);
    raft_index step = entries_max(node) / SNAPSHOTS_STEP_DIVISOR;
    if (through > base && (through == goal || through - base > step)) {
        raft_compact(node->core, through);
    }
    if (through < goal) {
        snapshots->look_ms = node->now_ms + node->options.election_timeout_ms;
    }
}

/* -- Naming -- */

bool snapshots_may_name(const struct node *node, const struct storage_snapshot *snapshot) {
    const struct snapshots *snapshots = node->snapshots;
    return snapshot->id.index >= snapshots->current.id.index &&
           (snapshots->naming_write == 0 || snapshot->id.index >= snapshots->naming.id.index);
}

/* One that is being named counts soon: it is replaced with the state. The leader's, with which the log begins since this
 * turn, is no part of this node's state, and the write that replaces the log must name it. */
void snapshots_distrust(struct node *node) {
    struct snapshots *snapshots = node->snapshots;
    snapshots_shut_down(node);
    retention_drop_backup(node);
    if (snapshots->fresh.length != 0 && raft_base(node->core).index < snapshots->fresh.id.index) {
        snapshots->fresh.length = 0;
        cleanup_schedule_files(node);
    }
}

void snapshots_name(struct node *node, const struct storage_snapshot *snapshot) {
    struct snapshots *snapshots = node->snapshots;
    assert(snapshot->length > 0 && snapshots_may_name(node, snapshot));
    if (snapshots->fresh.length != 0) {
        cleanup_schedule_files(node); /* What was about to be named is not needed any more. */
    }
    snapshots->fresh = *snapshot;
    snapshots->bytes = 0;
    snapshots->requested[SNAPSHOT_FOR_SHRUNK_STATE] = 0;
    retention_drop_backup(node);
    retention_end_undo(node);
    snapshots->look_ms = 0;
    node->work = true;
}

bool snapshots_has_name(const struct node *node) {
    return node->snapshots->fresh.length != 0;
}

void snapshots_complete_write(struct node *node, struct storage_write *write) {
    struct snapshots *snapshots = node->snapshots;
    assert(write->replaced_by.index == 0 || write->replaced_by.index == snapshots->fresh.id.index);
    if (snapshots->fresh.length != 0) {
        write->snapshot_changed = true;
        write->snapshot = snapshots->fresh;
    }
}

void snapshots_write_begun(struct node *node, const struct storage_write *write, uint64_t number) {
    struct snapshots *snapshots = node->snapshots;
    if (write->snapshot_changed) {
        snapshots->naming = write->snapshot;
        snapshots->naming_write = number;
        snapshots->fresh = (struct storage_snapshot){.length = 0};
    }
    if (write->compact_through != 0 || write->replaced_by.index != 0) {
        snapshots->cut_write = number;
        members_history_compact(&node->members_history, raft_base(node->core).index);
    }
}

void snapshots_written(struct node *node) {
    struct snapshots *snapshots = node->snapshots;
    if (snapshots->naming_write != 0 && node->writes_done >= snapshots->naming_write) {
        snapshots->current = snapshots->naming;
        snapshots->lost = false;
        snapshots->naming_write = 0;
        cleanup_schedule_files(node);
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "snapshot",
                          "of index %" PRIu64 ", %" PRIu64 " bytes; the log begins after %" PRIu64,
                          snapshots->current.id.index, snapshots->current.length, raft_base(node->core).index);
    }
    if (snapshots->cut_write != 0 && node->writes_done >= snapshots->cut_write) {
        snapshots->cut_write = 0;
        cleanup_schedule_entries(node);
    }
}

/* -- Other files -- */

void snapshots_keep_checkpoint(struct node *node, const struct storage_snapshot *file) {
    node->snapshots->checkpoint = *file;
}

void snapshots_record_loss(struct node *node, const struct storage_snapshot *file) {
    struct snapshots *snapshots = node->snapshots;
    if (snapshot_same(file, &snapshots->current)) {
        snapshots->lost = true;
    } else if (snapshot_same(file, &snapshots->retention.backup.file)) {
        retention_drop_backup(node);
    }
}

/* -- The turn -- */

/* What keeps the log long may be forgotten now; and what an earlier process cut may still be there. */
static void look_at_disk(struct node *node) {
    struct snapshots *snapshots = node->snapshots;
    bool full = disk_space_is_full(node);
    if (full && !snapshots->was_full) {
        snapshots->look_ms = 0;
        if (raft_base(node->core).index > 0) {
            cleanup_schedule_entries(node);
        }
    }
    snapshots->was_full = full;
}

/* Whatever holds now: what is applied later in this turn may make any of them matter. */
static void wait_for_all(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    node_is_due(node, snapshots->look_ms);
    node_is_due(node, snapshots->retry_ms);
    node_is_due(node, snapshots->again_ms);
}

bool snapshots_are_settled(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    return snapshots->taking == NULL && snapshots->fresh.length == 0 && snapshots->naming_write == 0 &&
           snapshots->holds == 0;
}

bool snapshots_can_take(const struct node *node) {
    return !node_is_busy(node) && !node->applier.is_lost && node->applier.pause_at == 0 && snapshots_are_settled(node);
}

/* Returns true if the node is shutting down, and needs no further snapshot. */
static bool has_ended(const struct node *node) {
    return node->shutting_down && !node->handover->is_active && !has_request(node->snapshots, HOLDS_UP_STOP);
}

bool snapshots_is_taking_needed(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    const raft_index saved = snapshots->lost ? 0 : snapshots->current.id.index;
    if (node->core == NULL || snapshots->requested[SNAPSHOT_FOR_LOST_FILES] <= saved) {
        return false;
    }
    return snapshots->taking != NULL || snapshots->fresh.length != 0 || snapshots->naming_write != 0 ||
           (snapshots_can_take(node) && is_due(node));
}

/* Returns true if a snapshot must wait until retained files have given way. */
static bool waits_for_space(const struct node *node) {
    return retention_takes_space(node) && is_disk_short(node) && !node->shutting_down;
}

void snapshots_take_if_due(struct node *node) {
    if (snapshots_can_take(node) && !has_ended(node) && is_due(node) && !waits_for_space(node) && applier_poll(node)) {
        begin(node);
    }
}

/* Returns true if writes or a snapshot need the space of retained files. A backup can become the next snapshot, so it
 * counts as space for that. */
static bool needs_retained_space(const struct node *node) {
    const struct snapshots *snapshots = node->snapshots;
    const uint64_t file_bytes = estimate_next_file(snapshots);
    const uint64_t missing_bytes = file_bytes - MIN(file_bytes, snapshots->retention.backup.file.length);
    return lacks_space(node, MAX(missing_bytes, retention_get_margin(node))) || disk_space_is_awaited(node) ||
           (waits_for_space(node) && is_due(node));
}

static void advance_retention(struct node *node) {
    struct snapshots *snapshots = node->snapshots;
    retention_turn(node);
    const struct retained_backup backup = snapshots->retention.backup;
    if (backup.stage == BACKUP_INTACT && snapshots_can_take(node) && !node->shutting_down) {
        snapshots->peak_bytes = backup.state_bytes;
        name_and_compact(node, &backup.file, backup.log_bytes, backup.state_bytes);
    } else if (needs_retained_space(node)) {
        retention_give_way(node);
    }
}

/* Returns true if the store may leave compacted entries on the disk until more of them follow. */
static bool may_gather(const struct node *node) {
    return node->snapshots->is_loaded && !wants_short_log(node) && node->disk_space->room.for_commands != UINT64_MAX &&
           !lacks_space(node, estimate_next_file(node->snapshots) + SPACE_AMPLE_BYTES) && !disk_space_is_awaited(node);
}

void snapshots_turn(struct node *node, raft_index kept) {
    struct snapshots *snapshots = node->snapshots;
    if (node->core == NULL) {
        return;
    }
    look_at_disk(node);
    if (retention_takes_space(node) && snapshots_are_settled(node)) {
        advance_retention(node);
    }
    if (!node->disk_space->room.files_deleted) { /* Cutting reads the log, and a lost table would end the process. */
        cut(node, kept);
    }
    prefer_snapshot(node);
    bool idle = snapshots_are_settled(node) && !has_ended(node);
    cleanup_turn(node, idle, may_gather(node));
    const bool is_retaining = snapshots->taking != NULL &&
                              (snapshots->purpose == SNAPSHOT_TO_BACK_UP || snapshots->purpose == SNAPSHOT_TO_SHRINK);
    disk_space_set_freeable(node, retention_takes_space(node) || is_retaining || snapshots->cleanup.has_gathered);
    if (idle && snapshots->idle_ms != 0 && node_is_due(node, snapshots->idle_ms)) {
        on_idle(node);
    }
    wait_for_all(node);
}

void snapshots_shut_down(struct node *node) {
    if (node->snapshots->taking != NULL) {
        snapshot_taking_cancel(node->snapshots->taking);
    }
}
