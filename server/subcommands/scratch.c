#include "server/subcommands/scratch.h"

#include "server/base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Falls back to /dev/shm, because /tmp is not writable in a container with a read-only root. */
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

static bool make_directory_beside(struct scratch *scratch, const char *neighbour) {
    snprintf(scratch->path, sizeof scratch->path, "%s.partial-XXXXXX", neighbour);
    return mkdtemp(scratch->path) != NULL;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place) {
    (void)status;
    (void)kind;
    (void)place;
    remove(path);
    return 0;
}

/* Runs in the child: waits until the parent's end of the pipe closes, then removes the directory. Blocks the signals meant
 * for the parent, and closes inherited descriptors that other processes may wait on. */
_Noreturn static void run_cleaner(const char *path, int pipe_read_end) {
    sigset_t all;
    char ignored;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setsid();
    prctl(PR_SET_NAME, "inspect-cleaner");
    dup2(pipe_read_end, STDIN_FILENO);
    syscall(SYS_close_range, STDIN_FILENO + 1, ~0U, 0U);
    while (read(STDIN_FILENO, &ignored, 1) < 0 && errno == EINTR) {
    }
    nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
    _exit(EXIT_SUCCESS);
}

bool scratch_make_beside(const char *neighbour, struct scratch *out_scratch) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    bool made = neighbour != NULL ? make_directory_beside(out_scratch, neighbour) : make_directory(out_scratch);
    out_scratch->cleaner = made ? fork() : -1;
    if (out_scratch->cleaner == 0) {
        close(ends[1]); /* Linux before 5.9 has no close_range. */
        run_cleaner(out_scratch->path, ends[0]);
    }
    int error = errno;
    close(ends[0]);
    out_scratch->pipe_write_end = ends[1];
    if (out_scratch->cleaner < 0) {
        close(ends[1]);
        if (made) {
            rmdir(out_scratch->path);
        }
    }
    errno = error;
    return out_scratch->cleaner > 0;
}

bool scratch_make(struct scratch *out_scratch) {
    return scratch_make_beside(NULL, out_scratch);
}

void scratch_name_original(const struct scratch *scratch, const char *original, char *message, size_t capacity) {
    for (char *at = message; (at = strstr(at, scratch->path)) != NULL; at += strnlen(at, strlen(original))) {
        const char *end = at + strlen(scratch->path);
        char *rest = memory_text(end, strlen(end));
        snprintf(at, capacity - (size_t)(at - message), "%s%s", original, rest);
        free(rest);
    }
}

void scratch_remove(const struct scratch *scratch) {
    close(scratch->pipe_write_end);
    while (waitpid(scratch->cleaner, NULL, 0) < 0 && errno == EINTR) {
    }
}
