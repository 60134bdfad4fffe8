#include "server/node/snapshots/snapshot_receipt.h"

#include "server/base/invariant.h"
#include "server/base/memory.h"
#include "server/machine/traits.h"
#include "server/node/clients/proposals.h"
#include "server/node/disk_space.h"
#include "server/node/node_state.h"
#include "server/node/state_hold.h"
#include "server/node/snapshots/restoring.h"
#include "server/node/snapshots/snapshot_sends.h"
#include "server/node/snapshots/snapshots.h"
#include "server/node/state_differs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void take(struct node *node, const struct snapshot_receipt_piece *piece);

void snapshot_receipt_clear(struct snapshot_receipt *receipt) {
    for (size_t i = 0; i < receipt->count; i++) {
        buffer_release(receipt->pieces[i].install.buffer);
    }
    for (size_t i = 0; i < receipt->early_count; i++) {
        buffer_release(receipt->early[i].piece.install.buffer);
    }
    free(receipt->pieces);
    *receipt = (struct snapshot_receipt){0};
}

static void report(const struct node *node, enum diagnostics_level level, const struct storage_snapshot *snapshot,
                   const char *what, const char *why) {
    level = level >= DIAGNOSTICS_WARNING ? node_log_level(node, level, what, why) : level;
    diagnostics_write(node->io.diagnostics, level, "snapshot", "of index %" PRIu64 " from the leader %s%s",
                      snapshot->id.index, what, why);
}

static void answer_piece(struct node *node, const struct snapshot_receipt_piece *piece, uint64_t stored, bool installed) {
    struct message_answer answer;
    node_init_response(node, MESSAGE_INSTALL_SNAPSHOT, piece->round, &answer);
    answer.install.stored = stored;
    answer.install.installed = installed;
    answer.install.window = snapshot_window_limit(&node->options);
    node_reply(node, piece->ticket, &answer);
}

static void refuse_piece(struct node *node, const struct snapshot_receipt_piece *piece, enum problem_code code,
                         const char *detail) {
    struct problem problem;
    problem_set(&problem, code, false, "%s", detail);
    node_reply_problem(node, piece->ticket, MESSAGE_INSTALL_SNAPSHOT, piece->round, &problem);
}

/* -- Early chunks -- */

/* Holds a chunk that begins after the `stored` bytes. Returns false if it does not, or may not wait. */
static bool hold_early_chunk(struct node *node, const struct snapshot_receipt_piece *piece, uint64_t stored) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    if (!piece->install.ahead || piece->install.offset <= stored ||
        receipt->early_count >= snapshot_window_limit(&node->options)) {
        return false;
    }
    buffer_retain(piece->install.buffer);
    receipt->early[receipt->early_count++] =
        (struct snapshot_receipt_early){.piece = *piece, .deadline_ms = node->now_ms + SNAPSHOT_SENDS_CALL_MS};
    return true;
}

/* The caller must release the chunk's buffer. */
static struct snapshot_receipt_piece remove_early_chunk(struct snapshot_receipt *receipt, size_t at) {
    const struct snapshot_receipt_piece piece = receipt->early[at].piece;
    receipt->early[at] = receipt->early[--receipt->early_count];
    return piece;
}

/* Takes the chunks of a file that no longer begin after its `stored` bytes. */
static void resume_early_chunks(struct node *node, const struct storage_snapshot *snapshot, uint64_t stored) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    for (size_t i = receipt->early_count; i > 0; i--) {
        const struct message_install *install = &receipt->early[i - 1].piece.install;
        if (snapshot_same(&install->snapshot, snapshot) && install->offset <= stored) {
            const struct snapshot_receipt_piece piece = remove_early_chunk(receipt, i - 1);
            take(node, &piece);
            buffer_release(piece.install.buffer);
        }
    }
}

/* Rejects the chunks whose time or term is over, or with `all`, every one. */
static void reject_early_chunks(struct node *node, bool all) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    for (size_t i = receipt->early_count; i > 0; i--) {
        const struct snapshot_receipt_early *early = &receipt->early[i - 1];
        if (all || early->piece.install.term != raft_current_term(node->core) || node_is_due(node, early->deadline_ms)) {
            const struct snapshot_receipt_piece piece = remove_early_chunk(receipt, i - 1);
            refuse_piece(node, &piece, PROBLEM_NOT_READY,
                         node->shutting_down ? "the node is shutting down" : "an earlier chunk has not arrived");
            buffer_release(piece.install.buffer);
        }
    }
}

/* -- Putting it into effect -- */

struct installation {
    struct node *node;
    struct snapshot_directory *directory;
    const struct machine *machine;
    char cluster_id[STORAGE_CLUSTER_ID_SIZE + 1];
    struct storage_snapshot snapshot;
    bool (*is_memory_short)(void); /* NULL if the state is loaded in any case. */
    bool in_place;                 /* The job only opens the file, and restoring_adopt loads it. */
    bool lacks_memory;             /* The job has stopped loading. */
    struct snapshot_file *file;    /* Owned; may be NULL. */
    bool stored;                   /* The file is whole, checked and named, */
    bool restored;                 /* and makes sense here. */
    struct restored state;
    struct storage_message message; /* Otherwise: why not. */
};

static void install(void *context) {
    struct installation *installation = context;
    struct storage_message *message = &installation->message;
    struct snapshot_file *file;
    installation->stored =
        (installation->in_place ||
         snapshot_incoming_finish(installation->directory, &installation->snapshot, message) == STORAGE_OK) &&
        snapshot_file_open(installation->directory, &installation->snapshot, &file, message) == STORAGE_OK;
    if (!installation->stored) {
        return;
    }
    installation->file = file;
    installation->restored =
        restoring_begin(file, installation->machine, installation->cluster_id, &installation->state, message);
    if (installation->restored && !installation->in_place) {
        enum restoring_result result = restoring_load(&installation->state, installation->is_memory_short, message);
        installation->restored = result == RESTORING_LOADED;
        installation->lacks_memory = result == RESTORING_NO_MEMORY;
    }
}

static void give_up(struct node *node) {
    node->snapshot_receipt->installing = (struct storage_snapshot){.length = 0};
    node->snapshot_receipt->is_in_effect = false;
    snapshots_release(node);
}

static void refuse(struct node *node, const struct storage_snapshot *snapshot, const char *why) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    receipt->refused = *snapshot;
    receipt->refused_until_ms = node->applier.failure != NULL ? node->now_ms + SNAPSHOTS_RETRY_MS : UINT64_MAX;
    problem_set(&receipt->refusal, PROBLEM_CONFLICT, false, "the snapshot cannot be used by node %" PRIu64 ": %s",
                node->options.id, why);
    report(node, DIAGNOSTICS_ERROR, snapshot, "cannot be used: ", why);
}

/* Returns true if the log continues the snapshot. Only a diverged state may go back, because it stays out of service until
 * it has caught up. */
static bool may_mend(const struct node *node, const struct storage_snapshot *snapshot) {
    if (!fitness_has_diverged(&node->fitness) && snapshot->id.index < node->applier.applied.index) {
        return false;
    }
    return snapshots_may_name(node, snapshot) && raft_term_at(node->core, snapshot->id.index) == snapshot->id.term;
}

/* The log is right, the state is not: it is replaced, and what the log has after it is applied once more. */
static bool mend(struct node *node, struct installation *installation) {
    /* The core may have entries of this turn that the node has neither recorded nor written. */
    const bool is_logged = installation->snapshot.id.index <= raft_persisted_index(node->core);
    if (fitness_is_usable(&node->fitness) || !is_logged || !may_mend(node, &installation->snapshot)) {
        return false;
    }
    state_differs_step_back(node);
    restoring_adopt(node, &installation->state);
    proposals_passed_over(node, installation->snapshot.id.index); /* A slow machine may not have been there yet. */
    snapshots_name(node, &installation->snapshot);
    return true;
}

/* Everything at once: log, state, table, members, cache, and whoever waits for what the log no longer has. False: it has
 * been overtaken by the log, or by an election. */
static bool take_effect(struct node *node, struct installation *installation) {
    struct restored *state = &installation->state;
    if (fitness_is_contradicted(&node->fitness)) {
        return false;
    }
    if (node->snapshot_receipt->mends && state->head.id.index <= raft_commit_index(node->core)) {
        return mend(node, installation);
    }
    struct raft_configuration configuration;
    members_configuration(&state->members, &configuration);
    const struct raft_snapshot snapshot = {
        .id = state->head.id, .configuration_index = state->head.configuration_index, .configuration = &configuration};
    if (!raft_install(node->core, &snapshot)) {
        return false;
    }
    restoring_adopt(node, state);
    proposals_passed_over(node, snapshot.id.index);
    snapshots_name(node, &installation->snapshot);
    return true;
}

static bool waits_for_holders(const struct node *node) {
    return node->state_hold != NULL && node->now_ms < node->snapshot_receipt->in_place_ms;
}

static void installed(void *context, bool ran) {
    struct installation *installation = context;
    struct node *node = installation->node;
    const struct storage_snapshot *snapshot = &installation->snapshot;
    const char *why = installation->message.text;
    bool right = installation->restored && installation->state.head.id.index == snapshot->id.index &&
                 installation->state.head.id.term == snapshot->id.term;
    bool used = false;
    if (!ran) {
        give_up(node);
    } else if (!installation->stored) {
        report(node, DIAGNOSTICS_WARNING, snapshot, "was damaged in transit, or cannot be stored: ", why);
        give_up(node);
    } else if (installation->lacks_memory) {
        report(node, DIAGNOSTICS_WARNING, snapshot, "does not fit into the memory beside the old state: ",
               "the node frees that first, and does not respond while it loads the snapshot");
        node->snapshot_receipt->in_place_ms = node->now_ms + SNAPSHOT_RECEIPT_HOLD_MS;
        node->snapshot_receipt->begun = false;
    } else if (waits_for_holders(node)) {
        node->snapshot_receipt->begun = false;
    } else if (!right) {
        refuse(node, snapshot, installation->restored ? "its index or term is not the one that the leader announced" : why);
        give_up(node);
    } else if (!take_effect(node, installation)) {
        report(node, DIAGNOSTICS_INFO, snapshot, "is not needed any more", "");
        give_up(node);
    } else {
        report(node, DIAGNOSTICS_INFO, snapshot, "takes effect", "");
        node->snapshot_receipt->installed++;
        node->snapshot_receipt->is_in_effect = true;
        used = true;
    }
    if (installation->restored && !used) {
        node_free_state(node, installation->state.machine, installation->state.state, installation->state.sessions);
    }
    if (ran && !used) {
        cleanup_schedule_files(node); /* The file has its last name already. */
    }
    node->work = true;
    snapshot_file_close(installation->file);
    free(installation);
}

/* From here on no piece is stored: the file is to be checked by another thread. */
static void end_storing(struct node *node, const struct storage_snapshot *snapshot, raft_term term, bool mends) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    if (receipt->installing.length == 0 && (mends || snapshot->id.index > raft_commit_index(node->core))) {
        receipt->installing = *snapshot;
        receipt->mends = mends;
        receipt->term = term;
        receipt->write = 0;
        receipt->begun = false;
        receipt->in_place_ms = 0;
        snapshots_hold(node);
    }
}

void snapshot_receipt_turn(struct node *node) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    reject_early_chunks(node, node->shutting_down);
    if (receipt->installing.length == 0 || receipt->begun || receipt->storing > 0) {
        return;
    }
    if (waits_for_holders(node)) {
        node_is_due(node, receipt->in_place_ms);
        return;
    }
    receipt->begun = true;
    const struct storage_snapshot *snapshot = &receipt->installing;
    struct installation *installation = memory_zalloc(sizeof *installation);
    installation->node = node;
    installation->directory = node->io.snapshots;
    installation->machine = node->options.machine;
    memcpy(installation->cluster_id, node->identity.cluster_id, sizeof installation->cluster_id);
    installation->snapshot = *snapshot;
    installation->in_place = receipt->in_place_ms != 0;
    /* A library or a program may take any time to load, so it must not do that on the event loop. */
    bool is_built_in = machine_traits_of(installation->machine)->machine == installation->machine;
    installation->is_memory_short = is_built_in ? node->io.is_memory_short : NULL;
    const struct disk_job job = {.context = installation, .work = install, .done = installed};
    node->io.disk.run(node->io.disk.context, DISK_LANE_LONG, &job);
}

void snapshot_receipt_write_begun(struct node *node, const struct storage_write *write, uint64_t number) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    if (receipt->is_in_effect && write->snapshot_changed && snapshot_same(&write->snapshot, &receipt->installing)) {
        receipt->write = number;
    }
}

void snapshot_receipt_written(struct node *node, snapshot_receipt_installed on_installed) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    if (receipt->write != 0 && node->writes_done >= receipt->write) {
        receipt->write = 0;
        if (receipt->mends) {
            receipt->mended = receipt->installing;
        }
        on_installed(node, receipt->term, receipt->mends);
        give_up(node); /* Of the hold: it counts now. */
    }
}

/* -- Storing -- */

struct storing {
    struct node *node;
    struct snapshot_directory *directory;
    struct snapshot_receipt_piece piece; /* One reference of the buffer. */
    enum storage_error error;
    uint64_t stored;
    struct storage_message message;
};

static void store(void *context) {
    struct storing *storing = context;
    const struct message_install *install = &storing->piece.install;
    storing->error = snapshot_incoming_append(storing->directory, &install->snapshot, install->offset, install->bytes,
                                              install->size, &storing->stored, &storing->message);
}

/* It is for a state that differs, as this node's does, and has not been put into effect since its sender began. */
static bool is_to_mend(const struct node *node, const struct message_install *install) {
    return install->mend && !fitness_is_usable(&node->fitness) &&
           !snapshot_same(&install->snapshot, &node->snapshot_receipt->mended);
}

static void stored(void *context, bool ran) {
    struct storing *storing = context;
    struct node *node = storing->node;
    const struct snapshot_receipt_piece *piece = &storing->piece;
    if (!ran) {
        refuse_piece(node, piece, PROBLEM_SHUTTING_DOWN, "the node is shutting down");
    } else if (storing->error != STORAGE_OK) {
        snapshots_record_error(node, &storing->message);
        disk_space_explain(node, &storing->message);
        refuse_piece(node, piece, PROBLEM_STORAGE_FULL, storing->message.text);
    } else if (!hold_early_chunk(node, piece, storing->stored)) {
        if (piece->install.done && storing->stored == piece->install.snapshot.length) {
            end_storing(node, &piece->install.snapshot, piece->install.term, is_to_mend(node, &piece->install));
        }
        answer_piece(node, piece, storing->stored, false);
        resume_early_chunks(node, &piece->install.snapshot, storing->stored);
    }
    buffer_release(piece->install.buffer);
    node->snapshot_receipt->storing--;
    node->work = true;
    free(storing);
}

static void begin_storing(struct node *node, const struct snapshot_receipt_piece *piece) {
    node->snapshot_receipt->storing++;
    struct storing *storing = memory_zalloc(sizeof *storing);
    storing->node = node;
    storing->directory = node->io.snapshots;
    storing->piece = *piece;
    buffer_retain(piece->install.buffer);
    const struct disk_job job = {.context = storing, .work = store, .done = stored};
    node->io.disk.run(node->io.disk.context, DISK_LANE_SHORT, &job);
}

/* -- Receiving -- */

void snapshot_receipt_receive(struct node *node, const struct message_request *request, uint64_t ticket) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    receipt->pieces = memory_grow(receipt->pieces, &receipt->capacity, receipt->count + 1, sizeof *receipt->pieces);
    struct snapshot_receipt_piece *piece = &receipt->pieces[receipt->count++];
    *piece = (struct snapshot_receipt_piece){.ticket = ticket, .round = request->round, .install = request->install};
    buffer_retain(piece->install.buffer);
    const struct raft_message message = {
        .type = RAFT_INSTALL_SNAPSHOT,
        .from = request->address.from,
        .to = request->address.to,
        .term = request->install.term,
        .round = request->round,
        .ticket = ticket,
    };
    raft_receive(node->core, &message);
}

/* The log reaches that far here, and on this disk, and nothing of it rests on a write that is under way. */
static bool is_installed(const struct node *node, const struct storage_snapshot *snapshot) {
    const struct snapshot_receipt *receipt = node->snapshot_receipt;
    bool writing = receipt->installing.length != 0 && receipt->installing.id.index <= raft_commit_index(node->core);
    return !writing && raft_persisted_index(node->core) >= snapshot->id.index;
}

/* It comes from the leader of this term. */
static void take(struct node *node, const struct snapshot_receipt_piece *piece) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    const struct storage_snapshot *snapshot = &piece->install.snapshot;
    bool covered = snapshot->id.index <= raft_commit_index(node->core);
    if (piece->install.mend && piece->install.offset == 0) {
        receipt->mended.length = 0; /* The same may be needed again. */
    }
    if (covered && !is_to_mend(node, &piece->install)) {
        answer_piece(node, piece, snapshot->length, is_installed(node, snapshot));
    } else if (snapshot_same(snapshot, &receipt->installing)) {
        answer_piece(node, piece, snapshot->length, false);
    } else if (receipt->installing.length != 0) {
        refuse_piece(node, piece, PROBLEM_NOT_READY, "another snapshot is being installed");
    } else if (covered && !may_mend(node, snapshot)) {
        refuse_piece(node, piece, PROBLEM_CONFLICT,
                     "that snapshot is older than this node's state, its own snapshot or the start of its log");
    } else if (snapshot_same(snapshot, &receipt->refused) && node->now_ms < receipt->refused_until_ms) {
        node_reply_problem(node, piece->ticket, MESSAGE_INSTALL_SNAPSHOT, piece->round, &receipt->refusal);
    } else {
        begin_storing(node, piece);
    }
}

void snapshot_receipt_judged(struct node *node, const struct raft_message *answer) {
    struct snapshot_receipt *receipt = node->snapshot_receipt;
    size_t at = 0;
    while (at < receipt->count && receipt->pieces[at].ticket != answer->ticket) {
        at++;
    }
    assert(at < receipt->count);
    struct snapshot_receipt_piece piece = receipt->pieces[at];
    receipt->pieces[at] = receipt->pieces[--receipt->count];
    if (answer->install_answer.accepted) {
        reject_early_chunks(node, piece.install.size == 0); /* With an empty chunk, the leader begins another attempt. */
        take(node, &piece);
    } else if (answer->term > piece.install.term) {
        answer_piece(node, &piece, 0, false); /* The later term is what it says; it is on disk. */
    } else {
        refuse_piece(node, &piece, PROBLEM_CONFLICT, "this node has recorded another leader for that term");
    }
    buffer_release(piece.install.buffer);
}

/* -- Invariants -- */

void snapshot_receipt_check_invariants(const struct node *node) {
    const struct snapshot_receipt *receipt = node->snapshot_receipt;
    INVARIANT("a write names the snapshot that has taken effect",
              receipt->is_in_effect ? node_is_writing(node, receipt->write) : receipt->write == 0);
}
