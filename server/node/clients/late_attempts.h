/* Keeps a late attempt of a command with an idempotency key out of the log (§6.3).
 *
 * An attempt can wait in a queue or on a broken link while its client succeeds at another node. If the table of sessions
 * drops the key in that time, it would apply the command again.
 *
 * So the node that receives an attempt records its `keys_from`: the lowest index at which another attempt with the same key
 * has taken effect or may still do so. A forward carries it along. The leader appends the attempt only if its table still
 * has the key, or has lost none from that index on. Otherwise the outcome is unknown.
 *
 * The log does not store this condition, so the leader checks it against the applied table. That misses a key which the
 * unapplied entries before the attempt push out, except with a service, whose entry for a retry has no effects.
 *
 * A session needs none of this: the table rejects every command of a session that it has dropped. */
#ifndef RAFTD_LATE_ATTEMPTS_H
#define RAFTD_LATE_ATTEMPTS_H

#include "server/node/clients/proposals.h"

/* Sets `keys_from` of a new proposal, unless this node has not learned the commit index since its start. */
void late_attempts_on_arrival(const struct node *node, struct proposal *proposal);
/* Returns `keys_from` of a forward that can be committed from `first_index` on, or 0 if it has no key. Sets it in the
 * proposals that lack it. */
raft_index late_attempts_on_forward(const struct node *node, const struct proposal_list *proposals, raft_index first_index);
/* Returns how many of the `count` commands from `line` on precede the first late one. Leader only. */
size_t late_attempts_count_timely(const struct node *node, const struct proposal *proposal, size_t line, size_t count);
/* Sets the problem of a late attempt. */
void late_attempts_set_problem(struct problem *out_problem);

#endif
