/* Runs a daemon of libmicrohttpd whose connections have small memory pools.
 *
 * libmicrohttpd clears a connection's whole pool after each request. With many connections and pools that hold the longest
 * header, that takes a fifth of the node's time. But a pool cannot grow, and any request may have a long header. So this
 * daemon reads only on demand: it runs in select mode, and this module first peeks at each request. Unless the
 * request is small, the connection moves to the ordinary daemon for good, with the request still in its socket.
 *
 * A client that pipelines may send more between the peek and the read. Its connection can move only once the daemon holds
 * no part of a request. If that part begins a header that does not fit, the connection is closed after the earlier
 * responses. The request has no effect and gets no response, so the client sends it again (RFC 9112 §9.3.2). */
#ifndef RAFTD_API_HTTP_SMALL_POOL_H
#define RAFTD_API_HTTP_SMALL_POOL_H

#include "api/http/small/small_request.h"

#include <microhttpd.h>
#include <stdint.h>

enum { SMALL_POOL_IDLE_MS = 10000 }; /* A connection that is idle for up to twice this time moves: each run visits all. */

struct small_pool;

/* Takes ownership of `descriptor`, which now stands for the connection's socket. The daemon soon closes `connection`. */
typedef void (*small_pool_callback)(void *context, void *connection, int descriptor);

struct small_pool_owner {
    void *context;
    int events; /* The epoll descriptor in which the connections are registered. The owner waits for its events. */
    small_pool_callback on_moved; /* The socket holds the whole next request, if there is one. */
    small_pool_callback on_cut;   /* The beginning of the next request is lost. */
};

/* Returns a pool for `daemon`, which stays the caller's, or NULL if no descriptor is available. */
struct small_pool *small_pool_create(struct MHD_Daemon *daemon, const struct small_pool_owner *owner);
/* Frees the pool, after the daemon has stopped. Does nothing if `pool` is NULL. */
void small_pool_destroy(struct small_pool *pool);

/* Returns true if the daemon can serve a new connection, and its first request is small. */
bool small_pool_accepts(int descriptor);
/* Registers a connection that the daemon has started; `connection` is the data of its epoll events. Returns false on an
 * error. */
bool small_pool_add(struct small_pool *pool, int descriptor, void *connection);
/* Forgets a connection that the daemon is closing. */
void small_pool_remove(struct small_pool *pool, int descriptor);
/* Records the epoll events of a connection. */
void small_pool_notify(struct small_pool *pool, int descriptor, uint32_t events);
/* Records that the daemon has parsed the header of a request. `size` includes the body; UINT64_MAX: it is chunked. */
void small_pool_count_request(struct small_pool *pool, int descriptor, uint64_t size);

/* Returns true if the daemon has no connections. */
bool small_pool_is_empty(const struct small_pool *pool);
/* Returns true if the daemon can read or write now. */
bool small_pool_is_ready(const struct small_pool *pool);
/* Runs the daemon once. */
void small_pool_run(struct small_pool *pool, uint64_t now_ms);

#endif
