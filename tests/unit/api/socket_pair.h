/* Connections that bypass the acceptor. Unlike with TCP, bytes and hang-ups have arrived when the system call returns, so a
 * test decides what the server finds in its next turn. */
#ifndef RAFTD_TESTS_SOCKET_PAIR_H
#define RAFTD_TESTS_SOCKET_PAIR_H

#include "api/http/acceptor.h"

#include <check.h>
#include <poll.h>

/* Returns the client's end. The caller passes `out_accepted` to a server, which then owns the other end. */
static inline int socket_pair_open(struct accepted_connection *out_accepted) {
    int ends[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    *out_accepted = (struct accepted_connection){
        .descriptor = ends[1], .address.ss_family = AF_UNIX, .address_size = sizeof(sa_family_t)};
    return ends[0];
}

/* Returns true if the server has closed its end, even if the client has not read all bytes. */
static inline bool socket_pair_is_closed(int client) {
    return poll(&(struct pollfd){.fd = client, .events = POLLRDHUP}, 1, 0) > 0;
}

#endif
