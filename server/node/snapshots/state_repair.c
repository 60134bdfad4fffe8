#include "server/node/snapshots/state_repair.h"

#include "server/node/handover.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshot_sends.h"
#include "server/node/snapshots/snapshots.h"
#include "server/node/state_differs.h"

#include <inttypes.h>

/* -- Collecting reports -- */

/* Returns true if this node leads. Discards the data of an earlier term, because nodes may have been repaired since. A
 * dispute lasts until a majority agrees. */
static bool sync_leadership(struct node *node) {
    struct state_repair *repair = node->state_repair;
    if (!node_is_leader(node)) {
        repair->term = 0;
        repair->alarm = false;
        repair->disputed_ms = 0; /* Only the leader tracks a dispute. */
        return false;
    }
    if (repair->term != raft_current_term(node->core)) {
        *repair = (struct state_repair){.term = raft_current_term(node->core),
                                        .judged.disputed = node->fitness.disputed_at,
                                        .alarm = fitness_is_disputed(&node->fitness)};
    }
    return true;
}

const struct state_repair_peer *state_repair_find_peer(const struct state_repair *repair, raft_node_id id) {
    for (size_t i = 0; i < repair->peer_count; i++) {
        if (repair->peers[i].id == id) {
            return &repair->peers[i];
        }
    }
    return NULL;
}

bool state_repair_has_mixed_peer(const struct node *node) {
    for (size_t i = 0; i < node->state_repair->peer_count; i++) {
        const struct state_repair_peer *peer = &node->state_repair->peers[i];
        if ((peer->unconfirmed_at != 0 || peer->suspended_at != 0) && members_find(node_members(node), peer->id) != NULL) {
            return true;
        }
    }
    return false;
}

static struct state_repair_peer *find_or_add_peer(struct state_repair *repair, raft_node_id id) {
    struct state_repair_peer *peer = (struct state_repair_peer *)state_repair_find_peer(repair, id);
    if (peer == NULL) {
        repair->peer_count %= RAFT_MEMBERS_MAX; /* A full table has former members. The others respond again. */
        peer = &repair->peers[repair->peer_count++];
        *peer = (struct state_repair_peer){.id = id};
    }
    return peer;
}

static enum state_votes_verdict verdict_of(const struct node *node, raft_node_id id, raft_index *out_since) {
    const struct state_votes_server *server = state_votes_find(&node->state_repair->judged, id);
    *out_since = server == NULL ? 0 : server->since;
    return server == NULL ? STATE_VOTES_UNKNOWN : server->verdict;
}

void state_repair_on_response(struct node *node, raft_node_id from, raft_round round,
                              const struct message_answer *response) {
    struct state_repair *repair = node->state_repair;
    if (!sync_leadership(node)) {
        return;
    }
    struct state_repair_peer *peer = find_or_add_peer(repair, from);
    if (round <= peer->round) {
        return; /* The response is out of order: its sender may have been repaired since. */
    }
    peer->round = round;
    peer->out_of_service = response->diverged;
    peer->suspended_at = response->suspended_at;
    peer->unconfirmed_at = response->unconfirmed_at;
    peer->version_hash = response->version_hash;
    if (response->state_hash.index == 0) {
        return;
    }
    const struct raft_configuration *configuration = raft_current_configuration(node->core, NULL);
    struct state_hash_report own = {node->applier.applied.index, node->applier.hash.chain};
    state_votes_concede(&repair->judged, configuration, from, response->diverged);
    state_votes_concede(&repair->judged, configuration, node->options.id, fitness_has_diverged(&node->fitness));
    state_votes_note(&repair->judged, configuration, from, response->state_hash);
    /* While the node is busy, the chain may already have a part of the next entry. */
    const bool is_current = own.index == response->state_hash.index && !node_is_busy(node);
    if (is_current || state_hash_at(&node->applier.hash, response->state_hash.index, &own)) {
        state_votes_note(&repair->judged, configuration, node->options.id, own);
    }
}

void state_repair_complete_request(const struct node *node, raft_node_id to, struct message_request *request) {
    const struct state_repair_peer *peer = state_repair_find_peer(node->state_repair, to);
    request->state = STATE_VOTES_UNKNOWN;
    request->disputed_at = node->fitness.disputed_at;
    if (peer == NULL || node->state_repair->term != request->raft.term) {
        return;
    }
    enum state_votes_verdict verdict = verdict_of(node, to, &request->diverged_since);
    /* A healthy node that does not consider itself diverged needs no verdict. */
    if (verdict == STATE_VOTES_DIFFERS || (verdict == STATE_VOTES_AGREES && peer->out_of_service)) {
        request->state = verdict;
    }
}

/* -- Logging verdicts -- */

static void log_verdict(const struct node *node, enum diagnostics_level level, raft_node_id id, const char *what,
                        raft_index index) {
    diagnostics_write(node->io.diagnostics, level, "state", "of node %s %s %" PRIu64, node_label(node, id).text, what,
                      index);
}

static void update_peer_verdict(struct node *node, struct state_repair_peer *peer) {
    raft_index since;
    enum state_votes_verdict verdict = verdict_of(node, peer->id, &since);
    if (verdict == STATE_VOTES_DIFFERS && !peer->differs) {
        peer->differs = true;
        if (node->now_ms >= peer->next_ms + (uint64_t)STATE_REPAIR_PAUSE_MAX * node->options.election_timeout_ms) {
            peer->sent = 0; /* It agreed for a long time: reset the backoff. */
        }
        log_verdict(node, DIAGNOSTICS_ERROR, peer->id, "differs from the majority's since index", since);
    } else if (verdict == STATE_VOTES_AGREES && peer->differs) {
        peer->differs = false;
        peer->wanted = 0;
        log_verdict(node, DIAGNOSTICS_ERROR, peer->id, "agrees with the majority's again, after it differed since index",
                    since);
    }
}

/* Returns true once a snapshot has the state that an operator has chosen. A replay of the log would give another one, on
 * this node after a crash, and on each node that joins. */
static bool save_chosen_state(struct node *node) {
    const raft_index applied = node->applier.applied.index;
    if (snapshots_current(node)->id.index < applied) {
        snapshots_request(node, SNAPSHOT_FOR_REPAIR, applied);
        return false;
    }
    node->state_repair->chosen_at = applied;
    return true;
}

static void watch_dispute(struct node *node) {
    struct state_repair *repair = node->state_repair;
    const struct raft_configuration *configuration = raft_current_configuration(node->core, nullptr);
    if (configuration->voter_count == 1 && configuration->outgoing_count == 0) { /* No response may end the dispute. */
        const bool is_pending = repair->alarm && node->has_custom_machine && !save_chosen_state(node);
        repair->judged.disputed = is_pending ? node->fitness.disputed_at : 0;
    }
    if (repair->judged.disputed == 0) {
        if (repair->alarm) {
            diagnostics_write(node->io.diagnostics, DIAGNOSTICS_ERROR, "state", "a majority of voters agrees again");
        }
        repair->alarm = false;
        repair->disputed_ms = 0;
        return;
    }
    repair->disputed_ms = repair->disputed_ms == 0 ? node->now_ms : repair->disputed_ms;
    if (!repair->alarm && node_is_due(node, repair->disputed_ms + node->options.election_timeout_ms)) {
        repair->alarm = true;
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_ERROR, "state",
                          "alarm: the states of voters differ at index %" PRIu64 ", and no majority agrees: the cluster "
                          "serves only stale reads until one does",
                          repair->judged.disputed);
    }
}

/* -- Repair -- */

static void on_snapshot_sent(struct node *node, raft_node_id to, bool installed) {
    struct state_repair_peer *peer = find_or_add_peer(node->state_repair, to);
    uint64_t pause =
        peer->sent < STATE_REPAIR_PAUSES_MAX ? (uint64_t)STATE_REPAIR_PAUSE << peer->sent : STATE_REPAIR_PAUSE_MAX;
    peer->installed = installed ? peer->wanted : 0;
    peer->wanted = 0;
    if (installed) {
        peer->next_ms = node->now_ms + pause * node->options.election_timeout_ms;
        peer->sent++;
    }
}

static void send_snapshot(struct node *node, struct state_repair_peer *peer) {
    if (peer->wanted == 0) {
        peer->wanted = node->applier.applied.index;
        snapshots_request(node, SNAPSHOT_FOR_REPAIR, peer->wanted);
    }
    if (snapshots_current(node)->id.index < peer->wanted) {
        return; /* The snapshot is still being taken. */
    }
    snapshot_sends_mend(node, peer->id, peer->wanted, on_snapshot_sent);
    peer->next_ms = node->now_ms + node->options.heartbeat_ms; /* The retry time if the transfer fails. */
}

void state_repair_turn(struct node *node) {
    struct state_repair *repair = node->state_repair;
    raft_index since;
    if (!sync_leadership(node)) {
        return;
    }
    state_votes_keep_members(&repair->judged, raft_current_configuration(node->core, NULL));
    /* The leader checks its own verdict: if it found no successor, no other node notifies it that it agrees again. */
    enum state_votes_verdict own = verdict_of(node, node->options.id, &since);
    if (own == STATE_VOTES_DIFFERS) {
        if (state_differs_begin(node, since)) {
            snapshots_distrust(node);
        }
    } else if (own == STATE_VOTES_AGREES && fitness_has_diverged(&node->fitness)) {
        const struct state_votes_server *self = state_votes_find(&repair->judged, node->options.id);
        state_differs_agrees(node, self->reports[self->count - 1].report.index);
    }
    for (size_t i = 0; i < repair->peer_count; i++) {
        struct state_repair_peer *peer = &repair->peers[i];
        update_peer_verdict(node, peer);
        bool waits = (peer->differs && peer->out_of_service) || peer->suspended_at != 0;
        if (node->handover->is_active && peer->installed != 0 && peer->installed < node->handover->sealed) {
            peer->installed = peer->next_ms = 0; /* Writes wait for this snapshot, so it skips the pause. */
        }
        /* The snapshot must cover all earlier terms, whose leaders may have run another version. */
        if (waits && fitness_is_usable(&node->fitness) && node->applier.applied.term == repair->term &&
            node->now_ms >= peer->next_ms && members_find(node_members(node), peer->id) != NULL) {
            send_snapshot(node, peer);
        }
    }
    watch_dispute(node);
    node->fitness.disputed_at = repair->alarm ? repair->judged.disputed : 0;
}
