#include "api/http/small/small_request.h"

#include <string.h>
#include <strings.h>

static bool has_common_target(const char *bytes, size_t size) {
    static const char *const starts[] = {"POST /v1/propose", "PUT /v1/kv/",   "GET /v1/kv/", "DELETE /v1/kv/",
                                         "POST /v1/query",   "GET /v1/query", "POST /v3/kv/"};
    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++) {
        size_t length = strlen(starts[i]);
        if (size >= length && memcmp(bytes, starts[i], length) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns true if the line begins with `name`, which must be in lower case. */
static bool has_name(const char *line, size_t size, const char *name) {
    return size >= strlen(name) && (line[0] | ' ') == name[0] && strncasecmp(line, name, strlen(name)) == 0;
}

/* Returns the number in a field value, or a number above SMALL_REQUEST_BYTES if it is larger or malformed. */
static size_t parse_length(const char *at, const char *end) {
    size_t length = 0;
    for (; at < end && length <= SMALL_REQUEST_BYTES; at++) {
        if (*at >= '0' && *at <= '9') {
            length = length * 10 + (size_t)(*at - '0');
        } else if (*at != ' ' && *at != '\r') {
            return SMALL_REQUEST_BYTES + 1;
        }
    }
    return length;
}

bool small_request_matches(const char *bytes, size_t size) {
    static const char content_length[] = "content-length:";
    if (size > SMALL_REQUEST_BYTES || !has_common_target(bytes, size)) {
        return false;
    }
    const char *limit = bytes + (size < SMALL_HEADER_BYTES ? size : SMALL_HEADER_BYTES);
    const char *line = bytes;
    size_t body_size = 0;
    for (int count = 0; count < SMALL_HEADER_LINES; count++) {
        const char *end = memchr(line, '\n', (size_t)(limit - line));
        if (end == NULL) {
            return false;
        }
        size_t length = (size_t)(end - line);
        if (length == 0 || (length == 1 && line[0] == '\r')) {
            size_t header_size = (size_t)(end + 1 - bytes);
            /* libmicrohttpd would pass the stream of a watch through the pool in tiny chunks. */
            bool may_stream = bytes[0] == 'G' && memmem(bytes, header_size, "watch", strlen("watch")) != NULL;
            return header_size + body_size == size && !may_stream;
        }
        /* libmicrohttpd stores each cookie as a field of its own. */
        if (has_name(line, length, "transfer-encoding") || has_name(line, length, "cookie")) {
            return false;
        }
        if (has_name(line, length, content_length)) {
            body_size = parse_length(line + strlen(content_length), end);
        }
        line = end + 1;
    }
    return false;
}
