/* --max-header-bytes, and the memory of an HTTP/1 connection, which follows from it. */
#ifndef RAFTD_API_HEADER_LIMIT_H
#define RAFTD_API_HEADER_LIMIT_H

#include "api/http/http.h"

enum { FIELDS_AT_LIMIT = 16 /* The fields and cookies that fit even if cookies fill the longest header. */ };

/* Returns the size of libmicrohttpd's pool for each connection. The library reads into one half, which a body or
 * further requests can fill. The other holds the copy of the cookies, the list of fields, and the response's header. */
static inline size_t header_limit_pool_bytes(const struct api *api) {
    const size_t limit = api->options.limits.header_bytes_max;
    return limit == 0 ? HTTP_POOL_BYTES : 2 * (limit + ((size_t)FIELDS_AT_LIMIT * HTTP_FIELD_BYTES) + HTTP_HEAD_BYTES);
}

/* Returns the memory of a connection without TLS, including its pool. */
static inline size_t header_limit_connection_bytes(const struct api *api) {
    return API_HTTP_BYTES - HTTP_POOL_BYTES + header_limit_pool_bytes(api);
}

/* Returns true if the option is set, and the header is longer or has too many fields for the pool. */
bool header_limit_is_exceeded(const struct request *request);
/* Responds with 431, and ends the connection. */
void header_limit_reject(struct request *request);

#endif
