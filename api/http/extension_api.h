/* An API that a state machine adds, in the format that its clients expect. Its routes exist only on nodes that run that
 * state machine, beside those of api/route_table.c, and have their own error format. */
#ifndef RAFTD_API_EXTENSION_API_H
#define RAFTD_API_EXTENSION_API_H

#include "api/http/route.h"
#include "server/common/problem.h"

struct api;
struct exposition;
struct grpc_method;
struct node_status;
struct request;

struct extension_api {
    /* Returns true if the path is in this API's namespace, whether or not a route exists for it. */
    bool (*owns)(const char *path, size_t size);
    /* Returns the route for a request, like route_find. */
    const struct route *(*find)(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]);
    /* Responds to a request that was rejected, either before its handler or by it. */
    void (*respond_problem)(struct request *request, const struct problem *problem);
    /* `create` returns state that lasts as long as the api. `turn` is called in every turn of the loop. */
    void *(*create)(struct api *api);
    void (*destroy)(void *state);
    void (*turn)(void *state);
    /* Ends the streams whose keys are no longer allowed. Called after the principals of open requests were updated.
     * May be NULL. */
    void (*recheck_access)(void *state);
    /* Returns the gRPC method with this path (api/grpc/call.h), or NULL. If the member is NULL, gRPC is not served. */
    const struct grpc_method *(*find_method)(const char *path, size_t size);
    /* Adds the series that this API's clients expect to /metrics. May be NULL. */
    void (*write_metrics)(const struct api *api, const struct node_status *status, struct exposition *text);
};

#endif
