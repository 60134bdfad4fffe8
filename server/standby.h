/* A thread that runs the event loop while the loop's own thread is in a long call of the state machine.
 *
 * The state machine stays on its thread, and a short call costs two uncontended locks. Only one of the two threads uses the
 * node at a time, so the node needs no locks. docs/architecture.md has the rules, under "Long calls". */
#ifndef RAFTD_STANDBY_H
#define RAFTD_STANDBY_H

#include <stdbool.h>
#include <stdint.h>

enum { STANDBY_TICK_MS = 10 /* The standby takes over once a call has lasted one to two ticks. */ };

struct standby_loop {
    void *context;
    /* Runs one turn and waits for events. `busy_ms` is the call's duration so far. */
    void (*turn)(void *context, uint64_t busy_ms);
    void (*wake)(void *context); /* Ends the wait of `turn`. */
};

/* Starts the thread, with the caller's signal mask. Returns NULL if that fails. */
struct standby *standby_create(const struct standby_loop *loop);
/* Replaces the loop, between two calls. */
void standby_attach(struct standby *standby, const struct standby_loop *loop);
void standby_destroy(struct standby *standby); /* NULL is a no-op. */

/* Offers the loop to the standby, which takes it at once if `is_urgent`. The caller must not use the node until
 * standby_end_call has returned. */
void standby_begin_call(struct standby *standby, bool is_urgent);
/* Takes the loop back. Returns true if the standby has run it. */
bool standby_end_call(struct standby *standby);

#endif
