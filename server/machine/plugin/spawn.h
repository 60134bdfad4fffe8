/* Starts a process that ends with its node, even after SIGKILL. The end of its input does not stop a program that hangs or
 * has further threads, and such an orphan may hold a port that its successor needs.
 *
 * The program inherits the read end of a pipe, its lifeline, and need not know of it. Only the node has the write end, and
 * never writes. Once that is closed, the kernel kills the process group. Unlike PR_SET_PDEATHSIG, this works behind
 * wrappers. The child arms the lifeline before it runs the program, which posix_spawn cannot do. */
#ifndef RAFTD_MACHINE_SPAWN_H
#define RAFTD_MACHINE_SPAWN_H

#include <sys/types.h>

/* The child's ends of its pipes, in the order of their creation. */
struct spawn_pipes {
    int input;
    int output;
    int responses;
    int lifeline;
};

/* Runs `words[0]` in a new process group, with default signals. A name without a slash is searched in PATH. Returns 0, or
 * an error number. */
int spawn_process(char *const *words, const struct spawn_pipes *pipes, pid_t *out_process);

#endif
