/* Allocates a node with all its parts. Only the code that assembles and drives the node needs this header. */
#ifndef RAFTD_NODE_PARTS_H
#define RAFTD_NODE_PARTS_H

#include "server/node/clients/arrivals.h"
#include "server/node/clients/auto_compaction.h"
#include "server/node/clients/cluster_time.h"
#include "server/node/clients/forwards.h"
#include "server/node/clients/token_changes.h"
#include "server/node/streams/key_streams.h"
#include "server/node/clients/lease_secret.h"
#include "server/node/login_key.h"
#include "server/node/clients/level_raise.h"
#include "server/node/clients/log_reads.h"
#include "server/node/clients/proposals.h"
#include "server/node/streams/query_watches.h"
#include "server/node/streams/read_sets.h"
#include "server/node/clients/reads.h"
#include "server/node/program/service_queries.h"
#include "server/node/clients/state_quota.h"
#include "server/node/clients/wait_notices.h"
#include "server/node/clients/wait_queues.h"
#include "server/node/clients/waiters.h"
#include "server/node/clients/watches.h"
#include "server/node/contacts.h"
#include "server/node/disk_space.h"
#include "server/node/disk_watch.h"
#include "server/node/events.h"
#include "server/node/handover.h"
#include "server/node/links/lag.h"
#include "server/node/links/links.h"
#include "server/node/program/machine_failures.h"
#include "server/node/membership/admission.h"
#include "server/node/membership/discovery.h"
#include "server/node/membership/formation.h"
#include "server/node/membership/joining.h"
#include "server/node/membership/leader_shutdown.h"
#include "server/node/membership/leader_transfer.h"
#include "server/node/membership/leaderless.h"
#include "server/node/membership/member_change_leader.h"
#include "server/node/membership/member_requests.h"
#include "server/node/membership/reservations.h"
#include "server/node/node_metrics.h"
#include "server/node/node_state.h"
#include "server/node/links/peer_table.h"
#include "server/node/requests_in_flight.h"
#include "server/node/revocations.h"
#include "server/node/service/clock_check.h"
#include "server/node/service/preparer.h"
#include "server/node/service/timers.h"
#include "server/node/program/service_program.h"
#include "server/node/snapshots/replay_check.h"
#include "server/node/snapshots/snapshot_receipt.h"
#include "server/node/snapshots/snapshot_requests.h"
#include "server/node/snapshots/snapshot_sends.h"
#include "server/node/snapshots/snapshots.h"
#include "server/node/snapshots/state_repair.h"
#include "server/node/state_differs.h"
#include "server/node/traces.h"
#include "server/node/turn/outbox.h"
#include "server/node/turn/retry_budget.h"
#include "server/node/versions/checkpoint.h"
#include "server/node/versions/lineage.h"
#include "server/node/versions/rebuild.h"

struct node_parts {
    struct node node; /* Must be first: freeing the node frees the whole struct. */
    uint64_t wake_ms; /* Outside `node`, so that node_is_due can write it through a const node. */
#define NODE_PART_MEMBER(name) struct name name;
    NODE_PARTS(NODE_PART_MEMBER)
};

/* Returns a node whose parts are zeroed and linked to it. */
struct node *node_parts_create(void);

/* Begins, updates or ends the outage. Call it after the turn has applied entries, and before it responds to clients. */
void node_status_turn(struct node *node);

/* Ends the forwarded requests that wait in vain for a replaced leader (receive.c). */
void node_end_replaced_calls(struct node *node);

#endif
