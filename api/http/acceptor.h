/* Accepts connections, detects each one's protocol from its first bytes without consuming them, and hands it to the
 * matching server. A connection that has sent too few bytes stays pending for at most CONNECTIONS_HEAD_MS. Beyond
 * `pending_max` pending connections, the oldest is closed, unless its request has arrived by then.
 *
 * A connection that has sent a TLS ClientHello waits in a queue, because libmicrohttpd runs all of its handshakes without
 * yielding. Each run hands over only a few. The queue never waits for a handshake to end, so a stalled one blocks no other.
 */
#ifndef RAFTD_API_ACCEPTOR_H
#define RAFTD_API_ACCEPTOR_H

#include "server/base/cause.h"
#include "server/common/listener.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

/* One port serves HTTP/1, HTTP/2 with prior knowledge, and both over TLS. */
enum protocol {
    PROTOCOL_UNDECIDED,       /* More bytes are needed. */
    PROTOCOL_HTTP,            /* Neither TLS nor the HTTP/2 preface. */
    PROTOCOL_HTTP2,           /* The preface of RFC 9113 §3.4. */
    PROTOCOL_TLS,             /* A TLS handshake that does not offer HTTP/2, even a malformed one. */
    PROTOCOL_TLS_HTTP2,       /* A ClientHello that offers "h2" and not "http/1.1" (RFC 7301). */
    PROTOCOL_TLS_HTTP2_FIRST, /* A ClientHello that lists "h2" before "http/1.1": browsers, curl and some proxies. */
    PROTOCOL_TLS_HTTP1_FIRST  /* A ClientHello that lists "http/1.1" before "h2": MinIO. */
};

enum { PROTOCOL_DETECT_BYTES_MAX = 16 * 1024 }; /* A longer ClientHello counts as PROTOCOL_TLS. */

/* Returns the protocol of a connection that begins with these bytes. */
enum protocol protocol_detect(const char *bytes, size_t size);

struct accepted_connection {
    int descriptor; /* Non-blocking. The receiver of the connection owns it. */
    struct sockaddr_storage address;
    socklen_t address_size;
    size_t listener; /* Index of the socket that has accepted it. */
};

struct acceptor_options {
    int listening[LISTENERS_MAX]; /* The listening sockets. The acceptor takes ownership. */
    size_t listening_count;
    const struct listener *listeners; /* Borrowed; one for each socket. */
    size_t pending_max;
    size_t hellos_max; /* While this many handshakes wait, TLS clients stay in the backlog. */
    void *context;
    /* If it returns false, a new connection replaces the oldest pending one, or stays in the backlog if none is pending. */
    bool (*has_capacity)(void *context);
    /* Returns how many of `wanted` new connections fit into memory. With 0, the acceptor takes one and pauses. */
    size_t (*count_affordable)(void *context, size_t wanted);
    /* Receives a connection. `protocol` is PROTOCOL_UNDECIDED if detection was unfinished at acceptor_close. */
    void (*on_connection)(void *context, const struct accepted_connection *accepted, enum protocol protocol);
    /* Returns the least time of a signature with the key of a listener that has TLS. */
    uint64_t (*signature_us)(void *context, const struct listener *listener);
    /* Reports that a limit has closed a connection, or keeps new ones waiting. May be NULL. */
    void (*on_limit)(void *context, enum limit limit);
};

struct acceptor;

/* Creates the acceptor. Returns NULL, and closes the listening sockets, if epoll cannot be set up. */
struct acceptor *acceptor_open(const struct acceptor_options *options);
/* Frees the acceptor, which must be closed. Does nothing if it is NULL. */
void acceptor_destroy(struct acceptor *acceptor);

/* Returns the descriptor to poll for reading, or -1 after acceptor_close. */
int acceptor_descriptor(const struct acceptor *acceptor);
uint64_t acceptor_timeout_ms(const struct acceptor *acceptor, uint64_t now_ms);
/* Accepts connections, detects their protocols and hands them over. */
void acceptor_run(struct acceptor *acceptor, uint64_t now_ms);
/* Records that a peer is connected to the socket `descriptor`. Later handshakes from its host go first. */
void acceptor_add_peer(struct acceptor *acceptor, int descriptor);
/* Makes the kernel reject new connection attempts. TCP handshakes in progress still complete: closing the socket would
 * reset them, and those clients could not know whether their request had arrived. */
void acceptor_reject_new(const struct acceptor *acceptor);
/* Hands over all pending connections, even with an undecided protocol, and the backlogged ones as far as `has_capacity`
 * allows. Then stops listening. */
void acceptor_close(struct acceptor *acceptor, uint64_t now_ms);
/* Returns true if the kernel has a connection that is not accepted yet. */
bool acceptor_has_backlog(const struct acceptor *acceptor);
/* Returns the number of connections that are accepted and not yet handed over. */
size_t acceptor_pending_count(const struct acceptor *acceptor);

#endif
