#include "server/node/snapshots/snapshot_policy.h"

#include "server/node/snapshots/snapshot_delay.h"
#include "storage/space.h"

/* -- Requests -- */

enum {
    COMPACTS = 1 << 0,      /* The snapshot ends the undo. storage/README.md lists these reasons. */
    IGNORES_DELAY = 1 << 1, /* The request does not wait for the delay after a failure. */
    HOLDS_UP_STOP = 1 << 2, /* A node that shuts down still takes the snapshot. */
    IS_RENEWED = 1 << 3
};

static const unsigned rules[SNAPSHOT_REASON_COUNT] = {
    [SNAPSHOT_FOR_CLIENT] = COMPACTS | IGNORES_DELAY | IS_RENEWED,
    [SNAPSHOT_FOR_LOST_FILES] = COMPACTS | HOLDS_UP_STOP,
    [SNAPSHOT_FOR_UNREADABLE_FILE] = COMPACTS,
    [SNAPSHOT_FOR_REPAIR] = COMPACTS,
    [SNAPSHOT_FOR_SMALL_MEMBER] = COMPACTS,
    [SNAPSHOT_FOR_BACKUP] = IGNORES_DELAY | IS_RENEWED,
    [SNAPSHOT_FOR_IDLENESS] = 0,
};

bool snapshot_policy_is_renewed(enum snapshot_reason reason) {
    return (rules[reason] & IS_RENEWED) != 0;
}

static bool is_requested(const struct snapshot_facts *facts, enum snapshot_reason reason) {
    return (facts->requests & (1U << reason)) != 0;
}

static bool has_request(const struct snapshot_facts *facts, unsigned rule) {
    if (facts->requests == 0) {
        return false;
    }
    for (enum snapshot_reason reason = 0; reason < SNAPSHOT_REASON_COUNT; reason++) {
        if ((rules[reason] & rule) != 0 && is_requested(facts, reason)) {
            return true;
        }
    }
    return false;
}

/* -- The length of the log. It counts from the newest snapshot, but a short log includes the undo. -- */

/* Returns true if the options request a short log, as the manual advises under a disk quota. */
static bool wants_short_log(const struct snapshot_facts *facts) {
    return facts->options.entries < SNAPSHOT_DELAY_ENTRIES_MIN;
}

/* Returns the size that the log is compared with. A delete does not lower it, and so does not make the log long. */
static uint64_t measure_peak(const struct snapshot_facts *facts) {
    return MAX(facts->peak_bytes, facts->state_bytes);
}

/* Scales `amount` down as snapshot_policy_stagger scales a limit up. */
static uint64_t unstagger(const struct snapshot_facts *facts, uint64_t amount) {
    return amount * SNAPSHOTS_SHIFT_DIVISOR / snapshot_policy_stagger(facts->options, SNAPSHOTS_SHIFT_DIVISOR);
}

static bool is_log_long(const struct snapshot_facts *facts) {
    const bool counts_undo = facts->has_undo && wants_short_log(facts);
    const uint64_t file_bytes = counts_undo ? facts->undo_file_bytes : facts->file_bytes;
    const uint64_t log_bytes = facts->log_bytes + (counts_undo ? facts->undo_log_bytes : 0);
    const uint64_t limit = snapshot_policy_get_log_limit(facts->options, file_bytes);
    const bool has_many_entries = facts->entries >= snapshot_policy_stagger(facts->options, facts->options.entries);
    const uint64_t history_bytes = wants_short_log(facts) ? 0 : facts->history_bytes;
    return (has_many_entries &&
            log_bytes >= MAX(file_bytes / SNAPSHOTS_SIZE_DIVISOR, history_bytes * SNAPSHOTS_HISTORY_FACTOR)) ||
           log_bytes >= snapshot_policy_stagger(facts->options, limit);
}

/* The undo's log does not count, because the store may have compressed it. */
uint64_t snapshot_policy_count_space(const struct snapshot_facts *facts) {
    return facts->free_bytes == UINT64_MAX ? UINT64_MAX : facts->free_bytes + facts->undo_file_bytes + facts->backup_bytes;
}

/* Returns true if a long log should grow further. Less space ends the delay only once the log grows, because a backup or a
 * restart may have taken that space. */
static bool is_delayed(const struct snapshot_facts *facts) {
    const uint64_t space = MAX(snapshot_policy_count_space(facts), MIN(facts->sampled_space, UINT64_MAX - 1));
    const struct snapshot_cost cost = {.state_bytes = measure_peak(facts),
                                       .state_bytes_max = unstagger(facts, SNAPSHOT_DELAY_STATE_BYTES),
                                       .entries = unstagger(facts, facts->entries),
                                       .log_bytes = unstagger(facts, facts->log_bytes),
                                       .free_bytes = space};
    return !wants_short_log(facts) && snapshot_delay_applies(&cost);
}

static bool is_regular_due(const struct snapshot_facts *facts) {
    return is_log_long(facts) && !is_delayed(facts);
}

/* The node has not measured its disk yet, and a lack of space would not end the delay before the log grows. */
bool snapshot_policy_is_due_at_start(struct snapshot_facts facts) {
    facts.free_bytes = 0;
    facts.sampled_space = UINT64_MAX;
    return is_regular_due(&facts);
}

/* -- Idleness -- */

static uint64_t measure_shrinkage(const struct snapshot_facts *facts) {
    return MAX(facts->saved_state_bytes, facts->state_bytes) - facts->state_bytes;
}

/* Returns the likely size of the next snapshot, which may be much larger than the state machine reports. */
static uint64_t estimate_next_file(const struct snapshot_facts *facts) {
    const uint64_t shrinkage = measure_shrinkage(facts);
    return MAX(facts->state_bytes + shrinkage, facts->file_bytes) - shrinkage;
}

/* Returns true if a snapshot would replace much more than it costs. After a snapshot the log and the shrinkage are at their
 * minimum, so the next one needs a new load. */
static bool is_worth_taking(const struct snapshot_facts *facts) {
    const uint64_t log_bytes = MAX(facts->log_bytes, 2 * snapshot_policy_get_step(facts->options));
    return log_bytes + measure_shrinkage(facts) >
           estimate_next_file(facts) + snapshot_policy_get_log_limit(facts->options, 0);
}

static bool has_shrunk(const struct snapshot_facts *facts) {
    return facts->state_bytes < facts->peak_bytes / 2 && is_worth_taking(facts);
}

bool snapshot_policy_is_due_when_idle(const struct snapshot_facts *facts) {
    return facts->has_undo ? has_shrunk(facts) : is_worth_taking(facts);
}

bool snapshot_policy_moves_undo(const struct snapshot_facts *facts) {
    return facts->log_bytes >= snapshot_policy_get_log_limit(facts->options, 0) || is_regular_due(facts);
}

/* -- Disk space -- */

/* Returns the size of the next snapshot if every entry has added to the state. */
static uint64_t bound_next_file(const struct snapshot_facts *facts) {
    return facts->file_bytes + facts->log_bytes;
}

static bool lacks_space(const struct snapshot_facts *facts, uint64_t bytes) {
    return facts->free_bytes < SNAPSHOTS_EARLY_BYTES + bytes;
}

/* Returns true if writes would lack space beside that snapshot. One that keeps the log can still give way if it turns out
 * larger than expected. */
static bool is_disk_short(const struct snapshot_facts *facts, enum snapshot_purpose purpose) {
    const uint64_t bound = bound_next_file(facts);
    return lacks_space(facts, purpose == SNAPSHOT_TO_COMPACT ? bound : MIN(bound, estimate_next_file(facts)));
}

/* The snapshot must begin while it still fits. Other programs may have filled the disk, so the log must be worth cutting.
 */
bool snapshot_policy_is_pressed(const struct snapshot_facts *facts) {
    const bool is_in_proportion = facts->log_bytes >= facts->file_bytes / SNAPSHOTS_SIZE_DIVISOR;
    const bool is_short = snapshot_policy_count_space(facts) < SNAPSHOTS_EARLY_BYTES + bound_next_file(facts);
    return facts->log_bytes >= SNAPSHOTS_EARLY_LOG_BYTES && is_short &&
           (is_in_proportion || (facts->free_bytes == 0 && !facts->has_just_taken));
}

bool snapshot_policy_may_gather(const struct snapshot_facts *facts) {
    return facts->is_loaded && !wants_short_log(facts) && facts->free_bytes != UINT64_MAX &&
           !lacks_space(facts, bound_next_file(facts) + SPACE_AMPLE_BYTES) && !facts->is_space_awaited;
}

/* -- The next action -- */

static bool may_be_due(const struct snapshot_facts *facts) {
    return facts->has_new_state && (!facts->is_backing_off || has_request(facts, IGNORES_DELAY));
}

bool snapshot_policy_needs_state_size(const struct snapshot_facts *facts) {
    return (facts->requests != 0 || is_log_long(facts)) && may_be_due(facts);
}

/* Returns the snapshot that is due, whether or not it can begin. */
static enum snapshot_purpose find_purpose(const struct snapshot_facts *facts) {
    if (!may_be_due(facts)) {
        return SNAPSHOT_NOT_DUE;
    }
    const bool is_idle = is_requested(facts, SNAPSHOT_FOR_IDLENESS);
    if (has_request(facts, COMPACTS) || (is_regular_due(facts) && !is_idle) ||
        (snapshot_policy_is_pressed(facts) && !facts->is_retaining)) {
        return SNAPSHOT_TO_COMPACT;
    }
    if (facts->requests == 0) {
        return SNAPSHOT_NOT_DUE;
    }
    if (is_disk_short(facts, SNAPSHOT_TO_BACK_UP) || facts->is_file_lost) {
        return SNAPSHOT_TO_COMPACT;
    }
    /* A backup may follow a delete before the node has been idle. */
    return is_idle || has_shrunk(facts) ? SNAPSHOT_TO_KEEP_UNDO : SNAPSHOT_TO_BACK_UP;
}

/* Returns true if a snapshot must wait until retained files have given way, which they do not during a stop. */
static bool waits_for_space(const struct snapshot_facts *facts, enum snapshot_purpose purpose) {
    return purpose != SNAPSHOT_NOT_DUE && facts->is_retaining && is_disk_short(facts, purpose) && !facts->is_stopping;
}

bool snapshot_policy_has_ended(const struct snapshot_facts *facts) {
    return facts->is_stopping && !facts->is_handing_over && !has_request(facts, HOLDS_UP_STOP);
}

bool snapshot_policy_holds_up_exit(const struct snapshot_facts *facts) {
    return facts->cannot_restart && (facts->is_saving || (facts->can_take && find_purpose(facts) != SNAPSHOT_NOT_DUE));
}

enum snapshot_purpose snapshot_policy_choose_snapshot(const struct snapshot_facts *facts) {
    if (!facts->can_take || snapshot_policy_has_ended(facts)) {
        return SNAPSHOT_NOT_DUE;
    }
    const enum snapshot_purpose purpose = find_purpose(facts);
    return waits_for_space(facts, purpose) ? SNAPSHOT_NOT_DUE : purpose;
}

/* Returns true if writes or a snapshot need the space of retained files. */
static bool needs_retained_space(const struct snapshot_facts *facts) {
    const uint64_t margin =
        MIN(facts->undo_file_bytes + facts->undo_log_bytes + facts->backup_bytes, SNAPSHOTS_MARGIN_BYTES);
    return lacks_space(facts, margin) || facts->is_space_awaited || snapshot_policy_is_pressed(facts) ||
           waits_for_space(facts, find_purpose(facts));
}

enum retention_action snapshot_policy_choose_retention(const struct snapshot_facts *facts) {
    if (!needs_retained_space(facts)) {
        return RETENTION_KEEP;
    }
    return facts->is_backup_intact && facts->can_take && !facts->is_stopping ? RETENTION_NAME_BACKUP : RETENTION_GIVE_WAY;
}

/* A newer snapshot would remove the checkpoint, and outdate the record of the undo. */
bool snapshot_policy_may_name_early_backup(const struct snapshot_facts *facts) {
    return !facts->has_checkpoint && !facts->has_undo;
}
