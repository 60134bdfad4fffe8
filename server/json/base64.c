#include "server/json/base64.h"

#include "server/json/base64_groups.h"
#include "server/json/write.h"

#include <assert.h>

enum { GROUP = 4 /* Letters that encode three bytes. */ };

static size_t skip_breaks(struct json_span text, size_t at) {
    while (at < text.size && (text.data[at] == '\n' || text.data[at] == '\r')) {
        at++;
    }
    return at;
}

/* Checks the padding that starts at `at`, after `letters` letters of a group. Returns true if the padding is complete and
 * ends the text. */
static bool is_padding(struct json_span text, size_t at, size_t letters, size_t *out_error_offset) {
    *out_error_offset = at;
    if (text.data[at] != '=' || letters < 2) {
        return false;
    }
    at++;
    if (letters == 2) { /* A second '=' must follow. */
        at = skip_breaks(text, at);
        if (at == text.size || text.data[at] != '=') {
            *out_error_offset = at == text.size ? at : at - 1;
            return false;
        }
        at++;
    }
    *out_error_offset = skip_breaks(text, at);
    return *out_error_offset == text.size;
}

bool base64_decode(struct json_span text, char *out, size_t *out_size, size_t *out_error_offset) {
    size_t groups = base64_decode_groups(text, out);
    size_t size = groups * 3;
    size_t at = groups * GROUP;
    for (;;) {
        uint32_t group = 0;
        size_t letters = 0;
        for (; letters < GROUP; letters++) {
            at = skip_breaks(text, at);
            if (at == text.size) {
                break;
            }
            unsigned value = base64_decode_letter(text.data[at]);
            if (value == BASE64_NO_LETTER) {
                break;
            }
            group = group << 6 | value;
            at++;
        }
        if (letters == 0 && at == text.size) {
            *out_size = size;
            return true;
        }
        if (letters < GROUP) {
            if (at == text.size) { /* The group is truncated: report its start. */
                *out_error_offset = at - letters;
                return false;
            }
            if (!is_padding(text, at, letters, out_error_offset)) {
                return false;
            }
            group <<= 6 * (GROUP - letters);
        }
        for (size_t i = 0; i + 1 < letters; i++) {
            out[size++] = (char)(group >> (16 - 8 * i));
        }
        if (letters < GROUP) {
            *out_size = size;
            return true;
        }
    }
}

void base64_write(struct json_writer *writer, struct json_span bytes) {
    const unsigned char *from = (const unsigned char *)bytes.data;
    size_t size = (bytes.size + 2) / 3 * GROUP + 2;
    json_write_comma(writer);
    char *at = json_write_room(writer, size);
    *at++ = '"';
    size_t groups = base64_encode_groups(bytes, at);
    at += groups * GROUP;
    size_t i = groups * 3;
    if (i < bytes.size) {
        bool two = i + 2 == bytes.size;
        uint32_t group = (uint32_t)from[i] << 16 | (two ? (uint32_t)from[i + 1] << 8 : 0);
        *at++ = base64_alphabet[group >> 18];
        *at++ = base64_alphabet[group >> 12 & 63];
        *at++ = two ? base64_alphabet[group >> 6 & 63] : '=';
        *at++ = '=';
    }
    *at++ = '"';
    assert(at == writer->data + writer->size + size);
    writer->size += size;
}
