/* The transaction of a sync. It has a condition for each key that it changes, and none for any other. */
#ifndef RAFTCTL_SYNC_TXN_H
#define RAFTCTL_SYNC_TXN_H

#include "api/raftctl/keys/sync_plan.h"

/* Writes the command for a plan with changes. Returns false after printing the cause if the cluster would reject it. */
bool sync_txn_write(const struct sync_plan *plan, struct json_writer *command);

/* Reports that the plan exceeds `limit`, and names the alternative. */
void sync_txn_report_limit(const struct sync_plan *plan, const char *limit);

#endif
