/* The command that runs while a lock is held, and the lock that is held while it runs.
 *
 * One thread renews the lock, the other looks after the command. Of the time that a renewal gives, a third passes before
 * the next one is sent. When four fifths have passed without one, the command is told to end, and killed when all of it
 * has: so it has ended before anybody else can have the lock. Who looks after it may be asleep meanwhile, as the whole
 * machine may: that is what the fencing token is for. */
#ifndef RAFTCTL_KEEPER_H
#define RAFTCTL_KEEPER_H

#include "api/raftctl/ctl.h"
#include "api/raftctl/lease.h"

enum { KEEPER_LOOK_MS = 500 /* Between two looks at what tells nobody that it has changed, such as a clock. */ };

/* Runs the command of ctl's options and gives the lock back. `ctl` has no client, since the command inherits no connection;
 * the lock is held until `until_ms`. Answers with an exit code: the command's, or CTL_UNKNOWN when the lock was lost; or
 * ends by the signal that ended the command. */
int keeper_run(struct ctl *ctl, const struct lease *lease, uint64_t until_ms);

#endif
