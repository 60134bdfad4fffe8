/* Finds the descendants of this process in /proc. Omits those in another session, because a process that calls setsid
 * intends to run independently. */
#ifndef RAFTCTL_DESCENDANTS_H
#define RAFTCTL_DESCENDANTS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* Makes this process a subreaper, so that descendants stay descendants when their parent ends. */
void descendants_adopt(void);

/* Sends the signal `number` to all descendants; 0 sends none. Skips zombies and the process `except`, which may be 0.
 * Returns the number of descendants that were not skipped. */
size_t descendants_signal(int number, pid_t except);

/* Returns true if a shell could continue the process group after a stop. The kernel does not let the terminal stop a group
 * without one (an orphaned group), but it mistakes this process for a shell. */
bool descendants_have_shell(pid_t group);

#endif
