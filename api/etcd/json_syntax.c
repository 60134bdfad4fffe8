/* Describes JSON syntax errors in the words of Go's encoding/json, which clients and their authors know from etcd.
 * json_scan reports only the offset of the error. This file rescans the valid prefix before it to find what was expected
 * there. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/json/word.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct scanner {
    const char *at;
    const char *end; /* The invalid byte. */
    char *open;      /* Stack of the open brackets. */
    size_t depth;
    const char *expected;
    char word[48]; /* Storage for an `expected` that names a literal. */
};

/* Each skip function advances over one token, and returns false if `end` lies inside it. */

static bool skip_string(struct scanner *scanner) {
    for (scanner->at++; scanner->at < scanner->end; scanner->at++) {
        if (*scanner->at == '"') {
            scanner->at++;
            return true;
        }
        if (*scanner->at == '\\') {
            scanner->at++;
            if (scanner->at == scanner->end) {
                scanner->expected = "in string escape code";
                return false;
            }
            if (*scanner->at == 'u' && scanner->end - scanner->at < 5) {
                scanner->expected = "in \\u hexadecimal character escape";
                return false;
            }
        }
    }
    scanner->expected = "in string literal";
    return false;
}

static bool skip_literal(struct scanner *scanner, const char *word) {
    size_t size = strlen(word);
    size_t available = (size_t)(scanner->end - scanner->at);
    if (available >= size) {
        scanner->at += size;
        return true;
    }
    snprintf(scanner->word, sizeof scanner->word, "in literal %s (expecting '%c')", word, word[available]);
    scanner->expected = scanner->word;
    return false;
}

static bool skip_number(struct scanner *scanner) {
    const char *begin = scanner->at;
    while (scanner->at < scanner->end && strchr("+-.0123456789eE", *scanner->at) != NULL) {
        scanner->at++;
    }
    if (scanner->at < scanner->end) {
        return true;
    }
    char last = scanner->at[-1];
    if (last == '.') {
        scanner->expected = "after decimal point in numeric literal";
    } else if (last == 'e' || last == 'E' || ((last == '+' || last == '-') && scanner->at - begin > 1)) {
        scanner->expected = "in exponent of numeric literal";
    } else if (last == '-') {
        scanner->expected = "in numeric literal";
    } else {
        return true;
    }
    return false;
}

static bool skip_value(struct scanner *scanner) {
    switch (*scanner->at) {
    case '"':
        return skip_string(scanner);
    case 't':
        return skip_literal(scanner, "true");
    case 'f':
        return skip_literal(scanner, "false");
    case 'n':
        return skip_literal(scanner, "null");
    default:
        return skip_number(scanner);
    }
}

static const char *after_value(const struct scanner *scanner) {
    if (scanner->depth == 0) {
        return "after top-level value";
    }
    return scanner->open[scanner->depth - 1] == '{' ? "after object key:value pair" : "after array element";
}

static void find_expected(struct scanner *scanner) {
    static const char value[] = "looking for beginning of value";
    static const char key[] = "looking for beginning of object key string";
    static const char colon[] = "after object key";
    scanner->expected = value;
    while ((scanner->at = json_skip_white(scanner->at, scanner->end)) < scanner->end) {
        char byte = *scanner->at;
        if (byte == '{' || byte == '[') {
            scanner->open[scanner->depth++] = byte;
            scanner->expected = byte == '{' ? key : value;
            scanner->at++;
        } else if (byte == '}' || byte == ']') {
            scanner->depth--;
            scanner->expected = after_value(scanner);
            scanner->at++;
        } else if (byte == ',') {
            scanner->expected = scanner->open[scanner->depth - 1] == '{' ? key : value;
            scanner->at++;
        } else if (byte == ':') {
            scanner->expected = value;
            scanner->at++;
        } else {
            bool is_key = scanner->expected == key;
            if (!skip_value(scanner)) {
                return;
            }
            scanner->expected = is_key ? colon : after_value(scanner);
        }
    }
}

static void format_syntax_error(const char *text, size_t offset, char why[PROBLEM_DETAIL_SIZE]) {
    struct scanner scanner = {.at = text, .end = text + offset, .open = memory_alloc(offset)};
    find_expected(&scanner);
    unsigned char byte = (unsigned char)text[offset];
    bool is_too_deep = scanner.depth == JSON_DEPTH_MAX && (byte == '[' || byte == '{');
    char shown[8];
    if (byte == '\'' || byte == '\\') {
        snprintf(shown, sizeof shown, "\\%c", byte);
    } else if (byte == '\n' || byte == '\r' || byte == '\t') {
        snprintf(shown, sizeof shown, "\\%c", byte == '\n' ? 'n' : byte == '\r' ? 'r' : 't');
    } else if (byte >= 0x20 && byte < 0x7F) {
        snprintf(shown, sizeof shown, "%c", byte);
    } else {
        snprintf(shown, sizeof shown, "\\x%02x", byte);
    }
    snprintf(why, PROBLEM_DETAIL_SIZE, "invalid character '%s' %s", shown,
             is_too_deep ? "exceeded max depth" : scanner.expected);
    free(scanner.open);
}

bool gateway_scan_json(const char *text, size_t size, struct json_span *out_value, size_t *out_size,
                       char why[PROBLEM_DETAIL_SIZE]) {
    size_t offset;
    *out_size = size;
    if (json_scan(text, size, out_value, &offset)) {
        return true;
    }
    if (size == 0 || json_skip_white(text, text + size) == text + size) {
        *out_value = (struct json_span){.data = "{}", .size = 2};
        *out_size = 0;
        return true;
    }
    if (offset < size && json_scan(text, offset, out_value, NULL)) {
        *out_size = offset;
        return true;
    }
    if (offset == size) {
        snprintf(why, PROBLEM_DETAIL_SIZE, "unexpected EOF");
    } else {
        format_syntax_error(text, offset, why);
        *out_size = offset;
    }
    return false;
}
