/* The HTTP server: libmicrohttpd with an epoll descriptor that our loop waits on, and around it what the library leaves to
 * others: deadlines, the limit on connections, and noticing that a client who waits has hung up. */
#ifndef RAFTD_API_HTTP_H
#define RAFTD_API_HTTP_H

#include "api/http/acceptor.h"
#include "api/http/request.h"

#include <microhttpd.h>

struct connections;
struct http;

/* NULL: the library would not start. */
struct http *http_create(struct api *api);
/* Cuts every connection. NULL is a no-op. */
void http_destroy(struct http *http);

unsigned http_descriptors(const struct http *http, int *out_descriptors, unsigned capacity);
uint64_t http_timeout_ms(struct http *http, uint64_t now_ms);
/* `ready`: as for api_run. */
void http_run(struct http *http, unsigned ready);

/* Serves a connection that was accepted, and owns it from then on. `secured`: its client speaks TLS. */
void http_take(struct http *http, const struct accepted_connection *guest, bool secured);
/* At most so many: at the library's own limit it would close them. */
size_t http_connections_most(const struct http *http);
/* Closes the connections on which nobody asks anything, when no more are accepted. */
void http_close_idle(struct http *http);
bool http_is_idle(const struct http *http);

/* Calls revocation_check for every open request. */
void http_recheck_access(struct http *http);

/* How many connections there are, for /metrics. */
size_t http_connection_count(const struct http *http);
/* Returns the table of connections, in which requests by HTTP/2 have slots too (api/grpc/http_stream.c). */
struct connections *http_connections(struct http *http);

/* -- For requests -- */

/* Hands an answer of `size` bytes to the library, and wakes the connection when it was suspended. */
void http_queue(struct request *request, unsigned status, struct MHD_Response *response, size_t size, bool waiting);
/* The library leaves the connection alone until http_resume. */
void http_suspend(struct request *request);
/* Wakes a suspended connection; one without an answer is closed. */
void http_resume(struct request *request);
/* A header field that few requests are asked for; NULL: it is absent. */
const char *http_field(const struct request *request, const char *name, size_t *out_size);

/* A connection's memory in the library, where the head of the answer has to find room beside that of the request. The
 * library clears all of it after each request. */
enum {
    HTTP_POOL_BYTES = 48 * 1024, /* Without --max-header-bytes: for 24 KiB in fields of 70 bytes. */
    HTTP_FIELD_BYTES = 64,       /* Of it, for each field of the request beside its text, */
    HTTP_HEAD_BYTES = 1024       /* and for all that answers have in their heads but what is as long as clients like. */
};
/* Whether something so long may stand in the head of the answer. */
bool http_has_room(const struct request *request, size_t size);

/* -- Answers without an end -- */

enum { HTTP_STREAM_END = -1 };
/* The answer sent next, whose body must be empty, is a stream: what `read` puts into `buffer`, up to `capacity` bytes a
 * call. When it answers 0, it is called again after http_resume; after HTTP_STREAM_END the connection is closed. Never
 * called for HEAD, or when the client is gone. */
void http_stream(struct request *request, ssize_t (*read)(struct request *request, char *buffer, size_t capacity));
/* A place for one more stream: there are as many as --max-connections. */
bool http_reserve_stream(struct request *request);
void http_release_stream(struct http *http);
/* Lets the request wait for a lock or an election. Returns false if it came by HTTP/2, and too many calls are open. */
bool http_admit_lock(struct request *request);
/* request_due is called after so many milliseconds. */
void http_set_due(struct request *request, uint64_t milliseconds);
void http_set_no_due(struct request *request);
/* How many bytes the system has taken that the client's has not. 0 for HTTP/2, where streams share the socket. */
size_t http_unsent(const struct request *request);
/* Ends the connection in the middle of the answer. */
void http_cut(struct request *request);

/* This connection belongs to that peer: it is never closed to make room, may be idle for longer, and the node is told when
 * the peer closes the last of its connections, if that was kept for more than one request: between the nodes may stand
 * something that makes one for each. */
void http_mark_peer(struct request *request, uint64_t id);
/* Its client speaks TLS. */
bool http_is_secured(const struct request *request);
/* What the connection's certificate says. Borrowed until the next call. */
struct certificate_identity *http_certified(struct request *request);
/* A name for a request that waits, for answers that come back by ticket; never 0. */
uint64_t http_ticket(struct request *request);
/* The request of that name, NULL when it is gone. */
struct request *http_find(struct http *http, uint64_t ticket);

#endif
