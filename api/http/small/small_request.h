/* Recognizes the HTTP/1 requests that fit into a small memory pool of libmicrohttpd, together with their response's header.
 */
#ifndef RAFTD_API_HTTP_SMALL_REQUEST_H
#define RAFTD_API_HTTP_SMALL_REQUEST_H

#include <stdbool.h>
#include <stddef.h>

enum {
    SMALL_POOL_BYTES = 4 * 1024,
    SMALL_REQUEST_BYTES = SMALL_POOL_BYTES / 2, /* Header and body. libmicrohttpd reads this much at once. */
    SMALL_HEADER_BYTES = 768,
    SMALL_HEADER_LINES = 16
};

/* Returns true if the bytes are exactly one complete read or write of the state, within the limits above. Does not validate
 * the request. */
bool small_request_matches(const char *bytes, size_t size);

#endif
