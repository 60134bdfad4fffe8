/* raftctl get --to: keeps a file equal to the value of a key, and runs a command after each change. */
#ifndef RAFTCTL_KEYS_TO_FILE_H
#define RAFTCTL_KEYS_TO_FILE_H

#include "api/raftctl/ctl.h"

/* Returns an exit code. With --watch, returns only if the start fails. */
int to_file_run(struct ctl *ctl);

#endif
