#include "api/raftctl/process/background.h"

#include "api/raftctl/process/child.h"
#include "api/raftctl/process/descendants.h"

#include "server/base/end_by_signal.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { POLL_MS = 10 };

/* Runs the work in the forked process. Renames the process, so that it survives to clean up if the user kills every
 * "raftctl". Reports a SIGKILL of the work as an exit code, because the parent takes that signal to mean that this process
 * was killed. */
_Noreturn static void run_work(background_work work, void *context, const struct background *background) {
    sigset_t stopping;
    sigemptyset(&stopping);
    sigaddset(&stopping, SIGTSTP);
    sigaddset(&stopping, SIGTTIN);
    sigaddset(&stopping, SIGTTOU);
    sigaddset(&stopping, SIGALRM);
    sigprocmask(SIG_BLOCK, &stopping, NULL);
    setpgid(0, 0);
    prctl(PR_SET_NAME, "lock-keeper");
    prctl(PR_SET_PDEATHSIG, SIGALRM);
    int status = work(context, background);
    fflush(NULL);
    if (WIFSIGNALED(status) && WTERMSIG(status) != SIGKILL) {
        end_by_signal(WTERMSIG(status));
    }
    _exit(WIFSIGNALED(status) ? 128 + SIGKILL : WEXITSTATUS(status));
}

/* Forwards signals to the process `id` until it ends. Returns its wait status. */
static int wait_and_forward_signals(pid_t id, const sigset_t *signals) {
    int status = 0;
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) != id;) {
        siginfo_t info;
        if (ended == 0 && sigwaitinfo(signals, &info) > 0 && info.si_signo != SIGCHLD && info.si_code != SI_KERNEL) {
            kill(id, info.si_signo);
        }
    }
    return status;
}

static void kill_descendants(void) {
    while (descendants_signal(SIGKILL, 0) > 0) {
        poll(NULL, 0, POLL_MS);
    }
}

int background_run(background_work work, void *context, int if_killed) {
    struct background background = {.foreground = getpid(), .group = getpgrp()};
    sigset_t signals = child_signals();
    sigaddset(&signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, &signals, &background.mask);
    descendants_adopt();
    fflush(NULL);
    pid_t id = fork();
    if (id == 0) {
        run_work(work, context, &background);
    }
    if (id < 0) {
        fprintf(stderr, "raftctl: cannot start a process: %s\n", strerror(errno));
        return CHILD_CANNOT_BE_RUN;
    }
    int status = wait_and_forward_signals(id, &signals);
    if (!WIFSIGNALED(status)) {
        return WEXITSTATUS(status);
    }
    kill_descendants();
    if (WTERMSIG(status) == SIGKILL) {
        fprintf(stderr, "raftctl: lock-keeper, which supervises the command, was killed, so the command is terminated\n");
        return if_killed;
    }
    end_by_signal(WTERMSIG(status));
}

bool background_is_orphaned(const struct background *background) {
    return getppid() != background->foreground;
}
