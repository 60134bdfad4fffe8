/* Checks of the whole node (server/node/README.md, "Invariants"). They walk its lists, so only tests call them. */
#ifndef RAFTD_NODE_INVARIANTS_H
#define RAFTD_NODE_INVARIANTS_H

struct node;

/* Aborts with the name of an invariant that does not hold. Call it right after node_turn, also if the node is busy. */
void node_check_invariants(const struct node *node);

/* Returns the kind of a request that the node still holds, such as "a forward", or NULL. Once its clients have stopped and
 * their timeouts are over, a node must hold none. Open watches and streams do not count. */
const char *node_find_leftover(const struct node *node);

#endif
