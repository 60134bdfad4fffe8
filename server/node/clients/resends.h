/* Finds the outcome of forwarded commands with an idempotency key, after the leader's response was lost.
 *
 * The key does not make a second forwarding safe, because the table of sessions may drop it between the two entries. So at
 * most one forwarding of a command takes effect:
 *
 * - In the same term, the follower repeats the request with the same sequence number, which the leader accepts only once.
 *   If it has applied or rejected the first, it responds from its table.
 * - Once the follower has applied an entry of a later term, its own table shows whether the command took effect. If it did
 *   not, the command is queued again. If the table has dropped keys that are as recent, the outcome is unknown.
 *
 * A session needs none of this: the table rejects every command of a session that it has dropped. */
#ifndef RAFTD_RESENDS_H
#define RAFTD_RESENDS_H

#include "server/node/clients/forwards.h"

/* Takes over a forward that has ended, all of whose proposals have a key and an unknown outcome. */
void resends_add(struct node *node, struct forward *forward);
/* Completes, fails or queues the proposals that need not wait longer. Call it after the entries of a turn are applied. */
void resends_turn(struct node *node);
/* Removes and returns a forward that is to be repeated to the leader of `term`. Returns NULL if there is none. */
struct forward *resends_take_repeatable(struct forwards *forwards, raft_term term);

#endif
