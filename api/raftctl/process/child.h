/* A program that is run for somebody, and what it has started: it gets the signals that are meant for it, and all of it can
 * be ended.
 *
 * Model. The program stays in the process group that it is given, which is the one that the shell has made for the whole
 * pipeline: so it has the terminal as if it had been called there, and Ctrl-C and Ctrl-Z reach it without our help. What it
 * starts is found by who started it (api/raftctl/process/descendants.h). The system kills the program when we are killed.
 *
 * Signals are blocked from child_start on, and taken by child_wait: start it before any thread. */
#ifndef RAFTCTL_CHILD_H
#define RAFTCTL_CHILD_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { CHILD_CANNOT_BE_RUN = 126, CHILD_NOT_FOUND = 127 }; /* Exit codes, as a shell has them. */

/* The status, as waitpid has it, of what ended with an exit code. */
#define CHILD_EXITED(code) ((code) << 8)

struct child {
    pid_t id; /* 0 once it has ended. */
    bool ended;
    pid_t companion; /* It is stopped, and goes on, when the program is and does by itself; 0: nobody. */
    int status;      /* Once it has ended: as waitpid has it. */
    int stopped_by;  /* The signal that has stopped it; 0: it runs. */
};

/* The signals that are passed on to a program, but for those that the process was started to ignore, as with nohup. */
sigset_t child_signals(void);

/* `arguments` begin with the program's name and end with NULL. It begins with the signal mask `mask`. What cannot be run
 * has ended with one of the codes above, and a line on standard error says why. */
void child_start(struct child *child, const char *const *arguments, pid_t group, const sigset_t *mask);

/* Waits until something becomes of it, or for so long, or until child_wake; passes on the signals that come meanwhile. */
void child_wait(struct child *child, uint64_t wait_ms);
/* From another thread: child_wait returns soon. */
void child_wake(void);

/* To the program and all that it has started. */
void child_signal(const struct child *child, int signal);
/* Whether something of it is left that has to end before it is over. A program that ended by itself knows what it has left
 * behind; one that a signal ended does not. */
bool child_lives(const struct child *child);

#endif
