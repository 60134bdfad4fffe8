/* Clients that are refused while they are still sending. To close a socket on which bytes arrive resets the connection, and
 * a reset takes back what its client has not read: those who send a whole body before they look for an answer would only
 * see a broken pipe. So after the answer the socket is kept for a while, and what comes in is dropped, until the client
 * closes. The HTTP library knows nothing of it: it has closed its own descriptor, and its memory is free.
 */
#ifndef RAFTD_API_LINGERING_H
#define RAFTD_API_LINGERING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    LINGERING_KEPT = 128, /* Descriptors for the store, peers and files: never given to clients. */
    /* At once, and at most a quarter of the descriptors for clients; one more closes the one heard for the longest. */
    LINGERING_MAX = 256,
    LINGERING_BYTES_MAX = 128 * 1024 * 1024, /* Of each: twice what the largest body may have by default. */
    LINGERING_MS = 30000,                    /* For all that it sends, */
    LINGERING_QUIET_MS = 5000                /* and without a byte. */
};

struct lingering {
    int events; /* Its own epoll descriptor: readable when somebody says something. */
    size_t most;
    size_t count;
    struct lingering_one {
        int descriptor; /* Its own. */
        uint64_t begun_ms;
        uint64_t heard_ms;
        uint64_t bytes;
    } * list[LINGERING_MAX]; /* Owned, the oldest first. */
};

/* How many descriptors there are for clients, and how many of these for such as linger. */
uint64_t lingering_descriptors(void);
size_t lingering_most(void);

/* False: no epoll descriptor is to be had. */
bool lingering_open(struct lingering *lingering);
void lingering_close(struct lingering *lingering);

/* Says the end on a socket that its owner is about to close, and keeps it open until its client has closed, too. */
void lingering_add(struct lingering *lingering, int descriptor, uint64_t now_ms);

/* Drops what has come in, and closes those that have closed, or have said too much. */
void lingering_hear(struct lingering *lingering, uint64_t now_ms);
/* Closes those whose time is over. Answers when that of the next one is, UINT64_MAX: there is none. */
uint64_t lingering_sweep(struct lingering *lingering, uint64_t now_ms);

#endif
