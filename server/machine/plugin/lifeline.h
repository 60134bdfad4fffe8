/* A pipe that ends a program with its node, even after SIGKILL. The end of its input does not stop a program that is in an
 * endless loop or has further threads, and such an orphan may hold a port that its successor needs.
 *
 * The program inherits the read end, and need not know of it. Only the node has the write end, and never writes. */
#ifndef RAFTD_MACHINE_LIFELINE_H
#define RAFTD_MACHINE_LIFELINE_H

#include <fcntl.h>
#include <signal.h>
#include <sys/types.h>

enum { LIFELINE_FD = 4 };

/* Makes the kernel kill the process group once the write end is closed. Unlike PR_SET_PDEATHSIG, this works with
 * posix_spawn, and behind wrappers. */
static inline void lifeline_arm(int read_end, pid_t group) {
    fcntl(read_end, F_SETOWN, -group);
    fcntl(read_end, F_SETSIG, SIGKILL);
    fcntl(read_end, F_SETFL, O_ASYNC);
}

#endif
