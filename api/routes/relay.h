/* Keeps a revoked token from reaching the members through a node that lacks its revocation, such as a removed one.
 *
 * That node passes the request on with its own peer token. So it states the index from which it knows no revocation, as
 * for a forwarded query (server/node/revocations.h). A member that has applied a later one withholds what may quote data.
 */
#ifndef RAFTD_API_RELAY_H
#define RAFTD_API_RELAY_H

#include "api/http/internal.h"

enum { RELAY_PARAMETER_SIZE = 40 };

struct relay_parameter {
    char text[RELAY_PARAMETER_SIZE];
};

/* Returns "unchecked_from=N", for a request to another node. */
struct relay_parameter relay_make_parameter(const struct api *api);
/* Returns true if the request comes from a node that lacks a revocation. */
bool relay_is_outdated(const struct request *request);
/* Responds with an error, and returns false, if the request comes from such a node. */
bool relay_check(struct request *request);

#endif
