/* Rejects a write if one of its fields gives it a meaning that no handler implements (RFC 9110). Beside the fields
 * in docs/http-api.md, these get 400:
 *
 * - Range and If-Unmodified-Since; a Content-Range that is not the whole body.
 * - A Transfer-Encoding other than chunked.
 * - On /v1/kv, the types multipart/byteranges and multipart/form-data. On /v3, an Idempotency-Key.
 * - X-HTTP-Method-Override, X-HTTP-Method and X-Method-Override, unless they name the request's own method.
 * - In a trailer: any of the checked fields, Raft-Retry-Age and Raft-Cluster.
 *
 * A Content-Encoding may be a label that is no coding, such as UTF-8. */
#ifndef RAFTD_API_WRITE_FIELDS_H
#define RAFTD_API_WRITE_FIELDS_H

#include "api/http/header_list.h"
#include "api/http/request.h"

/* Returns true if the request is a client's write, or a call of etcd's API that changes the cluster. */
bool write_fields_apply(const struct request *request);

/* Checks every field line of a request whose body is complete. Returns false, with `request->problem`, if it is rejected.
 */
bool write_fields_check(struct request *request);

/* Checks the trailer of an HTTP/2 request. If it is rejected, sets `request->refused` and `request->problem`. */
void write_fields_check_trailer(struct request *request, const struct header_list *trailer);

/* Returns true if write_fields_check examines a header field of this name. */
bool write_fields_has_check(const char *name, size_t size);

#endif
