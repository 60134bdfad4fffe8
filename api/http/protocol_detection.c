#include "api/http/protocol_detection.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

enum { RECORD_HANDSHAKE = 22, RECORD_HEAD_BYTES = 5, CLIENT_HELLO = 1, RANDOM_BYTES = 32, EXTENSION_ALPN = 16 };

/* What is left to read. Once more was asked for than there is, it stays empty and `cut`. */
struct cursor {
    const unsigned char *at;
    size_t left;
    bool cut;
};

static const unsigned char *take(struct cursor *cursor, size_t size) {
    if (cursor->cut || size > cursor->left) {
        cursor->cut = true;
        cursor->left = 0;
        return NULL;
    }
    const unsigned char *begin = cursor->at;
    cursor->at += size;
    cursor->left -= size;
    return begin;
}

/* A number of `bytes` bytes, the most significant one first; 0 when it is cut. */
static size_t take_number(struct cursor *cursor, size_t bytes) {
    const unsigned char *at = take(cursor, bytes);
    size_t number = 0;
    for (size_t i = 0; at != NULL && i < bytes; i++) {
        number = number << 8 | at[i];
    }
    return number;
}

/* What a length of `bytes` bytes stands before. */
static struct cursor take_part(struct cursor *cursor, size_t bytes) {
    size_t size = take_number(cursor, bytes);
    const unsigned char *at = take(cursor, size);
    return (struct cursor){at, at != NULL ? size : 0, cursor->cut};
}

static bool is(const struct cursor *name, const char *text) {
    return name->left == strlen(text) && memcmp(name->at, text, name->left) == 0;
}

static bool prefers_http2(struct cursor extension) {
    struct cursor names = take_part(&extension, 2);
    bool http2 = false;
    bool http1 = false;
    while (names.left > 0) {
        struct cursor name = take_part(&names, 1);
        http2 = http2 || is(&name, "h2");
        http1 = http1 || is(&name, "http/1.1");
    }
    return http2 && !http1;
}

static enum greeting read_hello(struct cursor hello) {
    take(&hello, 2 + RANDOM_BYTES); /* The version comes first. */
    take_part(&hello, 1);           /* The session to go on with, */
    take_part(&hello, 2);           /* ciphers, */
    take_part(&hello, 1);           /* and ways to compress. */
    struct cursor extensions = take_part(&hello, 2);
    while (extensions.left > 0) {
        size_t type = take_number(&extensions, 2);
        struct cursor extension = take_part(&extensions, 2);
        if (type == EXTENSION_ALPN) {
            return prefers_http2(extension) ? GREETING_TLS_HTTP2 : GREETING_TLS;
        }
    }
    return GREETING_TLS;
}

/* The message may stand in several records. */
static enum greeting read_records(struct cursor records) {
    unsigned char message[GREETING_BYTES_MAX];
    size_t size = 0;
    while (records.left > 0) {
        size_t type = take_number(&records, 1);
        take(&records, 2); /* A version, which says nothing. */
        size_t length = take_number(&records, 2);
        if (records.cut) {
            break;
        }
        if (type != RECORD_HANDSHAKE || length == 0) {
            return GREETING_TLS;
        }
        size_t there = length < records.left ? length : records.left;
        memcpy(message + size, take(&records, there), there);
        size += there;
        if (size > 0 && message[0] != CLIENT_HELLO) {
            return GREETING_TLS;
        }
        struct cursor whole = {message, size, false};
        take(&whole, 1);
        struct cursor hello = take_part(&whole, 3);
        if (!hello.cut) {
            return read_hello(hello);
        }
    }
    return GREETING_CUT;
}

enum greeting greeting_read(const char *bytes, size_t size) {
    if (size == 0) {
        return GREETING_CUT;
    }
    if (bytes[0] == RECORD_HANDSHAKE) {
        size_t looked = size < GREETING_BYTES_MAX ? size : GREETING_BYTES_MAX;
        enum greeting greeting = read_records((struct cursor){(const unsigned char *)bytes, looked, false});
        return greeting == GREETING_CUT && size >= GREETING_BYTES_MAX ? GREETING_TLS : greeting;
    }
    const size_t whole = sizeof preface - 1;
    if (memcmp(bytes, preface, size < whole ? size : whole) != 0) {
        return GREETING_HTTP;
    }
    return size < whole ? GREETING_CUT : GREETING_HTTP2;
}
