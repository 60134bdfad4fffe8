/* Routes of a state machine's own, in the form that its clients know: they exist only where that machine runs, stand beside
 * those of api/route_table.c, and have their own way to tell errors. */
#ifndef RAFTD_API_OTHER_API_H
#define RAFTD_API_OTHER_API_H

#include "api/http/route.h"
#include "server/common/problem.h"

struct api;
struct grpc_method;
struct request;

struct other_api {
    /* True for every path that is its business, whether there is something or not. */
    bool (*owns)(const char *path, size_t size);
    /* As route_find. */
    const struct route *(*find)(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]);
    /* Answers a request that was refused before a handler saw it, or by one. */
    void (*answer_problem)(struct request *request, const struct problem *problem);
    /* What it keeps for the api's life, and a turn of the loop for it. */
    void *(*create)(struct api *api);
    void (*destroy)(void *state);
    void (*turn)(void *state);
    /* The method of gRPC that has this path; NULL: there is none. Without the function nobody speaks gRPC here
     * (api/grpc/call.h). */
    const struct grpc_method *(*find_method)(const char *path, size_t size);
};

#endif
