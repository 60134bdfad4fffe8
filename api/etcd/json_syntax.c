/* Where a text stops being JSON, in the words of Go's encoding/json: clients and their authors know them from etcd. The
 * scanner has said at which byte; here the text before it, which is the beginning of some JSON, is gone through again for
 * what was expected there. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct place {
    const char *at;
    const char *end; /* The byte that is wrong. */
    char *open;      /* The brackets that are. */
    size_t depth;
    const char *expected;
    char word[48]; /* For an `expected` that names one. */
};

static bool is_white(char byte) {
    return byte == ' ' || byte == '\n' || byte == '\r' || byte == '\t';
}

/* Each of these passes over one token, and is false when the end is in the middle of it. */

static bool pass_string(struct place *place) {
    for (place->at++; place->at < place->end; place->at++) {
        if (*place->at == '"') {
            place->at++;
            return true;
        }
        if (*place->at == '\\') {
            place->at++;
            if (place->at == place->end) {
                place->expected = "in string escape code";
                return false;
            }
            if (*place->at == 'u' && place->end - place->at < 5) {
                place->expected = "in \\u hexadecimal character escape";
                return false;
            }
        }
    }
    place->expected = "in string literal";
    return false;
}

static bool pass_word(struct place *place, const char *word) {
    size_t size = strlen(word);
    size_t there = (size_t)(place->end - place->at);
    if (there >= size) {
        place->at += size;
        return true;
    }
    snprintf(place->word, sizeof place->word, "in literal %s (expecting '%c')", word, word[there]);
    place->expected = place->word;
    return false;
}

static bool pass_number(struct place *place) {
    const char *begin = place->at;
    while (place->at < place->end && strchr("+-.0123456789eE", *place->at) != NULL) {
        place->at++;
    }
    if (place->at < place->end) {
        return true;
    }
    char last = place->at[-1];
    if (last == '.') {
        place->expected = "after decimal point in numeric literal";
    } else if (last == 'e' || last == 'E' || ((last == '+' || last == '-') && place->at - begin > 1)) {
        place->expected = "in exponent of numeric literal";
    } else if (last == '-') {
        place->expected = "in numeric literal";
    } else {
        return true;
    }
    return false;
}

static bool pass_value(struct place *place) {
    switch (*place->at) {
    case '"':
        return pass_string(place);
    case 't':
        return pass_word(place, "true");
    case 'f':
        return pass_word(place, "false");
    case 'n':
        return pass_word(place, "null");
    default:
        return pass_number(place);
    }
}

static const char *after_value(const struct place *place) {
    if (place->depth == 0) {
        return "after top-level value";
    }
    return place->open[place->depth - 1] == '{' ? "after object key:value pair" : "after array element";
}

static void find_expected(struct place *place) {
    static const char value[] = "looking for beginning of value";
    static const char key[] = "looking for beginning of object key string";
    static const char colon[] = "after object key";
    place->expected = value;
    while (place->at < place->end) {
        char byte = *place->at;
        if (is_white(byte)) {
            place->at++;
        } else if (byte == '{' || byte == '[') {
            place->open[place->depth++] = byte;
            place->expected = byte == '{' ? key : value;
            place->at++;
        } else if (byte == '}' || byte == ']') {
            place->depth--;
            place->expected = after_value(place);
            place->at++;
        } else if (byte == ',') {
            place->expected = place->open[place->depth - 1] == '{' ? key : value;
            place->at++;
        } else if (byte == ':') {
            place->expected = value;
            place->at++;
        } else {
            bool is_key = place->expected == key;
            if (!pass_value(place)) {
                return;
            }
            place->expected = is_key ? colon : after_value(place);
        }
    }
}

static void tell(const char *text, size_t offset, char why[PROBLEM_DETAIL_SIZE]) {
    struct place place = {.at = text, .end = text + offset, .open = memory_alloc(offset)};
    find_expected(&place);
    unsigned char byte = (unsigned char)text[offset];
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
    snprintf(why, PROBLEM_DETAIL_SIZE, "invalid character '%s' %s", shown, place.expected);
    free(place.open);
}

bool gateway_scan(const char *text, size_t size, struct json_span *out_value, size_t *out_size,
                  char why[PROBLEM_DETAIL_SIZE]) {
    size_t offset;
    *out_size = size;
    if (json_scan(text, size, out_value, &offset)) {
        return true;
    }
    size_t begin = 0;
    while (begin < size && is_white(text[begin])) {
        begin++;
    }
    if (begin == size) {
        *out_value = (struct json_span){.data = "{}", .size = 2};
        *out_size = 0;
        return true;
    }
    size_t ignored;
    if (offset < size && json_scan(text, offset, out_value, &ignored)) {
        *out_size = offset;
        return true;
    }
    if (offset == size) {
        snprintf(why, PROBLEM_DETAIL_SIZE, "unexpected EOF");
    } else {
        tell(text, offset, why);
    }
    return false;
}
