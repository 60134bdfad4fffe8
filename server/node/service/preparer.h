/* The leader of a service: runs the handlers of queued commands and due timers, appends their effects, and expires keys.
 *
 * - Handlers read the draft (server/machine/service/draft.h), which must equal the state at the end of the log. If that is
 *   in doubt, because the term is new or prepared effects were dropped, the leader first applies its whole log.
 * - A batch is appended with the term and the indexes that its handlers saw, or not at all. Its commands then stay queued.
 * - A retry never reaches a handler. Its entry has no effects, and gets the outcome from the table of sessions.
 * - Requests run in the order of their arrival, also those that a follower has forwarded together. Only a client's own
 * batch goes to the back of the queue, after each 20 ms of its handlers.
 * - A key expires only after the commands that arrived before it fell due, since one of them may renew it. arrivals.h
 *   lists where they may wait.
 * - A timer waits for those commands, too, except for a client's batch.
 * - After a batch of commands, timers get a time slice, since one that catches up needs a round for each period. They get
 *   at least one round. Then commands go next, even if they must first wait for a new process or draft.
 *
 * Safety does not rest on the first rule: an entry names its base, and does nothing on any other state. */
#ifndef RAFTD_PREPARER_H
#define RAFTD_PREPARER_H

#include "server/machine/service/draft.h"
#include "server/node/node.h"
#include "server/node/service/pending_origins.h"

struct preparer {
    raft_term term;    /* The term for which the draft is valid; 0 if it is invalid. */
    uint64_t replaced; /* `replaced` of the applier when the draft began. */
    struct draft draft;
    struct pending_origins origins;
    uint64_t unapplied_bytes; /* The size of the entries that were appended since then, and are not applied. */
    raft_index expiry_index;  /* The last entry that expires keys. */
    uint64_t expiry_ms;       /* The time of the last search for expired keys. */
};

void preparer_clear(struct preparer *preparer);
/* Call it after proposals_turn, unless the node is busy. It makes long calls. */
void preparer_turn(struct node *node);
/* Call it for each applied entry. */
void preparer_applied(struct node *node, const struct raft_entry *entry, const struct message_outcome *outcome);

void preparer_check_invariants(const struct node *node);

#endif
