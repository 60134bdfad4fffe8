#include "server/node/snapshots/snapshot_sends.h"

#include "server/base/invariant.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/node/contacts.h"
#include "server/node/node_state.h"
#include "server/node/requests_in_flight.h"
#include "server/node/snapshots/snapshots.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void opened(struct node *node, const struct snapshot_sends_file *file, const char *why);
static void piece_read(struct node *node, uint64_t serial, uint64_t offset, struct buffer *piece);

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
        piece_read(node, reading->serial, reading->offset, piece);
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

/* Changes the state, and ignores the ends of all reads and requests in progress. */
static void abandon_chunks(struct node *node, struct snapshot_send *send, enum snapshot_send_state state) {
    send->state = state;
    send->serial = node_new_number(node);
    send->is_reading = false;
    send->in_flight_count = 0;
}

/* Whoever wanted it asks again. What is still under way ends unheard. */
static void fail(struct node *node, struct snapshot_send *send, const char *why) {
    report(node, DIAGNOSTICS_DEBUG, send, why);
    if (send->sent == NULL) {
        raft_send_failed(node->core, send->to, send->round);
    }
    abandon_chunks(node, send, SNAPSHOT_SEND_IDLE);
    node->work = true;
}

static void make_due(struct node *node, raft_node_id to, raft_term term, raft_round round, snapshot_sends_sent sent) {
    struct snapshot_sends *sends = node->snapshot_sends;
    struct snapshot_send *send = find(node, to);
    if (send == NULL) {
        assert(sends->count < RAFT_MEMBERS_MAX); /* Those of former members were dropped in the turn that removed them. */
        send = &sends->list[sends->count++];
        *send = (struct snapshot_send){.to = to, .began_ms = node->now_ms, .round_trip_us = UINT64_MAX};
    }
    abandon_chunks(node, send, SNAPSHOT_SEND_DUE);
    send->round = round;
    send->term = term;
    send->sent = sent;
    send->window = (struct snapshot_window){0};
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

static void post(struct node *node, struct snapshot_send *send, uint64_t offset, struct buffer *buffer) {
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
    uint64_t size = buffer == NULL ? 0 : buffer->size;
    struct message_request request;
    request.kind = MESSAGE_INSTALL_SNAPSHOT;
    request.round = 0;
    request.install = (struct message_install){
        .term = send->term,
        .snapshot = send->file->snapshot,
        .offset = offset,
        .done = offset + size == length,
        .mend = send->sent != NULL,
        .ahead = offset > send->stored,
        .bytes = buffer == NULL ? NULL : buffer->data,
        .size = (size_t)size,
        .buffer = buffer,
    };
    assert(send->in_flight_count < SNAPSHOT_WINDOW_MAX);
    const uint64_t serial = node_new_number(node);
    const size_t depth = ++send->in_flight_count;
    send->in_flight[depth - 1] = (struct snapshot_send_chunk){.serial = serial, .end = offset + size, .depth = depth};
    requests_in_flight_send(node, to, &request, serial, SNAPSHOT_SENDS_CALL_MS);
}

static void post_probe(struct node *node, struct snapshot_send *send) {
    send->state = SNAPSHOT_SEND_PROBING;
    post(node, send, send->stored, NULL);
}

/* Returns true if the link, the follower's memory and this node's allow one more chunk. Each transfer may have one. */
static bool has_capacity(const struct node *node, const struct snapshot_send *send) {
    const size_t in_memory = requests_in_flight_count(node->requests_in_flight, MESSAGE_INSTALL_SNAPSHOT);
    return send->in_flight_count == 0 || (send->in_flight_count < MIN(send->window.chunks, send->follower_window) &&
                                          in_memory < snapshot_window_limit(&node->options));
}

static void read_next_chunk(struct node *node, struct snapshot_send *send) {
    const uint64_t offset = MAX(send->next_offset, send->stored);
    const uint64_t size = MIN(send->file->snapshot.length - offset, snapshot_window_chunk_bytes(&node->options));
    if (size > 0 && !send->is_reading && has_capacity(node, send)) {
        send->is_reading = true;
        send->next_offset = offset + size;
        read_file(node, send->file, send->serial, offset, (size_t)size);
    }
}

static void piece_read(struct node *node, uint64_t serial, uint64_t offset, struct buffer *piece) {
    struct snapshot_send *send = find_serial(node, serial);
    if (send == NULL) {
        return;
    }
    assert(send->state == SNAPSHOT_SEND_STREAMING && send->is_reading);
    if (piece == NULL) {
        fail(node, send, "its file cannot be read");
        return;
    }
    send->is_reading = false;
    post(node, send, offset, piece);
    if (send->state == SNAPSHOT_SEND_STREAMING) {
        read_next_chunk(node, send);
    }
}

/* Continues a transfer of which the follower lacks a part. */
static void go_on(struct node *node, struct snapshot_send *send) {
    if (send->file->reader == NULL) {
        send->state = SNAPSHOT_SEND_OPENING;
        open_file(node, send->file);
    } else {
        send->state = SNAPSHOT_SEND_STREAMING;
        read_next_chunk(node, send);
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
    abandon_chunks(node, send, SNAPSHOT_SEND_FOLLOWING);
    send->progress_ms = node->now_ms;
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

/* Handles the response to a chunk or probe that ends at `end`. The follower may have more than that, from a repeated
 * chunk. And responses overtake each other, so an earlier one may have reported more. */
static void stored_so_far(struct node *node, struct snapshot_send *send, uint64_t end, uint64_t stored) {
    uint64_t length = send->file->snapshot.length;
    if (stored > length || stored < end) {
        /* A piece that was not the next one, or a file that was not what was sent and is gone. */
        fail(node, send, "was damaged in transit");
        return;
    }
    if (send->index < raft_base(node->core).index) {
        fail(node, send, "the log has since been compacted past it");
        return;
    }
    send->stored = MAX(send->stored, stored);
    if (send->state == SNAPSHOT_SEND_PROBING && stored < length) {
        tell_stored(node, send);
    }
    if (stored > send->most || stored == length) { /* Putting it into effect is progress as well. */
        send->most = stored;
        send->progress_ms = node->now_ms;
        send->complained = false;
        raft_snapshot_progress(node->core, send->to);
        if (send->state == SNAPSHOT_SEND_STREAMING) {
            contacts_find(node->contacts, send->to)->snapshot_given_up = false;
        }
    }
    if (stored < length) {
        go_on(node, send);
    } else { /* The follower begins to install the file when it gets a request that reaches its end. */
        abandon_chunks(node, send, SNAPSHOT_SEND_FINISHING);
        send->ask_ms = node->now_ms + (end == length ? node->options.heartbeat_ms : 0);
    }
}

/* Removes a request from those in flight. Returns false if it was abandoned. */
static bool take_chunk(struct snapshot_send *send, uint64_t serial, struct snapshot_send_chunk *out_chunk) {
    for (size_t i = 0; i < send->in_flight_count; i++) {
        if (send->in_flight[i].serial == serial) {
            *out_chunk = send->in_flight[i];
            send->in_flight[i] = send->in_flight[--send->in_flight_count];
            return true;
        }
    }
    return false;
}

void snapshot_sends_answered(struct node *node, const struct call *call, const struct message_answer *answer,
                             const char *why) {
    struct snapshot_send *send = find(node, call->to);
    struct snapshot_send_chunk chunk;
    if (send == NULL || !take_chunk(send, call->context, &chunk)) {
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
        abandon_chunks(node, send, SNAPSHOT_SEND_IDLE);
        raft_receive(node->core, &later);
    } else if (answer->install.installed) {
        end_as_installed(node, send, answer->term);
    } else {
        send->follower_window = answer->install.window;
        send->round_trip_us = MIN(send->round_trip_us, contacts_find(node->contacts, send->to)->round_trip_us);
        if (send->state == SNAPSHOT_SEND_STREAMING) {
            snapshot_window_record(&send->window, call->elapsed_us, chunk.depth, send->round_trip_us, node->now_ms);
        }
        stored_so_far(node, send, chunk.end, answer->install.stored);
    }
}

/* -- The turn -- */

static uint64_t last_progress_ms(const struct snapshot_send *send) {
    return send->progress_ms != 0 ? send->progress_ms : send->began_ms;
}

/* When nothing is kept for it any more, unless it comes further. A new voter that does not is given up before (§4.2.1): a
 * transfer that begins anew would count as progress. */
static uint64_t patient_until_ms(const struct node *node, const struct snapshot_send *send) {
    uint64_t patience_ms = (uint64_t)SNAPSHOT_SENDS_PATIENCE_FACTOR * node->options.election_timeout_ms;
    uint64_t least_ms = 2 * RAFT_CATCH_UP_SILENCE_MS;
    return last_progress_ms(send) + (patience_ms > least_ms ? patience_ms : least_ms);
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

/* Remembers a transfer that has failed for long although its member responds. The next transfer begins with a fresh
 * deadline, which must not hide the stall. */
static void record_stall(struct node *node, const struct snapshot_send *send, const struct raft_status *status) {
    const struct raft_peer_status *peer = find_peer(status, send->to);
    if (send->state == SNAPSHOT_SEND_IDLE && peer != NULL &&
        node->now_ms < peer->last_contact_ms + node->options.election_timeout_ms) {
        contacts_find(node->contacts, send->to)->snapshot_given_up = true;
    }
}

/* Only who leads sends, in the term in which it was asked for. */
static void drop_those_over(struct node *node) {
    struct snapshot_sends *sends = node->snapshot_sends;
    struct raft_status status;
    raft_status(node->core, &status);
    for (size_t i = sends->count; i > 0; i--) {
        struct snapshot_send *send = &sends->list[i - 1];
        const bool leads = send->term == status.hard_state.term && status.role == RAFT_LEADER;
        if (!leads || is_over(node, send, &status)) {
            if (leads) {
                record_stall(node, send, &status);
            }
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
            send->next_offset = 0;
            post_probe(node, send);
        } else if (send->state == SNAPSHOT_SEND_FINISHING && node_is_due(node, send->ask_ms)) {
            post_probe(node, send);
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

bool snapshot_sends_is_stalled(const struct node *node, raft_node_id to) {
    const struct snapshot_send *send = find(node, to);
    if (send == NULL) {
        return false;
    }
    const struct contact *contact = contacts_find(node->contacts, to);
    return (contact != NULL && contact->snapshot_given_up) ||
           node->now_ms >= last_progress_ms(send) + SNAPSHOT_SENDS_CALL_MS;
}

/* -- Invariants -- */

/* Returns false if the transfer waits for a disk job or a response that will never come. */
static bool can_proceed(const struct node *node, const struct snapshot_send *send) {
    for (size_t i = 0; i < send->in_flight_count; i++) {
        if (!requests_in_flight_has(node->requests_in_flight, MESSAGE_INSTALL_SNAPSHOT, send->in_flight[i].serial)) {
            return false;
        }
    }
    switch (send->state) {
    case SNAPSHOT_SEND_OPENING:
        return send->file->opening;
    case SNAPSHOT_SEND_PROBING:
        return send->in_flight_count == 1;
    case SNAPSHOT_SEND_STREAMING: /* A job has a use of its own. */
        return send->is_reading ? send->file->reader != NULL && send->file->uses > 1 : send->in_flight_count > 0;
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
