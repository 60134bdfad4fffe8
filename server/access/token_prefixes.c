#include "server/access/token_prefixes.h"

#include "server/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool skip_label(struct json_span *text, const char *label) {
    size_t size = strlen(label);
    if (text->size < size || memcmp(text->data, label, size) != 0) {
        return false;
    }
    *text = (struct json_span){text->data + size, text->size - size};
    return true;
}

/* Returns the value of a hexadecimal digit, or -1. */
static int parse_digit(char digit) {
    return digit >= '0' && digit <= '9'   ? digit - '0'
           : digit >= 'a' && digit <= 'f' ? digit - 'a' + 10
           : digit >= 'A' && digit <= 'F' ? digit - 'A' + 10
                                          : -1;
}

/* Decodes into `out`, which has space for `text.size` bytes. Returns the reason why the text is invalid, or NULL. */
static const char *decode_prefix(struct json_span text, char *out, size_t *out_size) {
    *out_size = 0;
    for (size_t i = 0; i < text.size; i++) {
        int byte = (unsigned char)text.data[i];
        if (byte <= ' ' || byte == 0x7F) {
            return "a control character in a prefix must be percent-encoded";
        }
        if (byte == '%') {
            if (text.size - i < 3 || parse_digit(text.data[i + 1]) < 0 || parse_digit(text.data[i + 2]) < 0) {
                return "a percent sign in a prefix must be followed by two hexadecimal digits; %25 is the sign itself";
            }
            byte = 16 * parse_digit(text.data[i + 1]) + parse_digit(text.data[i + 2]);
            i += 2;
        }
        out[(*out_size)++] = (char)byte;
    }
    return NULL;
}

/* Adds one item of the list. Returns the reason why it is invalid, or NULL. */
static const char *parse_item(struct json_span item, struct prefixes *prefixes) {
    bool writable = skip_label(&item, "write:");
    if (!writable && !skip_label(&item, "read:")) {
        return "each prefix of a role must begin with read: or write:, as in write:a/,read:b/; a comma in a prefix is %2C";
    }
    if (item.size == 0) { /* An unset variable in a template must not open all keys. */
        return "a prefix must follow read: or write: without a space; for all keys, use the role read or write";
    }
    char *bytes = memory_alloc(item.size);
    size_t size;
    const char *why = decode_prefix(item, bytes, &size);
    if (why == NULL) {
        prefixes_add(prefixes, (struct json_span){bytes, size}, writable);
    }
    free(bytes);
    return why;
}

struct prefixes *token_prefixes_parse(const char *text, size_t size, const char **out_why) {
    struct prefixes *prefixes = prefixes_create();
    for (size_t begin = 0; begin <= size;) {
        const char *comma = memchr(text + begin, ',', size - begin);
        size_t length = comma != NULL ? (size_t)(comma - text) - begin : size - begin;
        *out_why = parse_item((struct json_span){text + begin, length}, prefixes);
        if (*out_why != NULL) {
            prefixes_destroy(prefixes);
            return NULL;
        }
        begin += length + 1;
    }
    return prefixes;
}

bool token_prefixes_may_continue(const char *text, size_t size) {
    struct json_span word = {text, size};
    (void)skip_label(&word, ",");
    return word.size == 0 || skip_label(&word, "read:") || skip_label(&word, "write:");
}

bool token_prefixes_look_mistyped(const char *text, size_t size) {
    for (size_t i = 0; i < size; i++) {
        struct json_span rest = {text + i + 1, size - i - 1};
        bool precedes_item = skip_label(&rest, "read:") || skip_label(&rest, "write:");
        if (strchr("*?\"'`$;", text[i]) != NULL || (precedes_item && strchr("/|+&", text[i]) != NULL)) {
            return true;
        }
    }
    return false;
}

void token_prefixes_encode(struct json_span bytes, struct json_writer *writer) {
    for (size_t i = 0; i < bytes.size; i++) {
        unsigned char byte = (unsigned char)bytes.data[i];
        char escape[sizeof "%FF"];
        if (byte > ' ' && byte <= '~' && strchr("%,\"\\", byte) == NULL) {
            json_write_bytes(writer, &bytes.data[i], 1);
        } else {
            (void)snprintf(escape, sizeof escape, "%%%02X", byte);
            json_write_bytes(writer, escape, strlen(escape));
        }
    }
}

void token_prefixes_write(const struct prefixes *prefixes, struct json_writer *writer) {
    for (size_t i = 0; i < prefixes->count; i++) {
        const char *label = prefixes->list[i].writable ? ",write:" : ",read:";
        label += i == 0 ? 1 : 0;
        json_write_bytes(writer, label, strlen(label));
        token_prefixes_encode(prefixes->list[i].bytes, writer);
    }
}
