/* Keeps a late attempt of a command with an idempotency key out of the log (§6.3).
 *
 * An attempt can wait in a queue or on a broken link while its client succeeds at another node. If the table of sessions
 * drops the key in that time, it would apply the command again.
 *
 * So the node that receives an attempt records two indexes (struct message_attempt), and a forward carries them along. The
 * attempt is late, and its outcome unknown, if all of this holds when the leader is about to append it:
 *
 * - The table has lost a key since the attempt arrived. A key that expired earlier may be used again.
 * - The table has lost keys that are recent enough to be the attempt's.
 * - The table does not have the attempt's key.
 *
 * The log does not store this condition, so the leader checks it against the applied table. That misses a key which the
 * attempt's own stamp or the unapplied entries before it remove.
 *
 * A session needs none of this: the table rejects every command of a session that it has dropped. */
#ifndef RAFTD_LATE_ATTEMPTS_H
#define RAFTD_LATE_ATTEMPTS_H

#include "server/node/clients/proposals.h"

/* Records the indexes of a new proposal, unless another node has. */
void late_attempts_on_arrival(const struct node *node, struct proposal *proposal);
/* Returns the lowest indexes of a forward's proposals. */
struct message_attempt late_attempts_find_lowest(const struct proposal_list *proposals);
/* Records whether the table has lost a key. Call it in each turn, before commands are appended. */
void late_attempts_turn(struct node *node);
/* Returns how many of the `count` commands from `line` on precede the first late one. */
size_t late_attempts_count_timely(const struct node *node, const struct proposal *proposal, size_t line, size_t count);
/* Sets the problem of a late attempt. */
void late_attempts_set_problem(struct problem *out_problem);

#endif
