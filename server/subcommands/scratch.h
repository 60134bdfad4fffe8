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
/* Removes the directory, and waits until it is gone. */
void scratch_remove(const struct scratch *scratch);

#endif
