/* Detects the protocol of a connection from its first bytes. One port serves HTTP/1, HTTP/2 with prior knowledge, and both
 * over TLS. */
#ifndef RAFTD_API_PROTOCOL_DETECTION_H
#define RAFTD_API_PROTOCOL_DETECTION_H

#include <stddef.h>

enum protocol {
    PROTOCOL_UNDECIDED, /* More bytes are needed. */
    PROTOCOL_HTTP,      /* Neither TLS nor the HTTP/2 preface. */
    PROTOCOL_HTTP2,     /* The preface of RFC 9113 §3.4. */
    PROTOCOL_TLS,       /* A TLS handshake that does not offer HTTP/2, even a malformed one. */
    PROTOCOL_TLS_HTTP2, /* A ClientHello that offers "h2" and not "http/1.1" (RFC 7301). */
    PROTOCOL_TLS_EITHER /* A ClientHello that offers both: browsers and curl do, and so do some proxies. */
};

enum { PROTOCOL_DETECT_BYTES_MAX = 16 * 1024 }; /* A longer ClientHello counts as PROTOCOL_TLS. */

/* Returns the protocol of a connection that begins with these bytes. */
enum protocol protocol_detect(const char *bytes, size_t size);

#endif
