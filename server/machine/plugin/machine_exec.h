/* Runs a program as the state machine: `--machine exec:./program`. docs/machine-interface.md defines the messages.
 *
 * Each state is a process: `create` starts one, and `destroy` ends it. If the process exits, misses its deadline or sends
 * an invalid response, it is killed, and its state is lost. The trait `failure` (traits.h) then returns the reason, and the
 * node builds a new state. Results pass through the guard (machine_guard.h).
 *
 * A program that is a service has no state, and runs as exec_service.h describes. */
#ifndef RAFTD_MACHINE_EXEC_H
#define RAFTD_MACHINE_EXEC_H

#include "server/machine/machine.h"
#include "server/machine/registry.h"

enum { MACHINE_EXEC_MESSAGE_SIZE = 1024 };

struct machine_exec_message {
    char text[MACHINE_EXEC_MESSAGE_SIZE];
};

/* Returns the state machine for `path`, the text after the prefix. Runs the program once to get its name. If it cannot be
 * used, returns NULL and sets `out_message` to one line that names the path. A process has only one such state machine, and
 * another call with the same path returns the same result. Threads: one at a time. */
const struct machine *machine_exec_open(const char *path, struct machine_exec_message *out_message);

/* Marks the state as lost if its process has ended, or has written something, while idle. The reactor calls it about once a
 * second. */
void machine_exec_look(const void *state);

#endif
