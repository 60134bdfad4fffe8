/* Fetches the state machine and the limits of the cluster that receives keys. */
#ifndef RAFTCTL_TARGET_H
#define RAFTCTL_TARGET_H

#include "api/raftctl/ctl.h"
#include "api/raftctl/keys/batch.h"

/* Fetches the status of a node for `command`, such as "import". Returns an exit code, and has printed the cause unless that
 * is CTL_DONE. */
int target_fetch(const struct ctl *ctl, const char *command, struct target *out_target);

/* Returns true if the state would exceed the quota after it has grown by `growth` bytes. */
bool target_exceeds_quota(const struct target *target, int64_t growth);

#endif
