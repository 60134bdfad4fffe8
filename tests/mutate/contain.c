/* contain SECONDS CPU_SECONDS MEGABYTES COMMAND...: runs the command, and then kills every process that it has left.
 *
 * The command is stopped after SECONDS, or when standard input ends. The caller holds the other end of that pipe, so the
 * command does not outlive even a caller that gets SIGKILL. The other two limits apply to each process. 0 is no limit.
 * Exits with 0 if the command succeeds, and otherwise with 1.
 *
 * Killing a process group would miss most: Check gives each forked test a group of its own, and nodes have sessions. So
 * this process is a subreaper, which inherits all orphans among its descendants. */
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

static void lower_limit(int resource, rlim_t value) {
    struct rlimit limit;
    if (value != 0 && getrlimit(resource, &limit) == 0 && value < limit.rlim_cur) {
        limit.rlim_cur = value;
        setrlimit(resource, &limit);
    }
}

static _Noreturn void exec_command(char **command, rlim_t cpu_seconds, rlim_t megabytes) {
    lower_limit(RLIMIT_CPU, cpu_seconds);
    lower_limit(RLIMIT_DATA, megabytes << 20);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    setpgid(0, 0); /* A command that signals its own group must not hit this process. */
    const int input = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (input < 0 || dup2(input, STDIN_FILENO) < 0) {
        perror("/dev/null");
        _exit(1);
    }
    execvp(command[0], command);
    perror(command[0]);
    _exit(1);
}

/* Returns true if the command succeeds before the alarm, a request to terminate, or the end of standard input. */
static bool wait_for_command(pid_t command, const sigset_t *signals) {
    struct pollfd events[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = signalfd(-1, signals, 0), .events = POLLIN}};
    struct signalfd_siginfo received;
    while (poll(events, 2, -1) > 0 && events[0].revents == 0 && read(events[1].fd, &received, sizeof received) > 0 &&
           received.ssi_signo == SIGCHLD) {
        int status;
        for (pid_t child; (child = waitpid(-1, &status, WNOHANG)) > 0;) {
            if (child == command) {
                return status == 0;
            }
        }
    }
    return false;
}

static bool is_child(pid_t process) {
    siginfo_t unused;
    return process > 0 && waitid(P_PID, (id_t)process, &unused, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/* The children of each killed process become ours, so this repeats until none is left. */
static void kill_descendants(void) {
    DIR *processes;
    while (waitpid(-1, NULL, WNOHANG) >= 0 && (processes = opendir("/proc")) != NULL) {
        for (const struct dirent *entry; (entry = readdir(processes)) != NULL;) {
            const pid_t process = atoi(entry->d_name);
            if (is_child(process)) {
                kill(process, SIGKILL);
                waitpid(process, NULL, 0);
            }
        }
        closedir(processes);
    }
}

int main(int count, char **arguments) {
    if (count < 5) {
        fputs("usage: contain SECONDS CPU_SECONDS MEGABYTES COMMAND...\n", stderr);
        return 1;
    }
    sigset_t signals;
    sigset_t original;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGALRM);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, &original);
    const pid_t command = prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 ? fork() : -1;
    if (command < 0) {
        perror("contain");
        return 1;
    }
    if (command == 0) {
        sigprocmask(SIG_SETMASK, &original, NULL);
        exec_command(arguments + 4, strtoul(arguments[2], NULL, 10), strtoul(arguments[3], NULL, 10));
    }
    alarm((unsigned)atoi(arguments[1]));
    const bool has_passed = wait_for_command(command, &signals);
    kill_descendants();
    return has_passed ? 0 : 1;
}
