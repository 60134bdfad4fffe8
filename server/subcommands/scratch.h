/* A temporary directory that is removed however the process ends, even by Ctrl-C, SIGKILL or a crash. */
#ifndef RAFTD_SCRATCH_H
#define RAFTD_SCRATCH_H

#include <stdbool.h>
#include <sys/types.h>

struct scratch {
    char path[4096];
    int pipe_write_end; /* Write end of a pipe; only this process has it. */
    pid_t cleaner;      /* The child that removes the directory when the pipe closes. */
};

/* Creates the directory. Returns false with errno set. Call it before starting any thread. */
bool scratch_make(struct scratch *out_scratch);
/* Like scratch_make, in the directory of the file `neighbour`. */
bool scratch_make_beside(const char *neighbour, struct scratch *out_scratch);
/* Replaces the directory's path in a message with that of `original`, of which it has a copy. */
void scratch_name_original(const struct scratch *scratch, const char *original, char *message, size_t capacity);
/* Removes the directory, and waits until it is gone. */
void scratch_remove(const struct scratch *scratch);

#endif
