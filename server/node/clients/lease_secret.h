/* Appends the secret for lease IDs (server/machine/traits.h), ahead of the first command that needs it. */
#ifndef RAFTD_LEASE_SECRET_H
#define RAFTD_LEASE_SECRET_H

#include "server/node/node.h"

struct lease_secret {
    raft_term term; /* The term in which this node last appended a secret. */
};

/* Call it after level_raise_turn and before proposals_turn, and queue no proposal in between. The node must not be busy. */
void lease_secret_turn(struct node *node);

#endif
