#include "api/raftctl/closed_output.h"

#include "server/base/end_by_signal.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>

static bool poll_closed(int wait_ms) {
    struct pollfd out = {.fd = STDOUT_FILENO};
    while (poll(&out, 1, wait_ms) < 0 && errno == EINTR) {
    }
    return (out.revents & (POLLERR | POLLHUP)) != 0;
}

bool closed_output_detected(void) {
    return poll_closed(0);
}

static void *exit_when_closed(void *context) {
    if (poll_closed(-1)) {
        end_by_signal(SIGPIPE);
    }
    return context;
}

void closed_output_start_monitor(void) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, exit_when_closed, NULL) == 0) {
        pthread_detach(thread);
    }
}
