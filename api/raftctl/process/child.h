/* Runs a program as a child process, forwards signals to it, and can end it together with its descendants.
 *
 * The program joins the given process group, which the shell created for the whole pipeline. So it has the terminal as if
 * the shell had started it, and gets Ctrl-C and Ctrl-Z directly. Its descendants are found by their parent ids
 * (api/raftctl/process/descendants.h). The kernel kills the program if this process is killed.
 *
 * child_start blocks the signals, and child_wait receives them. Call child_start before starting any thread. */
#ifndef RAFTCTL_CHILD_H
#define RAFTCTL_CHILD_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { CHILD_CANNOT_BE_RUN = 126, CHILD_NOT_FOUND = 127 }; /* The exit codes that a shell uses. */

/* The wait status of a process that exited with `code`. */
#define CHILD_EXITED(code) ((code) << 8)

struct child {
    pid_t id; /* 0 once it has ended. */
    bool ended;
    pid_t companion; /* A process that is stopped and continued whenever the program is; 0 for none. */
    int status;      /* The wait status. Valid once `ended` is set. */
    int stopped_by;  /* The signal that stopped the program; 0 while it runs. */
};

/* Returns the signals that are forwarded to the program. Omits those that this process ignores, as under nohup. */
sigset_t child_signals(void);

/* Starts the program with the signal mask `mask`. `arguments` begins with the program's name and ends with NULL. If the
 * program cannot be run, the child ends with one of the codes above, and the reason goes to standard error. */
void child_start(struct child *child, const char *const *arguments, pid_t group, const sigset_t *mask);

/* Waits until the child changes state, a signal arrives, `wait_ms` passes, or child_wake is called. Forwards the signal. */
void child_wait(struct child *child, uint64_t wait_ms);
/* Makes child_wait return soon. For use by another thread. */
void child_wake(void);

/* Sends a signal to the program and all its descendants. */
void child_signal(const struct child *child, int signal);
/* Returns true while the program runs. If a signal ended it, returns true while any descendant runs. The descendants of a
 * program that exited normally do not count, because it left them running on purpose. */
bool child_is_running(const struct child *child);

#endif
