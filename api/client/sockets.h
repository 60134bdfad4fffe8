/* The open sockets of a client. libcurl does not reveal which of them an exchange in progress uses. */
#ifndef RAFTCLIENT_SOCKETS_H
#define RAFTCLIENT_SOCKETS_H

#include <stddef.h>

/* Zero-initialise it, and free `descriptors` after use. */
struct sockets {
    int *descriptors;
    size_t count;
    size_t capacity;
};

void sockets_add(struct sockets *sockets, int descriptor);
void sockets_remove(struct sockets *sockets, int descriptor);

/* Returns the number of bytes that the kernel has accepted, and that the peers have not acknowledged yet. */
size_t sockets_count_unacknowledged(const struct sockets *sockets);

#endif
