#include "api/raftctl/process/child.h"

#include "api/raftctl/process/descendants.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Those that ask it to end are for all that it has started, the others for the program. */
static const struct {
    int number;
    bool for_all;
} passed_on[] = {{SIGTERM, true},  {SIGINT, true},   {SIGHUP, true},  {SIGQUIT, true},
                 {SIGUSR1, false}, {SIGUSR2, false}, {SIGCONT, false}};
enum { PASSED_ON = sizeof passed_on / sizeof passed_on[0], WAKE = SIGALRM };

sigset_t child_signals(void) {
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < PASSED_ON; i++) {
        struct sigaction usual;
        if (sigaction(passed_on[i].number, NULL, &usual) == 0 && usual.sa_handler != SIG_IGN) {
            sigaddset(&set, passed_on[i].number);
        }
    }
    return set;
}

static sigset_t watched_signals(void) {
    sigset_t set = child_signals();
    sigaddset(&set, SIGCHLD);
    sigaddset(&set, WAKE);
    return set;
}

_Noreturn static void become(const char *const *arguments, pid_t parent, pid_t group, const sigset_t *mask) {
    setpgid(0, group);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) {
        _exit(128 + SIGKILL); /* It went before it could be told. */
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
        become(arguments, self, group, mask);
    }
    if (child->id < 0) {
        fprintf(stderr, "raftctl: cannot start a process: %s\n", strerror(errno));
        child->ended = true;
        child->status = CHILD_EXITED(CHILD_CANNOT_BE_RUN);
    }
}

/* Also what was left to us by others that have ended. */
static void look(struct child *child) {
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

static void pass_on(const struct child *child, int number) {
    for (size_t i = 0; i < PASSED_ON; i++) {
        if (passed_on[i].number == number && passed_on[i].for_all) {
            child_signal(child, number);
        } else if (passed_on[i].number == number && !child->ended) {
            kill(child->id, number);
        }
    }
}

void child_wait(struct child *child, uint64_t wait_ms) {
    const struct timespec wait = {.tv_sec = (time_t)(wait_ms / 1000), .tv_nsec = (long)(wait_ms % 1000) * 1000000};
    sigset_t set = watched_signals();
    look(child);
    if (!child_lives(child)) {
        return;
    }
    int number = sigtimedwait(&set, NULL, &wait);
    if (number > 0) {
        pass_on(child, number);
    }
    look(child);
}

void child_wake(void) {
    kill(getpid(), WAKE);
}

void child_signal(const struct child *child, int signal) {
    if (!child->ended) {
        kill(child->id, signal);
    }
    descendants_signal(signal, child->id);
}

bool child_lives(const struct child *child) {
    return !child->ended || (WIFSIGNALED(child->status) && descendants_signal(0, child->id) > 0);
}
