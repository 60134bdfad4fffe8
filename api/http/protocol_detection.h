/* Detects the protocol of a connection from its first bytes. One port serves HTTP/1, HTTP/2 with prior knowledge, and both
 * over TLS. */
#ifndef RAFTD_API_PROTOCOL_DETECTION_H
#define RAFTD_API_PROTOCOL_DETECTION_H

#include <stddef.h>

enum protocol {
    PROTOCOL_UNDECIDED, /* More bytes are needed. */
    PROTOCOL_HTTP,
    PROTOCOL_HTTP2,    /* The preface of RFC 9113 §3.4. */
    PROTOCOL_TLS,      /* Any other TLS handshake, even a malformed one. */
    PROTOCOL_TLS_HTTP2 /* A ClientHello that offers "h2" and not "http/1.1" (RFC 7301). */
};

enum { PROTOCOL_DETECT_BYTES_MAX = 16 * 1024 }; /* A longer ClientHello counts as PROTOCOL_TLS. */

enum protocol protocol_detect(const char *bytes, size_t size);

#endif
