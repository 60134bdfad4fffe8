/* Divides a node's connections between streams and requests, so that streams never take the space of requests.
 *
 * A connection is lasting if it may stay busy for hours: a watch, a long poll, a waiting lock, or any HTTP/2 connection.
 * These may total twice --max-connections. Requests have what they leave of --max-connections, and at least a reserve that
 * no stream can use. A larger share would fill with idle connections, whose memory a small node needs for its state. */
#ifndef RAFTD_API_HTTP_CAPACITY_H
#define RAFTD_API_HTTP_CAPACITY_H

#include <stdbool.h>
#include <stddef.h>

struct connections;

enum { CAPACITY_RESERVE_PART = 4 /* A reserve is at most its limit divided by this. */ };

struct capacity {
    size_t sockets;          /* Connections that the descriptors allow, including those of peers. */
    size_t http2;            /* HTTP/2 connections. */
    size_t reserve;          /* Connections that only requests can use. */
    size_t connection_bytes; /* Memory of one of these. */
};

/* Sets `connections->capacity`. With few descriptors, lowers the limits on client connections and on lingering ones. */
void capacity_init(struct connections *connections);
/* Returns the number of connections and HTTP/2 requests that count toward capacity_limit. */
size_t capacity_used(const struct connections *connections);
/* Returns the number beyond which a new connection replaces an idle one. */
size_t capacity_limit(const struct connections *connections);
/* Returns true if one more stream, or HTTP/2 connection, leaves the reserve free. */
bool capacity_admits_lasting(const struct connections *connections);
/* Returns true if waiting locks occupy part of the reserve. They are admitted like requests, since most do not wait. */
bool capacity_has_excess_locks(const struct connections *connections);
/* Returns true beyond twice --max-connections, where descriptors may run short. */
bool capacity_exceeds_total(const struct connections *connections);
/* Returns true if requests and idle clients have more connections than the reserve. */
bool capacity_exceeds_reserve(const struct connections *connections);

#endif
