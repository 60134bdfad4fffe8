/* A cluster restored from a backup (server/bootstrap/restore.h) or recovered from a survivor (server/subcommands/recover.h)
 * has one member at first; the other nodes of its --cluster list, which are blank, are taken in as they ask for it. Until
 * all vote, the restored node takes no command: what it acknowledged alone would be on one disk of the many that the
 * operator counts on. It answers queries. The recovered one serves: its operator has agreed to one disk, so that service
 * goes on. */
#ifndef RAFTD_TAKING_IN_H
#define RAFTD_TAKING_IN_H

#include "server/node/node.h"

struct taking_in {
    enum node_founding kind; /* NODE_FOUNDING_NONE: all of the list have voted in a committed configuration. */
    bool raises; /* The cluster is new, and its level is still to be raised (server/node/clients/first_level.h). */
};

void taking_in_turn(struct node *node);
/* This node is one that takes the listed nodes in. */
bool taking_in_is_open(const struct node *node);
/* No command is taken meanwhile; why is told by taking_in_problem. */
bool taking_in_bars_commands(const struct node *node);
void taking_in_problem(const struct node *node, struct problem *out_problem);
/* Who is missing, in words. */
void taking_in_waiting(const struct node *node, struct node_status *status);

#endif
