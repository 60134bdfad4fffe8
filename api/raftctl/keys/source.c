#include "api/raftctl/keys/source.h"

#include "server/base/memory.h"
#include "server/json/utf8.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>

#define NO_DECODER ((iconv_t)-1) /* NOLINT(performance-no-int-to-ptr): iconv_open returns this on an error. */

void source_open(struct source *source, FILE *file, const char *encoding, size_t entry_max) {
    *source = (struct source){
        .file = file, .chunk_bytes = SOURCE_CHUNK_BYTES, .entry_max = entry_max, .line = 1, .encoding = encoding};
    source->data = memory_grow(NULL, &source->capacity, 1, 1);
    source->decoder = iconv_open("UTF-8", encoding != nullptr ? encoding : "UTF-8");
    if (source->decoder == NO_DECODER) {
        source_fail(source, 0, "cannot be decoded: %s", strerror(errno));
    }
}

void source_close(struct source *source) {
    if (source->decoder != NO_DECODER) {
        (void)iconv_close(source->decoder);
    }
    source->decoder = NO_DECODER;
    free(source->data);
    source->data = NULL;
}

bool source_fail(struct source *source, uint64_t line, const char *format, ...) {
    if (source->error[0] == '\0') {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(source->error, sizeof source->error, format, arguments);
        va_end(arguments);
        source->error_line = line;
    }
    source->has_ended = true;
    return false;
}

/* -- Reading and decoding -- */

static void append_byte(struct source *source, char byte) {
    const bool is_cr = byte == '\r' && !source->is_verbatim;
    if (byte != '\n' || !source->is_after_cr) {
        source->data[source->size++] = (char)(is_cr ? '\n' : byte);
    }
    source->is_after_cr = is_cr;
    source->keeps_inner_cr = source->keeps_inner_cr && !is_cr;
    source->is_verbatim = source->is_verbatim || (source->keeps_inner_cr && byte == '\n');
}

/* Returns the size of the decoded text before the first zero byte or number beyond Unicode, both of which iconv passes. */
static size_t measure_text(const char *text, size_t size) {
    const size_t length = strnlen(text, size);
    if (json_is_utf8((struct json_span){text, length})) {
        return length;
    }
    size_t at = 0;
    while (at < length && ((unsigned char)text[at] < 0xF4 || json_utf8_look(text + at, text + length).good == 4)) {
        at++;
    }
    return at;
}

/* Appends UTF-8 to the window, as far as it is text. */
static void append_text(struct source *source, const char *text, size_t size) {
    const size_t length = measure_text(text, size);
    source->is_undecodable = length < size;
    source->data = memory_grow(source->data, &source->capacity, source->size + length, 1);
    if (!source->keeps_inner_cr && !source->is_after_cr && memchr(text, '\r', length) == nullptr) {
        memcpy(source->data + source->size, text, length);
        source->size += length;
        return;
    }
    for (size_t i = 0; i < length; i++) {
        append_byte(source, text[i]);
    }
}

/* Decodes `*size` bytes into the window, and advances `*bytes` to those that are left. With NULL for both, it appends a
 * last character that the decoder holds back for a combining one. */
static void decode(struct source *source, char **bytes, size_t *size) {
    int error = E2BIG;
    while (error == E2BIG && !source->is_undecodable) {
        char text[SOURCE_CHUNK_BYTES];
        char *end = text;
        size_t space = sizeof text;
        error = iconv(source->decoder, bytes, size, &end, &space) == (size_t)-1 ? errno : 0;
        append_text(source, text, sizeof text - space);
    }
    source->is_undecodable = source->is_undecodable || error == EILSEQ;
}

static void read_chunk(struct source *source) {
    char bytes[sizeof source->partial + SOURCE_CHUNK_BYTES];
    memcpy(bytes, source->partial, source->partial_size);
    const size_t size = fread(bytes + source->partial_size, 1, source->chunk_bytes, source->file);
    if (ferror(source->file)) {
        source_fail(source, 0, "cannot be read: %s", strerror(errno));
        return;
    }
    const bool is_last = size < source->chunk_bytes;
    source->bytes_read += size;
    if (source->at > 0) {
        source->size -= source->at;
        memmove(source->data, source->data + source->at, source->size);
        source->at = 0;
    }
    char *rest = bytes;
    size_t rest_size = source->partial_size + size;
    decode(source, &rest, &rest_size);
    if (rest_size > (is_last ? 0 : sizeof source->partial)) {
        source->is_undecodable = true;
    } else if (is_last) {
        decode(source, nullptr, nullptr);
    } else {
        memcpy(source->partial, rest, rest_size);
        source->partial_size = rest_size;
    }
    source->has_ended = is_last || source->is_undecodable;
}

static void fail_to_decode(struct source *source) {
    const uint64_t line = source_line_at(source, source->size - source->at);
    if (source->encoding != nullptr) {
        source_fail(source, line, "this is not text in %.100s; name the file's true encoding with --encoding",
                    source->encoding);
    } else {
        source_fail(source, line,
                    "this is not text in UTF-8; name the file's encoding with --encoding, such as UTF-16 or WINDOWS-1252");
    }
}

int source_fill(struct source *source, size_t offset) {
    while (offset >= source->size - source->at && !source->has_ended) {
        read_chunk(source);
    }
    if (offset >= source->size - source->at) {
        if (source->is_undecodable) { /* Only now, so that the first error in the file is reported. */
            fail_to_decode(source);
        }
        return SOURCE_END;
    }
    if (offset > source->entry_max) {
        source_fail(source, source->line,
                    "the entry is too large: it has more than %zu bytes, or lacks a closing quote or bracket",
                    source->entry_max);
        return SOURCE_END;
    }
    return (unsigned char)source->data[source->at + offset];
}

/* -- The window -- */

bool source_has_text(struct source *source, size_t offset, const char *text) {
    for (; *text != '\0'; text++) {
        if (source_peek(source, offset++) != (unsigned char)*text) {
            return false;
        }
    }
    return true;
}

uint64_t source_line_at(const struct source *source, size_t offset) {
    const char *at = source->data + source->at, *end = at + offset;
    uint64_t line = source->line;
    for (; (at = memchr(at, '\n', (size_t)(end - at))) != NULL; at++) {
        line++;
    }
    return line;
}

struct json_span source_take(struct source *source, size_t size) {
    struct json_span bytes = {source->data + source->at, size};
    source->line = source_line_at(source, size);
    source->at += size;
    return bytes;
}

/* Returns true if the "//" at the start of the window begins a comment. In .npmrc it begins a name. */
static bool is_slash_comment(struct source *source) {
    if (source->is_json || source_peek(source, 2) == ' ') {
        return true;
    }
    int byte;
    for (size_t at = 2; (byte = source_peek(source, at)) != '=' && byte != '\n' && byte != SOURCE_END; at++) {
    }
    return byte != '=';
}

/* Replaces the block comment at `offset` with spaces, except for its line ends. */
static void blank_block_comment(struct source *source, size_t offset) {
    size_t end = offset + 2;
    for (; !source_has_text(source, end, "*/"); end++) {
        if (source_peek(source, end) == SOURCE_END) {
            source_fail(source, source_line_at(source, offset), "the comment that begins with /* has no end");
            break;
        }
    }
    end += source_has_text(source, end, "*/") ? 2 : 0;
    for (char *at = source->data + source->at + offset; offset < end; offset++, at++) {
        *at = *at == '\n' ? '\n' : ' ';
    }
}

int source_skip_space(struct source *source) {
    for (bool in_comment = false;;) {
        int byte = source_peek(source, 0);
        if (byte == SOURCE_END) {
            return byte;
        }
        in_comment = byte != '\n' && (in_comment || byte == '#' ||
                                      (byte == '/' && source_has_text(source, 0, "//") && is_slash_comment(source)));
        if (in_comment || byte == ' ' || byte == '\t' || byte == '\n') {
            source_take(source, 1);
        } else if (byte == '/' && source_has_text(source, 0, "/*")) {
            blank_block_comment(source, 0);
        } else if (byte == 0xEF && source_has_text(source, 0, "\xEF\xBB\xBF")) {
            source_take(source, 3);
        } else {
            return byte;
        }
    }
}

/* -- JSON -- */

/* Replaces the comment at `offset` with spaces, if there is one. */
static void blank_comment(struct source *source, size_t offset) {
    if (source_has_text(source, offset, "/*")) {
        blank_block_comment(source, offset);
    } else if (source_has_text(source, offset, "#") || source_has_text(source, offset, "//")) {
        for (int byte; (byte = source_peek(source, offset)) != '\n' && byte != SOURCE_END; offset++) {
            source->data[source->at + offset] = ' ';
        }
    }
}

size_t source_measure_json(struct source *source, size_t limit, bool is_one_line) {
    size_t depth = 0, size = 0;
    bool in_string = false, is_escaped = false;
    for (int byte; size < limit && (byte = source_peek(source, size)) != SOURCE_END; size++) {
        if (byte == '\n' && (is_one_line || in_string)) {
            break;
        }
        if (in_string) {
            in_string = is_escaped || byte != '"';
            is_escaped = !is_escaped && byte == '\\';
            if (!in_string && depth == 0) {
                return size + 1;
            }
        } else if (byte == '"') {
            in_string = true;
        } else if (byte == '{' || byte == '[') {
            depth++;
        } else if (depth > 0 && (byte == '}' || byte == ']') && --depth == 0) {
            return size + 1;
        } else if (depth > 0 && (byte == '/' || byte == '#')) {
            blank_comment(source, size);
        } else if (depth == 0 && strchr(",]} \t\n/#", byte) != NULL) {
            break;
        }
    }
    return size;
}

bool source_take_json(struct source *source, bool is_one_line, struct json_span *out_value) {
    size_t size = source_measure_json(source, SIZE_MAX, is_one_line), offset;
    int next = source_peek(source, size);
    const char *text = source->data + source->at;
    if (source->error[0] != '\0') {
        return false;
    }
    if (json_scan(text, size, out_value, &offset)) {
        source_take(source, size);
        return true;
    }
    uint64_t line = source_line_at(source, offset);
    if (offset == size && size > 0 && (next == SOURCE_END || next == '\n')) {
        return source_fail(source, line, "invalid JSON: the %s ends in the middle of a value",
                           next == SOURCE_END ? "file" : "line");
    }
    if (size == 0) {
        return source_fail(source, line, "invalid JSON: %s", next == SOURCE_END ? "the file ends too early" : "no value");
    }
    char shown[sizeof "byte 0xFF"];
    unsigned byte = offset < size ? (unsigned char)text[offset] : (unsigned)next;
    snprintf(shown, sizeof shown, byte >= ' ' && byte < 0x7F ? "'%c'" : "byte 0x%02X", byte & 0xFF);
    return source_fail(source, line, "invalid JSON at %s%s", shown, json_reason(text, size, offset));
}
