/* The listening sockets. */
#ifndef RAFTD_API_LISTEN_H
#define RAFTD_API_LISTEN_H

#include "server/common/listener.h"
#include "storage/storage.h"

#include <stdint.h>

/* Binds to a host and a port, and listens. `host` is a name or an address; brackets as in `[::1]` are optional. For port 0,
 * the kernel chooses one. If a name has addresses of both families, IPv4 is tried first, because clients that use localhost
 * reach that one. `::` also accepts IPv4, or only IPv4 if the kernel has no IPv6. Returns the descriptor and sets
 * `out_port`, or returns -1 and sets `out_message`. */
int listen_open(const char *host, uint16_t port, uint16_t *out_port, struct storage_message *out_message);

/* Duplicates a descriptor from listen_open. Returns as that does. */
int listen_duplicate(int descriptor, uint16_t *out_port, struct storage_message *out_message);

/* Returns true if the socket is bound to a loopback address. */
bool listen_is_local(int descriptor);

/* Opens a separate port like listen_open, and sets its `port` and `is_local`. As in etcd, 0.0.0.0 includes IPv6. */
int listen_open_listener(struct listener *listener, struct storage_message *out_message);

/* Returns true if the kernel has responded to a SYN for the local `port`, and waits for the client's ACK. Closing the
 * socket would reset that client. Returns false if the kernel does not report it (sock_diag(7)). */
bool listen_has_half_open(uint16_t port);

#endif
