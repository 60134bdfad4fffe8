#include "server/subcommands/scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* A container whose root is read-only has no place in /tmp, but one in /dev/shm. */
static bool make_directory(struct scratch *scratch) {
    const char *given = getenv("TMPDIR");
    const char *const places[] = {given != NULL && given[0] != '\0' ? given : "/tmp", "/dev/shm"};
    bool made = false;
    for (size_t i = 0; i < sizeof places / sizeof *places && !made; i++) {
        snprintf(scratch->path, sizeof scratch->path, "%s/raftd-inspect-XXXXXX", places[i]);
        made = mkdtemp(scratch->path) != NULL;
    }
    return made;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place) {
    (void)status;
    (void)kind;
    (void)place;
    remove(path);
    return 0;
}

/* No signal that is meant for the other process ends this one, and it keeps nothing open that others wait for. */
_Noreturn static void clean(const char *path, int held_by_other) {
    sigset_t all;
    char ignored;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setsid();
    prctl(PR_SET_NAME, "inspect-cleaner");
    dup2(held_by_other, STDIN_FILENO);
    syscall(SYS_close_range, STDIN_FILENO + 1, ~0U, 0U);
    while (read(STDIN_FILENO, &ignored, 1) < 0 && errno == EINTR) {
    }
    nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    _exit(EXIT_SUCCESS);
}

bool scratch_make(struct scratch *out_scratch) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    bool made = make_directory(out_scratch);
    out_scratch->cleaner = made ? fork() : -1;
    if (out_scratch->cleaner == 0) {
        clean(out_scratch->path, ends[0]);
    }
    int error = errno;
    close(ends[0]);
    out_scratch->held = ends[1];
    if (out_scratch->cleaner < 0) {
        close(ends[1]);
        if (made) {
            rmdir(out_scratch->path);
        }
    }
    errno = error;
    return out_scratch->cleaner > 0;
}

void scratch_remove(const struct scratch *scratch) {
    close(scratch->held);
    while (waitpid(scratch->cleaner, NULL, 0) < 0 && errno == EINTR) {
    }
}
