/* Advances cluster time on the leader (server/sessions/cluster_clock.h), and appends the entries that make the state
 * machine expire what is due.
 *
 * These rules ensure that a client that renews in time loses nothing:
 * - Only a log entry expires something, so a renewal earlier in the log takes effect. At most one expiry entry is in
 *   progress. Each expires a fixed number of items, and the next one is appended after it is applied.
 * - The clock is paused while renewals cannot get through: without a leader, and while the leader rejects commands (full
 *   disk, restored cluster that still admits its nodes, shutdown). It runs during the handlers of a service, whose queue
 *   takes renewals at any time (service/preparer.h).
 * - The clock advances by at most one election timeout per turn, so a leader whose host was suspended receives pending
 *   renewals first. The loop therefore turns at least that often while something can expire. Any other state machine's long
 *   call is part of one turn.
 * - A new leader's clock starts at the last timestamp in its log. While something can expire, the time is logged every
 *   CLUSTER_TIME_LOG_MS, so a leader change loses no more than that. It is also logged before a planned transfer. */
#ifndef RAFTD_CLUSTER_TIME_H
#define RAFTD_CLUSTER_TIME_H

#include "server/node/cluster_level.h"

#include <stdbool.h>
#include <stdint.h>

struct node;

enum {
    CLUSTER_TIME_LOG_MS = 5000,
    CLUSTER_TIME_STUCK_MS = 60000 /* The node warns if the same due time stays overdue for this long. */
};

struct cluster_time {
    bool paused;        /* The clock has been paused since the last turn. */
    raft_index expiry;  /* The index of this leader's newest expiry entry. */
    raft_term term;     /* The term of that expiry entry. */
    uint64_t logged_ms; /* When that entry was appended. At most one is appended per millisecond. */
    uint64_t due_ms;    /* The due time that the state machine last reported, in cluster time. */
    uint64_t since_ms;  /* Since when `due_ms` has been overdue without interruption; 0 if it is not. */
    bool warned;        /* The warning about `due_ms` has been logged. */
};

/* Advances the leader's clock unless it is paused. Call it at the start of a turn, but in a busy node only for a
 * service. */
void cluster_time_turn(struct node *node);
/* Sets the clock back after a log truncation: the timestamps of the removed entries no longer count. The entries must
 * already be gone from `node->cache`. */
void cluster_time_truncated(struct node *node);
/* Returns the timestamp for entries that are appended now. Leader only. */
uint64_t cluster_time_stamp(struct node *node);
/* Appends a copy of `text` as an entry with the current timestamp. Leader only. Returns the entry's ID, or zeros if the
 * core accepts no proposals. */
struct raft_entry_id cluster_time_propose(struct node *node, enum raft_entry_type type, struct json_span text);
/* Appends a cluster entry. Leader only. Does nothing if the core accepts no proposals; the caller retries next turn. */
void cluster_time_append(struct node *node, const struct cluster_entry *entry);
/* Appends a time entry if one is due, which makes the state machine run `expire`. */
void cluster_time_expire(struct node *node);
/* Appends a time entry for the next leader, if something can expire. Does nothing if that would harm a command. */
void cluster_time_hand_over(struct node *node);
/* Returns when the next turn is needed, or UINT64_MAX if nothing can expire or the clock is paused. */
uint64_t cluster_time_deadline_ms(const struct node *node);

#endif
