#include "server/peers/response_head.h"

#include "server/base/min_max.h"
#include "server/json/json.h"

#include <string.h>
#include <strings.h>

enum { HEAD_MAX = 4096, STATUS_SIZE = 12 /* "HTTP/1.1 200" */, DIGITS_MAX = 9 };

/* Parses one to nine digits. Returns false for anything else. */
static bool read_number(const char *text, size_t size, size_t *out) {
    uint64_t number = 0;
    bool valid = size <= DIGITS_MAX && json_number_uint64((struct json_span){text, size}, UINT32_MAX, &number);
    *out = (size_t)number;
    return valid;
}

static bool equals_ignoring_case(const char *text, size_t size, const char *word) {
    return size == strlen(word) && strncasecmp(text, word, size) == 0;
}

/* Parses one header field. Returns false if it makes the response unsupported. */
static bool read_field(const char *line, size_t size, struct response_head *head, bool *has_size) {
    const char *colon = memchr(line, ':', size);
    if (colon == NULL) {
        return false;
    }
    size_t name_size = (size_t)(colon - line);
    const char *value = colon + 1;
    const char *end = line + size;
    while (value < end && *value == ' ') {
        value++;
    }
    size_t value_size = (size_t)(end - value);
    if (equals_ignoring_case(line, name_size, "Content-Length")) {
        bool first = !*has_size;
        *has_size = true;
        return first && read_number(value, value_size, &head->body_size);
    }
    if (equals_ignoring_case(line, name_size, "Connection")) {
        head->closes = !equals_ignoring_case(value, value_size, "keep-alive");
    }
    return !equals_ignoring_case(line, name_size, "Transfer-Encoding");
}

enum response_head_state response_head_parse(const char *text, size_t size, struct response_head *out) {
    const char *end = memmem(text, MIN(size, HEAD_MAX), "\r\n\r\n", 4);
    if (end == NULL) {
        return size < HEAD_MAX ? RESPONSE_HEAD_INCOMPLETE : RESPONSE_HEAD_OTHER;
    }
    struct response_head head = {.size = (size_t)(end - text) + 4};
    size_t status = 0;
    if (head.size < STATUS_SIZE + 4 || memcmp(text, "HTTP/1.1 ", 9) != 0 || !read_number(text + 9, 3, &status) ||
        status < 200) {
        return RESPONSE_HEAD_OTHER;
    }
    head.status = (unsigned)status;
    bool has_size = false;
    const char *line = memmem(text, head.size, "\r\n", 2);
    while (line < end) {
        line += 2;
        const char *line_end = memmem(line, head.size - (size_t)(line - text), "\r\n", 2);
        if (!read_field(line, (size_t)(line_end - line), &head, &has_size)) {
            return RESPONSE_HEAD_OTHER;
        }
        line = line_end;
    }
    if (!has_size) {
        return RESPONSE_HEAD_OTHER;
    }
    *out = head;
    return RESPONSE_HEAD_COMPLETE;
}
