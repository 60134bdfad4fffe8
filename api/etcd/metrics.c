/* Writes the series that etcd's alerts and dashboards read, under etcd's names (docs/metrics.md). */
#include "api/etcd/internal.h"

#include "api/grpc/grpc.h"
#include "api/metrics/exposition.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { FIRST_BUCKET = 6 }; /* Histograms begin at 64 microseconds. */

static void write_server(struct exposition *text, const struct api *api, const struct node_status *status) {
    const uint64_t *outcomes = api->http_metrics.commands;
    struct node_brief brief;
    node_brief(api->node, &brief);
    /* Labels: server_version. */
    exposition_begin(text, "etcd_server_version", "gauge", "Always 1; the label has the version that clients are shown.");
    exposition_number(text, "server_version=\"" GATEWAY_VERSION "\"", 1);
    exposition_gauge(text, "etcd_server_has_leader",
                     "1 if this node knows a leader, and no restore is waiting for a member.",
                     status->raft.leader != 0 && !brief.awaits_members);
    exposition_gauge(text, "etcd_server_is_leader", "1 if this node is the leader.", status->role == NODE_LEADER);
    exposition_counter(text, "etcd_server_leader_changes_seen_total", "New leaders that this node has seen.",
                       status->leader_changes);
    exposition_counter(text, "etcd_server_proposals_failed_total",
                       "Commands that were rejected because of the cluster's state, or whose outcome is unknown.",
                       outcomes[HTTP_METRICS_REJECTED] + outcomes[HTTP_METRICS_UNKNOWN]);
    exposition_gauge(text, "etcd_server_proposals_pending", "Commands that have no response yet.",
                     status->commands_waiting);
    exposition_gauge(text, "etcd_server_proposals_committed_total", "The commit index.", status->raft.commit_index);
    exposition_gauge(text, "etcd_server_proposals_applied_total", "The applied index.", status->applied_index);
}

static void write_storage(struct exposition *text, const struct api *api, const struct node_quota_status *quota) {
    struct histogram durations;
    api->host.disk_writes(api->host.context, &durations);
    exposition_begin(text, "etcd_disk_wal_fsync_duration_seconds", "histogram",
                     "Time to write one batch to the log and sync it.");
    exposition_histogram(text, NULL, &durations, FIRST_BUCKET);
    exposition_gauge(text, "etcd_mvcc_db_total_size_in_bytes", "Size of the state, as the quota counts it.", quota->bytes);
    exposition_gauge(text, "etcd_mvcc_db_total_size_in_use_in_bytes", "The same size: the state has no free pages.",
                     quota->bytes);
    if (quota->max_bytes != 0) { /* With 0, the alerts on the quota would always fire. */
        /* It is missing if there is none. */
        exposition_gauge(text, "etcd_server_quota_backend_bytes", "The quota of this node.", quota->max_bytes);
    }
}

/* -- Peers -- */

/* Formats a label with a member's ID, in hexadecimal as in etcd. Returns `out_label`. */
static const char *format_member(const char *name, raft_node_id id, char out_label[EXPOSITION_LABELS_SIZE]) {
    snprintf(out_label, EXPOSITION_LABELS_SIZE, "%s=\"%" PRIx64 "\"", name, id);
    return out_label;
}

static void write_peer_requests(struct exposition *text, const struct node_metrics *metrics,
                                const struct members *members) {
    char label[EXPOSITION_LABELS_SIZE];
    /* Labels: To. */
    exposition_begin(text, "etcd_network_peer_round_trip_time_seconds", "histogram",
                     "Round-trip time of the heartbeats that this node has sent as the leader.");
    for (size_t i = 0; i < metrics->peer_count; i++) {
        const struct node_metrics_peer *peer = metrics->peers[i];
        if (members_find(members, peer->id) != NULL) {
            exposition_histogram(text, format_member("To", peer->id, label), &peer->round_trips[NODE_METRICS_HEARTBEAT],
                                 FIRST_BUCKET);
        }
    }
    /* Labels: To. */
    exposition_begin(text, "etcd_network_peer_sent_failures_total", "counter", "Requests that got no response.");
    for (size_t i = 0; i < metrics->peer_count; i++) {
        const struct node_metrics_peer *peer = metrics->peers[i];
        uint64_t failures = 0;
        for (size_t rpc = 0; rpc < NODE_METRICS_RPC_COUNT; rpc++) {
            failures += peer->failed[rpc];
        }
        if (members_find(members, peer->id) != NULL) {
            exposition_number(text, format_member("To", peer->id, label), failures);
        }
    }
}

/* Writes one sample for each other member. */
static void write_peer_bytes(struct exposition *text, const struct peer_traffic *traffic, const struct node_status *status,
                             bool sent) {
    for (size_t i = 0; i < status->members.count; i++) {
        char label[EXPOSITION_LABELS_SIZE];
        struct peer_bytes peer = peer_traffic_find(traffic, status->members.list[i].id);
        if (peer.id != status->id) {
            exposition_number(text, format_member(sent ? "To" : "From", peer.id, label), sent ? peer.sent : peer.received);
        }
    }
}

/* -- Calls -- */

static const char *name_call_type(const struct grpc_method *method) {
    if (method->streams) {
        return "bidi_stream";
    }
    bool is_probe = method->class == ROUTE_CLASS_MONITOR; /* Probes are not rows of the table of etcd's methods. */
    return (is_probe ? method->endless : gateway_method_of_rpc(method)->streams) ? "server_stream" : "unary";
}

/* Formats the labels of a method, and of a status unless `code` is NULL. Returns `out_labels`. */
static const char *format_call(const struct grpc_method *method, const char *code,
                               char out_labels[EXPOSITION_LABELS_SIZE]) {
    const char *service = method->path + 1;
    const char *slash = strchr(service, '/');
    int size = code != NULL ? snprintf(out_labels, EXPOSITION_LABELS_SIZE, "grpc_code=\"%s\",", code) : 0;
    snprintf(out_labels + size, EXPOSITION_LABELS_SIZE - (size_t)size,
             "grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\"", slash + 1, (int)(slash - service), service,
             name_call_type(method));
    return out_labels;
}

static void write_calls(struct exposition *text, struct grpc_counters *counters) {
    /* Dashboards show open streams as started minus handled, so these series exist before the first call. */
    static const char *const always[] = {"/etcdserverpb.KV/Range", "/etcdserverpb.Watch/Watch",
                                         "/etcdserverpb.Lease/LeaseKeepAlive"};
    for (size_t i = 0; i < sizeof always / sizeof always[0]; i++) {
        (void)grpc_counters_find(counters, gateway_find_method(always[i], strlen(always[i])));
    }
    char labels[EXPOSITION_LABELS_SIZE];
    /* Labels: grpc_type, grpc_service, grpc_method. Calls over gRPC and JSON count, except watches and keep-alives over
     * JSON. */
    exposition_begin(text, "grpc_server_started_total", "counter", "Calls that have begun.");
    for (size_t i = 0; i < counters->count; i++) {
        exposition_number(text, format_call(counters->methods[i].method, NULL, labels), counters->methods[i].started);
    }
    /* Labels: grpc_type, grpc_service, grpc_method, grpc_code. A series appears with the first call of its method. */
    exposition_begin(text, "grpc_server_handled_total", "counter", "Calls that have ended, by their status.");
    for (size_t i = 0; i < counters->count; i++) {
        const struct grpc_method_counts *counts = &counters->methods[i];
        for (enum grpc_code code = GRPC_OK; code <= GRPC_UNAUTHENTICATED; code++) {
            /* rate() misses the step with which a series appears, so the usual failure begins at 0, too. */
            if (counts->handled[code] > 0 || code == GRPC_OK || code == GRPC_UNAVAILABLE) {
                exposition_number(text, format_call(counts->method, grpc_code_name(code), labels), counts->handled[code]);
            }
        }
    }
    exposition_counter(text, "etcd_network_client_grpc_sent_bytes_total", "Bytes of the gRPC messages sent to clients.",
                       counters->sent_bytes);
    exposition_counter(text, "etcd_network_client_grpc_received_bytes_total",
                       "Bytes of the gRPC messages received from clients.", counters->received_bytes);
}

void gateway_write_metrics(const struct api *api, const struct node_status *status, struct exposition *text) {
    write_server(text, api, status);
    write_storage(text, api, &status->quota);
    write_peer_requests(text, node_measures(api->node), &status->members);
    /* Labels: To. The bodies of requests and responses count. */
    exposition_begin(text, "etcd_network_peer_sent_bytes_total", "counter", "Bytes of the messages sent to a member.");
    write_peer_bytes(text, peers_traffic(api->peers), status, true);
    /* Labels: From. */
    exposition_begin(text, "etcd_network_peer_received_bytes_total", "counter",
                     "Bytes of the messages received from a member.");
    write_peer_bytes(text, peers_traffic(api->peers), status, false);
    write_calls(text, grpc_counters(api->grpc));
}
