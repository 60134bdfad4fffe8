#include "api/routes/metrics_traffic.h"

#include "api/http/http.h"

#include <inttypes.h>
#include <stdio.h>

/* The first bound that is shown, a power of two in microseconds: below it nobody asks. */
enum { FIRST_OF_REQUESTS = 7, FIRST_OF_PEERS = 6 };

/* -- Clients -- */

static void write_outcomes(struct exposition *text, const char *family, const char *help,
                           const uint64_t counts[HTTP_METRICS_OUTCOME_COUNT], bool commands) {
    exposition_begin(text, family, "counter", help);
    for (int i = 0; i < HTTP_METRICS_OUTCOME_COUNT; i++) {
        bool never = !commands && (i == HTTP_METRICS_DUPLICATE || i == HTTP_METRICS_UNKNOWN);
        char labels[EXPOSITION_LABELS_SIZE];
        snprintf(labels, sizeof labels, "outcome=\"%s\"", http_metrics_outcome_name((enum http_metrics_outcome)i));
        if (!never) {
            exposition_number(text, labels, counts[i]);
        }
    }
}

static void write_proposals(struct exposition *text, const struct http_metrics *figures) {
    /* Labels: outcome. */
    write_outcomes(text, "raftd_proposals_total",
                   "Commands that clients proposed to this node, by outcome: done (applied), duplicate (a retry of an "
                   "applied command), invalid (a client error), rejected (no leader, overloaded, disk full, ...), "
                   "unknown (it may still be applied), gone (the client disconnected first).",
                   figures->commands, true);
    /* Labels: outcome. */
    write_outcomes(text, "raftd_queries_total",
                   "Queries that this node received, by outcome; the outcomes are those of raftd_proposals_total.",
                   figures->queries, false);
    /* Only successful commands count. */
    exposition_begin(text, "raftd_propose_duration_seconds", "histogram",
                     "How long a client waited for a single command to be committed and applied, forwarding included.");
    exposition_histogram(text, NULL, &figures->propose, FIRST_OF_REQUESTS);
    static const char *const consistencies[] = {
        [NODE_LINEARIZABLE] = "consistency=\"linearizable\"",
        [NODE_LEASE] = "consistency=\"lease\"",
        [NODE_STALE] = "consistency=\"stale\"",
    };
    /* Labels: consistency. Only successful queries count. */
    exposition_begin(text, "raftd_query_duration_seconds", "histogram",
                     "How long a client waited for a query to be answered, by consistency.");
    for (int i = 0; i < HTTP_METRICS_CONSISTENCY_COUNT; i++) {
        exposition_histogram(text, consistencies[i], &figures->query[i], FIRST_OF_REQUESTS);
    }
}

static void request_labels(char labels[EXPOSITION_LABELS_SIZE], int class, int status) {
    snprintf(labels, EXPOSITION_LABELS_SIZE, "route=\"%s\",status=\"%dxx\"", route_class_name((enum route_class) class),
             status + 2);
}

static void write_requests(struct exposition *text, const struct http_metrics *figures) {
    char labels[EXPOSITION_LABELS_SIZE];
    /* Labels: route, status. `status` is a class such as `2xx`. The other routes are `propose`, `query`, `session`,
     * `watch`, `status`, `admin`, `peer`, `monitor` and `page`. A gRPC call counts with the status that the JSON gateway
     * has for its code. */
    exposition_begin(text, "raftd_http_requests_total", "counter",
                     "Requests answered, by kind of route and class of status. route=none: there is no such path.");
    for (int class = 0; class < ROUTE_CLASS_COUNT; class ++) {
        for (int status = 0; status < HTTP_METRICS_STATUS_COUNT; status++) {
            request_labels(labels, class, status);
            exposition_number(text, labels, histogram_count(&figures->http[class][status]));
        }
    }
    /* Labels: route, status. */
    exposition_begin(text, "raftd_http_request_duration_seconds", "histogram",
                     "Time from receiving the complete request to the start of the response. For a watch, until its "
                     "stream starts.");
    for (int class = 0; class < ROUTE_CLASS_COUNT; class ++) {
        for (int status = 0; status < HTTP_METRICS_STATUS_COUNT; status++) {
            if (histogram_count(&figures->http[class][status]) > 0) {
                request_labels(labels, class, status);
                exposition_histogram(text, labels, &figures->http[class][status], FIRST_OF_REQUESTS);
            }
        }
    }
    exposition_counter(text, "raftd_http_requests_abandoned_total",
                       "Requests whose client disconnected before the response.", figures->abandoned);
    exposition_counter(text, "raftd_http_requests_overloaded_total",
                       "Requests rejected, in whole or in part, because too many were queued (overloaded).",
                       figures->overloaded);
}

static void write_queues(struct exposition *text, const struct api *api, const struct node_status *status) {
    exposition_gauge(text, "raftd_connections", "Open HTTP connections, those of other nodes and of gRPC included.",
                     http_connection_count(api->http) + api->grpc_connections);
    exposition_gauge(text, "raftd_watches", "Open watches of commands, and of keys by etcd's API.",
                     status->watches + api->watches);
    exposition_gauge(text, "raftd_query_watches", "Clients that watch a query, or long-poll for a change of its result.",
                     status->query_watches);
    exposition_counter(text, "raftd_query_watch_reads_total",
                       "How often watched queries were evaluated by the state machine.", status->query_watch_reads);
    exposition_gauge(text, "raftd_key_streams", "Open watches of /v1/kv.", status->key_streams);
    exposition_counter(text, "raftd_key_stream_resets_total",
                       "How often a watch of /v1/kv sent all its keys again, because changes were no longer known.",
                       status->key_stream_resets);
    exposition_gauge(text, "raftd_proposals_waiting",
                     "Commands accepted and not yet answered; new ones are rejected (429) beyond --max-queued-commands.",
                     status->commands_waiting);
    exposition_gauge(text, "raftd_proposals_waiting_bytes",
                     "Bytes of the commands accepted and not yet answered; new ones are rejected (429) beyond "
                     "--max-queued-bytes.",
                     status->bytes_waiting);
    exposition_gauge(text, "raftd_queries_waiting", "Queries accepted and not yet answered.", status->queries_waiting);
    exposition_gauge(text, "raftd_peer_requests_waiting", "Requests to other nodes that have no answer yet.",
                     status->calls);
    /* See [memory](limits.md#memory). */
    exposition_gauge(text, "raftd_client_memory_bytes", "Memory that this node holds for its clients.",
                     api->account.used + api->anonymous.used);
    exposition_gauge(text, "raftd_client_memory_peak_bytes", "Highest value of raftd_client_memory_bytes since the start.",
                     api->account.peak + api->anonymous.peak);
    exposition_gauge(text, "raftd_client_memory_max_bytes",
                     "Memory for clients; beyond it the client that holds most is rejected or dropped.",
                     api->account.size + api->anonymous.size);
}

/* -- Other nodes -- */

static void peer_labels(char labels[EXPOSITION_LABELS_SIZE], uint64_t id) {
    snprintf(labels, EXPOSITION_LABELS_SIZE, "peer=\"%" PRIu64 "\"", id);
}

static uint64_t lag_of(const struct node_status *status, const struct raft_peer_status *peer) {
    raft_index last = status->raft.last.index;
    return last > peer->match_index ? last - peer->match_index : 0;
}

static void write_lag(struct exposition *text, const struct api *api, const struct node_status *status) {
    char labels[EXPOSITION_LABELS_SIZE];
    /* Labels: peer. */
    exposition_begin(text, "raftd_peer_match_index", "gauge",
                     "On the leader: the highest index known to be replicated to each peer.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        peer_labels(labels, status->raft.peers[i].id);
        exposition_number(text, labels, status->raft.peers[i].match_index);
    }
    /* Labels: peer. */
    exposition_begin(text, "raftd_peer_lag_entries", "gauge",
                     "On the leader: how many log entries each peer has not acknowledged.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        peer_labels(labels, status->raft.peers[i].id);
        exposition_number(text, labels, lag_of(status, &status->raft.peers[i]));
    }
    /* Labels: peer. */
    exposition_begin(text, "raftd_peer_last_contact_seconds", "gauge",
                     "On the leader: time since each peer last responded.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        uint64_t then_ms = status->raft.peers[i].last_contact_ms;
        peer_labels(labels, status->raft.peers[i].id);
        exposition_seconds(text, labels, api->now_ms > then_ms ? (api->now_ms - then_ms) * 1000 : 0);
    }
}

static void write_states(struct exposition *text, const struct node_status *status) {
    static const struct {
        enum raft_progress_state state;
        const char *name;
    } states[] = {{RAFT_PROBE, "probe"}, {RAFT_REPLICATE, "replicate"}, {RAFT_SNAPSHOT, "snapshot"}};
    char labels[EXPOSITION_LABELS_SIZE];
    /* Labels: peer, state. */
    exposition_begin(text, "raftd_peer_state", "gauge",
                     "On the leader: 1 for each peer's current replication state. replicate: entries are streamed. "
                     "probe: the leader is searching for the last matching entry, or the peer does not respond. "
                     "snapshot: the peer needs entries that were compacted.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        const struct raft_peer_status *peer = &status->raft.peers[i];
        for (size_t j = 0; j < sizeof states / sizeof states[0]; j++) {
            snprintf(labels, sizeof labels, "peer=\"%" PRIu64 "\",state=\"%s\"", peer->id, states[j].name);
            exposition_number(text, labels, peer->state == states[j].state ? 1 : 0);
        }
    }
    /* Labels: peer. */
    exposition_begin(text, "raftd_peer_snapshot_ratio", "gauge",
                     "On the leader: progress of each snapshot transfer to a peer, from 0 to 1.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        if (status->raft.peers[i].state == RAFT_SNAPSHOT && status->snapshot_percent[i] >= 0) {
            peer_labels(labels, status->raft.peers[i].id);
            exposition_real(text, labels, (double)status->snapshot_percent[i] / 100.0);
        }
    }
}

/* Of members that were asked something of the kind. */
static bool is_told(const struct node_status *status, const struct node_metrics_peer *peer, size_t rpc) {
    return members_find(&status->members, peer->id) != NULL &&
           (peer->failed[rpc] > 0 || histogram_count(&peer->round_trips[rpc]) > 0);
}

static void rpc_labels(char labels[EXPOSITION_LABELS_SIZE], uint64_t id, size_t rpc) {
    snprintf(labels, EXPOSITION_LABELS_SIZE, "peer=\"%" PRIu64 "\",rpc=\"%s\"", id, node_metrics_rpc_name(rpc));
}

static void write_round_trips(struct exposition *text, const struct node_metrics *measures,
                              const struct node_status *status) {
    char labels[EXPOSITION_LABELS_SIZE];
    /* Labels: peer, rpc. */
    exposition_begin(text, "raftd_peer_round_trip_seconds", "histogram",
                     "Round-trip time of this node's requests to peers. heartbeat covers the network and the peer's "
                     "event loop; append_entries also includes the peer's disk write.");
    for (size_t i = 0; i < measures->peer_count; i++) {
        for (size_t rpc = 0; rpc < NODE_METRICS_RPC_COUNT; rpc++) {
            if (is_told(status, measures->peers[i], rpc)) {
                rpc_labels(labels, measures->peers[i]->id, rpc);
                exposition_histogram(text, labels, &measures->peers[i]->round_trips[rpc], FIRST_OF_PEERS);
            }
        }
    }
    /* Labels: peer, rpc. */
    exposition_begin(text, "raftd_peer_requests_failed_total", "counter",
                     "Requests of this node that other nodes did not answer.");
    for (size_t i = 0; i < measures->peer_count; i++) {
        for (size_t rpc = 0; rpc < NODE_METRICS_RPC_COUNT; rpc++) {
            if (is_told(status, measures->peers[i], rpc)) {
                rpc_labels(labels, measures->peers[i]->id, rpc);
                exposition_number(text, labels, measures->peers[i]->failed[rpc]);
            }
        }
    }
}

void metrics_traffic_write(struct exposition *text, const struct api *api, const struct node_status *status) {
    write_proposals(text, &api->http_metrics);
    write_requests(text, &api->http_metrics);
    clients_write_metrics(&api->clients, api->now_ms, text);
    write_queues(text, api, status);
    limit_hits_write_metrics(api->limit_hits, text);
    write_lag(text, api, status);
    write_states(text, status);
    write_round_trips(text, node_measures(api->node), status);
}
