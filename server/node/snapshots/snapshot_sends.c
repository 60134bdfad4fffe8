#include "server/node/snapshots/snapshot_sends.h"

#include "server/base/invariant.h"
#include "server/base/memory.h"
#include "server/node/node_state.h"
#include "server/node/requests_in_flight.h"
#include "server/node/snapshots/snapshots.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void opened(struct node *node, const struct snapshot_sends_file *file, const char *why);
static void piece_read(struct node *node, uint64_t serial, struct buffer *piece);

/* -- Files. Each is opened once, which checks every byte, and is shared by all sends. -- */

static struct snapshot_sends_file *use_file(struct snapshot_sends *sends, const struct storage_snapshot *snapshot) {
    struct snapshot_sends_file *file = sends->files;
    while (file != NULL && !snapshot_same(&file->snapshot, snapshot)) {
        file = file->next;
    }
    if (file == NULL) {
        file = memory_alloc(sizeof *file);
        *file = (struct snapshot_sends_file){.next = sends->files, .snapshot = *snapshot};
        sends->files = file;
    }
    file->uses++;
    return file;
}

/* -- Closing -- */

/* Closes the file after its last use: in a job, or at once if `node` is NULL. `file` may be NULL. */
static void release_file(struct node *node, struct snapshot_sends *sends, struct snapshot_sends_file *file) {
    if (file == NULL) {
        return;
    }
    assert(file->uses > 0);
    if (--file->uses > 0) {
        return;
    }
    struct snapshot_sends_file **at = &sends->files;
    while (*at != file) {
        at = &(*at)->next;
    }
    *at = file->next;
    if (node == NULL) {
        snapshot_file_close(file->reader);
    } else {
        node_snapshot_close(node, file->reader);
    }
    free(file);
}

/* -- Opening -- */

struct opening {
    struct node *node;
    struct snapshot_sends_file *file; /* A use. */
    struct storage_snapshot snapshot;
    struct snapshot_file *reader;
    struct storage_message message;
};

static void open_reader(void *context) {
    struct opening *opening = context;
    (void)snapshot_file_open(opening->node->io.snapshots, &opening->snapshot, &opening->reader, &opening->message);
}

static void on_file_opened(void *context, bool ran) {
    struct opening *opening = context;
    struct node *node = opening->node;
    struct snapshot_sends_file *file = opening->file;
    file->opening = false;
    file->reader = opening->reader;
    if (ran) {
        opened(node, file, opening->message.text);
    }
    release_file(node, node->snapshot_sends, file);
    node->work = true;
    free(opening);
}

static void open_file(struct node *node, struct snapshot_sends_file *file) {
    assert(file->reader == NULL);
    if (file->opening) {
        return;
    }
    file->opening = true;
    file->uses++;
    struct opening *opening = memory_zalloc(sizeof *opening);
    opening->node = node;
    opening->file = file;
    opening->snapshot = file->snapshot;
    const struct disk_job job = {.context = opening, .work = open_reader, .done = on_file_opened};
    node->io.disk.run(node->io.disk.context, DISK_LANE_LONG, &job);
}

/* -- Reading -- */

struct reading {
    struct node *node;
    struct snapshot_sends_file *file; /* A use. */
    uint64_t serial;
    uint64_t offset;
    size_t size;
    char *bytes; /* Owned; NULL: they could not be read. */
};

static void read_piece(void *context) {
    struct reading *reading = context;
    reading->bytes = memory_alloc(reading->size);
    if (!snapshot_file_raw(reading->file->reader, reading->offset, reading->bytes, reading->size)) {
        free(reading->bytes);
        reading->bytes = NULL;
    }
}

static void on_piece_read(void *context, bool ran) {
    struct reading *reading = context;
    struct node *node = reading->node;
    struct buffer *piece = reading->bytes == NULL ? NULL : buffer_take(reading->bytes, reading->size);
    if (ran) {
        piece_read(node, reading->serial, piece);
    }
    buffer_release(piece);
    release_file(node, node->snapshot_sends, reading->file);
    node->work = true;
    free(reading);
}

/* A file's pieces are read one at a time for all followers, because the short lane is one thread. */
static void read_file(struct node *node, struct snapshot_sends_file *file, uint64_t serial, uint64_t offset, size_t size) {
    assert(file->reader != NULL && size > 0);
    file->uses++;
    struct reading *reading = memory_alloc(sizeof *reading);
    *reading = (struct reading){.node = node, .file = file, .serial = serial, .offset = offset, .size = size};
    const struct disk_job job = {.context = reading, .work = read_piece, .done = on_piece_read};
    node->io.disk.run(node->io.disk.context, DISK_LANE_SHORT, &job);
}

/* -- Sends -- */

void snapshot_sends_clear(struct snapshot_sends *sends) {
    for (size_t i = 0; i < sends->count; i++) {
        release_file(NULL, sends, sends->list[i].file);
    }
    assert(sends->files == NULL);
    *sends = (struct snapshot_sends){0};
}

/* -- The list -- */

static struct snapshot_send *find(const struct node *node, raft_node_id to) {
    for (size_t i = 0; i < node->snapshot_sends->count; i++) {
        if (node->snapshot_sends->list[i].to == to) {
            return &node->snapshot_sends->list[i];
        }
    }
    return NULL;
}

static struct snapshot_send *find_serial(struct node *node, uint64_t serial) {
    for (size_t i = 0; i < node->snapshot_sends->count; i++) {
        if (node->snapshot_sends->list[i].serial == serial) {
            return &node->snapshot_sends->list[i];
        }
    }
    return NULL;
}

static void let_go(struct node *node, struct snapshot_send *send) {
    release_file(node, node->snapshot_sends, send->file);
    send->file = NULL;
}

static void report(const struct node *node, enum diagnostics_level level, const struct snapshot_send *send,
                   const char *what) {
    level = level >= DIAGNOSTICS_WARNING ? node_log_level(node, level, node_label(node, send->to).text, what) : level;
    diagnostics_write(node->io.diagnostics, level, "snapshot", "of index %" PRIu64 " to node %s: %s", send->index,
                      node_label(node, send->to).text, what);
}

/* Warns once, until the transfer makes progress. */
static void complain(const struct node *node, struct snapshot_send *send, const char *what) {
    if (!send->complained) {
        report(node, DIAGNOSTICS_WARNING, send, what);
        send->complained = true;
    }
}

/* Whoever wanted it asks again. What is still under way ends unheard. */
static void fail(struct node *node, struct snapshot_send *send, const char *why) {
    report(node, DIAGNOSTICS_DEBUG, send, why);
    if (send->sent == NULL) {
        raft_send_failed(node->core, send->to, send->round);
    }
    send->state = SNAPSHOT_SEND_IDLE;
    send->serial = node_new_number(node);
    node->work = true;
}

static void make_due(struct node *node, raft_node_id to, raft_term term, raft_round round, snapshot_sends_sent sent) {
    struct snapshot_sends *sends = node->snapshot_sends;
    struct snapshot_send *send = find(node, to);
    if (send == NULL) {
        assert(sends->count < RAFT_MEMBERS_MAX); /* Those of former members were dropped in the turn that removed them. */
        send = &sends->list[sends->count++];
        *send = (struct snapshot_send){.to = to, .began_ms = node->now_ms};
    }
    send->state = SNAPSHOT_SEND_DUE;
    send->round = round;
    send->term = term;
    send->sent = sent;
    send->serial = node_new_number(node);
}

void snapshot_sends_begin(struct node *node, const struct raft_message *request) {
    assert(request->round != 0);
    make_due(node, request->to, request->term, request->round, NULL);
}

void snapshot_sends_mend(struct node *node, raft_node_id to, raft_index index_min, snapshot_sends_sent sent) {
    struct snapshot_send *send = find(node, to);
    bool under_way = send != NULL && send->state != SNAPSHOT_SEND_FOLLOWING &&
                     !(send->sent != NULL && send->state == SNAPSHOT_SEND_IDLE);
    if (!under_way) {
        if (send != NULL && send->index < index_min) {
            let_go(node, send);
        }
        make_due(node, to, raft_current_term(node->core), 0, sent);
        node->work = true;
    }
}

/* -- Steps -- */

/* The file that is being sent already goes on while the log still begins at or before its end; else the newest one. False:
 * the newest is being named by a write that is under way. */
static bool choose(struct node *node, struct snapshot_send *send) {
    raft_index base = raft_base(node->core).index;
    const struct storage_snapshot *current = snapshots_current(node);
    const bool has_undo = node->snapshots->retention.undo.is_active; /* An older file may have deleted data. */
    if (send->file != NULL && send->file->snapshot.id.index >= (has_undo ? current->id.index : base)) {
        return true;
    }
    if (current->length == 0 || current->id.index < base) {
        assert(node->snapshots->naming_write != 0); /* The log is never cut but with a snapshot of what is cut. */
        return false;
    }
    let_go(node, send);
    send->file = use_file(node->snapshot_sends, current);
    send->index = current->id.index;
    send->stored = 0;
    send->most = 0;
    return true;
}

static void post(struct node *node, struct snapshot_send *send, struct buffer *buffer, uint64_t size) {
    const struct members_member *to = members_history_find(&node->members_history, send->to);
    if (to == NULL) {
        fail(node, send, "it is not a member any more");
        return;
    }
    if (fitness_has_diverged(&node->fitness)) { /* A suspended leader may need this follower to commit, so it sends. */
        fail(node, send, "this node's state differs from the majority's");
        return;
    }
    if (fitness_is_unconfirmed(&node->fitness.version, send->index)) {
        complain(node, send, "withheld, because this node has applied its commands with another version than the leader's");
        fail(node, send, "it is unconfirmed");
        return;
    }
    uint64_t length = send->file->snapshot.length;
    uint64_t offset = send->stored;
    struct message_request request;
    request.kind = MESSAGE_INSTALL_SNAPSHOT;
    request.round = 0;
    request.install = (struct message_install){
        .term = send->term,
        .snapshot = send->file->snapshot,
        .offset = offset,
        .done = offset + size == length,
        .mend = send->sent != NULL,
        .bytes = buffer == NULL ? NULL : buffer->data,
        .size = (size_t)size,
        .buffer = buffer,
    };
    send->state = SNAPSHOT_SEND_POSTED;
    send->expected = offset + size;
    requests_in_flight_send(node, to, &request, send->serial, SNAPSHOT_SENDS_CALL_MS);
}

static void piece_read(struct node *node, uint64_t serial, struct buffer *piece) {
    struct snapshot_send *send = find_serial(node, serial);
    if (send == NULL || send->state != SNAPSHOT_SEND_READING) {
        return;
    }
    if (piece == NULL) {
        fail(node, send, "its file cannot be read");
        return;
    }
    post(node, send, piece, piece->size);
}

/* The follower has `stored` bytes: what comes after them? */
static void go_on(struct node *node, struct snapshot_send *send) {
    const struct storage_snapshot *snapshot = &send->file->snapshot;
    if (send->stored == snapshot->length) {
        bool was_told = send->expected == snapshot->length;
        send->state = SNAPSHOT_SEND_FINISHING;
        send->ask_ms = node->now_ms + (was_told ? node->options.heartbeat_ms : 0);
    } else if (send->file->reader == NULL) {
        send->state = SNAPSHOT_SEND_OPENING;
        open_file(node, send->file);
    } else {
        uint64_t left = snapshot->length - send->stored;
        size_t most = node->options.piece_bytes != 0 ? node->options.piece_bytes : (size_t)MESSAGE_CHUNK_BYTES_MAX;
        send->state = SNAPSHOT_SEND_READING;
        read_file(node, send->file, send->serial, send->stored, left < most ? (size_t)left : most);
    }
}

static void opened(struct node *node, const struct snapshot_sends_file *file, const char *why) {
    struct snapshot_sends *sends = node->snapshot_sends;
    for (size_t i = 0; i < sends->count; i++) {
        struct snapshot_send *send = &sends->list[i];
        if (send->file != file || send->state != SNAPSHOT_SEND_OPENING) {
            continue;
        }
        if (file->reader != NULL) {
            go_on(node, send);
        } else {
            const bool is_current = snapshot_same(&file->snapshot, snapshots_current(node)); /* An older one is deleted. */
            report(node, is_current ? DIAGNOSTICS_WARNING : DIAGNOSTICS_DEBUG, send, why);
            fail(node, send, "its file cannot be opened");
            sends->unusable = send->index;
            let_go(node, send);
            if (is_current) { /* Otherwise the next attempt has a newer file. */
                snapshots_request(node, SNAPSHOT_FOR_UNREADABLE_FILE, node->applier.applied.index);
            }
        }
    }
}

static void end_as_installed(struct node *node, struct snapshot_send *send, raft_term term) {
    const struct raft_message answer = {
        .type = RAFT_INSTALL_ANSWER,
        .from = send->to,
        .to = node->options.id,
        .term = term,
        .round = send->round,
        .install_answer = {.accepted = true, .installed = send->index},
    };
    char what[64];
    snprintf(what, sizeof what, "installed after %" PRIu64 " ms", node->now_ms - send->began_ms);
    report(node, DIAGNOSTICS_INFO, send, what);
    send->state = SNAPSHOT_SEND_FOLLOWING;
    send->progress_ms = node->now_ms;
    send->serial = node_new_number(node);
    let_go(node, send);
    if (send->sent != NULL) {
        send->sent(node, send->to, true);
    } else {
        raft_receive(node->core, &answer);
    }
}

/* Where a transfer begins or goes on, said once. */
static void tell_stored(const struct node *node, struct snapshot_send *send) {
    if (send->told != send->stored + 1) {
        char what[96];
        snprintf(what, sizeof what, "the follower has %" PRIu64 " of %" PRIu64 " bytes", send->stored,
                 send->file->snapshot.length);
        report(node, DIAGNOSTICS_INFO, send, what);
        send->told = send->stored + 1;
    }
}

/* What came as an answer to a piece of the size that `expected` tells, or to a question. */
static void stored_so_far(struct node *node, struct snapshot_send *send, uint64_t stored) {
    uint64_t length = send->file->snapshot.length;
    uint64_t before = send->stored;
    bool question = send->expected == before;
    if (stored > length || stored < before || (!question && stored != send->expected)) {
        /* A piece that was not the next one, or a file that was not what was sent and is gone. */
        fail(node, send, "was damaged in transit");
        return;
    }
    if (send->index < raft_base(node->core).index) {
        fail(node, send, "the log has since been compacted past it");
        return;
    }
    send->stored = stored;
    if (question && stored < length) {
        tell_stored(node, send);
    }
    if (stored > send->most || stored == length) { /* Putting it into effect is progress as well. */
        send->most = stored;
        send->progress_ms = node->now_ms;
        send->complained = false;
        raft_snapshot_progress(node->core, send->to);
    }
    go_on(node, send);
}

void snapshot_sends_answered(struct node *node, uint64_t serial, const struct message_answer *answer, const char *why) {
    struct snapshot_send *send = find_serial(node, serial);
    if (send == NULL || send->state != SNAPSHOT_SEND_POSTED) {
        return;
    }
    node->work = true;
    if (answer == NULL) {
        fail(node, send, why);
        return;
    }
    if (answer->problem.code != PROBLEM_NONE) {
        complain(node, send, answer->problem.detail);
        fail(node, send, "refused");
        if (send->sent == NULL && answer->problem.code == PROBLEM_CONFLICT) {
            node->snapshot_sends->unusable = send->index;
        }
        if (send->sent != NULL && answer->problem.code == PROBLEM_CONFLICT) {
            let_go(node, send);
            send->sent(node, send->to, false);
        }
        return;
    }
    if (send->progress_ms == 0) {
        send->began_ms = send->progress_ms = node->now_ms;
    }
    if (answer->term > send->term) {
        const struct raft_message later = {.type = RAFT_INSTALL_ANSWER,
                                           .from = send->to,
                                           .to = node->options.id,
                                           .term = answer->term,
                                           .round = send->round};
        send->state = SNAPSHOT_SEND_IDLE;
        raft_receive(node->core, &later);
    } else if (answer->install.installed) {
        end_as_installed(node, send, answer->term);
    } else {
        stored_so_far(node, send, answer->install.stored);
    }
}

/* -- The turn -- */

/* When nothing is kept for it any more, unless it comes further. A new voter that does not is given up before (§4.2.1): a
 * transfer that begins anew would count as progress. */
static uint64_t patient_until_ms(const struct node *node, const struct snapshot_send *send) {
    uint64_t patience_ms = (uint64_t)SNAPSHOT_SENDS_PATIENCE_FACTOR * node->options.election_timeout_ms;
    uint64_t least_ms = 2 * RAFT_CATCH_UP_SILENCE_MS;
    uint64_t since_ms = send->progress_ms != 0 ? send->progress_ms : send->began_ms;
    return since_ms + (patience_ms > least_ms ? patience_ms : least_ms);
}

static const struct raft_peer_status *find_peer(const struct raft_status *status, raft_node_id id) {
    for (size_t i = 0; i < status->peer_count; i++) {
        if (status->peers[i].id == id) {
            return &status->peers[i];
        }
    }
    return NULL;
}

static bool is_over(const struct node *node, const struct snapshot_send *send, const struct raft_status *status) {
    const struct raft_peer_status *peer = find_peer(status, send->to);
    if (peer == NULL) {
        return true;
    }
    /* It has gone past the snapshot, or as far as there is anything. */
    bool has_followed = peer->match_index > send->index || peer->match_index == raft_last_index(node->core);
    if (send->state == SNAPSHOT_SEND_FOLLOWING && has_followed) {
        return true;
    }
    bool waits = send->state == SNAPSHOT_SEND_FOLLOWING || send->state == SNAPSHOT_SEND_IDLE;
    return waits && node_is_due(node, patient_until_ms(node, send));
}

/* Only who leads sends, in the term in which it was asked for. */
static void drop_those_over(struct node *node) {
    struct snapshot_sends *sends = node->snapshot_sends;
    struct raft_status status;
    raft_status(node->core, &status);
    for (size_t i = sends->count; i > 0; i--) {
        struct snapshot_send *send = &sends->list[i - 1];
        if (send->term != status.hard_state.term || status.role != RAFT_LEADER || is_over(node, send, &status)) {
            let_go(node, send);
            *send = sends->list[--sends->count];
        }
    }
}

void snapshot_sends_turn(struct node *node) {
    struct snapshot_sends *sends = node->snapshot_sends;
    if (sends->count == 0) {
        return;
    }
    drop_those_over(node);
    for (size_t i = 0; i < sends->count; i++) {
        struct snapshot_send *send = &sends->list[i];
        if (send->state == SNAPSHOT_SEND_DUE && choose(node, send)) {
            send->stored = 0; /* It says what it has: so much may have been lost with it. */
            post(node, send, NULL, 0);
        } else if (send->state == SNAPSHOT_SEND_FINISHING && node_is_due(node, send->ask_ms)) {
            post(node, send, NULL, 0);
        }
    }
}

/* -- Looking -- */

raft_index snapshot_sends_keep_after(const struct node *node) {
    raft_index lowest = UINT64_MAX;
    for (size_t i = 0; i < node->snapshot_sends->count; i++) {
        const struct snapshot_send *send = &node->snapshot_sends->list[i];
        /* For who never answered nothing is kept: there is nothing of it there. */
        if (send->progress_ms != 0 && send->index < lowest) {
            lowest = send->index;
        }
    }
    return lowest;
}

int snapshot_sends_percent(const struct node *node, raft_node_id to) {
    const struct snapshot_send *send = find(node, to);
    return send != NULL && send->file != NULL ? (int)(send->stored * 100 / send->file->snapshot.length) : -1;
}

/* -- Invariants -- */

/* Returns false if the transfer waits for a disk job or a response that will never come. */
static bool can_proceed(const struct node *node, const struct snapshot_send *send) {
    switch (send->state) {
    case SNAPSHOT_SEND_OPENING:
        return send->file->opening;
    case SNAPSHOT_SEND_READING:
        return send->file->reader != NULL && send->file->uses > 1; /* The job has a use of its own. */
    case SNAPSHOT_SEND_POSTED:
        return requests_in_flight_has(node->requests_in_flight, MESSAGE_INSTALL_SNAPSHOT, send->serial);
    default:
        return true;
    }
}

void snapshot_sends_check_invariants(const struct node *node) {
    for (size_t i = 0; i < node->snapshot_sends->count; i++) {
        INVARIANT("a transfer waits only for a job or a request in progress",
                  can_proceed(node, &node->snapshot_sends->list[i]));
    }
}
