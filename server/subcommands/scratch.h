/* A temporary directory that is gone when the process has ended, however it did: by Ctrl-C, SIGKILL or a crash, too. */
#ifndef RAFTD_SCRATCH_H
#define RAFTD_SCRATCH_H

#include <stdbool.h>
#include <sys/types.h>

struct scratch {
    char path[4096];
    int held;      /* The end of a pipe that nobody else has: */
    pid_t cleaner; /* this process removes the directory when it is closed. */
};

/* False with an errno: there is none. Call it before any thread is started. */
bool scratch_make(struct scratch *out_scratch);
/* Answers when it is gone. */
void scratch_remove(const struct scratch *scratch);

#endif
