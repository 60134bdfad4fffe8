/* The check of a token that is limited to operations of a service (docs/access.md). The node that receives a request
 * decides. The request then reaches the program unchanged, so other nodes need not know about the token. */
#ifndef RAFTD_API_OPERATION_CHECK_H
#define RAFTD_API_OPERATION_CHECK_H

#include "api/http/access.h"

/* Returns true if `machine` is a service, and the scanned request unambiguously names one of the `operations`. Otherwise
 * sets `out_problem` to `forbidden`. */
bool operation_check_request(const struct machine *machine, const struct prefixes *operations, struct json_span request,
                             bool is_query, struct problem *out_problem);

#endif
