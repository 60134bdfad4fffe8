/* Work in a process of its own that goes on whatever is done in the terminal.
 *
 * Model. The process that the shell has started stays in front: Ctrl-Z stops it, and it ends as the work does, with its
 * exit code or by its signal. The work is in a process group that the terminal knows nothing of, so it cannot be stopped
 * there. It gets the signals that somebody sends to the one in front. Those that come from the terminal it does not get:
 * they reach all that is in front. When one of the two is killed, the other knows. */
#ifndef RAFTCTL_APART_H
#define RAFTCTL_APART_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

struct apart {
    pid_t front;   /* The process that the shell has started, */
    pid_t group;   /* and its group. */
    sigset_t mask; /* Its signal mask as it was started. */
};

/* Answers as waitpid does how the work has ended. */
typedef int (*apart_work)(void *context, const struct apart *apart);

/* Answers with the exit code of the work, or ends by its signal. Of what the work has started nothing is left when it was
 * killed; then `if_killed` is the answer. Call it before any thread is started. */
int apart_run(apart_work work, void *context, int if_killed);

/* For the work: whether the process in front was killed. Who waits for signals is woken by SIGALRM. */
bool apart_is_alone(const struct apart *apart);

#endif
