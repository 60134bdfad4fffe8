/* Keeps the stored results of a limited token apart from those of all other clients. Such a token has idempotency keys and
 * sessions of its own, so it can neither read another client's result nor block its retry. The same holds for
 * each of etcd's users. */
#ifndef RAFTD_API_OWNERSHIP_H
#define RAFTD_API_OWNERSHIP_H

#include "api/http/request.h"

/* Like once_origin. Returns the caller's reference to a buffer that holds the command and the origin's key. */
struct buffer *ownership_build_origin(const struct request *request, struct buffer *body, struct json_span *io_command,
                                      struct origin *out_origin);

/* Builds the origin and the empty command that open a session, or close `session` if that is not 0. Returns the caller's
 * reference to their buffer, which may be NULL. */
struct buffer *ownership_build_session_change(const struct request *request, uint64_t session,
                                              struct json_span *out_command, struct origin *out_origin);

/* Returns the owner of the principal's sessions, for `struct node_query`; 0 if the principal is not limited. */
uint64_t ownership_find_owner(const struct access_principal *principal);

#endif
