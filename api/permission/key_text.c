#include "api/permission/key_text.h"

#include "server/json/base64.h"
#include "server/json/utf8.h"

#include <stdio.h>
#include <string.h>

/* Returns the size of the character at offset `at`, or 0 if the bytes there are not UTF-8. */
static size_t measure_character(struct json_span key, size_t at) {
    if ((unsigned char)key.data[at] < 0x80) {
        return 1;
    }
    struct json_utf8 sequence = json_utf8_look(key.data + at, key.data + key.size);
    return sequence.good == sequence.needed ? sequence.needed : 0;
}

void key_text_write(struct json_writer *writer, const char *name, struct json_span key) {
    if (json_is_utf8(key)) {
        json_write_member_string(writer, name, key.size > 0 ? key.data : "", key.size);
    } else {
        char longer[32];
        (void)snprintf(longer, sizeof longer, "%s_base64", name);
        json_write_name(writer, longer);
        base64_write(writer, key);
    }
}

void key_text_quote(struct json_span key, char out_text[KEY_TEXT_QUOTED_SIZE]) {
    size_t size = 0;
    size_t at = 0;
    out_text[size++] = '"';
    while (at < key.size && size + sizeof "\\xFF...\"" <= KEY_TEXT_QUOTED_SIZE) {
        unsigned char byte = (unsigned char)key.data[at];
        size_t length = byte < ' ' || byte == 0x7F ? 0 : measure_character(key, at);
        if (length > 0) {
            memcpy(out_text + size, key.data + at, length);
            size += length;
            at += length;
        } else {
            size += (size_t)snprintf(out_text + size, KEY_TEXT_QUOTED_SIZE - size, "\\x%02X", byte);
            at++;
        }
    }
    (void)snprintf(out_text + size, KEY_TEXT_QUOTED_SIZE - size, "%s\"", at < key.size ? "..." : "");
}
