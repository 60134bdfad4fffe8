/* Signals that come in the middle of a change. The process ends by them, as any other does, but first it tells what has
 * become of the change. A second signal ends it at once. */
#ifndef RAFTCTL_INTERRUPT_H
#define RAFTCTL_INTERRUPT_H

#include "api/client/raftclient.h"

#include <stdbool.h>

/* From here on a signal stops the client, whose call then answers soon, with the code "stopped". */
void interrupt_hold(struct raftclient *client);
/* Whether one has come. */
bool interrupt_came(void);
/* All is told. Ends the process if a signal has come; from here on one does so at once. */
void interrupt_release(void);

#endif
