/* The start of a program, and its end with a node that is killed. */
#include "server/machine/plugin/program.h"

#include "tests/support/check_main.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { DEADLINE_MS = 30000 /* Only a test that fails waits so long. */ };

static struct program_message message;
static pid_t doomed_node;

/* Replaces the C library's function, to kill `doomed_node` just before the lifeline is armed. */
int fcntl(int fd, int cmd, ...) {
    va_list arguments;
    va_start(arguments, cmd);
    const long argument = va_arg(arguments, long);
    va_end(arguments);
    if (cmd == F_SETOWN && doomed_node != 0) {
        kill(doomed_node, SIGKILL);
        while (getppid() == doomed_node) {
            sched_yield();
        }
    }
    return (int)syscall(SYS_fcntl, fd, cmd, argument);
}

/* The node dies during the spawn, or once a wrapper has started a program that never reads its input. */
START_TEST(a_killed_node_leaves_no_program_behind) {
    int log[2];
    ck_assert_int_eq(pipe(log), 0);
    const pid_t node = fork();
    if (node == 0) {
        dup2(log[1], STDERR_FILENO);
        doomed_node = _i < 2 ? getpid() : 0;
        struct program *program =
            (_i % 2 == 0 ? program_start : program_start_service)("sh -c 'sleep 40 & echo; wait'", &message);
        struct pollfd output = program_get_event(program);
        poll(&output, 1, DEADLINE_MS);
        raise(doomed_node == 0 ? SIGKILL : SIGABRT);
    }
    close(log[1]);
    int status;
    ck_assert(waitpid(node, &status, 0) == node && WTERMSIG(status) == SIGKILL);
    ck_assert_msg(poll(&(struct pollfd){.fd = log[0]}, 1, DEADLINE_MS) == 1, "a process still has the node's log");
    close(log[0]);
}
END_TEST

static void assert_start(const char *command, const char *error) {
    struct program *program = program_start(command, &message);
    ck_assert_msg(error == NULL ? program != NULL : program == NULL && strstr(message.text, error) != NULL, "%s",
                  message.text);
    program_end(program);
}

START_TEST(a_name_is_searched_in_each_folder_of_the_path) {
    if (skipped_emulated("QEMU makes a fork of vfork, so the node does not learn why a program cannot be started")) {
        return;
    }
    setenv("PATH", "/nowhere:/proc/self:/dev/null:/bin", 1);
    assert_start("stat --version", NULL); /* /proc/self/stat is not executable. */
    assert_start("cmdline", "Permission denied");
    assert_start("no-such-program", "not in PATH");
    ck_assert_int_eq(chdir("/bin"), 0);
    setenv("PATH", "/nowhere:", 1);
    assert_start("cat", NULL);
    unsetenv("PATH");
    assert_start("cat", NULL);
    ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), -1);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, a_killed_node_leaves_no_program_behind, 0, 4);
    tcase_add_test(tcase, a_name_is_searched_in_each_folder_of_the_path);
}

CHECK_MAIN(add_tests)
