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

enum { LOOK_MS = 10 };

/* Under another name than raftctl: who ends all that are called so still has somebody who tidies up. A work that SIGKILL
 * has ended is told by its code, since that signal means that this process was killed. */
_Noreturn static void work_apart(apart_work work, void *context, const struct apart *apart) {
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
    int status = work(context, apart);
    fflush(NULL);
    if (WIFSIGNALED(status) && WTERMSIG(status) != SIGKILL) {
        end_by_signal(WTERMSIG(status));
    }
    _exit(WIFSIGNALED(status) ? 128 + SIGKILL : WEXITSTATUS(status));
}

/* Until it has ended; answers how. */
static int accompany(pid_t id, const sigset_t *signals) {
    int status = 0;
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) != id;) {
        siginfo_t info;
        if (ended == 0 && sigwaitinfo(signals, &info) > 0 && info.si_signo != SIGCHLD && info.si_code != SI_KERNEL) {
            kill(id, info.si_signo);
        }
    }
    return status;
}

static void end_what_is_left(void) {
    while (descendants_signal(SIGKILL, 0) > 0) {
        poll(NULL, 0, LOOK_MS);
    }
}

int apart_run(apart_work work, void *context, int if_killed) {
    struct apart apart = {.front = getpid(), .group = getpgrp()};
    sigset_t signals = child_signals();
    sigaddset(&signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, &signals, &apart.mask);
    descendants_adopt();
    fflush(NULL);
    pid_t id = fork();
    if (id == 0) {
        work_apart(work, context, &apart);
    }
    if (id < 0) {
        fprintf(stderr, "raftctl: cannot start a process: %s\n", strerror(errno));
        return CHILD_CANNOT_BE_RUN;
    }
    int status = accompany(id, &signals);
    if (!WIFSIGNALED(status)) {
        return WEXITSTATUS(status);
    }
    end_what_is_left();
    if (WTERMSIG(status) == SIGKILL) {
        fprintf(stderr, "raftctl: lock-keeper, which supervises the command, was killed, so the command is terminated\n");
        return if_killed;
    }
    end_by_signal(WTERMSIG(status));
}

bool apart_is_alone(const struct apart *apart) {
    return getppid() != apart->front;
}
