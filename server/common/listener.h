/* An address on which a node accepts connections, and what it serves there. */
#ifndef RAFTD_LISTENER_H
#define RAFTD_LISTENER_H

#include <stdbool.h>
#include <stdint.h>

enum { LISTENERS_MAX = 32, LISTENER_HOST_SIZE = 256 };

enum listener_kind {
    LISTENER_ALL, /* Clients and peers share the port. */
    LISTENER_CLIENT,
    LISTENER_PEER,
    LISTENER_METRICS /* Only /metrics and the probes, without a token. */
};

struct listener {
    enum listener_kind kind;
    char host[LISTENER_HOST_SIZE]; /* A name or an address; an IPv6 address without brackets. */
    uint16_t port;                 /* 0: the kernel picks one. */
    bool tls;
    bool is_local; /* Set once it is bound: only this machine can reach it. */
};

#endif
