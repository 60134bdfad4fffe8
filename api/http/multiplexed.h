/* Serves a request that arrives on an HTTP/2 stream. It takes the path of an HTTP/1 request (request.h), and has a slot
 * among the connections (connections.h). So authentication, the guard, limits, deadlines, the audit log and metrics are the
 * same for both protocols.
 *
 *     multiplexed_begin -> (multiplexed_receive)* -> multiplexed_end_body        and, at any time: multiplexed_close
 *
 * The response may be sent through the transport in any of these calls, or later. */
#ifndef RAFTD_API_MULTIPLEXED_H
#define RAFTD_API_MULTIPLEXED_H

#include "api/http/connections.h"

/* Checks the header fields of `transport`, which must outlive the request. `descriptor` is the shared socket, and is only
 * used to find the client's address. Returns the request, which may already have its response. */
struct request *multiplexed_begin(struct api *api, int descriptor, const struct connection_transport *transport,
                                  bool has_body);
/* Returns true if the request has passed all checks so far, and waits for its body. */
bool multiplexed_is_accepted(const struct request *request);
void multiplexed_receive(struct request *request, const char *bytes, size_t size);
/* Passes the complete request to its handler. */
void multiplexed_end_body(struct request *request);
/* Cancels the request if it is still open, and frees it. */
void multiplexed_close(struct request *request);

#endif
