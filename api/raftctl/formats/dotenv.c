#include "api/raftctl/formats/dotenv.h"

#include "server/base/memory.h"

/* One assignment. It stays in the window until it is parsed, so that the source limits its size. */
struct assignment {
    struct reader *reader;
    struct source *source;
    size_t at; /* Offset in the window. */
    size_t key_begin;
    size_t key_size;
    size_t value_size; /* Bytes in the reader's buffer for values. */
};

static int peek_byte(struct assignment *assignment) {
    return source_peek(assignment->source, assignment->at);
}

static bool is_blank(int byte) {
    return byte == ' ' || byte == '\t';
}

static bool is_line_end(int byte) {
    return byte == '\n' || byte == SOURCE_END;
}

static void skip_blanks(struct assignment *assignment) {
    while (is_blank(peek_byte(assignment))) {
        assignment->at++;
    }
}

static bool fail_here(struct assignment *assignment, const char *cause) {
    return source_fail(assignment->source, source_line_at(assignment->source, assignment->at), "%s", cause);
}

static void append_value_byte(struct assignment *assignment, int byte) {
    struct entry_bytes *value = &assignment->reader->buffers.value;
    if (assignment->value_size == value->capacity) {
        value->data = memory_grow(value->data, &value->capacity, assignment->value_size + 1, 1);
    }
    value->data[assignment->value_size++] = (char)byte;
}

static void parse_name(struct assignment *assignment) {
    assignment->key_begin = assignment->at;
    for (int byte; (byte = peek_byte(assignment)) > ' ' && strchr("=\"'", byte) == NULL;) {
        assignment->at++;
    }
    assignment->key_size = assignment->at - assignment->key_begin;
    skip_blanks(assignment);
}

/* Parses up to and including the equals sign. */
static bool parse_key(struct assignment *assignment) {
    parse_name(assignment);
    if (assignment->key_size == 6 && source_has_text(assignment->source, 0, "export") && peek_byte(assignment) != '=') {
        parse_name(assignment);
    }
    int byte = peek_byte(assignment);
    if (byte < ' ' && !is_line_end(byte)) {
        return fail_here(assignment, "this is not a text file; if it is compressed, unpack it first");
    }
    if (byte != '=') {
        return fail_here(
            assignment,
            "expected NAME=VALUE, without spaces or quotes in NAME (the file is read as .env, since it does not begin with '{' or '[')");
    }
    assignment->at++;
    return assignment->key_size > 0 || fail_here(assignment, "the name before '=' is missing");
}

/* Parses up to the end of the line, or up to a '#' after a blank. */
static void parse_unquoted(struct assignment *assignment, bool is_after_blank) {
    size_t trimmed_size = 0;
    for (int byte; !is_line_end(byte = peek_byte(assignment)) && !(byte == '#' && is_after_blank); assignment->at++) {
        append_value_byte(assignment, byte);
        is_after_blank = is_blank(byte);
        trimmed_size = is_after_blank ? trimmed_size : assignment->value_size;
    }
    assignment->value_size = trimmed_size;
}

/* Returns the byte that a backslash and `byte` mean in double quotes, or 0 if the backslash is an ordinary character. */
static int unescape_byte(int byte) {
    static const char escapes[] = "nrt\"\\$`", bytes[] = "\n\r\t\"\\$`";
    const char *found = byte > 0 ? strchr(escapes, byte) : NULL;
    return found != NULL ? bytes[found - escapes] : 0;
}

static bool parse_quoted(struct assignment *assignment, int quote) {
    struct source *source = assignment->source;
    for (assignment->at++;; assignment->at++) {
        int byte = peek_byte(assignment);
        int escaped = quote == '"' && byte == '\\' ? unescape_byte(source_peek(source, assignment->at + 1)) : 0;
        if (byte == SOURCE_END) {
            return source_fail(source, source->line, "the closing quote (%c) of the value is missing", quote);
        }
        if (quote == '\'' && source_has_text(source, assignment->at, "'\\''")) { /* A shell's quote inside quotes. */
            assignment->at += 3;
        } else if (byte == quote) {
            break;
        }
        assignment->at += escaped != 0;
        append_value_byte(assignment, escaped != 0 ? escaped : byte);
    }
    assignment->at++;
    skip_blanks(assignment);
    if (is_line_end(peek_byte(assignment)) || peek_byte(assignment) == '#') {
        return true;
    }
    if (source_line_at(source, assignment->at) > source->line) {
        return source_fail(source, source->line, "the closing quote (%c) of the value is missing", quote);
    }
    return fail_here(assignment, "text follows the closing quote; inside double quotes, write a quote as \\\"");
}

static bool read_assignment(struct reader *reader) {
    struct assignment assignment = {.reader = reader, .source = &reader->source};
    if (!parse_key(&assignment)) {
        return false;
    }
    bool is_after_blank = is_blank(peek_byte(&assignment));
    skip_blanks(&assignment);
    int first = peek_byte(&assignment);
    if (first != '"' && first != '\'') {
        parse_unquoted(&assignment, is_after_blank);
    } else if (!parse_quoted(&assignment, first)) {
        return false;
    }
    struct entry entry = {.line = reader->source.line,
                          .value = {assignment.value_size > 0 ? reader->buffers.value.data : "", assignment.value_size}};
    struct json_span text = source_take(&reader->source, assignment.at);
    entry.key = (struct json_span){text.data + assignment.key_begin, assignment.key_size};
    if (memchr(text.data, '\0', text.size) != NULL) {
        return source_fail(&reader->source, entry.line, "the value has a zero byte; does the file mix UTF-8 and UTF-16?");
    }
    if (memmem(entry.key.data, entry.key.size, "\xC2\xA0", 2) != NULL) {
        return source_fail(&reader->source, entry.line, "the name has a no-break space, as in text from a web page");
    }
    reader->variables += first != '\'' && memmem(entry.value.data, entry.value.size, "${", 2) != NULL;
    return reader->source.error[0] == '\0' && reader->on_entry(reader->context, &entry);
}

bool dotenv_read(struct reader *reader) {
    while (source_skip_space(&reader->source) != SOURCE_END) {
        if (!read_assignment(reader)) {
            return false;
        }
    }
    return true;
}
