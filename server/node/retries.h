/* Finds retries in this node's table of sessions, outside the log. The table may lag, so a miss counts only after a
 * linearizable read. */
#ifndef RAFTD_NODE_RETRIES_H
#define RAFTD_NODE_RETRIES_H

#include "server/node/node.h"

/* Returns true if the table would keep a command with this origin from the state machine. */
bool node_is_known_retry(const struct node *node, const struct origin *origin);
/* Returns true if the command was applied before, and sets `out_outcome` to its first outcome. The result is borrowed until
 * the next entry is applied. In a session, `command` may be empty. */
bool node_find_first_outcome(const struct node *node, const struct origin *origin, struct json_span command,
                             struct message_outcome *out_outcome);
/* Returns true if this node has certainly applied no command with the origin's idempotency key from index `first` on. */
bool node_is_key_unused(const struct node *node, const struct origin *origin, raft_index first);

#endif
