/* Non-blocking I/O on a client's socket, with or without TLS.
 *
 * The socket is in an edge-triggered epoll set, so `readable` and `writable` remember its last known state. */
#ifndef RAFTD_API_GRPC_CHANNEL_H
#define RAFTD_API_GRPC_CHANNEL_H

#include "server/access/tls.h"

#include <gnutls/gnutls.h>

#include <stdbool.h>
#include <stddef.h>

/* The server's TLS credentials and priorities. All zero if TLS is off. */
struct grpc_identity {
    gnutls_certificate_credentials_t credentials;
    gnutls_priority_t priorities;
};

struct grpc_channel {
    int descriptor;           /* Owned. */
    gnutls_session_t session; /* Owned; NULL: there is no TLS. */
    bool handshaking;         /* The TLS handshake is in progress. */
    bool readable;
    bool writable;
    bool hung_up; /* The client has closed its side. */
};

/* Initializes a zeroed identity. Returns false if out of memory. */
bool grpc_identity_open(struct grpc_identity *identity);
void grpc_identity_close(struct grpc_identity *identity);

/* Takes ownership of `descriptor`. Uses TLS unless `tls` is NULL. Returns false if out of memory. */
bool grpc_channel_open(struct grpc_channel *channel, int descriptor, const struct grpc_identity *identity, struct tls *tls);
void grpc_channel_close(struct grpc_channel *channel);

/* Continues the TLS handshake, and clears `handshaking` when it is complete. Returns false if it has failed. */
bool grpc_channel_handshake(struct grpc_channel *channel);
/* Sends as many bytes as the socket accepts. Returns false if the connection is closed. */
bool grpc_channel_send(struct grpc_channel *channel, const char *bytes, size_t size, size_t *out_sent);
/* Receives the available bytes, possibly none. Returns false at the end of the stream, or on an error. */
bool grpc_channel_receive(struct grpc_channel *channel, char *bytes, size_t capacity, size_t *out_size);
/* Shuts down the sending side. */
void grpc_channel_shutdown(struct grpc_channel *channel);

#endif
