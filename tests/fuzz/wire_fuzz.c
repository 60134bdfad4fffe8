/* Any bytes to what reads the beginnings of things: of a connection (api/http/protocol_detection.h), of messages, of the
 * fields of a call. However they are cut, the same is found.
 *
 *     byte 0   so many bytes come at once; 0: all
 *     others   as they are to each reader */
#include "api/grpc/headers.h"
#include "api/grpc/incoming.h"
#include "api/grpc/status_text.h"
#include "api/http/protocol_detection.h"

#include "server/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { INPUT_MAX = 32 * 1024, ALLOWED = 16 * 1024 };

static void require(bool truth, const char *what) {
    if (!truth) {
        fprintf(stderr, "wire_fuzz: %s\n", what);
        abort();
    }
}

/* What is found once is found in all that begins so. */
static void check_greeting(const char *bytes, size_t size, size_t piece) {
    enum protocol found = PROTOCOL_UNDECIDED;
    for (size_t at = 0; at < size; at += piece) {
        size_t there = at + piece < size ? at + piece : size;
        char *copy = memory_copy(bytes, there); /* Reading beyond it is noticed. */
        enum protocol protocol = protocol_detect(copy, there);
        free(copy);
        require(found == PROTOCOL_UNDECIDED || protocol == found, "more bytes made it another greeting");
        found = protocol;
    }
    require(size < PROTOCOL_DETECT_BYTES_MAX || found != PROTOCOL_UNDECIDED, "as many bytes as may be, and no greeting");
}

/* The next message in whole bytes, read in the plainest way. False: there is none. */
static bool read_plainly(const char *bytes, size_t size, size_t *inout_at, const char **out_message, size_t *out_size) {
    const unsigned char *head = (const unsigned char *)bytes + *inout_at;
    size_t left = size - *inout_at;
    if (left < 5 || head[0] != 0) {
        return false;
    }
    size_t length = (size_t)head[1] * 16777216 + (size_t)head[2] * 65536 + (size_t)head[3] * 256 + head[4];
    if (length > left - 5) {
        return false;
    }
    *out_message = bytes + *inout_at + 5;
    *out_size = length;
    *inout_at += 5 + length;
    return true;
}

static void check_messages(const char *bytes, size_t size, size_t piece) {
    struct grpc_incoming incoming = {0};
    struct allowance allowance = {.max = ALLOWED};
    enum grpc_incoming_result found = GRPC_INCOMING_PARTIAL;
    size_t plain = 0;
    const char *wanted;
    size_t wanted_size;
    for (size_t at = 0; at < size && found == GRPC_INCOMING_PARTIAL; at += piece) {
        const char *left = bytes + at;
        size_t left_size = piece < size - at ? piece : size - at;
        const char *message;
        size_t length;
        while ((found = grpc_incoming_next(&incoming, &allowance, GRPC_MESSAGE_MAX, &left, &left_size, &message,
                                           &length)) == GRPC_INCOMING_MESSAGE) {
            require(read_plainly(bytes, size, &plain, &wanted, &wanted_size), "a message that is not there");
            require(length == wanted_size && memcmp(message, wanted, length) == 0, "another message");
        }
        require(found != GRPC_INCOMING_PARTIAL || left_size == 0, "bytes that nobody took");
        require(allowance.used <= ALLOWED, "more than is allowed");
    }
    require(found != GRPC_INCOMING_PARTIAL || !read_plainly(bytes, size, &plain, &wanted, &wanted_size),
            "a message was missed");
    grpc_incoming_clear(&incoming, &allowance);
    require(allowance.used == 0, "some of the allowance is gone");
}

/* Fields are lines: a name, a colon, a value. */
static void check_head(const char *bytes, size_t size) {
    struct grpc_headers head = {0};
    const char *end = bytes + size;
    for (const char *line = bytes; line < end;) {
        const char *stop = memchr(line, '\n', (size_t)(end - line));
        stop = stop != NULL ? stop : end;
        const char *colon = stop > line ? memchr(line + 1, ':', (size_t)(stop - line - 1)) : NULL;
        if (colon != NULL && !grpc_headers_add(&head, line, (size_t)(colon - line), colon + 1, (size_t)(stop - colon - 1))) {
            require(head.bytes > GRPC_HEADERS_MAX, "a short header was refused");
        }
        line = stop + 1;
    }
    require(head.authorization.size <= sizeof head.token, "a token that is too long");
    uint64_t timeout_ms = 0;
    require(!grpc_parse_timeout(bytes, size, &timeout_ms) || timeout_ms >= 1, "no time at all");
}

static void check_text(const char *bytes, size_t size) {
    char *text = memory_text(bytes, size);
    char encoded[GRPC_STATUS_TEXT_SIZE];
    size_t length = grpc_status_text_encode(text, encoded);
    require(length <= sizeof encoded, "a text that is too long");
    for (size_t i = 0; i < length; i++) {
        require(encoded[i] >= ' ' && encoded[i] <= '~', "a byte that may not stand in a field");
    }
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 2 || size > INPUT_MAX) {
        return 0;
    }
    const char *bytes = (const char *)data + 1;
    size_t piece = data[0] != 0 ? data[0] : size;
    check_greeting(bytes, size - 1, piece);
    check_messages(bytes, size - 1, piece);
    check_head(bytes, size - 1);
    check_text(bytes, size - 1);
    return 0;
}
