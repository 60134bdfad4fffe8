#include "server/machine/plugin/spawn.h"

#include "server/machine/plugin/response_pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LIFELINE_FD = 4, EXIT_NOT_STARTED = 127 };

struct child {
    char *const *words;
    char **environment;
    const char *folders; /* The value of PATH. */
    const struct spawn_pipes *pipes;
    volatile int error; /* The child sets it if it cannot run the program. */
};

/* -- The child. It shares the node's memory, so it must not allocate or lock. -- */

/* The child's own copy of the write end closes later, so this also works if the node has already ended. */
static void arm_lifeline(int read_end) {
    fcntl(read_end, F_SETOWN, -getpid());
    fcntl(read_end, F_SETSIG, SIGKILL);
    fcntl(read_end, F_SETFL, O_ASYNC);
}

static void pass_descriptor(int from, int to) {
    dup2(from, to);
    fcntl(to, F_SETFD, 0); /* If both are equal, dup2 keeps FD_CLOEXEC. */
}

static void reset_signals(void) {
    for (int number = 1; number < NSIG; number++) {
        sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
    }
    sigset_t none;
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, NULL);
}

/* Returns an error number, if it returns. execvpe would pass a file of an unknown format to the shell. */
static int execute_program(const struct child *child) {
    const char *name = child->words[0];
    if (strchr(name, '/') != NULL) {
        execve(name, child->words, child->environment);
        return errno;
    }
    int error = ENOENT;
    const char *folder = child->folders;
    do {
        char path[PATH_MAX + 1]; /* The kernel rejects a path that was cut to this size. */
        const int size = (int)strcspn(folder, ":");
        snprintf(path, sizeof path, "%.*s%s%s", size, folder, size > 0 ? "/" : "", name);
        execve(path, child->words, child->environment);
        error = errno == ENOENT || errno == ENOTDIR ? error : errno;
        folder += size;
    } while (*folder++ != '\0');
    return error;
}

/* It needs a stack frame of its own, since the parent returns through the caller's. */
__attribute__((noinline, noreturn)) static void run_child(struct child *child) {
    setpgid(0, 0);
    arm_lifeline(child->pipes->lifeline);
    pass_descriptor(child->pipes->input, STDIN_FILENO);
    pass_descriptor(child->pipes->output, STDOUT_FILENO);
    pass_descriptor(child->pipes->responses, RESPONSE_PIPE_FD);
    pass_descriptor(child->pipes->lifeline, LIFELINE_FD);
#if defined(__GLIBC__) /* Other libraries lack it. raftd's own descriptors close anyway. */
    closefrom(LIFELINE_FD + 1);
#endif
    reset_signals();
    child->error = execute_program(child);
    _exit(EXIT_NOT_STARTED);
}

/* -- The parent -- */

/* Returns once the child runs the program, or has failed. fork would copy the page tables of the whole state. */
__attribute__((noinline)) static pid_t start_child(struct child *child) {
    const pid_t process = vfork(); /* NOLINT(clang-analyzer-security.insecureAPI.vfork) */
    if (process == 0) {
        run_child(child); /* NOLINT(clang-analyzer-unix.Vfork) */
    }
    return process;
}

int spawn_process(char *const *words, const struct spawn_pipes *pipes, pid_t *out_process) {
    const char *folders = getenv("PATH");
    struct child child = {.words = words,
                          .environment = response_pipe_make_environment(pipes->output, pipes->responses),
                          .folders = folders != NULL ? folders : "/bin:/usr/bin",
                          .pipes = pipes};
    sigset_t all, previous;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous); /* The node's signal handlers must not run in the child. */
    *out_process = start_child(&child);
    const int error = *out_process < 0 ? errno : child.error;
    if (child.error != 0) {
        waitpid(*out_process, NULL, 0);
    }
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    free(child.environment);
    return error;
}
