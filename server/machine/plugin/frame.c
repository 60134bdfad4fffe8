#include "server/machine/plugin/frame.h"

#include "server/base/fail.h"
#include "server/base/text.h"

#include <inttypes.h>

enum { QUOTE_BYTES_MAX = 200 };

struct head {
    size_t size; /* Bytes of the first line, its line feed included. */
    uint64_t body_size;
};

static enum frame_status parse_head(struct json_span output, struct head *out_head) {
    uint64_t number = 0;
    for (size_t i = 0; i < output.size && i < PROGRAM_HEAD_SIZE_MAX; i++) {
        char byte = output.data[i];
        if (byte == '\n' && i > 0) {
            *out_head = (struct head){.size = i + 1, .body_size = number};
            return FRAME_COMPLETE;
        }
        if (byte < '0' || byte > '9') {
            return FRAME_STRAY;
        }
        number = (number * 10) + (uint64_t)(byte - '0');
    }
    return output.size < PROGRAM_HEAD_SIZE_MAX ? FRAME_PARTIAL : FRAME_STRAY;
}

/* Validates the `size` bytes of a body, and the byte after them. */
static bool parse_body(const char *body, size_t size, struct json_span *out_object, struct program_message *out_message) {
    size_t offset;
    if (body[size] != '\n') {
        return fail(out_message, "answers with a frame that does not end in a line feed after its declared length");
    }
    if (!json_scan_message(body, size, out_object, &offset)) {
        return fail(out_message, "answers with invalid JSON at byte %zu%s", offset,
                    body[offset] == 'I' || body[offset] == 'N' ? " (JSON has no Infinity or NaN)" : "");
    }
    return json_type(*out_object) == JSON_OBJECT || fail(out_message, "answers with JSON that is not an object");
}

enum frame_status frame_parse(struct json_span output, struct frame *out_frame, struct program_message *out_message) {
    struct head head;
    enum frame_status status = parse_head(output, &head);
    if (status != FRAME_COMPLETE) {
        return status;
    }
    const struct json_span rest = {output.data + head.size, output.size - head.size};
    struct head second;
    if (parse_head(rest, &second) == FRAME_COMPLETE) { /* The first line was a printed number. */
        return FRAME_STRAY;
    }
    if (head.body_size > PROGRAM_FRAME_BYTES_MAX) {
        fail(out_message, "answers with a frame of %" PRIu64 " bytes, but the limit is %d", head.body_size,
             PROGRAM_FRAME_BYTES_MAX);
        return FRAME_INVALID;
    }
    if (rest.size <= head.body_size) {
        return FRAME_PARTIAL;
    }
    out_frame->size = head.size + (size_t)head.body_size + 1;
    return parse_body(rest.data, (size_t)head.body_size, &out_frame->object, out_message) ? FRAME_COMPLETE : FRAME_INVALID;
}

/* access_restate_problem recognizes the message by its first words. */
void frame_describe_stray(struct json_span output, struct program_message *out_message) {
    size_t start = 0;
    while (start < output.size && output.data[start] == '\n') {
        start++;
    }
    size_t end = start;
    while (end < output.size && end - start < QUOTE_BYTES_MAX && output.data[end] != '\n') {
        end++;
    }
    struct json_writer quote = {0};
    json_write_string(&quote, output.data + start, end - start);
    bool is_cut = quote.size > QUOTE_BYTES_MAX;
    size_t size = is_cut ? text_without_partial_character(quote.data, QUOTE_BYTES_MAX) : quote.size;
    fail(out_message,
         "has written %.*s%s to standard output, which is only for responses, each after a line with its length; print "
         "to standard error instead",
         (int)size, quote.data, is_cut ? "...\"" : "");
    json_writer_discard(&quote);
}
