/* Writes /metrics. `make docs` writes the tables of docs/metrics.md from the calls that begin a family, here and in other
 * files. A comment above such a call lists the family's labels, and adds to its help text. */
#include "api/routes/handlers.h"

#include "api/http/answer.h"
#include "api/http/extension_api.h"
#include "api/http/http.h"
#include "api/http/readiness.h"
#include "api/metrics/exposition.h"
#include "api/metrics/process.h"
#include "api/routes/drift_metrics.h"
#include "api/routes/operations.h"
#include "api/routes/query.h"
#include "api/routes/status.h"
#include "server/machine/registry.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The lowest bucket bound of each histogram, as a power of two in microseconds. Shorter times are of no interest. */
enum { FIRST_OF_WRITES = 6, FIRST_OF_APPLYING = 0, FIRST_OF_REQUESTS = 7, FIRST_OF_PEERS = 6 };

static void write_identity(struct exposition *text, const struct api *api, const struct node_status *status) {
    char labels[EXPOSITION_LABELS_SIZE];
    char value[EXPOSITION_VALUE_SIZE];
    /* Labels: version. */
    exposition_begin(text, "raftd_build_info", "gauge", "Always 1; the version of the program is in the label.");
    snprintf(labels, sizeof labels, "version=\"%s\"", exposition_value(RAFTD_VERSION, value));
    exposition_number(text, labels, 1);
    /* Labels: node, cluster, machine. */
    exposition_begin(text, "raftd_node_info", "gauge",
                     "Always 1; the labels identify the node, its cluster and its state machine. cluster is empty while "
                     "the node belongs to none.");
    snprintf(labels, sizeof labels, "node=\"%" PRIu64 "\",cluster=\"%s\",machine=\"%s\"", status->id, status->cluster_id,
             exposition_value(machine_skip_service_prefix(api->options.machine->name), value));
    exposition_number(text, labels, 1);
}

static void write_role(struct exposition *text, const struct api *api, const struct node_status *status) {
    /* Labels: role. */
    exposition_begin(text, "raftd_role", "gauge", "1 for the role that this node has now, 0 for the others.");
    for (int i = NODE_LEADER; i <= NODE_REMOVED; i++) {
        char labels[EXPOSITION_LABELS_SIZE];
        snprintf(labels, sizeof labels, "role=\"%s\"", node_role_name((enum node_role)i));
        exposition_number(text, labels, i == (int)status->role ? 1 : 0);
    }
    char why[PROBLEM_DETAIL_SIZE];
    exposition_gauge(text, "raftd_ready",
                     "1 when /readyz succeeds: the node knows a leader, has caught up, and has started any service.",
                     readiness_check(api, why, sizeof why) ? 1 : 0);
    exposition_gauge(text, "raftd_term", "This node's current term; it grows with every election.",
                     status->raft.hard_state.term);
    exposition_gauge(text, "raftd_leader", "Id of the leader as seen by this node, 0 if there is none.",
                     status->raft.leader);
    exposition_counter(text, "raftd_leader_changes_total",
                       "New leaders that this node has seen; the same node in another term counts again.",
                       status->leader_changes);
    exposition_counter(text, "raftd_elections_total", "Elections that this node has started as a candidate.",
                       status->elections);
}

static void write_members(struct exposition *text, const struct node_status *status) {
    uint64_t voters = members_count_voters(&status->members);
    /* It changes when an [upgrade](upgrade.md) is finished. */
    exposition_gauge(text, "raftd_level",
                     "Feature level of the cluster, which determines what its nodes store and compute.", status->level);
    exposition_gauge(text, "raftd_level_known", "Highest feature level that this node's raftd supports.",
                     status->newest_level);
    exposition_gauge(text, "raftd_members", "Members in the configuration, learners included; 0 before there is one.",
                     status->members.count);
    exposition_gauge(text, "raftd_voters", "Members that vote; a majority of them must be reachable.", voters);
}

static void write_log(struct exposition *text, const struct node_status *status) {
    exposition_gauge(text, "raftd_first_index", "First index in this node's log; earlier entries are in a snapshot.",
                     status->raft.first_index);
    exposition_gauge(text, "raftd_last_index", "Last index in this node's log.", status->raft.last.index);
    exposition_gauge(text, "raftd_commit_index", "Highest index that this node knows to be committed.",
                     status->raft.commit_index);
    exposition_gauge(text, "raftd_applied_index", "Highest index applied to this node's state machine.",
                     status->applied_index);
}

static void write_snapshots(struct exposition *text, const struct node_status *status) {
    exposition_gauge(text, "raftd_snapshot_index", "Last index in this node's newest snapshot, 0 before the first.",
                     status->snapshot.id.index);
    exposition_gauge(text, "raftd_snapshot_bytes", "Size of this node's newest snapshot.", status->snapshot.length);
    exposition_counter(text, "raftd_snapshots_taken_total", "Snapshots that this node has written itself.",
                       status->snapshots_taken);
    exposition_counter(text, "raftd_snapshots_failed_total", "Snapshots that this node could not write; its log says why.",
                       status->snapshots_failed);
    exposition_counter(text, "raftd_snapshots_installed_total",
                       "Snapshots that this node got from a leader, because it was too far behind or its state differed.",
                       status->snapshots_installed);
    exposition_begin(text, "raftd_snapshot_duration_seconds", "gauge",
                     "How long this node took to write its last snapshot.");
    exposition_seconds(text, NULL, status->snapshot_duration_ms * 1000);
}

static void write_disk(struct exposition *text, const struct api *api, const struct node_disk_status *disk) {
    struct histogram durations;
    api->host.disk_writes(api->host.context, &durations);
    /* Its count is the number of syncs. */
    exposition_begin(text, "raftd_disk_write_duration_seconds", "histogram",
                     "How long one batch took to be written to the log and synced, regardless of its number of entries.");
    exposition_histogram(text, NULL, &durations, FIRST_OF_WRITES);
    exposition_gauge(text, "raftd_disk_waiting_writes", "Writes that the disk has not finished.", disk->writes_waiting);
    exposition_gauge(text, "raftd_disk_waiting_bytes", "Approximate bytes of the writes that the disk has not finished.",
                     disk->bytes_waiting);
    exposition_begin(text, "raftd_disk_oldest_write_seconds", "gauge",
                     "How long the oldest unfinished write has taken so far; 0 if there is none.");
    exposition_seconds(text, NULL, disk->oldest_write_ms * 1000);
    exposition_gauge(text, "raftd_disk_stalled",
                     "1 when the disk completed no write for an election timeout: until it has recovered, "
                     "this node leads only if no other can.",
                     disk->stalled ? 1 : 0);
    exposition_gauge(text, "raftd_storage_full", "1 while the disk has no space for commands, which are rejected (507).",
                     disk->full ? 1 : 0);
    exposition_gauge(text, "raftd_storage_unwritable",
                     "1 while an error, such as a wrong owner, keeps this node from writing to its data directory.",
                     disk->error != 0 ? 1 : 0);
    exposition_gauge(text, "raftd_storage_files_lost",
                     "1 while a file that this node needs to start is missing or truncated.",
                     disk->files.lost[0] != '\0' ? 1 : 0);
    /* Labels: part. The value is about a second old. */
    exposition_begin(text, "raftd_storage_bytes", "gauge",
                     "Bytes of this node's data directory without its reserve: leveldb (the log, mostly), and snapshots.");
    exposition_number(text, "part=\"leveldb\"", api_measure_log_bytes(api));
    exposition_number(text, "part=\"snapshots\"", api->host.snapshots_bytes(api->host.context));
    if (disk->free_bytes != UINT64_MAX) {
        exposition_gauge(text, "raftd_storage_free_bytes",
                         "Bytes free on the data directory's file system, without what raftd holds in reserve.",
                         disk->free_bytes);
    }
}

static void write_key_history(struct exposition *text, const struct node_key_history_status *history) {
    if (!history->exists) {
        return;
    }
    /* Only with `hashmap`. */
    exposition_gauge(text, "raftd_key_history_bytes", "Size of the history of keys, which is outside the quota.",
                     history->bytes);
    /* Only with `hashmap`. */
    exposition_gauge(text, "raftd_key_history_max_bytes",
                     "The budget for the history of keys while this node leads, --history-bytes.", history->max_bytes);
}

static void write_quota(struct exposition *text, const struct node_quota_status *quota) {
    if (!quota->known) {
        return;
    }
    /* Only if the state machine reports its size. */
    exposition_gauge(text, "raftd_state_bytes", "Size of the state machine's state, without its history.", quota->bytes);
    /* Only if the state machine reports its size. */
    exposition_gauge(text, "raftd_state_history_bytes",
                     "Size of the history, which the leader drops to stay within the quota.", quota->history_bytes);
    /* Only if the state machine reports its size. */
    exposition_gauge(text, "raftd_state_max_bytes", "The quota of this node, --max-state-bytes; 0 if there is none.",
                     quota->max_bytes);
    /* Only if the state machine reports its size. */
    exposition_gauge(text, "raftd_state_full", "1 while the state has reached the quota of this node or of its leader.",
                     quota->full || quota->leader_full ? 1 : 0);
    /* Only if the state machine reports its size. */
    exposition_counter(text, "raftd_state_quota_rejections_total",
                       "Commands that this node rejected as the leader because of the quota.", quota->rejected);
}

static void write_machine(struct exposition *text, const struct api *api, const struct node_status *status) {
    exposition_begin(text, "raftd_apply_duration_seconds", "histogram", "How long it took to apply one log entry.");
    exposition_histogram(text, NULL, &node_measures(api->node)->apply, FIRST_OF_APPLYING);
    exposition_counter(text, "raftd_work_total", "Work of the event loop: keys visited, and units of 256 bytes.",
                       node_measures(api->node)->work);
    exposition_gauge(text, "raftd_work_turn_max", "The most work that one turn of the event loop has done.",
                     node_measures(api->node)->turn_work_max);
    write_quota(text, &status->quota);
    write_key_history(text, &status->key_history);
    exposition_gauge(text, "raftd_sessions", "Open sessions; some may have expired.", status->sessions);
    exposition_gauge(text, "raftd_idempotency_keys", "Idempotency keys remembered; some may have expired.", status->keys);
    exposition_gauge(text, "raftd_idempotency_key_retention_seconds",
                     "Age up to which every idempotency key is remembered: 3600, unless there were too many.",
                     status->key_retention_ms / 1000);
    exposition_gauge(text, "raftd_state_diverged",
                     "1 while this node's state differs from the majority's: it serves no queries until it is "
                     "repaired.",
                     status->diverged_since != 0 ? 1 : 0);
    exposition_gauge(text, "raftd_divergence_alarm",
                     "1 on a leader while states differ and no majority of voters agrees on one.",
                     status->divergence_alarm ? 1 : 0);
}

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
    /* Labels: consistency. Only successful queries count. */
    exposition_begin(text, "raftd_query_duration_seconds", "histogram",
                     "How long a client waited for a query to be answered, by consistency.");
    for (int i = 0; i < HTTP_METRICS_CONSISTENCY_COUNT; i++) {
        char labels[EXPOSITION_LABELS_SIZE];
        snprintf(labels, sizeof labels, "consistency=\"%s\"", query_consistency_name((enum node_consistency)i));
        exposition_histogram(text, labels, &figures->query[i], FIRST_OF_REQUESTS);
    }
}

static void request_labels(char labels[EXPOSITION_LABELS_SIZE], int class, int status) {
    snprintf(labels, EXPOSITION_LABELS_SIZE, "route=\"%s\",status=\"%dxx\"", route_class_name((enum route_class) class),
             status + 2);
}

static void write_requests(struct exposition *text, const struct http_metrics *figures) {
    char labels[EXPOSITION_LABELS_SIZE];
    /* Labels: route, status. `status` is a class such as `2xx`. The other routes are `propose`, `query`, `session`,
     * `watch`, `status`, `admin`, `peer`, `monitor` and `page`. */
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
    exposition_gauge(text, "raftd_waiting_writes", "Writes that wait for their condition at this leader.",
                     status->waiting_writes);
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
    /* See [memory](limits.md#for-clients). */
    exposition_gauge(text, "raftd_client_memory_bytes", "Memory that this node holds for its clients.",
                     api->account.used + api->anonymous.used);
    exposition_gauge(text, "raftd_client_memory_peak_bytes", "Highest value of raftd_client_memory_bytes since the start.",
                     api->account.peak + api->anonymous.peak);
    exposition_gauge(text, "raftd_client_memory_max_bytes",
                     "Memory for clients; beyond it the client that holds most is rejected or dropped.",
                     api->account.size + api->anonymous.size);
}

/* -- Other nodes -- */

static const char *peer_labels(char labels[EXPOSITION_LABELS_SIZE], uint64_t id) {
    snprintf(labels, EXPOSITION_LABELS_SIZE, "peer=\"%" PRIu64 "\"", id);
    return labels;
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
        exposition_number(text, peer_labels(labels, status->raft.peers[i].id), status->raft.peers[i].match_index);
    }
    /* Labels: peer. */
    exposition_begin(text, "raftd_peer_lag_entries", "gauge",
                     "On the leader: how many log entries each peer has not acknowledged.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        exposition_number(text, peer_labels(labels, status->raft.peers[i].id), lag_of(status, &status->raft.peers[i]));
    }
    /* Labels: peer. */
    exposition_begin(text, "raftd_peer_last_contact_seconds", "gauge",
                     "On the leader: time since each peer last responded.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        uint64_t then_ms = status->raft.peers[i].last_contact_ms;
        exposition_seconds(text, peer_labels(labels, status->raft.peers[i].id),
                           api->now_ms > then_ms ? (api->now_ms - then_ms) * 1000 : 0);
    }
}

static void write_states(struct exposition *text, const struct node_status *status) {
    char labels[EXPOSITION_LABELS_SIZE];
    /* Labels: peer, state. */
    exposition_begin(text, "raftd_peer_state", "gauge",
                     "On the leader: 1 for each peer's current replication state. replicate: entries are streamed. "
                     "probe: the leader is searching for the last matching entry, or the peer does not respond. "
                     "snapshot: the peer needs entries that were compacted.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        const struct raft_peer_status *peer = &status->raft.peers[i];
        for (enum raft_progress_state state = RAFT_PROBE; state <= RAFT_SNAPSHOT; state++) {
            snprintf(labels, sizeof labels, "peer=\"%" PRIu64 "\",state=\"%s\"", peer->id, status_peer_state_name(state));
            exposition_number(text, labels, peer->state == state ? 1 : 0);
        }
    }
    /* Labels: peer. */
    exposition_begin(text, "raftd_peer_snapshot_ratio", "gauge",
                     "On the leader: progress of each snapshot transfer to a peer, from 0 to 1.");
    for (size_t i = 0; i < status->raft.peer_count; i++) {
        if (status->raft.peers[i].state == RAFT_SNAPSHOT && status->snapshot_percent[i] >= 0) {
            exposition_real(text, peer_labels(labels, status->raft.peers[i].id),
                            (double)status->snapshot_percent[i] / 100.0);
        }
    }
}

/* Returns true if the peer is a member, and was sent a request of this kind. */
static bool has_requests(const struct node_status *status, const struct node_metrics_peer *peer, size_t rpc) {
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
            if (has_requests(status, measures->peers[i], rpc)) {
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
            if (has_requests(status, measures->peers[i], rpc)) {
                rpc_labels(labels, measures->peers[i]->id, rpc);
                exposition_number(text, labels, measures->peers[i]->failed[rpc]);
            }
        }
    }
}

/* -- The process -- */

static void known_gauge(struct exposition *text, const char *family, const char *help, uint64_t number) {
    if (number != PROCESS_UNKNOWN) {
        exposition_gauge(text, family, help, number);
    }
}

static void write_process(struct exposition *text, const struct api *api) {
    struct process_figures process;
    process_read(&process);
    exposition_begin(text, "process_cpu_seconds_total", "counter", "User and system CPU time used, of all threads.");
    exposition_seconds(text, NULL, process.cpu_us);
    exposition_begin(text, "process_start_time_seconds", "gauge", "When the process started, in seconds since 1970.");
    exposition_real(text, NULL, (double)api->started_wall_ms / 1000.0);
    known_gauge(text, "process_resident_memory_bytes", "Memory in use, LevelDB's mapped tables included.",
                process.resident_bytes);
    known_gauge(text, "process_virtual_memory_bytes", "Address space in use.", process.virtual_bytes);
    known_gauge(text, "process_open_fds", "Open file descriptors.", process.open_descriptors);
    known_gauge(text, "process_max_fds", "Maximum number of open file descriptors.", process.max_descriptors);
    exposition_gauge(text, "raftd_uptime_seconds", "Seconds since the process started.",
                     (api->now_ms - api->options.started_ms) / 1000);
}

static void write_backups(struct exposition *text, const struct backups *backups) {
    struct backups_status status;
    backups_status(backups, &status);
    /* Only with that option. */
    exposition_counter(text, "raftd_backups_total", "Backups that this node has put into --backup-dir.", status.taken);
    /* Only with `--backup-dir`. */
    exposition_counter(text, "raftd_backups_failed_total",
                       "Backups that this node could not write; its log says why, and it tries again.", status.failed);
    /* Only with `--backup-dir`. Only the leader keeps it up to date. */
    exposition_gauge(text, "raftd_backup_index",
                     "Index of the newest backup that this node has written or found, 0 for none.", status.index);
    /* Only with `--backup-dir`. */
    exposition_gauge(text, "raftd_backup_timestamp_seconds",
                     "When the newest backup was written, or found to be still current, in seconds since 1970.",
                     (uint64_t)status.time);
}

static void write_options(struct exposition *text, const struct api *api) {
    if (api->options.backups != NULL) {
        write_backups(text, api->options.backups);
    }
    if (api->options.audit != NULL) {
        /* Only with `--audit-log`. */
        exposition_counter(text, "raftd_audit_failures_total", "Lines of the audit log that could not be written.",
                           audit_failures(api->options.audit));
    }
    if (api->options.tokens != NULL) {
        /* Only with tokens. */
        exposition_gauge(text, "raftd_token_file_invalid",
                         "1 while the node's token file has an invalid line, or cannot be read.",
                         tokens_is_file_invalid(api->options.tokens) ? 1 : 0);
    }
    int64_t expiry_s = api_certificate_expiry_s(api);
    if (expiry_s != 0) {
        /* Only with TLS. */
        exposition_gauge(text, "raftd_tls_certificate_expires_seconds",
                         "When this node's certificate or its authority's expires, in seconds since 1970.",
                         (uint64_t)expiry_s);
    }
}

void metrics_handle(struct request *request) {
    const struct api *api = request->api;
    struct node_status *status = api_read_status(api);
    struct exposition text = {.family = NULL};
    write_identity(&text, api, status);
    write_role(&text, api, status);
    write_members(&text, status);
    write_log(&text, status);
    write_machine(&text, api, status);
    operations_write_metrics(api, status, &text);
    write_snapshots(&text, status);
    write_disk(&text, api, &status->disk);
    write_proposals(&text, &api->http_metrics);
    write_requests(&text, &api->http_metrics);
    clients_write_metrics(&api->clients, api->now_ms, &text);
    write_queues(&text, api, status);
    limit_hits_write_metrics(api->limit_hits, &text);
    write_lag(&text, api, status);
    write_states(&text, status);
    write_round_trips(&text, node_measures(api->node), status);
    drift_metrics_write(request->api, status, &text);
    write_options(&text, api);
    write_process(&text, api);
    if (api->options.extension_api != NULL && api->options.extension_api->write_metrics != NULL) {
        api->options.extension_api->write_metrics(api, status, &text);
    }
    free(status);
    answer_written(request, &(struct answer){.status = 200, .content_type = EXPOSITION_TYPE}, &text.text);
}
