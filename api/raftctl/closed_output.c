#include "api/raftctl/closed_output.h"

#include "server/base/end_by_signal.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>

static bool look(int wait_ms) {
    struct pollfd out = {.fd = STDOUT_FILENO};
    while (poll(&out, 1, wait_ms) < 0 && errno == EINTR) {
    }
    return (out.revents & (POLLERR | POLLHUP)) != 0;
}

bool unread_is(void) {
    return look(0);
}

static void *end_then(void *context) {
    if (look(-1)) {
        end_by_signal(SIGPIPE);
    }
    return context;
}

void unread_ends(void) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, end_then, NULL) == 0) {
        pthread_detach(thread);
    }
}
