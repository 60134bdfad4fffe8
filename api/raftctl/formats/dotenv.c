#include "api/raftctl/formats/dotenv.h"

#include "server/base/memory.h"

#include <ctype.h>

static const char continuation_cause[] =
    "a backslash does not continue a line; join the lines, or put the value in single quotes to keep the backslash";

/* One assignment. It stays in the window until it is parsed, so that the source limits its size. */
struct assignment {
    struct reader *reader;
    struct source *source;
    size_t at; /* Offset in the window. */
    size_t key_begin;
    size_t key_size;
    size_t value_size; /* Bytes in the reader's buffer for values. */
    bool is_exported;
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

/* Rejects a name that has the comment sign or the operator of another language. */
static bool check_name(struct assignment *assignment) {
    const char *name = assignment->source->data + assignment->source->at + assignment->key_begin;
    size_t size = assignment->key_size;
    if (size == 0) {
        return fail_here(assignment, "the name before '=' is missing");
    }
    bool is_registry = memmem(name, size, "/:", 2) != NULL; /* As in .npmrc: //HOST/:_authToken */
    if ((size >= 2 && memcmp(name, "//", 2) == 0 && !is_registry) || strchr("!$%&*-<>|", name[0]) != NULL) {
        return fail_here(assignment, "the name begins with a symbol; a comment begins with '#'");
    }
    return strchr("+:?!", name[size - 1]) == NULL ||
           fail_here(assignment, "only '=' assigns a value; '+=', ':=', '?=' and '!=' are not supported");
}

/* Parses up to and including the equals sign. */
static bool parse_key(struct assignment *assignment) {
    parse_name(assignment);
    if (assignment->key_size == 6 && source_has_text(assignment->source, 0, "export") && peek_byte(assignment) != '=') {
        assignment->is_exported = true;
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
    return check_name(assignment);
}

/* Returns true if a later word of the value begins with NAME=. */
static bool has_second_assignment(const char *value, size_t size) {
    size_t word = 0; /* The start of the current word while it may be a name; otherwise 0. */
    for (size_t at = 0; at < size; at++) {
        if (value[at] == '=' && word > 0 && word < at) {
            return true;
        }
        bool is_in_name = isalnum((unsigned char)value[at]) || value[at] == '_';
        word = is_blank(value[at]) ? at + 1 : is_in_name ? word : 0;
    }
    return false;
}

/* Returns true if the value ends with a backslash, and is not a Windows path. */
static bool is_continued(const char *value, size_t size) {
    if (size == 0 || value[size - 1] != '\\') {
        return false;
    }
    return size == 1 || is_blank(value[size - 2]) ||
           (!(size == 3 && value[1] == ':') && memchr(value, '\\', size - 1) == NULL);
}

/* Rejects a value without quotes that a shell and the readers of .env would read differently. */
static bool check_unquoted(struct assignment *assignment) {
    const char *value = assignment->reader->buffers.value.data;
    if (is_continued(value, assignment->value_size)) {
        return fail_here(assignment, continuation_cause);
    }
    return !assignment->is_exported || !has_second_assignment(value, assignment->value_size) ||
           fail_here(assignment, "export has a second assignment; write one a line, or put the value in quotes");
}

/* Parses up to the end of the line, or up to a '#' after a blank. */
static bool parse_unquoted(struct assignment *assignment, bool is_after_blank) {
    size_t trimmed_size = 0;
    for (int byte; !is_line_end(byte = peek_byte(assignment)) && !(byte == '#' && is_after_blank); assignment->at++) {
        append_value_byte(assignment, byte);
        is_after_blank = is_blank(byte);
        trimmed_size = is_after_blank ? trimmed_size : assignment->value_size;
    }
    assignment->value_size = trimmed_size;
    return check_unquoted(assignment);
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
        if (quote == '"' && byte == '\\' && source_peek(source, assignment->at + 1) == '\n') {
            return fail_here(assignment, continuation_cause);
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
    if (!(first == '"' || first == '\'' ? parse_quoted(&assignment, first) : parse_unquoted(&assignment, is_after_blank))) {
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
    for (int first; (first = source_skip_space(&reader->source)) != SOURCE_END;) {
        if (first == ';') { /* A comment, as in .ini. */
            while (!is_line_end(source_peek(&reader->source, 0))) {
                source_take(&reader->source, 1);
            }
        } else if (!read_assignment(reader)) {
            return false;
        }
    }
    return true;
}
