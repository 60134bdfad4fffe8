#include "server/node/snapshots/lineage.h"

#include "server/base/fail.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshots.h"
#include "server/node/snapshots/state_repair.h"
#include "server/node/state_differs.h"
#include "storage/crc32c.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

enum { TERM_MODULUS = 1 << 20 /* Keeps a lineage below RAFT_NUMBER_MAX. */ };

/* Returns the lineage that the running version begins in `term`. A new node has that of term 0. */
static uint64_t make_id(const struct node *node, raft_term term) {
    return ((term % TERM_MODULUS) + 1) << 32 | node->lineage->version_hash;
}

/* Returns true if the running version has not applied this node's log. */
static bool has_changed(const struct node *node) {
    return strcmp(node->lineage->stored.version, node->options.machine->version()) != 0;
}

/* Returns an upper bound for the last command that this node has ever applied. */
static raft_index find_reached(const struct node *node) {
    raft_index applied = MIN(node->applier.applied.index + (node_is_busy(node) ? 1 : 0), node->lineage->last_command);
    return MAX(applied, node->lineage->reached);
}

/* Blocks the event loop for an fsync. The record changes only around a start, a stop or a change of version. */
static void store(struct node *node, uint64_t id, raft_index reached) {
    struct node_lineage *stored = &node->lineage->stored;
    if (stored->id != id || stored->reached != reached) {
        stored->id = id;
        stored->reached = reached;
        node->io.store_lineage(node->io.store_context, stored);
    }
}

static void suspend(struct node *node) {
    node->lineage->reached = find_reached(node);
    node->applier.limit = MIN(node->applier.limit, node->lineage->reached);
    node->state_differs->is_suspended = true;
    store(node, 0, node->lineage->reached);
    diagnostics_write(node->io.diagnostics, DIAGNOSTICS_WARNING, "machine",
                      "runs version %s, and last applied commands with %s: suspended until it has the cluster's state",
                      node->options.machine->version(), node->lineage->stored.version);
}

static void resume(struct node *node, uint64_t id) {
    struct lineage *lineage = node->lineage;
    snprintf(lineage->stored.version, sizeof lineage->stored.version, "%s", node->options.machine->version());
    store(node, id, UINT64_MAX);
    node->applier.limit = UINT64_MAX;
    node->state_differs->is_suspended = false;
    bool is_mixed = (uint32_t)id != lineage->version_hash;
    diagnostics_write(node->io.diagnostics, is_mixed ? DIAGNOSTICS_WARNING : DIAGNOSTICS_INFO, "machine",
                      "applies commands with version %s%s", lineage->stored.version,
                      is_mixed ? ", but the leader runs another: their effects may differ until all nodes run one" : "");
}

/* -- Start and stop -- */

void lineage_init(struct node *node) {
    struct node_lineage *stored = &node->lineage->stored;
    if (node->options.machine->version == NULL) {
        return;
    }
    const char *version = node->options.machine->version();
    node->lineage->version_hash = crc32c_extend(0, version, strlen(version));
    *stored = node->options.lineage;
    if (stored->version[0] == '\0') { /* lineage_start writes the record, because `reached` changes. */
        *stored = (struct node_lineage){.id = make_id(node, 0), .reached = RAFT_NUMBER_MAX};
        snprintf(stored->version, sizeof stored->version, "%s", version);
    }
    /* A recovery applies the whole log, and discards the result if lineage_start fails. */
    if (!node->options.sole_voter && (has_changed(node) || stored->id == 0)) {
        node->applier.limit = has_changed(node) ? 0 : stored->reached;
    }
}

bool lineage_start(struct node *node, struct storage_message *out_message) {
    struct lineage *lineage = node->lineage;
    const struct members *members = node_members(node);
    if (node->options.machine->version == NULL) {
        return true;
    }
    lineage->reached = MIN(lineage->stored.reached, lineage->last_command);
    bool needs_replay = lineage->reached > snapshots_current(node)->id.index;
    bool is_alone = node->options.sole_voter || (members->count == 1 && members->list[0].id == node->options.id);
    if (needs_replay && has_changed(node) && is_alone) {
        return fail(out_message,
                    "the log was applied by version %s of the state machine, and version %s might change the data: start "
                    "and stop this node once with the former (docs/upgrade.md)",
                    lineage->stored.version, node->options.machine->version());
    }
    if (needs_replay && node->options.lineage.version[0] == '\0') {
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_WARNING, "machine",
                          "the version that first applied the log is not recorded: assuming %s", lineage->stored.version);
    }
    if (has_changed(node) || lineage->stored.id == 0) {
        suspend(node);
    } else {
        resume(node, lineage->stored.id);
    }
    return true;
}

bool node_save_state(struct node *node) {
    struct lineage *lineage = node->lineage;
    if (node->options.machine->version == NULL) {
        return true;
    }
    node->applier.limit = 0;
    node->snapshots->is_last_due =
        MIN(node->applier.applied.index, lineage->last_command) > snapshots_current(node)->id.index &&
        node->state_differs->since == 0 && node->snapshots->failures == 0;
    if (!node->snapshots->is_last_due && find_reached(node) < lineage->last_command) {
        store(node, lineage->stored.id, find_reached(node));
    }
    return !node->snapshots->is_last_due;
}

/* -- The log -- */

void lineage_record_entries(struct node *node, const struct raft_entry *entries, size_t count) {
    const struct machine *machine = node->options.machine;
    for (size_t i = 0; machine->version != NULL && i < count; i++) {
        if (entries[i].type == RAFT_COMMAND || (machine->expire != NULL && cluster_entry_is(&entries[i]))) {
            node->lineage->last_command = entries[i].id.index;
        }
    }
}

void lineage_truncate(struct node *node, raft_index next) {
    node->lineage->last_command = MIN(node->lineage->last_command, next - 1);
    node->lineage->reached = MIN(node->lineage->reached, next - 1);
    if (node->state_differs->is_suspended) {
        node->applier.limit = MIN(node->applier.limit, next - 1);
        store(node, 0, node->lineage->reached);
    }
}

/* -- Followers -- */

bool lineage_lacks_state(const struct node *node) {
    return node->state_differs->is_suspended && node->applier.applied.index < node->lineage->reached && has_changed(node);
}

void lineage_receive(struct node *node, const struct message_request *request) {
    if (request->lineage == 0 || node->options.machine->version == NULL ||
        request->raft.term != raft_current_term(node->core)) {
        return;
    }
    node->lineage->offered = request->lineage;
    node->lineage->offered_term = request->raft.term;
    if (!node->state_differs->is_suspended && request->lineage != node->lineage->stored.id) {
        suspend(node);
    }
}

void lineage_adopt(struct node *node, raft_term term) {
    if (node->state_differs->is_suspended && !lineage_lacks_state(node) && term == node->lineage->offered_term) {
        resume(node, node->lineage->offered);
    }
}

/* -- The leader -- */

/* Returns true if no voter can have applied a command that this node's state lacks. Otherwise transfers leadership to such
 * voters in turn. One that lacks its own state declines, so leadership only moves to newer states. */
static bool compare_with_voters(struct node *node) {
    const struct members *members = node_members(node);
    const raft_index covered = MAX(node->applier.applied.index, node->lineage->reached);
    bool is_newest = !lineage_lacks_state(node);
    for (size_t i = 0; i < members->count; i++) {
        size_t place = (node->lineage->next_place + i) % members->count;
        const struct members_member *member = &members->list[place];
        const struct state_repair_peer *peer = state_repair_find_peer(node->state_repair, member->id);
        bool is_behind = peer != NULL && peer->suspended_at != 0 && peer->suspended_at <= covered + 1;
        if (!members_is_learner(member) && member->id != node->options.id && !is_behind) {
            is_newest = false;
            if (peer != NULL && raft_transfer(node->core, member->id)) {
                node->lineage->next_place = place + 1;
            }
        }
    }
    return is_newest;
}

void lineage_turn(struct node *node) {
    const struct lineage *lineage = node->lineage;
    if (node->options.machine->version == NULL || !node_is_leader(node)) {
        return;
    }
    bool begins = (uint32_t)lineage->stored.id != lineage->version_hash;
    if (node->state_differs->is_suspended) { /* A hold means that an earlier leader's snapshot is not yet on disk. */
        begins = node->snapshots->holds == 0 &&
                 (lineage->last_command <= node->applier.applied.index || compare_with_voters(node));
    }
    if (begins) {
        resume(node, make_id(node, raft_current_term(node->core)));
    }
}
