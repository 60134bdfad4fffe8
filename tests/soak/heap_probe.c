/* Preloaded into raftd by the soak. Responds to each connection on the abstract socket SOAK_HEAP_SOCKET with the number of
 * bytes that are allocated on the heap. */
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static int listener;

static void *serve_clients(void *unused) {
    for (;;) {
        int client = accept(listener, NULL, NULL);
        if (client >= 0) {
            struct mallinfo2 heap = mallinfo2();
            dprintf(client, "%zu\n", heap.uordblks + heap.hblkhd);
            close(client);
        }
    }
    return unused;
}

__attribute__((constructor)) static void start_probe(void) {
    const char *name = getenv("SOAK_HEAP_SOCKET");
    if (name == NULL) {
        return;
    }
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int length = snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "%s", name);
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (bind(listener, (struct sockaddr *)&address, size) != 0 || listen(listener, 1) != 0) {
        perror(name);
        abort();
    }

    /* The thread inherits the mask, so that it takes none of the node's signals. */
    sigset_t all, previous;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    pthread_t thread;
    if (pthread_create(&thread, NULL, serve_clients, NULL) != 0) {
        abort();
    }
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
}
