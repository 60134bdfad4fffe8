/* Tracks which function of a library each thread is in, so that a signal handler can attribute a crash. Each such thread
 * also gets a signal stack, without which no handler runs after a stack overflow. */
#ifndef RAFTD_MACHINE_LIBRARY_CALLS_H
#define RAFTD_MACHINE_LIBRARY_CALLS_H

#include "server/machine/machine.h"

struct library_call {
    const char *function; /* Its name in machine.h; NULL outside the library. */
    uint64_t index;       /* The entry that it applies; 0 if there is none, or if the function does not receive it. */
};

/* Returns a table that forwards to `machine`, and tracks the calls. A process calls it once. */
const struct machine *library_calls_track(const struct machine *machine);

/* Returns the current call of this thread. Safe in a signal handler. */
struct library_call library_calls_get_current(void);

/* Calls `on_passed` once, when the library receives an entry after `index`. */
void library_calls_await_index(uint64_t index, void (*on_passed)(void));

#endif
