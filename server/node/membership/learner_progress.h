/* The leader's view of a learner, as the rules for promotions need it. */
#ifndef RAFTD_LEARNER_PROGRESS_H
#define RAFTD_LEARNER_PROGRESS_H

#include "server/node/membership/rules.h"

struct node;

/* Returns the progress of member `id`. A member that the leader does not replicate to is not responding. */
struct rules_progress learner_progress_get(const struct node *node, raft_node_id id);

#endif
