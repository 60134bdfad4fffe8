#include "api/client/sockets.h"

#include "server/base/memory.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

void sockets_add(struct sockets *sockets, int descriptor) {
    sockets->descriptors = memory_grow(sockets->descriptors, &sockets->capacity, sockets->count + 1, sizeof descriptor);
    sockets->descriptors[sockets->count++] = descriptor;
}

void sockets_remove(struct sockets *sockets, int descriptor) {
    for (size_t i = 0; i < sockets->count; i++) {
        if (sockets->descriptors[i] == descriptor) {
            sockets->descriptors[i] = sockets->descriptors[--sockets->count];
            return;
        }
    }
}

size_t sockets_count_unacknowledged(const struct sockets *sockets) {
    size_t total = 0;
    for (size_t i = 0; i < sockets->count; i++) {
        int size = 0;
        if (ioctl(sockets->descriptors[i], SIOCOUTQ, &size) == 0) {
            total += (size_t)size;
        }
    }
    return total;
}
