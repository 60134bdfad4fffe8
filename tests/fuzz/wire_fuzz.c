/* Fuzzes protocol detection, gRPC message framing, header parsing and the encoding of status texts. The results must not
 * depend on how the input is split.
 *
 *     byte 0   bytes in one chunk; 0: all
 *     others   the input, passed unchanged to each parser
 */
#include "api/grpc/internal.h"
#include "api/http/acceptor.h"

#include "server/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { INPUT_MAX = 32 * 1024 };

static void require(bool condition, const char *what) {
    if (!condition) {
        fprintf(stderr, "wire_fuzz: %s\n", what);
        abort();
    }
}

/* Checks that more bytes never change a detected protocol. */
static void check_detection(const char *bytes, size_t size, size_t chunk_size) {
    enum protocol found = PROTOCOL_UNDECIDED;
    for (size_t at = 0; at < size; at += chunk_size) {
        size_t available = at + chunk_size < size ? at + chunk_size : size;
        char *copy = memory_copy(bytes, available); /* Lets the sanitizer catch an overread. */
        enum protocol protocol = protocol_detect(copy, available);
        free(copy);
        require(found == PROTOCOL_UNDECIDED || protocol == found, "more bytes made it another greeting");
        found = protocol;
    }
    require(size < PROTOCOL_DETECT_BYTES_MAX || found != PROTOCOL_UNDECIDED, "as many bytes as may be, and no greeting");
}

/* Reads the next message from unsplit input, as a reference. Returns false if there is none. */
static bool read_reference(const char *bytes, size_t size, size_t *inout_at, const char **out_message, size_t *out_size) {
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

static void check_messages(const char *bytes, size_t size, size_t chunk_size) {
    struct grpc_incoming incoming = {0};
    struct charge charge = {0};
    enum grpc_incoming_result found = GRPC_INCOMING_PARTIAL;
    size_t plain = 0;
    const char *wanted;
    size_t wanted_size;
    for (size_t at = 0; at < size && found == GRPC_INCOMING_PARTIAL; at += chunk_size) {
        const char *left = bytes + at;
        size_t left_size = chunk_size < size - at ? chunk_size : size - at;
        const char *message;
        size_t length;
        while ((found = grpc_incoming_next(&incoming, &charge, GRPC_MESSAGE_MAX, &left, &left_size, &message, &length)) ==
               GRPC_INCOMING_MESSAGE) {
            require(read_reference(bytes, size, &plain, &wanted, &wanted_size), "a message that is not there");
            require(length == wanted_size && memcmp(message, wanted, length) == 0, "another message");
        }
        require(found != GRPC_INCOMING_PARTIAL || left_size == 0, "bytes that nobody took");
        require(charge.bytes == incoming.capacity, "a buffer that is not charged");
    }
    require(found != GRPC_INCOMING_PARTIAL || !read_reference(bytes, size, &plain, &wanted, &wanted_size),
            "a message was missed");
    grpc_incoming_clear(&incoming, &charge);
    require(charge.bytes == 0, "a charge outlives its buffer");
}

/* Parses each line of the input as a header field: name, colon, value. */
static void check_headers(const char *bytes, size_t size) {
    struct grpc_headers head = {0};
    const char *end = bytes + size;
    for (const char *line = bytes; line < end;) {
        const char *stop = memchr(line, '\n', (size_t)(end - line));
        stop = stop != NULL ? stop : end;
        const char *colon = stop > line ? memchr(line + 1, ':', (size_t)(stop - line - 1)) : NULL;
        if (colon != NULL &&
            !grpc_headers_add(&head, line, (size_t)(colon - line), colon + 1, (size_t)(stop - colon - 1))) {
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
    size_t chunk_size = data[0] != 0 ? data[0] : size;
    check_detection(bytes, size - 1, chunk_size);
    check_messages(bytes, size - 1, chunk_size);
    check_headers(bytes, size - 1);
    check_text(bytes, size - 1);
    return 0;
}
