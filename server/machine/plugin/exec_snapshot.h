/* Takes and restores the snapshots of a program, as one message or in chunks. These functions implement `freeze`, `write`,
 * `release` and `restore` of machine.h. With chunks, a process has one view at a time, which can be written once. */
#ifndef RAFTD_MACHINE_EXEC_SNAPSHOT_H
#define RAFTD_MACHINE_EXEC_SNAPSHOT_H

#include "server/machine/plugin/exec_process.h"

struct exec_view;

/* Returns a view even if the process fails, or rejects the request. Writing that view fails. */
struct exec_view *exec_snapshot_freeze(struct exec_process *process);
bool exec_snapshot_write(struct exec_view *view, struct machine_output output);
void exec_snapshot_release(struct exec_view *view);

/* Returns false, with a reason in `why`, if the snapshot is invalid or rejected, or if the process has failed. */
bool exec_snapshot_restore(struct exec_process *process, struct machine_input input, struct exec_gauges *gauges,
                           struct machine_output why);

#endif
