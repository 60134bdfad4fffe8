#include "server/node/turn/invariants.h"

#include "server/base/invariant.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/node/clients/peer_queries.h"
#include "server/node/state_hold.h"
#include "server/node/turn/node_parts.h"

/* -- Invariants -- */

static void check_applied_entry(const struct node *node) {
    const struct raft_entry_id applied = node->applier.applied;
    const raft_index committed = raft_commit_index(node->core);
    INVARIANT("the state is at a committed entry of the log",
              raft_base(node->core).index <= applied.index && applied.index <= committed &&
                  committed <= raft_last_index(node->core) && raft_term_at(node->core, applied.index) == applied.term);
}

/* The core may be ahead of the cache, since the end of a turn can append entries. */
static void check_cached_range(const struct node *node) {
    const raft_index stored = MAX(raft_persisted_index(node->core), raft_base(node->core).index);
    INVARIANT("the cache continues the stored log",
              entry_cache_first(&node->cache) <= stored + 1 && node->cache.next <= raft_last_index(node->core) + 1);
}

void node_check_invariants(const struct node *node) {
    proposals_check_invariants(node);
    forwards_check_invariants(node);
    wait_queues_check_invariants(node->wait_queues);
    reads_check_invariants(node);
    peer_queries_check_invariants(node);
    service_queries_check_invariants(node->service_queries);
    log_reads_check_invariants(node->log_reads);
    watches_check_invariants(node->watches);
    query_watches_check_invariants(node->query_watches);
    key_streams_check_invariants(node->key_streams);
    state_hold_check_invariants(node);
    entry_cache_check_invariants(&node->cache);
    if (node->core == NULL) {
        return;
    }
    check_applied_entry(node);
    check_cached_range(node);
    outbox_check_invariants(node);
    snapshots_check_invariants(node);
    snapshot_receipt_check_invariants(node);
    snapshot_sends_check_invariants(node);
    preparer_check_invariants(node);
}

const char *node_find_leftover(const struct node *node) {
    const struct proposals *proposals = node->proposals;
    const struct reads *reads = node->reads;
    if (node->forwards->list != NULL || node->forwards->in_doubt != NULL) {
        return "a forward";
    }
    if (proposals->commands_waiting > 0 || proposals->finished.head != NULL ||
        !memory_rest_is_zero(proposals->buckets, 0, sizeof proposals->buckets)) {
        return "a proposal";
    }
    if (reads->count > 0 || reads->peer_count > 0 || reads->request_count > 0 || reads->forwards.count > 0) {
        return "a query";
    }
    if (node->waiters->by_id != nullptr || node->wait_queues->waiter_count > 0) {
        return "a write that waits";
    }
    if (node->log_reads->count > 0) {
        return "a read of the log";
    }
    if (node->leader_transfer->requests.count > 0 || node->member_requests->requests.count > 0 ||
        node->snapshot_requests->list.count > 0 || node->level_raise->waits.count > 0) {
        return "an operator's request";
    }
    if (node->snapshot_receipt->count > 0 || node->snapshot_receipt->storing > 0 ||
        node->snapshot_receipt->early_count > 0) {
        return "a chunk of a snapshot";
    }
    return NULL;
}
