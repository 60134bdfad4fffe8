/* Finds etcd's RPCs: by path for HTTP/1, by method name for gRPC. */
#ifndef RAFTD_API_ETCD_METHODS_H
#define RAFTD_API_ETCD_METHODS_H

#include "api/etcd/internal.h"

/* The lookup functions of gateway_api (api/http/extension_api.h). */
bool gateway_owns(const char *path, size_t size);
const struct route *gateway_find_route(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]);
const struct grpc_method *gateway_find_method(const char *path, size_t size);

/* Writes etcd's series for /metrics (metrics.c). */
void gateway_write_metrics(const struct api *api, const struct node_status *status, struct exposition *text);

#endif
