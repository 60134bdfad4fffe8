/* Decides whether the node's state is recent enough for clients, whatever holds it back.
 *
 * A node is behind unless it has applied what the leader had committed LAG_TICKS ago. If it falls behind while it serves
 * clients, it also has to stay within half of that time for LAG_TICKS, so that its readiness does not flap.
 *
 * Time does not count while no other node would do better: during one long command, unless the leader commits more, and
 * while the leader works off its own backlog. */
#ifndef RAFTD_LAG_H
#define RAFTD_LAG_H

#include "server/raft/raft.h"

struct node;

enum { LAG_TICKS = 10 }; /* In ticks of links_tick_ms: 5 s by default. */

struct lag {
    raft_index committed[LAG_TICKS]; /* The leader's commit index at the last ticks, newest first. */
    raft_index applied;              /* This node's applied index at the last tick. */
    uint64_t next_tick_ms;
    uint64_t informed_ms;    /* When this node last led, or received the leader's commit index. */
    uint32_t recovery_ticks; /* Ticks for which the node still has to keep up. */
};

/* Records the commit index of an AppendEntries request that the consensus core has received. */
void lag_receive(struct node *node, raft_index leader_commit);
/* Returns the highest index that this node knows to be committed. Its log may not reach it yet. */
raft_index lag_get_known_commit(const struct node *node);
/* Raises `ready_index`. Call it after the turn has applied entries. */
void lag_turn(struct node *node);
bool lag_is_behind(const struct node *node);
/* Formats the reason for lag_is_behind. */
void lag_format(const struct node *node, char *out_why, size_t why_size);

#endif
