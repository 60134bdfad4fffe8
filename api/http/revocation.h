/* Applies a change of the token file or of etcd's users, or the expiry of a certificate, to the HTTP/1 requests that are
 * open.
 *
 * A request whose body is still arriving, or that waits in line, is rejected. One that can last long, such as a watch or a
 * download, has set `revoke` and is ended. Any other has begun while its credentials were valid, and completes within its
 * timeout. */
#ifndef RAFTD_API_REVOCATION_H
#define RAFTD_API_REVOCATION_H

#include "api/http/request.h"

/* Checks the credentials of an open request again, and ends the request if they no longer allow it. */
void revocation_check(struct request *request);

/* A `revoke` function: cancels a waiting request and responds with the problem, or cuts a response that has begun. */
void revocation_abort(struct request *request, const struct problem *problem);

#endif
