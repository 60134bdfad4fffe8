#include "server/node/snapshots/snapshot_taking.h"

#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/machine/registry.h"
#include "server/node/node_state.h"
#include "storage/snapshot/snapshot_directory.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct snapshot_taking {
    struct node *node;
    void (*done)(struct node *node, const struct snapshot_taken *taken);
    struct snapshot_directory *directory;
    const struct machine *machine;
    struct snapshot_head head;
    bool has_undo;
    struct storage_snapshot undo_start;
    struct json_writer members;
    void *state; /* Whose view is frozen: the node may get another one meanwhile. */
    struct sessions *sessions;
    void *frozen_state;
    void *frozen_sessions;
    atomic_bool cancelled; /* Looked at on the lane's thread. */
    struct snapshot_writer_file *writer;
    bool is_refused; /* The last append has failed. */
    struct snapshot_taken taken;
};

/* -- On the long lane -- */

struct section {
    struct snapshot_taking *taking;
    enum snapshot_section section;
};

static bool append(void *context, const void *bytes, size_t size) {
    const struct section *section = context;
    struct snapshot_taking *taking = section->taking;
    taking->is_refused = atomic_load_explicit(&taking->cancelled, memory_order_relaxed) ||
                         !snapshot_file_write(taking->writer, section->section, bytes, size);
    return !taking->is_refused;
}

static bool write_sections(struct snapshot_taking *taking) {
    struct section configuration = {taking, SNAPSHOT_CONFIGURATION};
    struct section sessions = {taking, SNAPSHOT_SESSIONS};
    struct section state = {taking, SNAPSHOT_STATE};
    return append(&configuration, taking->members.data, taking->members.size) &&
           sessions_write(taking->frozen_sessions, (struct machine_output){append, &sessions}) &&
           taking->machine->write(taking->frozen_state, (struct machine_output){append, &state});
}

static void work(void *context) {
    struct snapshot_taking *taking = context;
    struct snapshot_taken *taken = &taking->taken;
    if (snapshot_file_create(taking->directory, &taking->head, &taking->writer, &taken->why) != STORAGE_OK) {
        return;
    }
    bool whole = write_sections(taking);
    taken->machine_failed = !whole && !taking->is_refused;
    if (atomic_load(&taking->cancelled) || taken->machine_failed) {
        snapshot_file_abandon(taking->writer);
        return;
    }
    struct storage_snapshot snapshot;
    /* After a write that failed, this says why. */
    enum storage_error error = snapshot_file_finish(taking->writer, &snapshot, &taken->why);
    assert(whole || error != STORAGE_OK);
    if (error == STORAGE_OK && taking->has_undo &&
        !snapshot_directory_record_undo(taking->directory, &snapshot, &taking->undo_start)) {
        fail(&taken->why, "cannot record the previous snapshot for an undo: %s", strerror(errno));
    } else if (whole && error == STORAGE_OK) {
        taken->snapshot = snapshot;
    }
}

/* -- On the reactor's thread -- */

static void release_views(struct snapshot_taking *taking) {
    assert(!node_is_busy(taking->node));
    if (taking->taken.machine_failed) {
        const char *failure = machine_failure(taking->machine, taking->state);
        fail(&taking->taken.why, "the state machine %s failed to write its snapshot%s%s",
             machine_skip_service_prefix(taking->machine->name), failure != NULL ? ": " : "",
             failure != NULL ? failure : "");
    }
    taking->machine->release(taking->state, taking->frozen_state);
    sessions_release(taking->sessions, taking->frozen_sessions);
    json_writer_discard(&taking->members);
}

static void end(void *context, bool ran) {
    struct snapshot_taking *taking = context;
    release_views(taking);
    taking->taken.cancelled = taking->taken.snapshot.length == 0 && (!ran || atomic_load(&taking->cancelled));
    taking->done(taking->node, &taking->taken);
    free(taking);
}

static struct snapshot_head head_of(const struct node *node, const struct members_history_at *members) {
    struct state_hash_report report = state_hash_newest(&node->applier.hash);
    struct snapshot_head head = {
        .id = node->applier.applied,
        .configuration_index = members->index,
        .chain = node->applier.hash.chain,
        .hash_index = report.index,
        .hash = report.hash,
        .level = node->applier.level,
    };
    memcpy(head.cluster_id, node->identity.cluster_id, sizeof head.cluster_id);
    snprintf(head.machine, sizeof head.machine, "%s", node->options.machine->name);
    return head;
}

static struct snapshot_taking *freeze_views(struct node *node) {
    const struct members_history_at *members = members_history_as_of(&node->members_history, node->applier.applied.index);
    assert(node->applier.applied.index > 0 && members->index > 0);
    struct snapshot_taking *taking = memory_zalloc(sizeof *taking);
    taking->node = node;
    taking->directory = node->io.snapshots;
    taking->machine = node->options.machine;
    taking->head = head_of(node, members);
    taking->taken.id = taking->head.id;
    members_write(&members->members, &taking->members);
    taking->state = node->applier.state;
    taking->sessions = node->applier.sessions;
    applier_begin_call(node);
    taking->frozen_state = taking->machine->freeze(taking->state);
    applier_end_call(node);
    (void)applier_check(&node->applier);
    taking->frozen_sessions = sessions_freeze(taking->sessions);
    return taking;
}

struct snapshot_taking *snapshot_taking_begin(struct node *node, const struct storage_snapshot *undo_start,
                                              void (*done)(struct node *node, const struct snapshot_taken *taken)) {
    struct snapshot_taking *taking = freeze_views(node);
    taking->done = done;
    if (undo_start != NULL) {
        taking->has_undo = true;
        taking->undo_start = *undo_start;
    }
    const struct disk_job job = {.context = taking, .work = work, .done = end};
    node->io.disk.run(node->io.disk.context, DISK_LANE_LONG, &job);
    return taking;
}

struct snapshot_taken snapshot_taking_run(struct node *node) {
    struct snapshot_taking *taking = freeze_views(node);
    work(taking);
    release_views(taking);
    const struct snapshot_taken taken = taking->taken;
    free(taking);
    return taken;
}

void snapshot_taking_cancel(struct snapshot_taking *taking) {
    atomic_store(&taking->cancelled, true);
}
