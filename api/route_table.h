/* The routes of raftd's own HTTP API: one row for each method and path. */
#ifndef RAFTD_API_ROUTE_TABLE_H
#define RAFTD_API_ROUTE_TABLE_H

#include "api/http/route.h"

extern const struct route route_table[];
extern const size_t route_count;

/* Returns the row of route_table for a request; see route_search. */
const struct route *route_find(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]);

/* The row that replaces all those for ROUTE_KEY if the node runs a service. */
extern const struct route route_service_keys;

/* Returns the route for a request to a service; see route_search. */
const struct route *route_find_for_service(const char *method, const char *path, size_t size,
                                           char out_allow[ROUTE_ALLOW_SIZE]);

#endif
