#include "server/node/snapshots/lineage.h"

#include "server/base/fail.h"
#include "server/base/min_max.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshots.h"
#include "server/node/snapshots/state_repair.h"
#include "server/node/state_differs.h"
#include "storage/crc32c.h"

#include <stdio.h>
#include <string.h>

enum { TERM_MODULUS = 1 << 20 /* Keeps a lineage below RAFT_NUMBER_MAX. */ };
enum { UNDECIDED = 1 /* What a suspended leader sends instead of a lineage. */ };

/* Returns the lineage that the running version begins in `term`. A new node has that of term 0. */
static uint64_t make_id(const struct node *node, raft_term term) {
    return ((term % TERM_MODULUS) + 1) << 32 | node->lineage->version_hash;
}

/* Returns true if the running version has not applied this node's log. */
static bool has_changed(const struct node *node) {
    return strcmp(node->lineage->stored.version, node->options.machine->version()) != 0;
}

/* Returns true if the node's lineage is not one of the running version. */
static bool is_mixed(const struct node *node) {
    return (uint32_t)node->lineage->stored.id != node->lineage->version_hash;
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

static void suspend(struct node *node, const char *cause) {
    node->lineage->reached = find_reached(node);
    node->applier.limit = MIN(node->applier.limit, node->lineage->reached);
    node->state_differs->is_suspended = true;
    store(node, 0, node->lineage->reached);
    diagnostics_write(node->io.diagnostics, DIAGNOSTICS_WARNING, "machine",
                      "runs version %s, and last applied commands with %s: suspended, because %s",
                      node->options.machine->version(), node->lineage->stored.version, cause);
}

static void resume(struct node *node, uint64_t id) {
    struct lineage *lineage = node->lineage;
    snprintf(lineage->stored.version, sizeof lineage->stored.version, "%s", node->options.machine->version());
    store(node, id, UINT64_MAX);
    node->applier.limit = UINT64_MAX;
    node->state_differs->is_suspended = lineage->has_drifted = false;
    diagnostics_write(node->io.diagnostics, is_mixed(node) ? DIAGNOSTICS_WARNING : DIAGNOSTICS_INFO, "machine",
                      "applies commands with version %s%s", lineage->stored.version,
                      is_mixed(node) ? ", but the leader runs another: their effects may differ" : "");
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
        suspend(node, "it needs the cluster's state");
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

bool lineage_forbids_leading(const struct node *node) {
    /* It would hand leadership straight back to the node that is about to send its state. */
    bool awaits_leader = node->state_differs->is_suspended && node_leader(node) != 0 &&
                         node->lineage->offered_term == raft_current_term(node->core);
    return awaits_leader || lineage_lacks_state(node) || node->lineage->has_drifted;
}

/* Returns true if this node's results up to the report's index are known to differ from the leader's. */
static bool contradicts(const struct node *node, struct state_hash_report report) {
    struct state_hash_report own = {node->applier.applied.index, node->applier.hash.chain};
    return report.index != 0 && (own.index == report.index || state_hash_at(&node->applier.hash, report.index, &own)) &&
           (own.hash & RAFT_NUMBER_MAX) != report.hash;
}

void lineage_receive(struct node *node, const struct message_request *request) {
    if (request->lineage == 0 || node->options.machine->version == NULL ||
        request->raft.term != raft_current_term(node->core)) {
        return;
    }
    /* Under a suspended leader, a node keeps what it has. But a new one would replay the whole log, and then lead. */
    bool is_new = node->applier.applied.index == 0 && node->lineage->last_command == 0;
    bool is_foreign = request->lineage == UNDECIDED ? is_new : request->lineage != node->lineage->stored.id;
    if (request->lineage == UNDECIDED) {
        node->lineage->has_drifted = false; /* No better state may be left. */
        node->lineage->undecided_term = request->raft.term;
    } else {
        node->lineage->offered = request->lineage;
        node->lineage->offered_term = request->raft.term;
    }
    if (!node->state_differs->is_suspended && (is_foreign || (is_mixed(node) && contradicts(node, request->leader_hash)))) {
        node->lineage->has_drifted = !is_foreign;
        suspend(node, is_foreign ? "the leader's version differs or has changed" : "the leader got another result");
    }
}

void lineage_receive_snapshot(struct node *node, raft_term term) {
    if (!node->state_differs->is_suspended && term == node->lineage->undecided_term &&
        term != node->lineage->offered_term) {
        suspend(node, "it receives the state of a suspended leader");
    }
}

void lineage_complete_response(const struct node *node, struct message_answer *response) {
    response->suspended_at = node->state_differs->is_suspended ? node->lineage->reached + 1 : 0;
    response->state_hash.index = is_mixed(node) && !response->diverged ? 0 : response->state_hash.index;
}

void lineage_adopt(struct node *node, raft_term term) {
    if (node->state_differs->is_suspended && !lineage_lacks_state(node) && term == node->lineage->offered_term) {
        resume(node, node->lineage->offered);
    }
}

/* -- The leader -- */

void lineage_complete_request(const struct node *node, struct message_request *request) {
    request->replay_floor = 0;
    request->is_sealed = false;
    request->lineage = node->state_differs->is_suspended ? UNDECIDED : node->lineage->stored.id;
    request->leader_hash = (struct state_hash_report){node->applier.applied.index, node->applier.hash.chain};
    if (request->lineage == 0 || state_differs_differs(node)) {
        request->leader_hash = (struct state_hash_report){0};
    } else if (node->applier.applied.index < raft_last_index(node->core)) { /* Followers are at other indexes. */
        request->leader_hash = state_hash_roundest(&node->applier.hash);
    }
}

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
    bool begins = is_mixed(node);
    if (node->state_differs->is_suspended) { /* A hold means that an earlier leader's snapshot is not yet on disk. */
        begins = node->snapshots->holds == 0 &&
                 (lineage->last_command <= node->applier.applied.index || compare_with_voters(node));
    }
    if (begins) {
        resume(node, make_id(node, raft_current_term(node->core)));
    }
}
