/* The process that holds one state of a program. The first failure kills it, and every later request fails at once.
 *
 * The reactor's thread shares the process with the thread that writes a snapshot. A thread holds the lock from its request
 * until it has used the response. Threads get the lock in the order of their arrival, so neither can starve the other. */
#ifndef RAFTD_MACHINE_EXEC_PROCESS_H
#define RAFTD_MACHINE_EXEC_PROCESS_H

#include "server/machine/plugin/exec_hello.h"

struct exec_process;

/* Starts a process and sends it hello. `first` is the response of the program's first process. Never returns NULL: a
 * process that cannot be used has a failure. */
struct exec_process *exec_process_start(const char *command, const struct exec_hello *first);
void exec_process_destroy(struct exec_process *process);

/* Returns the process's response to hello, or `first` if it has failed to start. */
const struct exec_hello *exec_process_hello(const struct exec_process *process);

/* Returns the first failure, or NULL. The text lasts as long as the process. */
const char *exec_process_failure(const struct exec_process *process);
/* Kills the process, and records "the program ERROR" unless it has failed before. Returns false. */
bool exec_process_fail(struct exec_process *process, const char *error);
/* Records a failure if the process has ended, or has written something, since its last response. Does nothing while
 * another thread holds the lock. */
void exec_process_check_idle(struct exec_process *process);

void exec_process_lock(struct exec_process *process);
/* Returns true if another thread was waiting for the lock. */
bool exec_process_unlock(struct exec_process *process);

/* Calls program_enqueue. The caller holds the lock. */
void exec_process_enqueue(struct exec_process *process, const struct json_span *parts, size_t count);
/* Calls program_receive. The caller holds the lock. Returns false if the process has failed, now or before. */
bool exec_process_receive(struct exec_process *process, uint32_t deadline_ms, struct json_span *out_object);
/* Calls exec_process_receive and exec_response_parse. Returns a response without members if the process has failed. */
struct exec_response exec_process_receive_parsed(struct exec_process *process, uint32_t deadline_ms, const char *expected);

#endif
