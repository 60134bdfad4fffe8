#include "api/http/protocol_detection.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

enum { RECORD_HANDSHAKE = 22, RECORD_HEAD_BYTES = 5, CLIENT_HELLO = 1, RANDOM_BYTES = 32, EXTENSION_ALPN = 16 };

/* The unread input. After a read beyond its end, it stays empty and `truncated`. */
struct cursor {
    const unsigned char *at;
    size_t left;
    bool truncated;
};

static const unsigned char *take_bytes(struct cursor *cursor, size_t size) {
    if (cursor->truncated || size > cursor->left) {
        cursor->truncated = true;
        cursor->left = 0;
        return NULL;
    }
    const unsigned char *begin = cursor->at;
    cursor->at += size;
    cursor->left -= size;
    return begin;
}

/* Reads a big-endian number of `bytes` bytes. Returns 0 if the input is truncated. */
static size_t take_number(struct cursor *cursor, size_t bytes) {
    const unsigned char *at = take_bytes(cursor, bytes);
    size_t number = 0;
    for (size_t i = 0; at != NULL && i < bytes; i++) {
        number = number << 8 | at[i];
    }
    return number;
}

/* Reads a length of `bytes` bytes, and returns a cursor over the data of that length that follows. */
static struct cursor take_vector(struct cursor *cursor, size_t bytes) {
    size_t size = take_number(cursor, bytes);
    const unsigned char *at = take_bytes(cursor, size);
    return (struct cursor){at, at != NULL ? size : 0, cursor->truncated};
}

static bool equals(const struct cursor *name, const char *text) {
    return name->left == strlen(text) && memcmp(name->at, text, name->left) == 0;
}

static enum protocol read_alpn(struct cursor extension) {
    struct cursor names = take_vector(&extension, 2);
    bool http2 = false;
    bool http1 = false;
    while (names.left > 0) {
        struct cursor name = take_vector(&names, 1);
        http2 = http2 || equals(&name, "h2");
        http1 = http1 || equals(&name, "http/1.1");
    }
    return !http2 ? PROTOCOL_TLS : http1 ? PROTOCOL_TLS_EITHER : PROTOCOL_TLS_HTTP2;
}

static enum protocol read_client_hello(struct cursor hello) {
    take_bytes(&hello, 2 + RANDOM_BYTES); /* Version and random. */
    take_vector(&hello, 1);               /* Session ID. */
    take_vector(&hello, 2);               /* Cipher suites. */
    take_vector(&hello, 1);               /* Compression methods. */
    struct cursor extensions = take_vector(&hello, 2);
    while (extensions.left > 0) {
        size_t type = take_number(&extensions, 2);
        struct cursor extension = take_vector(&extensions, 2);
        if (type == EXTENSION_ALPN) {
            return read_alpn(extension);
        }
    }
    return PROTOCOL_TLS;
}

/* Reassembles the ClientHello, which may span several TLS records, and returns its protocol. */
static enum protocol read_records(struct cursor records) {
    unsigned char message[PROTOCOL_DETECT_BYTES_MAX];
    size_t size = 0;
    while (records.left > 0) {
        size_t type = take_number(&records, 1);
        take_bytes(&records, 2); /* The record version is irrelevant. */
        size_t length = take_number(&records, 2);
        if (records.truncated) {
            break;
        }
        if (type != RECORD_HANDSHAKE || length == 0) {
            return PROTOCOL_TLS;
        }
        size_t available = length < records.left ? length : records.left;
        memcpy(message + size, take_bytes(&records, available), available);
        size += available;
        if (size > 0 && message[0] != CLIENT_HELLO) {
            return PROTOCOL_TLS;
        }
        struct cursor whole = {message, size, false};
        take_bytes(&whole, 1);
        struct cursor hello = take_vector(&whole, 3);
        if (!hello.truncated) {
            return read_client_hello(hello);
        }
    }
    return PROTOCOL_UNDECIDED;
}

enum protocol protocol_detect(const char *bytes, size_t size) {
    if (size == 0) {
        return PROTOCOL_UNDECIDED;
    }
    if (bytes[0] == RECORD_HANDSHAKE) {
        size_t examined = size < PROTOCOL_DETECT_BYTES_MAX ? size : PROTOCOL_DETECT_BYTES_MAX;
        enum protocol protocol = read_records((struct cursor){(const unsigned char *)bytes, examined, false});
        return protocol == PROTOCOL_UNDECIDED && size >= PROTOCOL_DETECT_BYTES_MAX ? PROTOCOL_TLS : protocol;
    }
    const size_t whole = sizeof preface - 1;
    if (memcmp(bytes, preface, size < whole ? size : whole) != 0) {
        return PROTOCOL_HTTP;
    }
    return size < whole ? PROTOCOL_UNDECIDED : PROTOCOL_HTTP2;
}
