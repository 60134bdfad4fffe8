/* Which RPCs there are, and where: by path over HTTP/1, by name in gRPC. */
#ifndef RAFTD_API_GATEWAY_METHODS_H
#define RAFTD_API_GATEWAY_METHODS_H

#include "api/etcd/internal.h"

/* As struct other_api says. */
bool gateway_owns(const char *path, size_t size);
const struct route *gateway_find_route(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]);
const struct grpc_method *gateway_find_method(const char *path, size_t size);

#endif
