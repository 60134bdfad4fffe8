/* Recognizes a gRPC call that arrives by HTTP/1: a proxy has translated it, because ALPN did not select HTTP/2. */
#ifndef RAFTD_API_MISDIRECTED_H
#define RAFTD_API_MISDIRECTED_H

#include "api/http/request.h"

#define MISDIRECTED_GRPC                                                                                                   \
    "gRPC needs HTTP/2, but this call arrived by HTTP/1. With TLS, the client or proxy must offer only h2 in ALPN "        \
    "(HAProxy: alpn h2), or the node needs --prefer-http2. Without TLS, HAProxy needs proto h2. nginx needs grpc_pass"

/* Returns true if the request is such a call, on a node that serves gRPC. */
bool misdirected_is_grpc(const struct request *request);

/* Returns true if the client is a gRPC library. Those report the text of an error only if it comes as a gRPC status. */
bool misdirected_reads_status(const struct request *request);

#endif
