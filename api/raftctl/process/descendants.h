/* The processes that this one has started, and those that they have started, from /proc. Those in another session are left
 * out: who calls setsid wants to live on by itself. */
#ifndef RAFTCTL_DESCENDANTS_H
#define RAFTCTL_DESCENDANTS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* From now on they stay descendants when the process that started them has ended. */
void descendants_adopt(void);

/* Sends them a signal, or none for 0; answers how many there are, dead ones left out. `except` is one that is not meant, or
 * 0. */
size_t descendants_signal(int number, pid_t except);

/* Whether somebody could continue the process group once it is stopped. Where nobody can, the system does not let the
 * terminal stop it, but it takes this process for a shell. */
bool descendants_have_shell(pid_t group);

#endif
