#include "api/http/indent.h"

#include "server/json/span.h"

#include <string.h>

enum { GROWTH_BYTES_MAX = 1024 * 1024 };

/* Returns the end of the token that begins at `at`. With `is_stored`, a whole array or object counts as one token. */
static const char *skip_token(const char *at, const char *end, bool is_stored) {
    return is_stored || strchr("{}[],:", *at) == NULL ? json_skip_value(at, end) : at + 1;
}

static void write_line_break(size_t depth, struct json_writer *out) {
    json_write_raw(out, "\n");
    for (size_t i = 0; i < depth; i++) {
        json_write_raw(out, "  ");
    }
}

void indent_json(struct json_writer *writer) {
    struct json_writer out = {0};
    const char *end = writer->data + writer->size;
    size_t depth = 0;
    struct json_span previous = {writer->data, 0};
    bool is_stored = false; /* The next token is the value of a member named "value". */
    for (const char *at = json_skip_white(writer->data, end); at < end; at = json_skip_white(at + previous.size, end)) {
        const struct json_span token = {at, (size_t)(skip_token(at, end, is_stored) - at)};
        const bool has_opened = json_span_is(previous, "{") || json_span_is(previous, "[");
        const bool closes = *at == '}' || *at == ']';
        depth += has_opened ? 1 : 0;
        depth -= closes ? 1 : 0;
        if (has_opened != closes) { /* An empty object or array stays on its line. */
            write_line_break(depth, &out);
        }
        json_write_bytes(&out, token.data, token.size);
        if (*at == ',') {
            write_line_break(depth, &out);
        } else if (*at == ':') {
            json_write_raw(&out, " ");
        }
        if (out.size > writer->size + GROWTH_BYTES_MAX) {
            json_writer_discard(&out);
            return;
        }
        is_stored = *at == ':' && json_span_is(previous, "\"value\"");
        previous = token;
    }
    const char *value_end = previous.data + previous.size;
    json_write_bytes(&out, value_end, (size_t)(end - value_end)); /* A final line end stays. */
    json_writer_discard(writer);
    *writer = out;
}
