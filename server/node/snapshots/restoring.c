#include "server/node/snapshots/restoring.h"

#include "server/base/fail.h"
#include "server/base/text.h"
#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/common/heap.h"
#include "server/machine/library_level.h"
#include "server/machine/registry.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/lineage.h"
#include "server/node/snapshots/snapshots.h"
#include "storage/failure.h"
#include "storage/start_progress.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SNAPSHOT "the snapshot of index %" PRIu64

/* -- Reading -- */

enum { MEMORY_CHECK_BYTES = 256 * 1024 /* The bytes that are loaded between two checks of the memory. */ };

struct section {
    struct snapshot_file *file;
    enum snapshot_section section;
    bool (*is_memory_short)(void); /* May be NULL. */
    size_t unchecked_bytes;
    bool is_cut; /* The input has ended early, because memory is short. */
};

static size_t read_section(void *context, void *bytes, size_t capacity) {
    struct section *section = context;
    if (section->is_memory_short != NULL && section->unchecked_bytes >= MEMORY_CHECK_BYTES) {
        section->unchecked_bytes = 0;
        section->is_cut |= section->is_memory_short();
    }
    section->unchecked_bytes += capacity;
    return section->is_cut ? 0 : snapshot_file_read(section->file, section->section, bytes, capacity);
}

static bool read_members(struct snapshot_file *file, struct members *out_members) {
    struct json_writer text = {0};
    char bytes[4096];
    size_t size;
    while ((size = snapshot_file_read(file, SNAPSHOT_CONFIGURATION, bytes, sizeof bytes)) > 0) {
        json_write_bytes(&text, bytes, size);
    }
    struct json_span value;
    bool sense = text.size > 0 && json_scan(text.data, text.size, &value, NULL) && members_read(value, out_members);
    json_writer_discard(&text);
    return sense;
}

/* Loads the table of sessions or the state. The texts describe its two failures. */
static bool load_section(struct section *section, struct restored *restored, const char *if_invalid, const char *if_longer,
                         struct storage_message *out_message) {
    struct json_writer why = {0};
    const struct machine_input input = {read_section, section};
    bool is_valid = section->section == SNAPSHOT_SESSIONS
                        ? sessions_restore(restored->sessions, input, applier_output(&why))
                        : restored->machine->restore(restored->state, input, applier_output(&why));
    if (!is_valid) {
        fail(out_message, SNAPSHOT " %s: %.*s", restored->head.id.index, if_invalid, (int)why.size,
             why.size == 0 ? "" : why.data);
    } else if (snapshot_file_read(section->file, section->section, &(char){0}, 1) != 0) {
        is_valid = fail(out_message, SNAPSHOT " %s", restored->head.id.index, if_longer);
    }
    json_writer_discard(&why);
    return is_valid;
}

static bool judge_head(const struct restored *restored, const char *cluster_id, struct storage_message *out_message) {
    const struct snapshot_head *head = &restored->head;
    if (strcmp(head->machine, restored->machine->name) != 0) {
        return fail(out_message, SNAPSHOT " belongs to the state machine %s, but this node runs --machine %.64s",
                    head->id.index, machine_find_argument(head->machine), machine_find_argument(restored->machine->name));
    }
    if (strcmp(head->cluster_id, cluster_id) != 0) {
        return fail(out_message, SNAPSHOT " is from cluster %s, but this node belongs to %s", head->id.index,
                    head->cluster_id, cluster_id);
    }
    if (!library_level_can_open(restored->machine, head->level)) {
        return fail(out_message, SNAPSHOT " has feature level %" PRIu32 ": " LIBRARY_LEVEL_CURE, head->id.index,
                    head->level);
    }
    if (head->hash_index > head->id.index) {
        return fail(out_message, SNAPSHOT " has the hash of a later state", head->id.index);
    }
    if (head->configuration_index == 0 || head->configuration_index > head->id.index) {
        return fail(out_message, SNAPSHOT " has no configuration", head->id.index);
    }
    return true;
}

/* Gives a built-in state machine the snapshot's level, as on a node that has replayed the log. Its state may come from a
 * version for which that level changed nothing in it. These machines ignore a level that they already have. The
 * snapshot of `sqlite` is a database file, which has no place for the level. */
static void raise_built_in(const struct restored *restored) {
    const struct machine *machine = restored->machine;
    if (machine->raise != NULL && (machine_traits_of(machine)->machine == machine ||
                                   machine_is_shipped_library(machine_find_argument(machine->name)))) {
        machine->raise(restored->state, restored->head.level, restored->head.id.index);
    }
}

bool restoring_begin(struct snapshot_file *file, const struct machine *machine, const char *cluster_id,
                     struct restored *out_restored, struct storage_message *out_message) {
    struct restored restored = {.head = *snapshot_file_head(file), .machine = machine, .unread = file};
    if (!judge_head(&restored, cluster_id, out_message)) {
        return false;
    }
    if (!read_members(file, &restored.members)) {
        return fail(out_message, SNAPSHOT " has an invalid configuration", restored.head.id.index);
    }
    restored.state = machine->create();
    restored.sessions = sessions_create();
    *out_restored = restored;
    return true;
}

enum restoring_result restoring_load(struct restored *restored, bool (*is_memory_short)(void),
                                     struct storage_message *out_message) {
    struct section section = {
        .file = restored->unread, .is_memory_short = is_memory_short, .unchecked_bytes = MEMORY_CHECK_BYTES};
    restored->unread = NULL;
    section.section = SNAPSHOT_SESSIONS;
    bool has_table = load_section(&section, restored, "has an invalid table of sessions and idempotency keys",
                                  "has trailing bytes after its table of sessions and idempotency keys", out_message);
    section.section = SNAPSHOT_STATE;
    if (!has_table || !load_section(&section, restored, "cannot be read by this version of the state machine",
                                    "has bytes that this version of the state machine does not read", out_message)) {
        restoring_discard(restored);
        return section.is_cut ? RESTORING_NO_MEMORY : RESTORING_INVALID;
    }
    raise_built_in(restored);
    return RESTORING_LOADED;
}

bool restoring_read(struct snapshot_file *file, const struct machine *machine, const char *cluster_id,
                    struct restored *out_restored, struct storage_message *out_message) {
    return restoring_begin(file, machine, cluster_id, out_restored, out_message) &&
           restoring_load(out_restored, NULL, out_message) == RESTORING_LOADED;
}

void restoring_discard(struct restored *restored) {
    restored->machine->destroy(restored->state);
    sessions_destroy(restored->sessions);
    restored->state = NULL;
    restored->sessions = NULL;
}

/* -- In a running node -- */

static void discard(void *context) {
    restoring_discard(context);
}

static void discarded(void *context, bool ran) {
    if (!ran) {
        restoring_discard(context);
    }
    free(context);
}

void restoring_discard_elsewhere(struct node *node, const struct restored *restored) {
    const struct disk_job job = {.context = memory_copy(restored, sizeof *restored), .work = discard, .done = discarded};
    node->io.disk.run(node->io.disk.context, DISK_LANE_LONG, &job);
}

/* Hands out what the applier had before. */
static void swap(struct node *node, struct restored *restored) {
    struct restored old = {.machine = restored->machine, .state = node->applier.state, .sessions = node->applier.sessions};
    applier_replace(&node->applier, restored->machine, restored->state, restored->sessions, &restored->head);
    state_hash_begin(&node->applier.hash, restored->head.chain,
                     (struct state_hash_report){restored->head.hash_index, restored->head.hash});
    members_history_reset(&node->members_history, restored->head.id.index, restored->head.configuration_index,
                          &restored->members);
    cluster_clock_see(&node->clock, sessions_time_ms(node->applier.sessions));
    snapshots_record_state_size(node);
    *restored = old;
}

/* Frees what the applier has, except a state that a response still reads, and then loads the file. */
static void load_in_place(struct node *node, struct restored *restored) {
    struct applier *applier = &node->applier;
    if (applier->key_observer != NULL) { /* Streams of keys release their holds. */
        applier->key_observer->invalidated(applier->key_observer->context, restored->head.id.index);
    }
    if (node->state_hold == NULL) {
        restored->machine->destroy(applier->state);
        applier->state = NULL;
    }
    sessions_destroy(applier->sessions);
    applier->sessions = NULL;
    heap_trim();
    struct storage_message message;
    if (restoring_load(restored, NULL, &message) != RESTORING_LOADED) {
        fatal_message_print("raftd: %s\n", message.text);
        abort();
    }
}

void restoring_adopt(struct node *node, struct restored *restored) {
    assert(node->snapshots->taking == NULL); /* It reads a frozen view of what is freed here (snapshots_hold). */
    if (restored->unread != NULL) {
        load_in_place(node, restored);
    }
    swap(node, restored);
    if (node->state_hold != NULL) { /* Its last holder discards the old state. */
        node->state_hold = NULL;
        restored->state = NULL;
    }
    restoring_discard_elsewhere(node, restored);
    restored->state = NULL;
    restored->sessions = NULL;
}

/* -- At the start -- */

/* The one that the store names, whole and of this machine. */
static bool read_snapshot(struct node *node, const struct storage_state *state, struct restored *out_restored,
                          struct storage_message *out_message) {
    struct snapshot_file *file;
    assert(node->io.snapshots != NULL);
    enum storage_error error = snapshot_file_open(node->io.snapshots, &state->snapshot, &file, out_message);
    if (error != STORAGE_OK) {
        text_append(out_message->text, sizeof out_message->text, "%s", error == STORAGE_DAMAGED ? FAILURE_CURE : "");
        return false;
    }
    /* Every byte is as it was written: what makes no sense now is not the disk's doing. */
    bool sense = restoring_read(file, node->options.machine, state->identity.cluster_id, out_restored, out_message);
    snapshot_file_close(file);
    return sense;
}

static bool start_from_snapshot(struct node *node, const struct storage_state *state, struct raft *core,
                                struct storage_message *out_message) {
    struct restored restored;
    if (!read_snapshot(node, state, &restored, out_message)) {
        return false;
    }
    assert(restored.head.id.index == state->snapshot.id.index && restored.head.id.term == state->snapshot.id.term);
    struct raft_configuration configuration;
    members_configuration(&restored.members, &configuration);
    const struct raft_snapshot snapshot = {
        .id = restored.head.id, .configuration_index = restored.head.configuration_index, .configuration = &configuration};
    raft_restore_snapshot(core, state->base, &snapshot);
    swap(node, &restored);
    /* A log that begins with it came from the leader, as to a new node; behind one of its own a node keeps some entries. */
    node->own_membership.was_removed =
        state->base.index < state->snapshot.id.index &&
        members_history_self(&node->members_history, node->options.id, node->identity.incarnation) == NULL;
    restoring_discard(&restored);
    return true;
}

/* A start applies the committed entries while it verifies the log, so that it reads the log only once. The node does not
 * respond to its peers until then. If the state machine is slow, the node stops applying, and reads the remaining entries
 * again once it serves. */
enum {
    REPLAY_MS_MAX = 2000,     /* The time for any log, in addition to that for its bytes. */
    REPLAY_BYTES_PER_US = 64, /* The lowest rate at which a large log is applied to its end. */
    REPLAY_LOOK_ENTRIES = 256 /* Entries between two checks of the clock, unless a single one may take long. */
};

struct log_reading {
    struct node *node;
    struct raft *core;
    bool ok;
    raft_index newer;          /* An entry that a newer raftd wrote; 0: none. */
    raft_index replay_through; /* 0: nothing (more) is applied. */
    uint64_t deadline_us;      /* When applying stops. Each entry postpones it. */
};

static void replay(struct log_reading *reading, const struct raft_entry *entry) {
    struct node *node = reading->node;
    reading->deadline_us += entry->size / REPLAY_BYTES_PER_US;
    bool checks_clock = entry->id.index % REPLAY_LOOK_ENTRIES == 0 || node->io.standby.begin != NULL;
    if (checks_clock && node_metrics_now_us(node) >= reading->deadline_us) {
        reading->replay_through = 0;
    }
    if (entry->id.index <= node->applier.applied.index) {
        snapshots_applied(node, entry);
    } else if (entry->id.index <= reading->replay_through && entry->id.index <= node->applier.limit) {
        applier_replay(node, entry);
    } else if (entry->type == RAFT_COMMAND && machine_traits_of(node->options.machine)->has_users &&
               node->options.machine->level(entry->data, entry->size) == MACHINE_LEVEL_USERS) {
        node->users_index = entry->id.index;
    }
}

static bool restore_entry(void *context, const struct raft_entry *entry) {
    struct log_reading *reading = context;
    struct raft_entry restored = *entry;
    struct raft_configuration configuration;
    struct members members;
    if (entry->type == RAFT_CONFIGURATION) {
        struct members_history *history = &reading->node->members_history;
        bool known =
            entry->id.index <= members_history_current(history)->index; /* The snapshot told of it, or of a later one. */
        if (known ? !members_history_read(entry, &members) : !members_history_append(history, entry)) {
            reading->ok = false;
            return false;
        }
        members_configuration(known ? &members : &members_history_current(history)->members, &configuration);
        restored.configuration = &configuration;
    }
    struct cluster_entry known;
    if (cluster_entry_is(entry) && !cluster_entry_read((struct json_span){entry->data, entry->size}, &known)) {
        reading->newer = entry->id.index;
        return false;
    }
    cluster_level_appended(reading->node, entry);
    lineage_record_entries(reading->node, entry, 1);
    cluster_clock_see(&reading->node->clock, entry->time_ms);
    raft_restore_entry(reading->core, &restored);
    start_progress_advance(entry->id.index);
    replay(reading, entry);
    return true;
}

struct raft *restoring_start(struct node *node, struct storage *storage, const struct storage_state *state,
                             struct storage_message *out_message) {
    const raft_index committed = node->options.sole_voter ? state->last.index : state->commit_index;
    struct log_reading reading = {
        .node = node, .core = node_make_core(node, state->hard_state), .ok = true, .replay_through = committed};
    bool well = state->snapshot.length == 0 || start_from_snapshot(node, state, reading.core, out_message);
    const uint64_t store_bytes = storage_size_bytes(storage);
    const uint64_t log_bytes = store_bytes > state->snapshot.length ? store_bytes - state->snapshot.length : 0;
    if (well) {
        start_progress_begin("reading the log", log_bytes, state->base.index, state->last.index);
        reading.deadline_us = node_metrics_now_us(node) + REPLAY_MS_MAX * UINT64_C(1000);
        well = storage_visit(storage, state->base.index + 1, restore_entry, &reading, out_message) == STORAGE_OK;
    }
    if (well && !library_level_can_open(node->options.machine, cluster_level_newest(node))) {
        well = fail(out_message, "the log has feature level %" PRIu32 ": " LIBRARY_LEVEL_CURE, cluster_level_newest(node));
    }
    if (well && !reading.ok) {
        well = fail(out_message, "a configuration entry of the log cannot be read" FAILURE_CURE);
    }
    if (well && reading.newer != 0) {
        well = fail(out_message,
                    "entry %" PRIu64 " was written by a newer version of raftd: start this node with that version",
                    reading.newer);
    }
    if (!well || !lineage_start(node, out_message)) {
        raft_destroy(reading.core);
        return NULL;
    }
    start_progress_begin("applying the log", log_bytes, state->base.index, committed); /* For entries that are left. */
    raft_restore_commit(reading.core, committed);
    node->applier.last_at_start = state->last.index;
    return reading.core;
}
