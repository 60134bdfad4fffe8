/* The processes of `raftctl lock` and `exec`: the command, its descendants, and the process that supervises them. */
#ifndef RAFTCTL_PROCESS_H
#define RAFTCTL_PROCESS_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/select.h>
#include <sys/types.h>

/* -- Descendants -- */

/* Finds the descendants of this process in /proc. Omits those in another session, because a process that calls setsid
 * intends to run independently. */

/* Returns true if a shell could continue the process group after a stop. The kernel does not let the terminal stop a group
 * without one (an orphaned group), but it mistakes this process for a shell. */
bool descendants_have_shell(pid_t group);
/* Sends the signal `number` to all descendants; 0 sends none. Skips zombies and the process `except`, which may be 0.
 * Returns the number of descendants that were not skipped. */
size_t descendants_signal(int number, pid_t except);

/* -- The child -- */

/* Runs a program as a child process, forwards signals to it, and can end it together with its descendants.
 *
 * The program joins the given process group, which the shell created for the whole pipeline. So it has the terminal as if
 * the shell had started it, and gets Ctrl-C and Ctrl-Z directly. Its descendants are found by their parent ids. The kernel
 * kills the program if this process is killed.
 *
 * child_start blocks the signals, and child_wait receives them. Call child_start before starting any thread. */

enum { CHILD_CANNOT_BE_RUN = 126, CHILD_NOT_FOUND = 127 }; /* The exit codes that a shell uses. */

constexpr uint64_t CHILD_GRACE_MS = 5000; /* The usual time from SIGTERM to SIGKILL. */

/* The wait status of a process that exited with `code`. */
#define CHILD_EXITED(code) ((code) << 8)

struct child {
    pid_t id; /* 0 once it has ended. */
    bool ended;
    pid_t companion;      /* A process that is stopped and continued whenever the program is; 0 for none. */
    int status;           /* The wait status. Valid once `ended` is set. */
    int stopped_by;       /* The signal that stopped the program; 0 while it runs. */
    bool was_told_to_end; /* A user has sent SIGTERM or SIGINT, to raftctl or through the terminal. */
    bool is_being_ended;  /* child_end was called. */
};

/* Replaces what a program would inherit from this process. */
struct child_setting {
    char *const *environment; /* Borrowed. Ends with NULL. The program is still found by the PATH of this process. */
    fd_set descriptors;       /* The only descriptors below FD_SETSIZE that the program inherits. */
};

/* Returns the termination signals, except those that this process ignores. */
sigset_t child_ending_signals(void);
/* Returns the descriptors that a program would inherit now. */
fd_set child_list_descriptors(void);

/* Starts the program with the signal mask `mask`. `arguments` begins with the program's name and ends with NULL. If the
 * program cannot be run, the child ends with one of the codes above, and the reason goes to standard error. */
void child_start(struct child *child, const char *const *arguments, pid_t group, const sigset_t *mask);
/* Like child_start, but with a setting, and never passes a file of unknown format to a shell. */
void child_start_with(struct child *child, const char *const *arguments, pid_t group, const sigset_t *mask,
                      const struct child_setting *setting);

/* Waits until the child changes state, a signal arrives, `wait_ms` passes, or child_wake is called. Forwards the signal. */
void child_wait(struct child *child, uint64_t wait_ms);
/* Makes child_wait return soon. For use by another thread. */
void child_wake(void);

/* Sends a signal to the program and all its descendants. */
void child_signal(const struct child *child, int signal);
/* Sends SIGTERM to the program and all its descendants, and continues those that are stopped. */
void child_terminate(const struct child *child);
/* Terminates the program and all its descendants, and kills them after CHILD_GRACE_MS. Returns when none is left, and all
 * signals that have arrived until then are recorded. */
void child_end(struct child *child);
/* Returns true while the program runs. If a signal ended it, returns true while any descendant runs. The descendants of a
 * program that exited normally do not count, because it left them running on purpose. */
bool child_is_running(const struct child *child);

/* -- The background process -- */

/* Runs work in a background process that the terminal cannot stop or interrupt.
 *
 * The process that the shell started stays in the foreground. Ctrl-Z stops it, and it ends with the exit code or signal of
 * the work. The work runs in its own process group, which gets no signals from the terminal. The foreground process
 * forwards the signals that other processes send to it. Those from the terminal reach the whole foreground group anyway, so
 * child_wait only records them. If either of the two processes is killed, the other one detects it. */

struct background {
    pid_t foreground; /* The process that the shell started. */
    pid_t group;      /* The process group of `foreground`. */
    sigset_t mask;    /* The signal mask that `foreground` started with. */
    bool had_shell;   /* A shell with job control was able to continue `group` when the work started. */
};

/* Returns the outcome of the work as a wait status, as from waitpid. */
typedef int (*background_work)(void *context, const struct background *background);

/* Runs `work` in a background process named `name`. Returns its exit code, or ends this process by its signal. If the work
 * reports SIGKILL, returns 128 + SIGKILL. If the background process itself gets SIGKILL, kills all its descendants and
 * returns `if_killed`. Call it before starting any thread. */
int background_run(const char *name, background_work work, void *context, int if_killed);

/* For use by the work. Returns true if the foreground process was killed. The background process also gets SIGALRM then,
 * which wakes it if it waits for signals. */
bool background_is_orphaned(const struct background *background);

/* Continues a stopped program that no shell can continue, because it would wait forever. Without the background process
 * its group would be orphaned: the kernel would have ignored Ctrl-Z, or sent SIGHUP when the shell ended. */
void background_continue_orphans(const struct background *background, const struct child *child);

#endif
