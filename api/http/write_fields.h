/* Rejects a write if one of its fields gives it a meaning that no handler implements (RFC 9110; docs/http-api.md). */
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
