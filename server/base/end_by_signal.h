/* Terminates the process by a signal, so that its parent sees the cause. After Ctrl-C, a shell script stops only if the
 * program that it ran was killed by SIGINT, not if it exited.
 *
 * Process 1 of a container cannot terminate this way, because the kernel drops a raised signal that it has no handler for.
 * It exits with 128 plus the signal's number instead. */
#ifndef RAFTD_END_BY_SIGNAL_H
#define RAFTD_END_BY_SIGNAL_H

#include <signal.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <unistd.h>

/* Terminates the process by the signal `number`. Safe in a signal handler. */
static inline _Noreturn void end_by_signal(int number) {
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, number);
    prctl(PR_SET_DUMPABLE, 0); /* A crash of another process is no reason for a core dump of this one. */
    signal(number, SIG_DFL);
    sigprocmask(SIG_UNBLOCK, &only, NULL);
    raise(number);
    _exit(128 + number);
}

static const int end_by_signal_usual[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT};
enum { END_BY_SIGNAL_USUAL = sizeof end_by_signal_usual / sizeof end_by_signal_usual[0] };

/* Makes the usual signals terminate process 1 like any other process. Call it from main. */
static inline void end_by_signal_as_first_process(void) {
    for (size_t i = 0; getpid() == 1 && i < END_BY_SIGNAL_USUAL; i++) {
        signal(end_by_signal_usual[i], end_by_signal);
    }
}

/* Installs `handler` for the usual signals, except those that are ignored, as under nohup. */
static inline void end_by_signal_handle(void (*handler)(int)) {
    for (size_t i = 0; i < END_BY_SIGNAL_USUAL; i++) {
        struct sigaction now;
        if (sigaction(end_by_signal_usual[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN) {
            signal(end_by_signal_usual[i], handler);
        }
    }
}

#endif
