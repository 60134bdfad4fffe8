/* Runs the program of a service (server/machine/service) as a child process. */
#ifndef RAFTD_MACHINE_EXEC_SERVICE_H
#define RAFTD_MACHINE_EXEC_SERVICE_H

#include "server/machine/plugin/exec_hello.h"
#include "server/machine/plugin/program.h"

/* Returns the process's state machine. `first_take` has responded with `hello` after `start_ms`, and becomes the node's
 * first process. The other arguments are borrowed for the life of this process. */
const struct machine *exec_service_open(const char *command, struct program *first_take, const struct exec_hello *hello,
                                        uint64_t start_ms, struct json_span operations);

#endif
