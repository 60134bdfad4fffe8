/* Runs a command while a lock is held, and renews the lock while the command runs.
 *
 * One thread renews the lock after each third of its TTL. The other thread supervises the command. If four fifths of the
 * TTL pass without a renewal, the command gets SIGTERM, and at the end of the TTL it gets SIGKILL. So it has ended before
 * another client can acquire the lock. The supervisor, or the whole machine, may be suspended past that time; the fencing
 * token protects against that. */
#ifndef RAFTCTL_LOCK_HOLDER_H
#define RAFTCTL_LOCK_HOLDER_H

#include "api/raftctl/ctl.h"
#include "api/raftctl/lease.h"

enum { LOCK_HOLDER_POLL_MS = 500 /* Interval for polling state that sends no notification, such as the clock. */ };

/* Runs the command in ctl's options, then releases the lock, which is initially held until `until_ms`. `ctl` must have no
 * client, so that the command inherits no connection. Returns the command's exit code, or CTL_UNKNOWN if the lock was lost.
 * If a signal ended the command, ends the process by the same signal; for SIGKILL, returns 128 + SIGKILL instead. */
int lock_holder_run(struct ctl *ctl, const struct lease *lease, uint64_t until_ms);

#endif
