/* raftctl get --watch. */
#ifndef RAFTCTL_FOLLOW_H
#define RAFTCTL_FOLLOW_H

#include "api/raftctl/ctl.h"

/* Prints the changes of the stream at `path` until no node responds in time. Returns an exit code. */
int follow_keys(const struct ctl *ctl, const char *path);

#endif
