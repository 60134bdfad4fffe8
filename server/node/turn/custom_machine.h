/* Drives the parts that protect a node from the mistakes of a library or a program, and from changes of its code. */
#ifndef RAFTD_CUSTOM_MACHINE_H
#define RAFTD_CUSTOM_MACHINE_H

#include "server/node/node.h"

/* Call it after applier_run, unless the node is busy. It makes long calls. */
void custom_machine_turn(struct node *node);
void custom_machine_status(const struct node *node, struct node_machine_status *out_status);

#endif
