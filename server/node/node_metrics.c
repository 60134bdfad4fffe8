#include "server/node/node_metrics.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/work.h"
#include "server/node/node_state.h"
#include "server/node/requests_in_flight.h"

#include <stdlib.h>

void node_metrics_clear(struct node_metrics *metrics) {
    for (size_t i = 0; i < metrics->peer_count; i++) {
        free(metrics->peers[i]);
    }
    *metrics = (struct node_metrics){0};
}

uint64_t node_metrics_now_us(const struct node *node) {
    return node->io.clock_us == NULL ? 0 : node->io.clock_us(node->io.clock_context);
}

uint64_t node_metrics_applied(struct node *node, uint64_t begun_us) {
    uint64_t now_us = node_metrics_now_us(node);
    if (now_us != 0) {
        histogram_add(&node->node_metrics->apply, now_us - begun_us);
    }
    return now_us;
}

void node_metrics_turn_ended(struct node *node) {
    struct node_metrics *metrics = node->node_metrics;
    if (node->applier.is_busy) { /* The standby thread has another meter. */
        return;
    }
    uint64_t work = metrics->has_turned ? work_done - metrics->meter : 0;
    metrics->work += work;
    metrics->turn_work_max = MAX(work, metrics->turn_work_max);
    metrics->meter = work_done;
    metrics->has_turned = true;
}

/* Returns the slot of a peer that is no longer a member, or the last slot if all are members. */
static size_t find_evictable_slot(const struct node *node) {
    const struct node_metrics *metrics = node->node_metrics;
    size_t i = 0;
    while (i + 1 < metrics->peer_count && members_history_find(&node->members_history, metrics->peers[i]->id) != NULL) {
        i++;
    }
    return i;
}

static struct node_metrics_peer *find_or_add_peer(struct node *node, raft_node_id id) {
    struct node_metrics *metrics = node->node_metrics;
    for (size_t i = 0; i < metrics->peer_count; i++) {
        if (metrics->peers[i]->id == id) {
            return metrics->peers[i];
        }
    }
    size_t slot = metrics->peer_count;
    if (slot == NODE_METRICS_PEERS_MAX) {
        slot = find_evictable_slot(node);
    } else {
        metrics->peers[metrics->peer_count++] = memory_alloc(sizeof(struct node_metrics_peer));
    }
    *metrics->peers[slot] = (struct node_metrics_peer){.id = id};
    return metrics->peers[slot];
}

void node_metrics_call_ended(struct node *node, const struct call *call, bool responded) {
    if (call->begun_us == 0 || call->kind == MESSAGE_PROBE) { /* Probes are not measured; some have no node ID. */
        return;
    }
    size_t rpc = call->heartbeat ? (size_t)NODE_METRICS_HEARTBEAT : (size_t)call->kind;
    struct node_metrics_peer *peer = find_or_add_peer(node, call->to);
    if (responded) {
        histogram_add(&peer->round_trips[rpc], call->elapsed_us);
    } else {
        peer->failed[rpc]++;
    }
}
