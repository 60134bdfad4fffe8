/* The output of a sync. */
#ifndef RAFTCTL_SYNC_PRINT_H
#define RAFTCTL_SYNC_PRINT_H

#include "api/raftctl/keys/sync_plan.h"

/* Prints a line for each change on standard output, and a summary on standard error. */
void sync_print_plan(const struct sync_plan *plan, const struct options *options);

#endif
