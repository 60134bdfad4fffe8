/* Keeps what clients see at one node from going back.
 *
 * A follower responds to a forwarded write as soon as the leader has, possibly before it has applied the write itself.
 * Reads of its local state therefore wait for the served index (server/node/clients/reads.c). A node that stops cleanly
 * stores its commit index, and begins its next run with that as the served index.
 *
 * Each write carries the commit index from before its own entries. So a node also stores the index when writes pause.
 * Otherwise it would lack the last write after a crash, however old that is, until it has a leader. */
#ifndef RAFTD_SERVED_H
#define RAFTD_SERVED_H

#include "server/peers/message.h"

struct node;

struct served {
    raft_index index;               /* The highest index with a result for a client; initially the commit index. */
    raft_index checked_at;          /* A replay is checked at this index, and no read may see an earlier state of it. */
    raft_index unreachable;         /* A read waited for this index in vain. Best-effort reads do not wait for it again. */
    struct raft_entry_id committed; /* The newest forwarded entry that its leader committed in its own term. */
    raft_index commit_index;        /* The commit index of the entries that the disk has been given. */
    raft_index stored_commit_index; /* The commit index that the disk has been given. */
    raft_index timed_commit_index;  /* The commit index when `store_ms` was set. */
    uint64_t store_ms;              /* When that index is stored, unless it advances before. */
};

/* Records the outcomes that a client is about to receive. */
void served_record(struct served *served, const struct message_outcome *outcomes, size_t count);
/* Records which entries the leader's response to forwarded commands proves to be committed. */
void served_record_committed(struct served *served, const struct message_answer *response);
/* Stores the commit index once it has stood still for a while. Call it after the actions of a turn. */
void served_turn(struct node *node);

#endif
