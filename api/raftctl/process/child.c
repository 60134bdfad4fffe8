#include "api/raftctl/process/child.h"

#include "api/raftctl/process/descendants.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Termination signals go to the program and all its descendants, the others only to the program. */
static const struct {
    int number;
    bool for_all;
} forwarded[] = {{SIGTERM, true},  {SIGINT, true},   {SIGHUP, true},  {SIGQUIT, true},
                 {SIGUSR1, false}, {SIGUSR2, false}, {SIGCONT, false}};
enum { FORWARDED_COUNT = sizeof forwarded / sizeof forwarded[0], WAKE_SIGNAL = SIGALRM };

sigset_t child_signals(void) {
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < FORWARDED_COUNT; i++) {
        struct sigaction action;
        if (sigaction(forwarded[i].number, NULL, &action) == 0 && action.sa_handler != SIG_IGN) {
            sigaddset(&set, forwarded[i].number);
        }
    }
    return set;
}

static sigset_t watched_signals(void) {
    sigset_t set = child_signals();
    sigaddset(&set, SIGCHLD);
    sigaddset(&set, WAKE_SIGNAL);
    return set;
}

_Noreturn static void exec_program(const char *const *arguments, pid_t parent, pid_t group, const sigset_t *mask) {
    setpgid(0, group);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) {
        _exit(128 + SIGKILL); /* The parent ended before PR_SET_PDEATHSIG took effect. */
    }
    signal(SIGPIPE, SIG_DFL);
    sigprocmask(SIG_SETMASK, mask, NULL);
    execvp(arguments[0], (char *const *)(uintptr_t)arguments);
    int code = errno == ENOENT ? CHILD_NOT_FOUND : CHILD_CANNOT_BE_RUN;
    fprintf(stderr, "raftctl: %s cannot be run: %s\n", arguments[0], strerror(errno));
    _exit(code);
}

void child_start(struct child *child, const char *const *arguments, pid_t group, const sigset_t *mask) {
    sigset_t set = watched_signals();
    pid_t self = getpid();
    *child = (struct child){0};
    sigprocmask(SIG_BLOCK, &set, NULL);
    descendants_adopt();
    fflush(NULL);
    child->id = fork();
    if (child->id == 0) {
        exec_program(arguments, self, group, mask);
    }
    if (child->id < 0) {
        fprintf(stderr, "raftctl: cannot start a process: %s\n", strerror(errno));
        child->ended = true;
        child->status = CHILD_EXITED(CHILD_CANNOT_BE_RUN);
    }
}

/* Records state changes of the program. Also reaps the orphans that this process has adopted. */
static void reap_children(struct child *child) {
    int status;
    for (pid_t id; (id = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED)) > 0;) {
        if (id != child->id) {
            continue;
        }
        if (!WIFSTOPPED(status) && !WIFCONTINUED(status)) {
            child->ended = true;
            child->status = status;
            child->id = 0;
            continue;
        }
        child->stopped_by = WIFSTOPPED(status) ? WSTOPSIG(status) : 0;
        if (child->companion != 0) {
            kill(child->companion, WIFSTOPPED(status) ? SIGSTOP : SIGCONT);
        }
    }
}

static void forward_signal(const struct child *child, int number) {
    for (size_t i = 0; i < FORWARDED_COUNT; i++) {
        if (forwarded[i].number == number && forwarded[i].for_all) {
            child_signal(child, number);
        } else if (forwarded[i].number == number && !child->ended) {
            kill(child->id, number);
        }
    }
}

void child_wait(struct child *child, uint64_t wait_ms) {
    const struct timespec wait = {.tv_sec = (time_t)(wait_ms / 1000), .tv_nsec = (long)(wait_ms % 1000) * 1000000};
    sigset_t set = watched_signals();
    reap_children(child);
    if (!child_is_running(child)) {
        return;
    }
    int number = sigtimedwait(&set, NULL, &wait);
    if (number > 0) {
        forward_signal(child, number);
    }
    reap_children(child);
}

void child_wake(void) {
    kill(getpid(), WAKE_SIGNAL);
}

void child_signal(const struct child *child, int signal) {
    if (!child->ended) {
        kill(child->id, signal);
    }
    descendants_signal(signal, child->id);
}

bool child_is_running(const struct child *child) {
    return !child->ended || (WIFSIGNALED(child->status) && descendants_signal(0, child->id) > 0);
}
