/* The leader's side: the no-op of its term, AppendEntries, heartbeats, check quorum (§3.4, §3.5, §6.2, §6.4, §10.2). */
#ifndef RAFT_REPLICATION_H
#define RAFT_REPLICATION_H

#include "server/raft/state.h"

void replication_become_leader(struct raft *raft);

/* Heartbeats that are due, the pace of commit notices, and check quorum. */
void replication_tick(struct raft *raft);

void replication_receive_answer(struct raft *raft, const struct raft_message *answer);
void replication_send_failed(struct raft *raft, raft_node_id to, raft_round round);

/* At the end of a turn: sends every follower the entries and the commit index that it lacks, within its limits. */
void replication_flush(struct raft *raft);

/* Every peer is sent a heartbeat, as soon as there is room for one. */
void replication_want_heartbeats(struct raft *raft);
/* Only as many voters as make a majority, those that have answered last (§6.4 step 3). */
void replication_want_majority(struct raft *raft);

#endif
