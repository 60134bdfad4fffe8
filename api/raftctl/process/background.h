/* Runs work in a background process that the terminal cannot stop or interrupt.
 *
 * The process that the shell started stays in the foreground. Ctrl-Z stops it, and it ends with the exit code or signal of
 * the work. The work runs in its own process group, which gets no signals from the terminal. The foreground process
 * forwards the signals that other processes send to it. It does not forward those from the terminal, which reach the whole
 * foreground group anyway. If either of the two processes is killed, the other one detects it. */
#ifndef RAFTCTL_BACKGROUND_H
#define RAFTCTL_BACKGROUND_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

struct background {
    pid_t foreground; /* The process that the shell started. */
    pid_t group;      /* The process group of `foreground`. */
    sigset_t mask;    /* The signal mask that `foreground` started with. */
};

/* Returns the outcome of the work as a wait status, as from waitpid. */
typedef int (*background_work)(void *context, const struct background *background);

/* Runs `work` in a background process. Returns its exit code, or ends this process by its signal. If the work reports
 * SIGKILL, returns 128 + SIGKILL. If the background process itself gets SIGKILL, kills all its descendants and returns
 * `if_killed`. Call it before starting any thread. */
int background_run(background_work work, void *context, int if_killed);

/* For use by the work. Returns true if the foreground process was killed. The background process also gets SIGALRM then,
 * which wakes it if it waits for signals. */
bool background_is_orphaned(const struct background *background);

#endif
