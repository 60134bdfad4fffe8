/* Measures durations for /metrics: how long entries take to apply, and the round trips of requests to other nodes. The
 * node's own logic never reads them.
 *
 * The clock is node_io.clock_us. Without it, nothing is measured. */
#ifndef RAFTD_NODE_METRICS_H
#define RAFTD_NODE_METRICS_H

#include "server/base/histogram.h"
#include "server/peers/message.h"

struct node;
struct call;

enum {
    NODE_METRICS_HEARTBEAT = MESSAGE_KIND_COUNT, /* AppendEntries without entries, which waits for no disk. */
    NODE_METRICS_RPC_COUNT,
    NODE_METRICS_PEERS_MAX = 2 * RAFT_MEMBERS_MAX /* When the table is full, former members are evicted first. */
};

struct node_metrics_peer {
    raft_node_id id;
    struct histogram round_trips[NODE_METRICS_RPC_COUNT]; /* Durations of requests that got a response. */
    uint64_t failed[NODE_METRICS_RPC_COUNT];              /* The number of requests that got no response. */
};

struct node_metrics {
    struct histogram apply;                                  /* The time to apply one entry of any type. */
    uint64_t work;                                           /* Units of all turns (server/base/work.h). */
    uint64_t turn_work_max;                                  /* Units of the longest turn. */
    uint64_t meter;                                          /* `work_done` after the last turn. */
    bool has_turned;                                         /* `meter` is set. The replay at a start is not a turn. */
    size_t peer_count;                                       /* The number of peers that requests were sent to. */
    struct node_metrics_peer *peers[NODE_METRICS_PEERS_MAX]; /* Owned. */
};

/* Returns the name of an RPC for metric labels. */
static inline const char *node_metrics_rpc_name(size_t rpc) {
    return rpc == NODE_METRICS_HEARTBEAT ? "heartbeat" : message_kind_name((enum message_kind)rpc);
}

void node_metrics_clear(struct node_metrics *metrics);

/* Returns the time in microseconds, or 0 if there is no clock. */
uint64_t node_metrics_now_us(const struct node *node);
/* Records the time taken to apply an entry since `begun_us`. Returns the current time, which is the next entry's start. */
uint64_t node_metrics_applied(struct node *node, uint64_t begun_us);
/* Records the work since the end of the previous turn. */
void node_metrics_turn_ended(struct node *node);
/* Records the round trip or the failure of an outgoing request. */
void node_metrics_call_ended(struct node *node, const struct call *call, bool responded);

#endif
