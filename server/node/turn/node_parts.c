#include "server/node/turn/node_parts.h"

#include "server/base/memory.h"

#include <stdlib.h>

struct node *node_parts_create(void) {
    struct node_parts *parts = memory_zalloc(sizeof *parts);
    struct node *node = &parts->node;
    node->wake_ms = &parts->wake_ms;
    node->disk_watch = &parts->disk_watch;
    node->disk_space = &parts->disk_space;
    node->outbox = &parts->outbox;
    node->requests_in_flight = &parts->requests_in_flight;
    node->contacts = &parts->contacts;
    node->peer_table = &parts->peer_table;
    node->proposals = &parts->proposals;
    node->forwards = &parts->forwards;
    node->state_quota = &parts->state_quota;
    node->cluster_time = &parts->cluster_time;
    node->level_raise = &parts->level_raise;
    node->reads = &parts->reads;
    node->log_reads = &parts->log_reads;
    node->watches = &parts->watches;
    node->query_watches = &parts->query_watches;
    node->key_streams = &parts->key_streams;
    node->leader_transfer = &parts->leader_transfer;
    node->leader_shutdown = &parts->leader_shutdown;
    node->member_requests = &parts->member_requests;
    node->member_change_leader = &parts->member_change_leader;
    node->snapshots = &parts->snapshots;
    node->snapshot_requests = &parts->snapshot_requests;
    node->snapshot_sends = &parts->snapshot_sends;
    node->snapshot_receipt = &parts->snapshot_receipt;
    node->formation = &parts->formation;
    node->discovery = &parts->discovery;
    node->joining = &parts->joining;
    node->admission = &parts->admission;
    node->leaderless = &parts->leaderless;
    node->reservations = &parts->reservations;
    node->state_differs = &parts->state_differs;
    node->state_repair = &parts->state_repair;
    node->events = &parts->events;
    node->node_metrics = &parts->node_metrics;
    node->traces = &parts->traces;
    node->failovers = &parts->failovers;
    return node;
}

void node_parts_destroy(struct node *node) {
    raft_destroy(node->core);
    members_history_clear(&node->members_history);
    entry_cache_clear(&node->cache);
    outbox_clear(node->outbox);
    requests_in_flight_clear(node->requests_in_flight);
    contacts_clear(node->contacts);
    peer_table_clear(node->peer_table);
    proposals_clear(node->proposals);
    forwards_clear(node->forwards);
    node->disk_ended = true; /* A replaced state that only a stream still holds is freed on this thread. */
    key_streams_clear(node->key_streams);
    reads_clear(node->reads);
    log_reads_clear(node->log_reads);
    watches_clear(node->watches);
    query_watches_clear(node->query_watches);
    leader_transfer_clear(node->leader_transfer);
    snapshot_sends_clear(node->snapshot_sends);
    snapshot_receipt_clear(node->snapshot_receipt);
    disk_watch_clear(node->disk_watch);
    disk_space_clear(node->disk_space);
    member_requests_clear(node->member_requests);
    snapshot_requests_clear(node->snapshot_requests);
    node_metrics_clear(node->node_metrics);
    applier_clear(&node->applier, node->options.machine);
    free(node);
}
