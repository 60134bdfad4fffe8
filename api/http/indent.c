#include "api/http/indent.h"

/* Returns the end of the string whose opening quote is at `at`. */
static const char *skip_string(const char *at, const char *end) {
    for (at++; at < end && *at != '"'; at++) {
        at += *at == '\\' ? 1 : 0;
    }
    return at < end ? at + 1 : end;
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
    bool has_opened = false; /* The previous token begins an object or array. */
    for (const char *at = writer->data, *next; at < end; at = next) {
        next = *at == '"' ? skip_string(at, end) : at + 1;
        if (*at == ' ' || *at == '\n') {
            continue;
        }
        const bool closes = *at == '}' || *at == ']';
        depth -= closes ? 1 : 0;
        if (has_opened != closes) { /* An empty object or array stays on its line. */
            write_line_break(depth, &out);
        }
        json_write_bytes(&out, at, (size_t)(next - at));
        has_opened = *at == '{' || *at == '[';
        depth += has_opened ? 1 : 0;
        if (*at == ',') {
            write_line_break(depth, &out);
        } else if (*at == ':') {
            json_write_raw(&out, " ");
        }
    }
    json_writer_discard(writer);
    *writer = out;
}
