/* A further pipe that a program may claim for its responses. Its standard output then goes to the node's log. This is for
 * runtimes without dup2, such as Node.js, whose loggers write to descriptor 1. See docs/machine-interface.md. */
#ifndef RAFTD_MACHINE_RESPONSE_PIPE_H
#define RAFTD_MACHINE_RESPONSE_PIPE_H

#include <stdbool.h>
#include <stddef.h>

enum { RESPONSE_PIPE_FD = 3 };

/* Returns this process's environment with the variable that identifies both pipes. The caller frees it with one call. */
char **response_pipe_make_environment(int output, int responses);

/* Logs the output that was already read, and starts a thread that logs the rest and closes `output` at its end.
 * Returns false if there is no thread. */
bool response_pipe_forward_output(int output, const char *bytes, size_t size);

#endif
