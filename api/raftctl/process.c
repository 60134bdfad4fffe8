#include "api/raftctl/process.h"

#include "api/client/clock.h"
#include "server/base/end_by_signal.h"
#include "server/base/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* -- Descendants -- */

struct process {
    pid_t id, parent, group, session;
    bool dead; /* A zombie: ended, but not yet reaped. */
};

struct processes {
    struct process *list;
    size_t count, capacity;
};

/* Makes this process a subreaper, so that descendants stay descendants when their parent ends. */
static void descendants_adopt(void) {
    prctl(PR_SET_CHILD_SUBREAPER, 1);
}

/* Reads /proc/NAME/stat. Returns false if the process is gone, or `name` is not a process id. */
static bool read_process(const char *name, struct process *out_process) {
    char path[64], text[512] = "", state;
    int id, parent, group, session;
    if (sscanf(name, "%d", &id) != 1) {
        return false;
    }
    snprintf(path, sizeof path, "/proc/%d/stat", id);
    FILE *file = fopen(path, "re");
    if (file != NULL) {
        text[fread(text, 1, sizeof text - 1, file)] = '\0';
        fclose(file);
    }
    const char *name_end = strrchr(text, ')'); /* The program's name may contain any character. */
    if (name_end == NULL || sscanf(name_end + 1, " %c %d %d %d", &state, &parent, &group, &session) != 4) {
        return false;
    }
    *out_process = (struct process){
        .id = id, .parent = parent, .group = group, .session = session, .dead = state == 'Z' || state == 'X'};
    return true;
}

static struct processes read_processes(void) {
    struct processes all = {0};
    struct process process;
    DIR *directory = opendir("/proc");
    for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
        if (read_process(entry->d_name, &process)) {
            all.list = memory_grow(all.list, &all.capacity, all.count + 1, sizeof *all.list);
            all.list[all.count++] = process;
        }
    }
    if (directory != NULL) {
        closedir(directory);
    }
    return all;
}

/* Moves the descendants of this process to the front of the list. Returns their number. */
static size_t partition_descendants(struct processes *all) {
    size_t found = 0, visited = 0;
    for (pid_t parent = getpid();; parent = all->list[visited++].id) {
        for (size_t i = found; i < all->count; i++) {
            if (all->list[i].parent == parent) {
                struct process child = all->list[i];
                all->list[i] = all->list[found];
                all->list[found++] = child;
            }
        }
        if (visited == found) {
            return found;
        }
    }
}

/* Returns true if `process` is the parent of `member`, in the same session but another group, and is not this process. */
static bool is_shell_of(const struct process *process, const struct process *member) {
    return process->id == member->parent && process->id != getpid() && process->session == member->session &&
           process->group != member->group;
}

bool descendants_have_shell(pid_t group) {
    struct processes all = read_processes();
    bool found = false;
    for (size_t i = 0; i < all.count; i++) {
        for (size_t j = 0; all.list[i].group == group && !all.list[i].dead && j < all.count; j++) {
            found = found || is_shell_of(&all.list[j], &all.list[i]);
        }
    }
    free(all.list);
    return found;
}

size_t descendants_signal(int number, pid_t except) {
    struct processes all = read_processes();
    size_t found = partition_descendants(&all), count = 0;
    for (size_t i = 0; i < found; i++) {
        const struct process *process = &all.list[i];
        if (!process->dead && process->id != except && process->session == getsid(0)) {
            kill(process->id, number);
            count++;
        }
    }
    free(all.list);
    return count;
}

/* -- The child -- */

/* Termination signals go to the program and all its descendants, the others only to the program. */
static const struct {
    int number;
    bool for_all;
} forwarded[] = {{SIGTERM, true},  {SIGINT, true},   {SIGHUP, true},  {SIGQUIT, true},
                 {SIGUSR1, false}, {SIGUSR2, false}, {SIGCONT, false}};
enum { FORWARDED_COUNT = sizeof forwarded / sizeof forwarded[0], WAKE_SIGNAL = SIGALRM };

/* Returns the signals that are forwarded to the program. Omits those that this process ignores, as under nohup. */
static sigset_t child_signals(void) {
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

sigset_t child_ending_signals(void) {
    sigset_t set = child_signals();
    for (size_t i = 0; i < FORWARDED_COUNT; i++) {
        if (!forwarded[i].for_all) {
            sigdelset(&set, forwarded[i].number);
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

fd_set child_list_descriptors(void) {
    fd_set descriptors = {};
    for (int descriptor = 0; descriptor < FD_SETSIZE; descriptor++) {
        if (fcntl(descriptor, F_GETFD) == 0) {
            FD_SET(descriptor, &descriptors);
        }
    }
    return descriptors;
}

/* Does what execvpe does, except that it passes no file to a shell. Returns only on failure, and sets errno. */
static void exec_from_path(char *const *arguments, char *const *environment) {
    if (arguments[0][0] == '\0' || strchr(arguments[0], '/') != nullptr) {
        execve(arguments[0], arguments, environment);
        return;
    }
    const char *variable = getenv("PATH");
    int error = ENOENT;
    for (const char *at = variable != nullptr ? variable : "/bin:/usr/bin";; at++) {
        char file[PATH_MAX];
        const int size = (int)strcspn(at, ":");
        if (snprintf(file, sizeof file, "%.*s%s%s", size, at, size > 0 ? "/" : "", arguments[0]) < (int)sizeof file) {
            execve(file, arguments, environment);
            error = errno == ENOENT || errno == ENOTDIR ? error : errno;
        }
        at += size;
        if (*at == '\0' || (error != ENOENT && error != EACCES)) {
            errno = error;
            return;
        }
    }
}

static void exec_with_setting(char *const *arguments, const struct child_setting *setting) {
    for (int descriptor = 0; descriptor < FD_SETSIZE; descriptor++) {
        if (!FD_ISSET(descriptor, &setting->descriptors)) {
            close(descriptor); /* libcurl opens descriptors without O_CLOEXEC. */
        }
    }
    exec_from_path(arguments, setting->environment);
}

_Noreturn static void exec_program(const char *const *arguments, pid_t parent, pid_t group, const sigset_t *mask,
                                   const struct child_setting *setting) {
    setpgid(0, group);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) {
        _exit(128 + SIGKILL); /* The parent ended before PR_SET_PDEATHSIG took effect. */
    }
    signal(SIGPIPE, SIG_DFL);
    sigprocmask(SIG_SETMASK, mask, NULL);
    char *const *words = (char *const *)(uintptr_t)arguments;
    if (setting != nullptr) {
        exec_with_setting(words, setting);
    } else {
        execvp(words[0], words);
    }
    int code = errno == ENOENT ? CHILD_NOT_FOUND : CHILD_CANNOT_BE_RUN;
    fprintf(stderr, "raftctl: %s cannot be run: %s\n", arguments[0], strerror(errno));
    _exit(code);
}

void child_start(struct child *child, const char *const *arguments, pid_t group, const sigset_t *mask) {
    child_start_with(child, arguments, group, mask, nullptr);
}

void child_start_with(struct child *child, const char *const *arguments, pid_t group, const sigset_t *mask,
                      const struct child_setting *setting) {
    sigset_t set = watched_signals();
    pid_t self = getpid();
    *child = (struct child){0};
    sigprocmask(SIG_BLOCK, &set, NULL);
    descendants_adopt();
    fflush(NULL);
    child->id = fork();
    if (child->id == 0) {
        exec_program(arguments, self, group, mask, setting);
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

/* Records and forwards one signal. Returns false if none arrives in time. */
static bool receive_signal(struct child *child, uint64_t wait_ms) {
    const struct timespec wait = {.tv_sec = (time_t)(wait_ms / 1000), .tv_nsec = (long)(wait_ms % 1000) * 1000000};
    const sigset_t set = watched_signals();
    siginfo_t info;
    const int number = sigtimedwait(&set, &info, &wait);
    child->was_told_to_end = child->was_told_to_end || number == SIGTERM || number == SIGINT;
    if (number > 0 && info.si_code != SI_QUEUE) { /* The program has a queued signal already, from the terminal. */
        forward_signal(child, number);
    }
    return number > 0;
}

void child_wait(struct child *child, uint64_t wait_ms) {
    reap_children(child);
    if (!child_is_running(child)) {
        return;
    }
    receive_signal(child, wait_ms);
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

void child_terminate(const struct child *child) {
    child_signal(child, SIGTERM);
    child_signal(child, SIGCONT); /* A stopped process would not handle SIGTERM. */
}

void child_end(struct child *child) {
    constexpr uint64_t poll_ms = 100;
    const uint64_t kill_ms = clock_ms() + CHILD_GRACE_MS;
    child->is_being_ended = true;
    child_terminate(child);
    while (child_is_running(child)) {
        if (clock_ms() >= kill_ms) {
            child_signal(child, SIGKILL);
        }
        child_wait(child, poll_ms);
    }
    while (receive_signal(child, 0)) {
    }
}

bool child_is_running(const struct child *child) {
    return !child->ended || ((child->is_being_ended || WIFSIGNALED(child->status)) && descendants_signal(0, child->id) > 0);
}

/* -- The background process -- */

enum { POLL_MS = 10 };

/* Runs the work in the forked process. Renames the process, so that it survives to clean up if the user kills every
 * "raftctl". Reports a SIGKILL of the work as an exit code, because the parent takes that signal to mean that this process
 * was killed. */
_Noreturn static void run_work(const char *name, background_work work, void *context, const struct background *background) {
    sigset_t stopping;
    sigemptyset(&stopping);
    sigaddset(&stopping, SIGTSTP);
    sigaddset(&stopping, SIGTTIN);
    sigaddset(&stopping, SIGTTOU);
    sigaddset(&stopping, SIGALRM);
    sigprocmask(SIG_BLOCK, &stopping, NULL);
    setpgid(0, 0);
    prctl(PR_SET_NAME, name);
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
        if (ended != 0 || sigwaitinfo(signals, &info) < 0 || info.si_signo == SIGCHLD) {
            continue;
        }
        if (info.si_code != SI_KERNEL) {
            kill(id, info.si_signo);
        } else if (info.si_signo == SIGINT) {
            sigqueue(id, SIGINT, (union sigval){});
        }
    }
    return status;
}

int background_run(const char *name, background_work work, void *context, int if_killed) {
    struct background background = {
        .foreground = getpid(), .group = getpgrp(), .had_shell = descendants_have_shell(getpgrp())};
    sigset_t signals = child_signals();
    sigaddset(&signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, &signals, &background.mask);
    descendants_adopt();
    fflush(NULL);
    pid_t id = fork();
    if (id == 0) {
        run_work(name, work, context, &background);
    }
    if (id < 0) {
        fprintf(stderr, "raftctl: cannot start a process: %s\n", strerror(errno));
        return CHILD_CANNOT_BE_RUN;
    }
    int status = wait_and_forward_signals(id, &signals);
    if (!WIFSIGNALED(status)) {
        return WEXITSTATUS(status);
    }
    while (descendants_signal(SIGKILL, 0) > 0) {
        poll(NULL, 0, POLL_MS);
    }
    if (WTERMSIG(status) == SIGKILL) {
        fprintf(stderr, "raftctl: %s, which supervises the command, was killed, so the command is terminated\n", name);
        return if_killed;
    }
    end_by_signal(WTERMSIG(status));
}

bool background_is_orphaned(const struct background *background) {
    return getppid() != background->foreground;
}

void background_continue_orphans(const struct background *background, const struct child *child) {
    if (child->stopped_by == 0 || (!background->had_shell && child->stopped_by == SIGSTOP) ||
        descendants_have_shell(background->group)) {
        return;
    }
    if (background->had_shell || child->stopped_by != SIGTSTP) {
        kill(-background->group, SIGHUP);
    }
    kill(-background->group, SIGCONT);
}
