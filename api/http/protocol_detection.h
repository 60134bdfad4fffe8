/* What the first bytes of a connection say it speaks. One port serves HTTP/1, HTTP/2 to clients that begin with it, and
 * both inside TLS. */
#ifndef RAFTD_API_GREETING_H
#define RAFTD_API_GREETING_H

#include <stddef.h>

enum greeting {
    GREETING_CUT, /* More bytes will tell. */
    GREETING_HTTP,
    GREETING_HTTP2,    /* The preface of RFC 9113 §3.4. */
    GREETING_TLS,      /* A ClientHello, or what is none and begins like one; */
    GREETING_TLS_HTTP2 /* one that offers "h2" and not "http/1.1" (RFC 7301). */
};

enum { GREETING_BYTES_MAX = 16 * 1024 }; /* A ClientHello that is not whole with so many is taken for GREETING_TLS. */

enum greeting greeting_read(const char *bytes, size_t size);

#endif
