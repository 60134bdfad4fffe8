#include "api/raftctl/interrupt.h"

#include "server/base/end_by_signal.h"

#include <errno.h>
#include <stdio.h>

static struct raftclient *volatile held_client; /* NULL if signals end the process at once. */
static volatile sig_atomic_t pending_signal;    /* The first signal received, or 0. */

/* raftclient_stop only sets a flag and writes a byte, so it is async-signal-safe. */
static void on_signal(int number) {
    int error = errno;
    if (held_client == NULL || pending_signal != 0) {
        end_by_signal(number);
    }
    pending_signal = number;
    raftclient_stop(held_client);
    errno = error;
}

void interrupt_hold(struct raftclient *client) {
    held_client = client;
    end_by_signal_handle(on_signal);
}

bool interrupt_is_pending(void) {
    return pending_signal != 0;
}

void interrupt_release(void) {
    held_client = NULL;
    if (pending_signal != 0) {
        fflush(stdout);
        end_by_signal(pending_signal);
    }
}
