/* Defers signals that arrive during a change, so that raftctl can report the outcome of the change before it ends by the
 * signal. A second signal ends the process at once. */
#ifndef RAFTCTL_INTERRUPT_H
#define RAFTCTL_INTERRUPT_H

#include "api/client/raftclient.h"

#include <stdbool.h>

/* Starts deferring. A signal now stops `client`, whose call soon returns with the code "stopped". */
void interrupt_hold(struct raftclient *client);
/* Returns true if a signal has been deferred. */
bool interrupt_is_pending(void);
/* Stops deferring; call it after reporting the outcome. Ends the process if a signal was deferred. */
void interrupt_release(void);

#endif
