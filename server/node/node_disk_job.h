/* Lets the API run blocking work on the node's disk threads. */
#ifndef RAFTD_NODE_DISK_JOB_H
#define RAFTD_NODE_DISK_JOB_H

#include "server/node/node.h"

/* Queues a job, whose `done` is never called from within this function. Returns false if the threads have ended. */
bool node_run_disk_job(struct node *node, enum disk_lane lane, const struct disk_job *job);

#endif
