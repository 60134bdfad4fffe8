/* Explains requests for etcd's API that cannot be served: the node runs another state machine, or a proxy has translated a
 * gRPC call to HTTP/1 because ALPN did not select HTTP/2. */
#ifndef RAFTD_API_MISDIRECTED_H
#define RAFTD_API_MISDIRECTED_H

#include "api/http/request.h"

#define MISDIRECTED_GRPC                                                                                                   \
    "gRPC needs HTTP/2, but this call arrived by HTTP/1. With TLS, the client or proxy must offer only h2 in ALPN "        \
    "(HAProxy: alpn h2), or the node needs --prefer-http2. Without TLS, HAProxy needs proto h2. nginx needs grpc_pass"

/* Returns true if the request is a gRPC call by HTTP/1, on a node that serves gRPC. */
bool misdirected_is_grpc(const struct request *request);

/* Returns true if the client is a gRPC library. Those report the text of an error only if it comes as a gRPC status. */
bool misdirected_reads_status(const struct request *request);

#define MISDIRECTED_NOT_ETCD "this raftd node runs another state machine; etcd's API needs a cluster with --machine etcd"
/* Returns the error text for a path that has no route. */
const char *misdirected_explain_unknown_path(const struct request *request);

#endif
