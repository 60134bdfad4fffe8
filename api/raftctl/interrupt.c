#include "api/raftctl/interrupt.h"

#include "server/base/end_by_signal.h"

#include <errno.h>
#include <stdio.h>

static struct raftclient *volatile held; /* NULL: nothing is to be told. */
static volatile sig_atomic_t came;       /* The first signal; 0: none. */

/* To stop a client is to set a flag and to write a byte: both are allowed here. */
static void take(int number) {
    int error = errno;
    if (held == NULL || came != 0) {
        end_by_signal(number);
    }
    came = number;
    raftclient_stop(held);
    errno = error;
}

void interrupt_hold(struct raftclient *client) {
    held = client;
    end_by_signal_handle(take);
}

bool interrupt_came(void) {
    return came != 0;
}

void interrupt_release(void) {
    held = NULL;
    if (came != 0) {
        fflush(stdout);
        end_by_signal(came);
    }
}
