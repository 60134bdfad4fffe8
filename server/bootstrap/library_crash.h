/* Logs a crash of the state machine's library, and records it in the data directory for the next start.
 *
 * A crash is a fault, an abort or an exit on a thread that is in one of the library's functions. The process then ends as
 * it would without this module. A signal from another process is no crash. Only the raftd program uses this module, because
 * the signal handlers of a program that embeds a node are its own. */
#ifndef RAFTD_LIBRARY_CRASH_H
#define RAFTD_LIBRARY_CRASH_H

#include "server/node/node.h"

/* Installs the handlers. Call it before the library is loaded, so that a runtime that recovers from faults, such as Go's,
 * receives them first. */
void library_crash_install_handlers(void);
/* The same for a process that runs no node. A crash is only logged, and the process exits with 1. */
void library_crash_install_offline_handlers(void);

/* Notes the name and the hash of the library that was just loaded. */
void library_crash_watch(const struct machine *machine);

/* Returns the recorded crash, unless it is from another library or cluster, and records later crashes beside `storage`.
 * Only one start gets `is_repeated`: the next one tries the entry again. Returns zeros if no library is watched. */
struct node_crash library_crash_load(struct storage *storage);

#endif
